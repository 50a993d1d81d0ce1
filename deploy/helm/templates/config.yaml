apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-node
data:
  node.yaml: |
    {{- include "kraken.nodeConfig" . | nindent 4 }}
    hashstate:
      {{- range until (int .Values.node.replicas) }}
      {{ $.Release.Name }}-{{ . }}.{{ include "kraken.nodesDomain" $ }}: {label: {{ $.Release.Name }}-{{ . }}}
      {{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-agent
data:
  agent.yaml: |
    {{- include "kraken.agentConfig" . | nindent 4 }}
