{{- define "kraken.selector" -}}
app.kubernetes.io/name: kraken
app.kubernetes.io/instance: {{ (first .).Release.Name }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "kraken.registryHost" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kraken.nodesDomain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kraken.container" -}}
image: {{ required "set `image` to the Kraken image, for example --set image=registry.example.com/kraken:0.4.0" .Values.image | quote }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "kraken.helperContainer" -}}
{{ include "kraken.container" . }}
resources:
  requests: {cpu: 5m, memory: 32Mi}
{{- end }}

{{- define "kraken.pod" -}}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
enableServiceLinks: false
{{- end }}

{{- define "kraken.unprivilegedPod" -}}
{{ include "kraken.pod" . }}
securityContext:
  runAsNonRoot: true
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{/* Root without capabilities, because fsGroup does not apply to host paths. */}}
{{- define "kraken.workerPod" -}}
{{ include "kraken.pod" . }}
automountServiceAccountToken: false
priorityClassName: {{ .Values.agent.priorityClassName | quote }}
nodeSelector: {{ toJson .Values.agent.nodeSelector }}
tolerations: {{ toJson .Values.agent.tolerations }}
securityContext:
  runAsUser: 0
  runAsGroup: 0
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "kraken.runtimeDirectory" -}}
{{ get (dict "containerd" "/etc/containerd" "crio" "/etc/containers" "k3s" "/etc/rancher/k3s" "rke2" "/etc/rancher/rke2") .Values.runtime.name }}
{{- end }}

{{- define "kraken.runtimeContainer" -}}
{{ include "kraken.helperContainer" . }}
volumeMounts:
  - {name: runtime, mountPath: {{ include "kraken.runtimeDirectory" . }}}
  - {name: originals, mountPath: /var/lib/kraken-runtime}
{{- end }}

{{- define "kraken.runtimeVolumes" -}}
- name: runtime
  hostPath: {path: {{ include "kraken.runtimeDirectory" . }}, type: DirectoryOrCreate}
- name: originals
  hostPath: {path: /var/lib/kraken-runtime, type: DirectoryOrCreate}
{{- end }}

{{- define "kraken.joinSecret" -}}
- {name: ENABLE_AUTH, value: "true"}
- name: AUTH_SECRET
  valueFrom:
    secretKeyRef: {name: {{ .Release.Name }}-pki, key: join.secret}
{{- end }}

{{/* Only containers that issue certificates mount `pki`; the others get `tls`. */}}
{{- define "kraken.certificateVolumes" -}}
- name: tls
  emptyDir: {medium: Memory}
- name: pki
  secret:
    secretName: {{ .Release.Name }}-pki
    defaultMode: 0440
    items:
      - {key: ca.crt, path: ca.crt}
      - {key: ca.key, path: ca.key}
      - {key: agents-ca.crt, path: agents-ca/agents-ca.crt}
      - {key: agents-ca.key, path: agents-ca/agents-ca.key}
      - {key: users, path: users}
{{- end }}

{{- define "kraken.issuer" -}}
{{ include "kraken.helperContainer" . }}
command: [kraken, cert, ensure, --dir=/pki, --out=/tls]
volumeMounts:
  - {name: pki, mountPath: /pki}
  - {name: tls, mountPath: /tls}
{{- end }}

{{- define "kraken.nodeIssuer" -}}
{{ include "kraken.issuer" . }}
env:
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
args:
  - node
  - --label=$(POD)
  - --host=$(POD).{{ include "kraken.nodesDomain" . }}
  - --host={{ include "kraken.registryHost" . }}
  - --host={{ .Release.Name }}.{{ .Release.Namespace }}.svc
  - --host=localhost
  {{- range .Values.service.hosts }}
  - --host={{ . }}
  {{- end }}
{{- end }}

{{- define "kraken.nodeDefaults" -}}
node: {host: 0.0.0.0, label: "${POD}"}
raft: {replace: {{ .Values.node.replaceLostVolume }}}
hashring: {max_replica: 2}
tls: {dir: /tls}
access:
  htpasswd: /tls/users
  rules:
    - {repositories: ["**"], to: ["user:admin"], may: [overwrite, delete, admin]}
    - {repositories: ["**"], to: ["group:agents"], may: [pull]}
{{- end }}

{{/* Without the hashstate, which running nodes reload. */}}
{{- define "kraken.nodeConfig" -}}
{{- $defaults := include "kraken.nodeDefaults" . | fromYaml }}
{{- $rules := concat $defaults.access.rules (dig "access" "rules" list .Values.node.config) }}
{{- mergeOverwrite $defaults (deepCopy .Values.node.config) (dict "access" (dict "rules" $rules)) | toYaml }}
{{- end }}

{{- define "kraken.agentDefaults" -}}
agent: {host: "${HOST_IP}", label: "${HOST_NAME}", tags: stale_without_quorum}
cluster: {dns: {{ include "kraken.nodesDomain" . }}}
store: {path: /var/lib/kraken, size: {{ .Values.agent.cacheSize }}}
tls: {dir: "/var/lib/kraken/tls/${CLUSTER_ID}"}
{{- end }}

{{- define "kraken.agentConfig" -}}
{{- mergeOverwrite (include "kraken.agentDefaults" . | fromYaml) (deepCopy .Values.agent.config) | toYaml }}
{{- end }}
