{{- if include "kraken.hasNodes" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kraken.configMap" (list . "node") }}
  labels: {{ include "kraken.labels" (list $) }}
data:
  node.yaml: |
    {{- include "kraken.nodeFile" . | nindent 4 }}
---
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kraken.configMap" (list . "agent") }}
  labels: {{ include "kraken.labels" (list $) }}
data:
  agent.yaml: |
    {{- include "kraken.agentConfig" . | nindent 4 }}
{{- /* Pods that await their upgrade keep their ConfigMaps unchanged. The first upgrade that finds no such pod removes them. */}}
{{- $earlier := dict }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- $role := dig "labels" "app.kubernetes.io/component" "" .metadata }}
{{- if and (eq (dig "labels" "app.kubernetes.io/instance" "" .metadata) $.Release.Name) (has $role (list "node" "agent")) }}
{{- range .spec.volumes }}
{{- $name := dig "configMap" "name" "" . }}
{{- if and (eq .name "config") (hasPrefix (printf "%s-%s" (include "kraken.name" $) $role) $name) (ne $name (include "kraken.configMap" (list $ $role))) }}
{{- $_ := set $earlier $name true }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- range $name, $_ := $earlier }}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace $name }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ include "kraken.labels" (list $) }}
data: {{ toJson .data }}
{{- end }}
{{- end }}
