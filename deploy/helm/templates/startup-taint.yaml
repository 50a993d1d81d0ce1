{{- if .Values.runtime.startupTaint }}
{{- if eq .Values.runtime.name "none" }}{{ fail "runtime.startupTaint requires a runtime.name other than none" }}{{ end }}
{{- $name := printf "%s-%s-agent" .Release.Namespace (include "kraken.name" $) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{ include "kraken.labels" (list $) }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{ include "kraken.labels" (list $) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "kraken.name" $ }}-agent, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
