{{- /* Refuses an upgrade or rollback with an invalid configuration, one that would stop a node that holds data, and one that cannot roll. */ -}}
{{- $name := printf "%s-check" (include "kraken.name" $) -}}
{{- $rule := printf "{apiGroups: [apps], resources: [statefulsets], resourceNames: [%s], verbs: [get]}" (include "kraken.name" $) -}}
{{- $claim := printf "data-%s-%d" (include "kraken.name" $) (int .Values.node.replicas) -}}
{{- $rule = printf `%s, {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: [%s], verbs: [get]}` $rule $claim -}}
{{- $rule = printf `%s, {apiGroups: [""], resources: [pods], verbs: [list]}` $rule -}}
{{- $hook := dict "root" . "name" $name "hook" "pre-upgrade,pre-rollback" "rules" $rule -}}
{{- $hasNodes := include "kraken.hasNodes" . -}}
{{ include "kraken.hookAccount" $hook }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "kraken.hookMetadata" $hook | nindent 2 }}
data:
  node.yaml: |
    {{- include "kraken.nodeFile" . | nindent 4 }}
  agent.yaml: |
    {{- include "kraken.agentConfig" . | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "kraken.hookMetadata" $hook | nindent 2 }}
    helm.sh/hook-weight: "2"
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{ include "kraken.labels" (list $ (include "kraken.selector" (list . "check") | fromYaml)) }}
    spec:
      {{- include "kraken.unprivilegedPod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      restartPolicy: Never
      nodeSelector: {{ toJson .Values.node.nodeSelector }}
      tolerations: {{ toJson .Values.node.tolerations }}
      {{- if $hasNodes }}
      initContainers:
        - name: issue-certificate
          {{- include "kraken.issuer" . | nindent 10 }}
          args: [client, --label=admin]
      {{- end }}
      containers:
        - name: check
          {{- include "kraken.helperContainer" . | nindent 10 }}
          args:
            - rollout
            - check
            - {{ include "kraken.name" $ }}
            - --replicas={{ if $hasNodes }}{{ .Values.node.replicas }}{{ else }}0{{ end }}
            {{- if include "kraken.needsOwnWorkers" . }}
            - --own-workers
            {{- end }}
            - --host={{ include "kraken.name" $ }}-0.{{ include "kraken.nodesDomain" . }}
          envFrom: {{ toJson .Values.node.envFrom }}
          env:
            - {name: POD, value: {{ include "kraken.name" $ }}-0}
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: HOST_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CLUSTER_ID, value: check}
            {{- include "kraken.joinSecret" . | nindent 12 }}
            {{- if $hasNodes }}
            - {name: KRAKEN_CERT, value: /tls}
            {{- end }}
          volumeMounts:
            - {name: config, mountPath: /etc/kraken}
            {{- if $hasNodes }}
            - {name: tls, mountPath: /tls}
            {{- include "kraken.mirrorMount" . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- if $hasNodes }}
        {{- include "kraken.mirrorVolume" . | nindent 8 }}
        {{- include "kraken.certificateVolumes" . | nindent 8 }}
        {{- end }}
