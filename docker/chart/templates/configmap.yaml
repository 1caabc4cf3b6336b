apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.settingsName" . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  # Argo CD then removes the previous ConfigMap only when no pod needs it.
  annotations: {argocd.argoproj.io/sync-options: PruneLast=true}
data:
  client.properties: |
    bootstrap.servers=${env:POD}.{{ include "ottla.name" . }}-brokers.{{ .Release.Namespace }}.svc:9092
    {{- include "ottla.clientProperties" . | nindent 4 }}
  users.properties: |
    bootstrap.servers={{ include "ottla.host" . }}:9092
    {{- include "ottla.clientProperties" . | nindent 4 }}
  {{- range $id := until (int .Values.replicas) }}
  {{ include "ottla.name" $ }}-{{ $id }}.properties: |
    {{- include "ottla.properties" (list $ $id) | nindent 4 }}
  {{- end }}
  {{- with .Values.initialDefinitions }}
  initial.toml: {{ toJson . }}
  {{- end }}
{{- /* A pod with earlier settings could not start without their ConfigMap, so it stays until a later upgrade. */}}
{{- $name := include "ottla.name" . }}
{{- $earlier := list }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- if eq (.spec.subdomain | default "") (printf "%s-brokers" $name) }}
{{- range .spec.volumes }}
{{- if eq .name "settings" }}{{ $earlier = append $earlier .configMap.name }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- range without (uniq $earlier) (include "ottla.settingsName" .) }}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .metadata.name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
data: {{ toJson .data }}
{{- end }}
{{- end }}
