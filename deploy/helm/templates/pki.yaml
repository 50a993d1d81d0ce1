{{- if include "kraken.hasNodes" . }}
{{- /*
Creates the Secret RELEASE-pki unless it exists. Like the nodes' volumes, it outlives the release. Helm's own functions
cannot make certificates with Kraken's identities.
*/ -}}
{{- $name := printf "%s-pki" (include "kraken.name" $) -}}
{{- $rule := `{apiGroups: [""], resources: [secrets], verbs: [create]}` -}}
{{- $args := list "cert" "init" "--dir" "/tmp/pki" "--kubernetes-secret" $name -}}
{{ include "kraken.hookJob" (dict "root" . "name" $name "hook" "pre-install" "rules" $rule "args" $args) }}
{{- end }}
