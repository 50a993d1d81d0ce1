{{- if include "kraken.hasNodes" . }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "kraken.name" $ }}-canary
  labels: {{ include "kraken.labels" (list $) }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "kraken.unprivilegedPod" . | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  nodeSelector: {{ toJson .Values.agent.nodeSelector }}
  initContainers:
    - name: issue-certificate
      {{- include "kraken.issuer" . | nindent 6 }}
      args: [client, --label=admin]
  containers:
    - name: canary
      {{- include "kraken.helperContainer" . | nindent 6 }}
      args:
        - canary
        - --push={{ include "kraken.registry" . }}
        - --pull=[$(HOST_IP)]:{{ dig "agent" "registry_port" 16000 .Values.agent.config }} # IPv6 needs the brackets, and IPv4 allows them
      env:
        - {name: KRAKEN_CERT, value: /tls}
        - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
      volumeMounts:
        - {name: tls, mountPath: /tls}
  volumes: {{- include "kraken.certificateVolumes" . | nindent 4 }}
{{- end }}
