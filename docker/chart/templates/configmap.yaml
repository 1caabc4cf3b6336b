apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.settingsName" . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
data:
  client.properties: |
    {{- include "ottla.clientProperties" . | nindent 4 }}
  {{- range $id := until (int .Values.replicas) }}
  {{ include "ottla.name" $ }}-{{ $id }}.properties: |
    {{- include "ottla.properties" (list $ $id) | nindent 4 }}
  {{- end }}
  {{- with .Values.initialDefinitions }}
  initial.toml: {{ toJson . }}
  {{- end }}
