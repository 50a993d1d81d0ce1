{{- if include "kraken.hasNodes" . }}
{{- $selector := include "kraken.selector" (list . "node") | fromYaml | toJson -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kraken.name" $ }}
  labels: {{ include "kraken.labels" (list $) }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  selector: {{ $selector }}
  ports:
    - name: registry
      port: {{ .Values.service.port | default 5000 }}
      targetPort: 5000
      {{- with .Values.service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kraken.name" $ }}-nodes
  labels: {{ include "kraken.labels" (list $ (fromJson $selector)) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other to become ready
  selector: {{ $selector }}
  ports:
    - {name: admin, port: 14002}
{{- end }}
