{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "ottla.name" . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The alerts in docker/monitoring expect the job `ottla`.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if .Values.tls.secretName }}
      scheme: https
      tlsConfig:
        serverName: {{ include "ottla.host" . }}
        {{- with .Values.tls.caKey }}
        ca: {secret: {name: {{ quote $.Values.tls.secretName }}, key: {{ quote . }}}}
        {{- end }}
      {{- end }}
      {{- with .Values.serviceMonitor.secretName }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
{{- end }}
