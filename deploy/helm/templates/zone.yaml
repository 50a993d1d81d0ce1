{{- if .Values.zoneLabel }}
{{- $name := printf "%s-%s-zone" .Release.Namespace .Release.Name }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-agent, namespace: {{ .Release.Namespace | quote }}}
  {{- if include "kraken.hasNodes" . }}
  - {kind: ServiceAccount, name: {{ include "kraken.serviceAccount" . }}, namespace: {{ .Release.Namespace | quote }}}
  {{- end }}
{{- end }}
