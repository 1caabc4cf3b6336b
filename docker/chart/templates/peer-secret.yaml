{{- if not .Values.peerSecretName }}
{{- $name := printf "%s-peer" (include "ottla.name" .) }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
{{- if or (not $existing) $existing.immutable }}
# If the output of `helm template` replaced it, a restarted broker could no longer authenticate to the others.
immutable: true
{{- end }}
data:
  secret: {{ $existing | dig "data" "secret" (randAlphaNum 48 | b64enc) }}
{{- end }}
