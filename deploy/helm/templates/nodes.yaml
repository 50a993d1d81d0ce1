{{- if include "kraken.hasNodes" . }}
{{- $selector := include "kraken.selector" (list . "node") | fromYaml | toJson -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (eq (toJson .spec.selector.matchLabels) $selector) (ne .metadata.name (include "kraken.name" $)) }}
{{- fail (printf "the nodes' volumes and certificates belong to the name %s; fullnameOverride cannot change" .metadata.name) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "kraken.name" $ }}
  labels: {{ include "kraken.labels" (list $ (fromJson $selector)) }}
spec:
  serviceName: {{ include "kraken.name" $ }}-nodes
  replicas: {{ .Values.node.replicas }}
  podManagementPolicy: Parallel # no node is ready until all have started
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ include "kraken.labels" (list $ .Values.node.podLabels (fromJson $selector)) }}
      annotations:
        kubectl.kubernetes.io/default-container: node
        checksum/config: {{ include "kraken.nodeConfig" . | sha256sum }}
        {{- with .Values.node.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "kraken.unprivilegedPod" . | nindent 6 }}
      automountServiceAccountToken: {{ not (empty (include "kraken.nodeConfig" . | fromYaml).access.issuers) }}
      terminationGracePeriodSeconds: 120
      nodeSelector: {{ toJson .Values.node.nodeSelector }}
      tolerations: {{ toJson .Values.node.tolerations }}
      serviceAccountName: {{ include "kraken.serviceAccount" . }}
      priorityClassName: {{ .Values.node.priorityClassName | default "" | quote }}
      topologySpreadConstraints:
        {{- range dig "topologySpreadConstraints" (list (dict "topologyKey" "topology.kubernetes.io/zone")) .Values.node }}
        - {{ merge (deepCopy .) (dict "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" (dict "matchLabels" (fromJson $selector))) | toJson }}
        {{- end }}
      affinity:
        podAntiAffinity:
          {{- $term := printf "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: %s}}" $selector }}
          {{- if include "kraken.needsOwnWorkers" . }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $term }}}]
          {{- end }}
      initContainers:
        {{- $zone := and .Values.zoneLabel (not (dig "node" "zone" "" .Values.node.config)) }}
        {{- if $zone }}{{ include "kraken.zoneContainer" . | nindent 8 }}{{ end }}
        - name: issue-certificate
          {{- include "kraken.nodeIssuer" . | nindent 10 }}
      containers:
        - name: node
          {{- include "kraken.container" . | nindent 10 }}
          args: [node, --config=/etc/kraken/node.yaml, --watch-config{{ if $zone }}, --zone-file=/zone/name{{ end }}]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- include "kraken.joinSecret" . | nindent 12 }}
            {{- with .Values.proxy }}{{ if or .httpsProxy .httpProxy }}
            - {name: HTTPS_PROXY, value: {{ .httpsProxy | default "" | quote }}}
            - {name: HTTP_PROXY, value: {{ .httpProxy | default "" | quote }}}
            - {name: NO_PROXY, value: {{ list ".svc" (print "." $.Values.clusterDomain) (join "," .noProxy) | compact | join "," | quote }}}
            {{- end }}{{ end }}
          envFrom: {{ toJson .Values.node.envFrom }}
          ports:
            - {name: registry, containerPort: 5000}
            - {name: admin, containerPort: 14002}
          # Replaying a large log is slow, and an interrupted replay starts over.
          startupProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 3, timeoutSeconds: 3, failureThreshold: 1200}
          livenessProbe: {httpGet: {path: /livez, port: admin}, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /servingz, port: admin}, periodSeconds: 3, timeoutSeconds: 5}
          resources: {{ toJson .Values.node.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/kraken}
            {{- include "kraken.mirrorMount" . | nindent 12 }}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: data, mountPath: /var/lib/kraken}
            {{- if $zone }}
            - {name: zone, mountPath: /zone, readOnly: true}
            {{- end }}
            {{- with .Values.node.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        - name: renew-certificate
          {{- include "kraken.nodeIssuer" . | nindent 10 }}
            - --watch
      volumes:
        {{- with .Values.node.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
        - name: config
          configMap: {name: {{ include "kraken.configMap" (list . "node") }} }
        {{- include "kraken.mirrorVolume" . | nindent 8 }}
        {{- include "kraken.certificateVolumes" . | nindent 8 }}
        {{- if $zone }}
        - {name: zone, emptyDir: {}}
        {{- include "kraken.accountVolume" . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.node.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.node.storage }}}
{{- if (.Values.serviceAccount).create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kraken.serviceAccount" . }}
  labels: {{ include "kraken.labels" (list $) }}
  annotations: {{ .Values.serviceAccount.annotations | default dict | toJson }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kraken.name" $ }}
  labels: {{ include "kraken.labels" (list $) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $selector }}
{{- end }}
