{{- if .Values.zoneLabel }}
{{- $name := printf "%s-%s-zone" .Release.Namespace (include "kraken.name" $) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{ include "kraken.labels" (list $) }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{ include "kraken.labels" (list $) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "kraken.name" $ }}-agent, namespace: {{ .Release.Namespace | quote }}}
  {{- if include "kraken.hasNodes" . }}
  - {kind: ServiceAccount, name: {{ include "kraken.serviceAccount" . }}, namespace: {{ .Release.Namespace | quote }}}
  {{- end }}
{{- end }}
