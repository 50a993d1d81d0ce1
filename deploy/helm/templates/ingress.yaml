{{- if and (.Values.ingress).enabled (include "kraken.hasNodes" .) }}
{{- $host := required "set ingress.host" .Values.ingress.host }}
{{- $nginx := dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS" "nginx.ingress.kubernetes.io/proxy-body-size" "0" }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "kraken.name" $ }}
  labels: {{ include "kraken.labels" (list $) }}
  annotations: {{ mergeOverwrite $nginx (.Values.ingress.annotations | default dict) | toJson }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  tls:
    - {hosts: [{{ $host }}], secretName: {{ .Values.ingress.tlsSecret | default "" | quote }}}
  rules:
    - host: {{ $host }}
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: {{ include "kraken.name" $ }}, port: {name: registry}}}}
{{- end }}
