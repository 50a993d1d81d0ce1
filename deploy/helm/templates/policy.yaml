{{- /* Applies policy.documents. It is a hook so that it runs after the nodes have changed, also under Argo CD. */ -}}
{{- $policy := .Values.policy | default dict -}}
{{- if $policy.documents }}
{{- if not (include "kraken.hasNodes" .) }}{{ fail "policy.documents needs node.enabled; apply them to the release that has the nodes" }}{{ end }}
{{- $name := printf "%s-policy" (include "kraken.name" $) -}}
{{- $hook := dict "root" . "name" $name "hook" "post-install,post-upgrade,post-rollback" }}
apiVersion: v1
kind: Secret
metadata: {{- include "kraken.hookMetadata" $hook | nindent 2 }}
stringData:
  documents.yaml: |
    {{- range $policy.documents }}
    ---
    {{- if kindIs "string" . }}
    {{- . | nindent 4 }}
    {{- else }}
    {{- /* Helm reads a token's key `on` as a boolean. */}}
    {{- toYaml . | replace "\"true\":" "on:" | nindent 4 }}
    {{- end }}
    {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "kraken.hookMetadata" $hook | nindent 2 }}
    helm.sh/hook-weight: "1"
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  # Nodes may still be starting. Only an invalid document or a conflict ends the job at once.
  backoffLimit: 8
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {containerName: apply, operator: In, values: [2, 3, 9]}
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{ include "kraken.labels" (list $ (include "kraken.selector" (list . "policy") | fromYaml)) }}
    spec:
      {{- include "kraken.unprivilegedPod" . | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: Never
      nodeSelector: {{ toJson .Values.node.nodeSelector }}
      tolerations: {{ toJson .Values.node.tolerations }}
      initContainers:
        - name: issue-certificate
          {{- include "kraken.issuer" . | nindent 10 }}
          args: [client, --label=admin]
      containers:
        - name: apply
          {{- include "kraken.helperContainer" . | nindent 10 }}
          args:
            - apply
            - /policy/documents.yaml
            - --host={{ include "kraken.name" $ }}-0.{{ include "kraken.nodesDomain" . }}
            {{- if $policy.takeOver }}
            - --take-over
            {{- end }}
          envFrom: {{ toJson ($policy.envFrom | default list) }}
          env:
            - {name: KRAKEN_CERT, value: /tls}
          volumeMounts:
            - {name: policy, mountPath: /policy}
            - {name: tls, mountPath: /tls}
      volumes:
        - name: policy
          secret: {secretName: {{ $name }}}
        {{- include "kraken.certificateVolumes" . | nindent 8 }}
{{- end }}
