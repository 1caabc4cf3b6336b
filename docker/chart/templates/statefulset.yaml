{{- include "ottla.validate" . }}
{{- $name := include "ottla.name" . }}
{{- $pod := include "ottla.brokerPod" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  annotations:
    # The next upgrade learns from this whether it restarts the brokers.
    checksum/pod: {{ sha256sum $pod | quote }}
spec:
  serviceName: {{ $name }}-brokers
  replicas: {{ .Values.replicas }}
  # The cluster forms only when its first three brokers run.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
