{{- define "kraken.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* Takes the root, and then labels that override commonLabels and each other. */}}
{{- define "kraken.labels" -}}
{{- $labels := dict }}
{{- range prepend (rest .) (first .).Values.commonLabels }}
{{- range $key, $value := . }}{{ $_ := set $labels $key (toString $value) }}{{ end }}
{{- end }}
{{- toJson $labels }}
{{- end }}

{{- define "kraken.selector" -}}
app.kubernetes.io/name: kraken
app.kubernetes.io/instance: {{ (first .).Release.Name }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "kraken.registryHost" -}}
{{ include "kraken.name" $ }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* With --reuse-values, values that a later chart added are missing, so templates repeat their defaults. */}}
{{- define "kraken.hasNodes" -}}
{{ if dig "enabled" true .Values.node }}true{{ end }}
{{- end }}

{{- define "kraken.needsOwnWorkers" -}}
{{ if ne (.Values.node.antiAffinity | default "required") "preferred" }}true{{ end }}
{{- end }}

{{- define "kraken.registry" -}}
{{ include "kraken.registryHost" . }}:{{ .Values.service.port | default 5000 }}
{{- end }}

{{/* Kubernetes writes 10Gi where Kraken writes 10GiB. */}}
{{- define "kraken.size" -}}
{{ regexReplaceAll "([KMGT]i?)$" . "${1}B" }}
{{- end }}

