{{- $name := include "ottla.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
spec:
  selector: {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    - {name: http, port: 9680}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-brokers
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
    app.kubernetes.io/component: broker
spec:
  clusterIP: None
  # Brokers connect to each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    - {name: brokers, port: 9093}
    - {name: http, port: 9680}
{{- if .Values.external.addresses }}
{{- range $id := until (int .Values.replicas) }}
{{- $port := index $.Values.external.addresses $id | splitList ":" | last }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $id }}-external
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  annotations: {{ toJson $.Values.external.annotations }}
spec:
  type: {{ $.Values.external.serviceType }}
  selector:
    {{- include "ottla.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}
  ports:
    - name: external
      port: {{ $port }}
      targetPort: external
      {{- if eq $.Values.external.serviceType "NodePort" }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
{{- end }}
