{{- if and .Values.networkPolicy.enabled (include "kraken.hasNodes" .) }}
{{- $selector := include "kraken.selector" (list . "node") | fromYaml | toJson -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kraken.name" $ }}
  labels: {{ include "kraken.labels" (list $) }}
spec:
  podSelector:
    matchLabels: {{ $selector }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{ $selector }}
    # Agents use the host's network, which no pod selector matches.
    - ports: [{port: 5000}, {port: 14002}, {port: 15000}, {port: 15001}, {port: 15002}, {port: 15003}, {port: 15004}]
{{- end }}
