{{- if include "kraken.hasNodes" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-node
data:
  node.yaml: |
    {{- include "kraken.nodeFile" . | nindent 4 }}
---
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-agent
data:
  agent.yaml: |
    {{- include "kraken.agentConfig" . | nindent 4 }}
