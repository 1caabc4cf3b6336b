apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.name" . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
data:
  {{- range $id := until (int .Values.replicas) }}
  {{ include "ottla.name" $ }}-{{ $id }}.properties: |
    {{- include "ottla.properties" (list $ $id) | nindent 4 }}
  {{- end }}
  {{- with .Values.initialDefinitions }}
  initial.toml: {{ toJson . }}
  {{- end }}
