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
  {{- if include "ottla.findsRack" . }}
  annotations: {ottla/racks: "true"}
  {{- end }}
spec:
  clusterIP: None
  # Brokers connect to each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    - {name: brokers, port: 9093}
    - {name: http, port: 9680}
{{- with $external := .Values.external }}
{{- if .addresses }}
{{- range $id := until (int $.Values.replicas) }}
{{- $own := dict }}
{{- if lt $id (len ($external.services | default list)) }}{{ $own = index $external.services $id | default dict }}{{ end }}
{{- $port := index $external.addresses $id | splitList ":" | last | atoi }}
{{- include "ottla.externalService" (list $ (printf "%s-%d" $name $id) $port $own) }}
{{- end }}
{{- with dig "bootstrap" "port" 0 . }}
{{- include "ottla.externalService" (list $ "" (int .) $external.bootstrap) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The argument is a list of the context, the pod (or "" for any ready one), the port, and the Service's own values. */}}
{{- define "ottla.externalService" }}
{{- $ := first . }}
{{- $pod := index . 1 }}
{{- $external := $.Values.external }}
{{- $own := mergeOverwrite (pick $external "annotations" "spec" | deepCopy) (last . | deepCopy) }}
{{- $port := dict "name" "external" "port" (index . 2) "targetPort" "external" }}
{{- if eq $external.serviceType "NodePort" }}{{ $_ := set $port "nodePort" $port.port }}{{ end }}
{{- $spec := dict "type" $external.serviceType "ports" (list $port) "selector" (include "ottla.selector" $ | fromYaml) }}
{{- if $pod }}
{{- $_ := set $spec.selector "statefulset.kubernetes.io/pod-name" $pod }}
{{- /* A broker can lead partitions while it catches up with others, and while it waits to stop. */}}
{{- $_ = set $spec "publishNotReadyAddresses" true }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod | default (include "ottla.name" $) }}-external
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  annotations: {{ $own.annotations | default dict | toJson }}
spec: {{- mergeOverwrite $spec ($own.spec | default dict) | toYaml | nindent 2 }}
{{- end }}
