{{- /* An agent's pod is not ready while its runtime's files cannot be written. */ -}}
{{- $agents := printf "%s-agent" (include "kraken.name" $) -}}
{{- $rule := printf "{apiGroups: [apps], resources: [daemonsets], resourceNames: [%s], verbs: [get]}" $agents -}}
{{ include "kraken.hookJob" (dict "root" . "name" (printf "%s-test" $agents) "hook" "test" "rules" $rule "args" (list "runtime" "wait" $agents)) }}
