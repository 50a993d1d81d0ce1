{{- if .Values.serviceMonitor.enabled }}
{{- $secret := required "set serviceMonitor.credentialsSecret" .Values.serviceMonitor.credentialsSecret -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "kraken.name" $ }}
  labels: {{ include "kraken.labels" (list $ .Values.serviceMonitor.labels) }}
spec:
  selector:
    matchLabels: {{- include "kraken.selector" (list . "node") | nindent 6 }}
  endpoints:
    - port: admin
      scheme: https
      tlsConfig:
        serverName: kraken
        ca:
          secret: {name: {{ include "kraken.name" $ }}-pki, key: ca.crt}
      basicAuth:
        username: {name: {{ $secret }}, key: username}
        password: {name: {{ $secret }}, key: password}
      relabelings:
        - {targetLabel: kraken_cluster, replacement: {{ .Release.Namespace }}/{{ .Release.Name }}}
        - {targetLabel: kraken_role, replacement: node}
{{- if .Values.serviceMonitor.agents }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "kraken.name" $ }}-agent
  labels: {{ include "kraken.labels" (list $ .Values.serviceMonitor.labels) }}
spec:
  selector:
    matchLabels: {{- include "kraken.selector" (list . "agent") | nindent 6 }}
  podMetricsEndpoints:
    - port: api
      scheme: https
      tlsConfig:
        serverName: kraken-agent
        ca:
          secret: {name: {{ include "kraken.joinSecretName" . }}, key: ca.crt}
      basicAuth:
        username: {name: {{ $secret }}, key: username}
        password: {name: {{ $secret }}, key: password}
      relabelings:
        - {targetLabel: kraken_cluster, replacement: {{ .Release.Namespace }}/{{ .Release.Name }}}
        - {targetLabel: kraken_role, replacement: agent}
{{- end }}
{{- end }}
