{{- /* Helm and Argo CD run these hooks before they change anything else. For `kubectl apply`, they are ordinary objects. */}}
{{- if .Values.checkSettings }}
{{- $name := printf "%s-check" (include "ottla.name" .) }}
{{- $files := dict "server.properties" (include "ottla.properties" (list . 0)) "initial.toml" .Values.initialDefinitions }}
{{- $pod := include "ottla.checkPod" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
    app.kubernetes.io/component: check
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data: {{ toJson $files }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A job cannot be changed, so other settings get another job.
  name: {{ $name }}-{{ list $files $pod | toJson | sha256sum | trunc 8 }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
    app.kubernetes.io/component: check
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # A pod whose image cannot be pulled would wait forever.
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 3600
  template: {{- $pod | nindent 4 }}
{{- end }}

{{- define "ottla.checkPod" -}}
{{- include "ottla.jobPod" . }}
  containers:
    - name: check
      {{- include "ottla.container" . | nindent 6 }}
      args: [serve, --check]
      {{- include "ottla.brokerInputs" (list . true) | nindent 6 }}
      # The defaults of some settings depend on the memory limit.
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {{ pick ((.Values.resources | default dict).limits | default dict) "cpu" "memory" | toJson }}
      terminationMessagePolicy: FallbackToLogsOnError
  volumes:
    - {name: data, emptyDir: {}}
    - name: settings
      configMap: {name: {{ include "ottla.name" . }}-check}
    {{- include "ottla.sharedVolumes" . | nindent 4 }}
{{- end }}
