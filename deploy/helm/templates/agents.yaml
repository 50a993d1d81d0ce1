{{- $selector := include "kraken.selector" (list . "agent") | fromYaml | toJson -}}
{{- $port := dig "agent" "server_port" 16002 .Values.agent.config -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-agent
  labels: {{ $selector }}
spec:
  selector:
    matchLabels: {{ $selector }}
  updateStrategy:
    rollingUpdate: {maxUnavailable: 10%}
  template:
    metadata:
      labels: {{ $selector }}
      annotations:
        kubectl.kubernetes.io/default-container: agent
        checksum/config: {{ include "kraken.agentConfig" . | sha256sum }}
    spec:
      {{- include "kraken.workerPod" . | nindent 6 }}
      hostNetwork: true # the runtime pulls from localhost
      dnsPolicy: ClusterFirstWithHostNet
      containers:
        - name: agent
          {{- include "kraken.container" . | nindent 10 }}
          args: [agent, --config=/etc/kraken/agent.yaml]
          ports: [{name: api, containerPort: {{ $port }}}]
          env:
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: HOST_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: CLUSTER_ID # so that a certificate from an earlier installation is not reused
              valueFrom:
                secretKeyRef: {name: {{ .Release.Name }}-pki, key: id}
            {{- include "kraken.joinSecret" . | nindent 12 }}
          startupProbe: {httpGet: {path: /livez, port: {{ $port }}}, periodSeconds: 3, timeoutSeconds: 3, failureThreshold: 60}
          # A frozen agent blocks pulls until it is killed.
          livenessProbe: {httpGet: {path: /livez, port: {{ $port }}}, timeoutSeconds: 5, terminationGracePeriodSeconds: 5}
          readinessProbe: {httpGet: {path: /readyz, port: {{ $port }}}, timeoutSeconds: 5}
          resources: {{ toJson .Values.agent.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/kraken}
            - {name: data, mountPath: /var/lib/kraken}
        {{- if ne .Values.runtime.name "none" }}
        # Not an init container: a mirror whose agent does not serve could block the pull of this very image.
        - name: runtime
          {{- include "kraken.runtimeContainer" . | nindent 10 }}
          args:
            - runtime
            - configure
            - --yes
            - --until-stopped
            - --runtime={{ .Values.runtime.name }}
            - --port={{ dig "agent" "registry_port" 16000 .Values.agent.config }}
            - --registry={{ include "kraken.registryHost" . }}:5000
            {{- range .Values.runtime.registries }}
            - --registry={{ . }}
            {{- end }}
        {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ .Release.Name }}-agent}
        - name: data
          hostPath: {path: {{ .Values.agent.hostPath }}, type: DirectoryOrCreate}
        {{- if ne .Values.runtime.name "none" }}
        {{- include "kraken.runtimeVolumes" . | nindent 8 }}
        {{- end }}
