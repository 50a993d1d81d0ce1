{{/* An init container reads the worker's zone, so that the main container needs no Kubernetes token. */}}
{{- define "kraken.zoneContainer" -}}
- name: zone
  {{- include "kraken.container" . | nindent 2 }}
  args: [config, zone, --kubernetes-node=$(HOST_NAME), --label={{ .Values.zoneLabel }}, --out=/zone/name]
  env:
    - {name: HOST_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
  resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
  volumeMounts:
    - {name: zone, mountPath: /zone}
    - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}
{{- end }}

{{- define "kraken.accountVolume" -}}
- name: account # not for the main container, which other hosts can reach
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
{{- end }}
