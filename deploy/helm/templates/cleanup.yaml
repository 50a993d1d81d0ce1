{{- /* After an uninstallation, a DaemonSet restores the runtime's files on every worker, and a Job waits for it. */ -}}
{{- if and (ne .Values.runtime.name "none") (dig "cleanup" true .Values.runtime) }}
{{- $selector := include "kraken.selector" (list . "cleanup") | fromYaml | toJson -}}
{{- $name := printf "%s-cleanup" (include "kraken.name" $) -}}
{{- $rule := printf "{apiGroups: [apps], resources: [daemonsets], resourceNames: [%s], verbs: [get]}, {apiGroups: [''], resources: [pods], verbs: [list]}" $name -}}
{{- $hook := dict "root" . "name" $name "hook" "post-delete" "rules" $rule "args" (list "runtime" "wait" $name) -}}
{{- $worker := dict "Values" .Values "isWorker" true -}}
apiVersion: apps/v1
kind: DaemonSet
metadata: {{- include "kraken.hookMetadata" $hook | nindent 2 }}
spec:
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ include "kraken.labels" (list $ (fromJson $selector)) }}
    spec:
      {{- include "kraken.workerPod" . | nindent 6 }}
      initContainers: # so that a ready pod has finished
        - name: restore
          {{- include "kraken.runtimeContainer" $worker | nindent 10 }}
          args: [runtime, remove, --yes, --runtime={{ .Values.runtime.name }}]
      containers:
        - name: idle
          {{- include "kraken.helperContainer" $worker | nindent 10 }}
          args: [runtime, remove, --until-stopped]
      volumes: {{- include "kraken.runtimeVolumes" . | nindent 8 }}
---
{{ include "kraken.hookJob" $hook }}
{{- end }}
