{{- define "kraken.hookMetadata" -}}
name: {{ .name }}
labels: {{ include "kraken.labels" (list .root) }}
annotations:
  helm.sh/hook: {{ .hook }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/* An account with the RBAC `rules`. Also takes `root`, `name` and `hook`. */}}
{{- define "kraken.hookAccount" -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "kraken.hookMetadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "kraken.hookMetadata" . | nindent 2 }}
rules: [{{ .rules }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "kraken.hookMetadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .name }}, namespace: {{ .root.Release.Namespace | quote }}}
{{- end }}

{{/* That account, and a Job that runs kraken with `args`. */}}
{{- define "kraken.hookJob" -}}
{{ include "kraken.hookAccount" . }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "kraken.hookMetadata" . | nindent 2 }}
    helm.sh/hook-weight: "1"
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  template:
    metadata:
      labels: {{ include "kraken.labels" (list .root) }}
    spec:
      {{- include "kraken.unprivilegedPod" .root | nindent 6 }}
      serviceAccountName: {{ .name }}
      restartPolicy: OnFailure
      nodeSelector: {{ toJson .root.Values.node.nodeSelector }}
      tolerations: {{ toJson .root.Values.node.tolerations }}
      containers:
        - name: kraken
          {{- include "kraken.helperContainer" .root | nindent 10 }}
          args: {{ toJson .args }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {medium: Memory}
{{- end }}