{{- define "kraken.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict }}
{{- $account.name | default (ternary (include "kraken.name" $) "default" (not (empty $account.create))) }}
{{- end }}

{{/* The names of this cluster's images, and the registries that it mirrors. */}}
{{- define "kraken.registries" -}}
{{- $service := .Values.service }}
{{- $names := list }}
{{- $mirrors := list }}
{{- range concat (list (include "kraken.registryHost" .) (printf "%s.%s.svc" (include "kraken.name" $) .Release.Namespace)) $service.hosts }}
{{- $host := ternary (printf "[%s]" .) . (contains ":" .) }}
{{- range compact (list 5000 $service.port $service.nodePort) }}
{{- $names = append $names (printf "%s:%d" $host (int .)) }}
{{- end }}
{{- if or (has . $service.hosts) (eq (int $service.port) 443) }}{{ $names = append $names $host }}{{ end }}
{{- end }}
{{- if (.Values.ingress).enabled }}{{ $names = append $names .Values.ingress.host }}{{ end }}
{{- $hosts := list }}
{{- range .Values.runtime.registries }}
{{- if kindIs "map" . }}{{ $mirrors = append $mirrors . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}
{{- range regexFindAll "[^, ]+" (join "," $hosts) -1 }}
{{- if has (regexReplaceAll ":[0-9]+$" . "") $service.hosts }}{{ $names = append $names . }}{{ else }}{{ $mirrors = append $mirrors . }}{{ end }}
{{- end }}
names: {{ concat $names (dig "registry" "names" list .Values.node.config) | uniq | toJson }}
mirrors: {{ concat $mirrors (dig "registry" "mirrors" list .Values.node.config) | uniq | toJson }}
{{- if .Values.runtime.pullSecrets }}
passthrough: true
{{- end }}
{{- end }}

{{/* The nodes and their check read the mirrors' passwords and CAs. */}}
{{- define "kraken.mirrorMount" -}}
{{ if .Values.node.mirrorFiles }}- {name: mirrors, mountPath: /etc/kraken/mirrors, readOnly: true}{{ end }}
{{- end }}

{{- define "kraken.mirrorVolume" -}}
{{ with .Values.node.mirrorFiles }}- {name: mirrors, secret: {secretName: {{ quote . }}}}{{ end }}
{{- end }}

{{- define "kraken.nodesDomain" -}}
{{ include "kraken.name" $ }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Takes the root context, or the `$worker` of a pod that runs on every worker. */}}
{{- define "kraken.container" -}}
image: {{ required "set `image` to the Kraken image, for example --set image=registry.example.com/kraken:0.8.0" .Values.image | quote }}
securityContext:
{{- with (ternary .Values.agent .Values.node (hasKey . "isWorker")).securityContext }}{{ toYaml . | nindent 2 }}
{{- else }}
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}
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

{{- define "kraken.isOpenShift" -}}
{{ if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}true{{ end }}
{{- end }}

{{/* OpenShift assigns an fsGroup and refuses any other, unless the site has allowed it for nodes that run or were scaled to 0. */}}
{{- define "kraken.setsFsGroup" -}}
{{- if include "kraken.isOpenShift" . }}
{{- $nodes := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kraken.name" .) | default dict }}
{{- if and (or (dig "status" "replicas" 0 $nodes) (not (dig "spec" "replicas" 1 $nodes))) (dig "spec" "template" "spec" "securityContext" "fsGroup" 0 $nodes) }}true{{ end }}
{{- else }}true{{ end }}
{{- end }}

{{- define "kraken.unprivilegedPod" -}}
{{ include "kraken.pod" . }}
securityContext:
{{- with .Values.node.podSecurityContext }}{{ toYaml . | nindent 2 }}
{{- else }}
  runAsNonRoot: true
  {{- if include "kraken.setsFsGroup" . }}
  fsGroup: 10001
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- end }}

{{/* Root without capabilities, because fsGroup does not apply to host paths. */}}
{{- define "kraken.workerPod" -}}
{{ include "kraken.pod" . }}
automountServiceAccountToken: false
nodeSelector: {{ toJson .Values.agent.nodeSelector }}
{{- with .Values.agent.affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- $tolerations := .Values.agent.tolerations | default list }}
{{- with .Values.runtime.startupTaint }}{{ $tolerations = append $tolerations (dict "key" . "operator" "Exists") }}{{ end }}
tolerations: {{ toJson $tolerations }}
securityContext:
{{- with .Values.agent.podSecurityContext }}{{ toYaml . | nindent 2 }}
{{- else }}
  runAsUser: 0
  runAsGroup: 0
  seccompProfile: {type: RuntimeDefault}
  {{- if include "kraken.isOpenShift" . }}
  seLinuxOptions: {type: spc_t} # an ordinary container may not write to host paths
  {{- end }}
{{- end }}
{{- end }}

{{- define "kraken.runtimeDirectory" -}}
{{ get (dict "containerd" "/etc/containerd" "crio" "/etc/containers" "k3s" "/etc/rancher/k3s" "rke2" "/etc/rancher/rke2") .Values.runtime.name }}
{{- end }}

{{- define "kraken.snapshotterDirectory" -}}
{{ get (dict "stargz" "/etc/containerd-stargz-grpc" "soci" "/etc/soci-snapshotter-grpc") (.Values.runtime.snapshotter | default "") }}
{{- end }}

{{- define "kraken.runtimeContainer" -}}
{{ include "kraken.helperContainer" . }}
volumeMounts:
  - {name: runtime, mountPath: {{ include "kraken.runtimeDirectory" . }}}
  - {name: originals, mountPath: /var/lib/kraken-runtime}
  - {name: docker, mountPath: /etc/docker, readOnly: true} # the other runtimes read its certs.d
  {{- with include "kraken.snapshotterDirectory" . }}
  - {name: snapshotter, mountPath: {{ . }}}
  {{- end }}
{{- end }}

{{- define "kraken.runtimeVolumes" -}}
- name: runtime
  hostPath: {path: {{ include "kraken.runtimeDirectory" . }}, type: DirectoryOrCreate}
- name: docker
  hostPath: {path: /etc/docker, type: DirectoryOrCreate}
- name: originals
  hostPath: {path: /var/lib/kraken-runtime, type: DirectoryOrCreate}
{{- with include "kraken.snapshotterDirectory" . }}
- name: snapshotter
  hostPath: {path: {{ . }}, type: DirectoryOrCreate}
{{- end }}
{{- end }}

{{- define "kraken.joinSecretName" -}}
{{- if include "kraken.hasNodes" . }}{{ include "kraken.name" $ }}-pki
{{- else }}{{ required "without nodes, set agent.joinSecret" .Values.agent.joinSecret }}{{ end }}
{{- end }}

{{- define "kraken.joinSecret" -}}
- {name: ENABLE_AUTH, value: "true"}
- name: AUTH_SECRET
  valueFrom:
    secretKeyRef: {name: {{ include "kraken.joinSecretName" . }}, key: join.secret}
{{- end }}

{{/* Only containers that issue certificates mount `pki`; the others get `tls`. */}}
{{- define "kraken.certificateVolumes" -}}
- name: tls
  emptyDir: {medium: Memory}
- name: pki
  secret:
    secretName: {{ include "kraken.name" $ }}-pki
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
  - --host={{ include "kraken.name" $ }}.{{ .Release.Namespace }}.svc
  - --host=localhost
  {{- if (.Values.ingress).enabled }}
  - --host={{ .Values.ingress.host }}
  {{- end }}
  {{- range .Values.service.hosts }}
  - --host={{ . }}
  {{- end }}
{{- end }}

{{- define "kraken.nodeDefaults" -}}
node: {host: 0.0.0.0, label: "${POD}"}
raft: {replace: {{ .Values.node.replaceLostVolume }}}
hashring: {max_replica: 2}
tls: {dir: /tls}
{{- with (.Values.ingress).trustedProxies }}
http: {trusted_proxies: {{ toJson . }}}
{{- end }}
access:
  htpasswd: /tls/users
  rules:
    - {repositories: ["**"], to: ["user:admin"], may: [overwrite, delete, admin]}
    - {repositories: ["**"], to: ["group:agents"], may: [pull]}
{{- with (.Values.podAccess).serviceAccounts }}
{{- $own := printf "https://kubernetes.default.svc.%s" $.Values.clusterDomain }}
{{- $issuer := $.Values.podAccess.issuer | default $own }}
{{- $subjects := list }}
{{- range . }}
{{- $subjects = append $subjects (printf "system:serviceaccount:%s:%s" .namespace .name) }}
    - {repositories: {{ toJson .repositories }}, to: [{{ printf "user:%s/%s" $issuer (last $subjects) | quote }}], may: [pull]}
{{- end }}
  issuers:
    - issuer: {{ quote $issuer }}
      audience: kraken
      claims: {sub: {{ toJson $subjects }}}
      jwks: {{ $own }}/openid/v1/jwks
      ca: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
      token_file: /var/run/secrets/kubernetes.io/serviceaccount/token
{{- end }}
{{- end }}

{{/* Without the hashstate and the registries, which running nodes reload. */}}
{{- define "kraken.nodeConfig" -}}
{{- if dig "access" "open" false .Values.node.config }}
{{- fail "the chart's cluster always has logins; remove node.config.access.open, and give `anyone` permissions in node.config.access.rules" }}
{{- end }}
{{- $defaults := include "kraken.nodeDefaults" . | fromYaml }}
{{- $rules := concat $defaults.access.rules (dig "access" "rules" list .Values.node.config) }}
{{- $access := dict "rules" $rules }}
{{- with $defaults.access.issuers }}{{ $_ := set $access "issuers" (concat . (dig "access" "issuers" list $.Values.node.config)) }}{{ end }}
{{- mergeOverwrite $defaults (deepCopy .Values.node.config) (dict "access" $access) | toYaml }}
{{- end }}

{{- define "kraken.nodeFile" -}}
{{- $members := sub (int .Values.node.replicas) (int .Values.node.draining) }}
{{- if lt $members 1 }}{{ fail "node.draining must be less than node.replicas" }}{{ end }}
{{- mergeOverwrite (include "kraken.nodeConfig" . | fromYaml) (dict "registry" (include "kraken.registries" . | fromYaml)) | toYaml }}
hashstate:
  {{- range until (int $members) }}
  {{ include "kraken.name" $ }}-{{ . }}.{{ include "kraken.nodesDomain" $ }}: {label: {{ include "kraken.name" $ }}-{{ . }}}
  {{- end }}
{{- end }}

{{- define "kraken.agentDefaults" -}}
agent: {host: "${HOST_IP}", label: "${HOST_NAME}"{{ with (.Values.podAccess).trustedNetworks }}, trusted_networks: {{ toJson . }}{{ end }} }
{{- if include "kraken.hasNodes" . }}
cluster: {dns: {{ include "kraken.nodesDomain" . }}}
{{- else if (.Values.podAccess).serviceAccounts }}
{{- fail "without nodes, podAccess.serviceAccounts has no effect; set access.issuers in the cluster" }}
{{- else if not .Values.agent.config.cluster }}
{{- fail "without nodes, set agent.config.cluster.hosts" }}
{{- end }}
store:
  path: /var/lib/kraken
  size: {{ include "kraken.size" .Values.agent.cacheSize }}
  {{- with .Values.agent.cacheReserve }}
  reserve: {{ include "kraken.size" . }}
  {{- end }}
tls: {dir: "/var/lib/kraken/tls/${CLUSTER_ID}"}
{{- end }}

{{- define "kraken.agentConfig" -}}
{{- mergeOverwrite (include "kraken.agentDefaults" . | fromYaml) (deepCopy .Values.agent.config) | toYaml }}
{{- end }}

{{/* Each release has its own, because a binary refuses settings that it does not know. `rollout check` reads the name. */}}
{{- define "kraken.configMap" -}}
{{ include "kraken.name" (first .) }}-{{ last . }}-{{ regexReplaceAll "[^a-z0-9.]+" (lower (first .).Chart.AppVersion) "-" }}
{{- end }}
