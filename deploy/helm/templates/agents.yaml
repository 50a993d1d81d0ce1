{{- $selector := include "kraken.selector" (list . "agent") | fromYaml | toJson -}}
{{- $port := dig "agent" "server_port" 16002 .Values.agent.config -}}
{{- $taint := .Values.runtime.startupTaint -}}
{{- $restart := .Values.runtime.restart -}}
{{- if and $restart (has .Values.runtime.name (list "crio" "none")) }}{{ fail "runtime.restart requires containerd, k3s or rke2" }}{{ end -}}
{{- if and .Values.runtime.snapshotter (ne .Values.runtime.name "containerd") }}{{ fail "runtime.snapshotter requires containerd" }}{{ end -}}
{{- $unpack := .Values.runtime.unpack -}}
{{- $sockets := dict "crio" "/run/crio/crio.sock" "k3s" "/run/k3s/containerd/containerd.sock" "rke2" "/run/k3s/containerd/containerd.sock" -}}
{{- $socket := .Values.runtime.socket | default (get $sockets .Values.runtime.name) | default "/run/containerd/containerd.sock" -}}
{{- $directories := dict "crio" "/var/lib/containers/storage" "k3s" "/var/lib/rancher/k3s/agent/containerd" "rke2" "/var/lib/rancher/rke2/agent/containerd" -}}
{{- $images := .Values.runtime.dataDirectory | default (get $directories .Values.runtime.name) | default "/var/lib/containerd" -}}
{{- $worker := dict "Values" .Values "isWorker" true -}}
{{- $configurer := $worker -}}
{{- if and $restart (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) -}}
{{- $context := set (include "kraken.container" $worker | fromYaml).securityContext "appArmorProfile" (dict "type" "Unconfined") -}}
{{- $configurer = dict "Values" (deepCopy .Values) "isWorker" true -}}
{{- $_ := set $configurer.Values.agent "securityContext" $context -}}
{{- end -}}
{{- $zone := and .Values.zoneLabel (not (dig "agent" "zone" "" .Values.agent.config)) -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "kraken.name" $ }}-agent
  labels: {{ include "kraken.labels" (list $ (fromJson $selector)) }}
spec:
  selector:
    matchLabels: {{ $selector }}
  updateStrategy: {{ .Values.agent.updateStrategy | default (dict "rollingUpdate" (dict "maxUnavailable" "10%")) | toJson }}
  template:
    metadata:
      labels: {{ include "kraken.labels" (list $ .Values.agent.podLabels (fromJson $selector)) }}
      annotations:
        kubectl.kubernetes.io/default-container: agent
        checksum/config: {{ include "kraken.agentConfig" . | sha256sum }}
        {{- if $restart }}
        # The default profile forbids signals to the host's processes. From Kubernetes 1.30 on, appArmorProfile says the same.
        container.apparmor.security.beta.kubernetes.io/runtime: unconfined
        {{- end }}
        {{- with .Values.agent.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "kraken.workerPod" . | nindent 6 }}
      priorityClassName: {{ .Values.agent.priorityClassName | quote }}
      terminationGracePeriodSeconds: {{ .Values.agent.terminationGracePeriodSeconds | default 90 }}
      {{- if or $taint $zone }}
      serviceAccountName: {{ include "kraken.name" $ }}-agent
      {{- end }}
      hostNetwork: true # the runtime pulls from localhost
      dnsPolicy: ClusterFirstWithHostNet
      {{- if $restart }}
      hostPID: true
      {{- end }}
      {{- if $zone }}
      initContainers:
        {{- include "kraken.zoneContainer" $worker | nindent 8 }}
      {{- end }}
      containers:
        - name: agent
          {{- include "kraken.container" $worker | nindent 10 }}
          args: [agent, --config=/etc/kraken/agent.yaml{{ if $zone }}, --zone-file=/zone/name{{ end }}]
          ports: [{name: api, containerPort: {{ $port }}}]
          env:
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: HOST_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: CLUSTER_ID # so that a certificate from an earlier installation is not reused
              valueFrom:
                secretKeyRef: {name: {{ include "kraken.joinSecretName" . }}, key: id}
            {{- include "kraken.joinSecret" . | nindent 12 }}
          startupProbe: {httpGet: {path: /livez, port: {{ $port }}}, periodSeconds: 3, timeoutSeconds: 3, failureThreshold: 60}
          # A frozen agent blocks pulls until it is killed.
          livenessProbe: {httpGet: {path: /livez, port: {{ $port }}}, timeoutSeconds: 5, terminationGracePeriodSeconds: 5}
          readinessProbe: {httpGet: {path: /readyz, port: {{ $port }}}, timeoutSeconds: 5}
          resources: {{ toJson .Values.agent.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/kraken}
            - {name: data, mountPath: /var/lib/kraken}
            {{- if $zone }}
            - {name: zone, mountPath: /zone, readOnly: true}
            {{- end }}
            {{- with .Values.agent.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- if ne .Values.runtime.name "none" }}
        # Not an init container: a mirror whose agent does not serve could block the pull of this very image.
        - name: runtime
          {{- include "kraken.runtimeContainer" $configurer | nindent 10 }}
            {{- if or $taint $restart }}
            - {name: socket, mountPath: {{ dir $socket }}, readOnly: true}
            {{- end }}
            {{- if $taint }}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}
            {{- end }}
          args:
            - runtime
            - configure
            - --yes
            - --until-stopped
            - --runtime={{ .Values.runtime.name }}
            - --port={{ dig "agent" "registry_port" 16000 .Values.agent.config }}
            {{- if and .Values.runtime.registries (not (include "kraken.hasNodes" .)) }}
            {{- fail "without nodes, runtime.registries has no effect; set registry.mirrors in the cluster" }}
            {{- end }}
            {{- if or $taint $restart }}
            - --socket={{ $socket }}
            {{- end }}
            {{- if $restart }}
            - --restart
            {{- end }}
            {{- with $taint }}
            - --remove-taint={{ . }}
          env:
            - {name: HOST_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            {{- end }}
        {{- end }}
        {{- if $unpack }}
        - name: unpack
          {{- include "kraken.helperContainer" $worker | nindent 10 }}
          args: [runtime, unpack, {{ printf "--socket=%s" $socket | quote }}, --port={{ dig "agent" "registry_port" 16000 .Values.agent.config }}]
          volumeMounts:
            - {name: socket, mountPath: {{ dir $socket }}, readOnly: true}
            - {name: images, mountPath: {{ $images }}, readOnly: true} # to measure its free space
        {{- end }}
      volumes:
        {{- with .Values.agent.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
        - name: config
          configMap: {name: {{ include "kraken.configMap" (list . "agent") }} }
        - name: data
          hostPath: {path: {{ .Values.agent.hostPath }}, type: DirectoryOrCreate}
        {{- if ne .Values.runtime.name "none" }}
        {{- include "kraken.runtimeVolumes" . | nindent 8 }}
        {{- end }}
        {{- if or $taint $restart $unpack }}
        - name: socket
          hostPath: {path: {{ dir $socket }}, type: Directory}
        {{- end }}
        {{- if $unpack }}
        - name: images # created if need be, because a wrong path must not stop the agent
          hostPath: {path: {{ $images }}, type: DirectoryOrCreate}
        {{- end }}
        {{- if or $taint $zone }}
        - {name: zone, emptyDir: {}}
        {{- include "kraken.accountVolume" . | nindent 8 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kraken.name" $ }}-agent
  labels: {{ include "kraken.labels" (list $) }}
{{- end }}
