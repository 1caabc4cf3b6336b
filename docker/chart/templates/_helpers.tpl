{{/*
Names, and the parts that several objects share. With --reuse-values, Helm takes the defaults from the chart of the last
release, so a value that is new since then can be missing.
*/}}

{{/* The name leaves room for the suffixes of pods, Services and the label controller-revision-hash. */}}
{{- define "ottla.name" -}}
{{- $chart := .Values.nameOverride | default "ottla" }}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $chart) (contains $chart .Release.Name) }}
{{- .Values.fullnameOverride | default $name | trunc 48 | trimSuffix "-" -}}
{{- end }}

{{- define "ottla.selector" -}}
app.kubernetes.io/name: ottla
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: broker
{{- end }}

{{- define "ottla.labels" -}}
app.kubernetes.io/name: ottla
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The host name of the Service that clients connect to first. */}}
{{- define "ottla.host" -}}
{{ include "ottla.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "ottla.protocol" -}}
{{ if .Values.auth.adminSecretName }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* It is not empty if the brokers read their racks from their nodes. Their Service remembers the choice of a release. */}}
{{- define "ottla.findsRack" -}}
{{- $enabled := get (.Values.rack | default dict) "enabled" }}
{{- if not (kindIs "bool" $enabled) }}
{{- $existing := lookup "v1" "Service" .Release.Namespace (printf "%s-brokers" (include "ottla.name" .)) }}
{{- $enabled = or (not $existing) (dig "metadata" "annotations" "ottla/racks" "" $existing) }}
{{- end }}
{{- if and $enabled (not (hasKey .Values.config "broker.rack")) }}true{{ end }}
{{- end }}

{{/*
The name of the ConfigMap changes with the settings. That restarts the brokers, and keeps the new settings from a pod that lacks
the files they name. The addresses of further brokers are left out, so that adding a broker restarts no other.
*/}}
{{- define "ottla.settingsName" -}}
{{- $addresses := slice .Values.external.addresses 0 (min 3 (len .Values.external.addresses) | int) }}
{{- include "ottla.name" . }}-{{ list (include "ottla.properties" (list . 0)) $addresses | toJson | sha256sum | trunc 10 }}
{{- end }}

{{- define "ottla.peerSecretName" -}}
{{ .Values.peerSecretName | default (printf "%s-peer" (include "ottla.name" .)) }}
{{- end }}

{{/* What all pods share. By default it satisfies the Pod Security Standard "restricted". */}}
{{- define "ottla.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- $default := dict "runAsNonRoot" true "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
securityContext: {{ .Values.podSecurityContext | default $default | toJson }}
{{- end }}

{{/* The start of the pod template of a job. */}}
{{- define "ottla.jobPod" -}}
metadata:
  labels: {{ .Values.podLabels | default dict | toJson }}
spec:
  {{- include "ottla.pod" . | nindent 2 }}
  serviceAccountName: {{ quote .Values.serviceAccountName }}
  restartPolicy: Never
{{- end }}

{{- define "ottla.container" -}}
{{- with .Values.image -}}
image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
command: [/bin/ottla]
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- range $key, $value := .Values.securityContext }}{{ $_ := set $context $key $value }}{{ end }}
securityContext: {{ toJson $context }}
{{- end }}

{{/*
The variables and mounts of a broker's container. The argument is a list of the context and whether this is for the check of the
settings, which runs before the chart's own objects exist.
*/}}
{{- define "ottla.brokerInputs" -}}
{{- $ := first . }}
{{- $isCheck := last . -}}
envFrom: {{ $.Values.envFrom | default list | toJson }}
env:
  - name: POD
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: OTTLA_CONFIG
    value: /etc/ottla/chart/{{ ternary "server" "$(POD)" $isCheck }}.properties
  - name: OTTLA_PEER_SECRET
    {{- if and $isCheck (not $.Values.peerSecretName) }}
    value: this-stands-for-the-secret-that-the-chart-generates
    {{- else }}
    valueFrom: {secretKeyRef: {name: {{ include "ottla.peerSecretName" $ | quote }}, key: secret}}
    {{- end }}
  {{- with $.Values.auth.adminSecretName }}
  - name: OTTLA_FOUNDING_USER
    valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
  - name: OTTLA_FOUNDING_PASSWORD
    valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}
  {{- end }}
  {{- if ne (include "ottla.protocol" $) "PLAINTEXT" }}
  - {name: OTTLA_COMMAND_CONFIG, value: /etc/ottla/chart/client.properties}
  {{- end }}
  {{- with $.Values.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumeMounts:
  - {name: data, mountPath: /data}
  - {name: settings, mountPath: /etc/ottla/chart, readOnly: true}
  {{- if $.Values.tls.secretName }}
  - {name: tls, mountPath: /etc/ottla/tls, readOnly: true}
  {{- end }}
  {{- if and (not $isCheck) (include "ottla.findsRack" $) }}
  - {name: rack, mountPath: /etc/ottla/rack, readOnly: true}
  {{- end }}
  {{- with $.Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The volumes that the brokers and the check both have. */}}
{{- define "ottla.sharedVolumes" -}}
{{- with .Values.tls.secretName }}
- name: tls
  secret: {secretName: {{ quote . }}}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The server.properties of one broker. The argument is a list of the context and the broker's ID. */}}
{{- define "ottla.properties" -}}
{{- $ := first . }}
{{- $id := last . }}
{{- $name := include "ottla.name" $ }}
{{- $domain := printf "%s-brokers.%s.svc" $name $.Release.Namespace }}
{{- $protocol := include "ottla.protocol" $ }}
{{- $external := $.Values.external.addresses -}}
node.id={{ $id }}
log.dirs=/data
listeners=INTERNAL://:9092{{ if $external }},EXTERNAL://:9094{{ end }}
advertised.listeners=INTERNAL://{{ $name }}-{{ $id }}.{{ $domain }}:9092{{ if $external }},EXTERNAL://{{ index $external $id }}{{ end }}
listener.security.protocol.map=INTERNAL:{{ $protocol }},EXTERNAL:{{ $protocol }}
ottla.peer.listener=:9093
ottla.peer.advertised={{ $name }}-{{ $id }}.{{ $domain }}:9093
ottla.peer.seeds={{ range $seed := until (min 3 $.Values.replicas | int) }}{{ if $seed }},{{ end }}{{ $name }}-{{ $seed }}.{{ $domain }}:9093{{ end }}
ottla.http.address={{ if $.Values.tls.secretName }}https://{{ end }}:9680
ottla.http.hosts={{ $name }},{{ $name }}.{{ $.Release.Namespace }},{{ include "ottla.host" $ }},{{ include "ottla.host" $ }}.cluster.local
{{- if $.Values.tls.secretName }}
ssl.keystore.location=/etc/ottla/tls/tls.key
ottla.ssl.certificate.location=/etc/ottla/tls/tls.crt
{{- end }}
{{- if $.Values.auth.adminSecretName }}
sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- if $.Values.initialDefinitions }}
ottla.initial.definitions=/etc/ottla/chart/initial.toml
{{- end }}
{{- range $key, $value := $.Values.config }}
{{- /* Helm reads numbers as floating-point values, and would print large ones with an exponent. */}}
{{ $key }}={{ ternary $value (toJson $value) (kindIs "string" $value) | toString | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}

{{/*
The settings with which `ottla` commands in the chart's pods connect, apart from the address. They authenticate as the first user,
whose password stays in the environment, because every user of a node can read the arguments of a process.
*/}}
{{- define "ottla.clientProperties" -}}
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
security.protocol={{ include "ottla.protocol" . }}
{{- if .Values.tls.secretName }}
schema.registry.url=https://{{ include "ottla.host" . }}:9680
{{- with .Values.tls.caKey }}
ssl.ca.location=/etc/ottla/tls/{{ . }}
{{- end }}
{{- end }}
{{- if .Values.auth.adminSecretName }}
sasl.mechanism=SCRAM-SHA-512
sasl.username=${env:OTTLA_FOUNDING_USER}
sasl.password=${env:OTTLA_FOUNDING_PASSWORD}
{{- end }}
{{- end }}
