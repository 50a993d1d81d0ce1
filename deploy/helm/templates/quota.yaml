{{- /* GKE admits pods with a system priority only to namespaces that have a quota for them. */ -}}
{{- $classes := list }}
{{- range compact (list .Values.agent.priorityClassName .Values.node.priorityClassName) }}
{{- if hasPrefix "system-" . }}{{ $classes = append $classes . }}{{ end }}
{{- end }}
{{- if and $classes (dig "enabled" true (.Values.resourceQuota | default dict)) }}
apiVersion: v1
kind: ResourceQuota
metadata:
  name: {{ include "kraken.name" $ }}
  labels: {{ include "kraken.labels" (list $) }}
spec:
  hard: {pods: 1M}
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: {{ uniq $classes | toJson }}}
{{- end }}
