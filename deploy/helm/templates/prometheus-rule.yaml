{{- if and .Values.serviceMonitor.enabled .Values.serviceMonitor.alerts }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "kraken.name" $ }}
  labels: {{ include "kraken.labels" (list $ .Values.serviceMonitor.labels) }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
