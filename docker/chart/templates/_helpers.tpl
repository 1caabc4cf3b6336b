{{/* The name leaves room for the suffixes of pods, Services and the label controller-revision-hash. */}}
{{- define "ottla.name" -}}
{{- ternary .Release.Name (printf "%s-ottla" .Release.Name) (contains "ottla" .Release.Name) | trunc 48 | trimSuffix "-" -}}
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

{{/* What all pods share. It satisfies the Pod Security Standard "restricted". */}}
{{- define "ottla.pod" -}}
enableServiceLinks: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ . | quote }}
{{- end }}
automountServiceAccountToken: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "ottla.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [/bin/ottla]
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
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

{{/* Stops an install or upgrade whose values are unsafe. */}}
{{- define "ottla.validate" -}}
{{- $name := include "ottla.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $running := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) | int }}
{{- range $id := untilStep $replicas $running 1 }}
{{- if not (has (toString $id) (toStrings $.Values.decommissioned)) }}
{{- fail (printf "Lowering replicas from %d to %d would remove broker %d with its partitions. Run `ottla cluster decommission %d` first, and then add %d to the value `decommissioned`." $running $replicas $id $id $id) }}
{{- end }}
{{- end }}
{{- range .Values.decommissioned }}
{{- if lt (int .) $replicas }}
{{- fail (printf "Broker %d is listed in `decommissioned`, but replicas is %d. Remove it from the list, or lower replicas." (int .) $replicas) }}
{{- end }}
{{- end }}
{{- $hasAuth := .Values.auth.adminSecretName }}
{{- with .Values.external }}
{{- if and .addresses (lt (len .addresses) $replicas) }}
{{- fail (printf "external.addresses needs an address for each of the %d brokers." $replicas) }}
{{- end }}
{{- if and .addresses (not $hasAuth) (not .allowUnauthenticated) }}
{{- fail "external.addresses would give everybody who reaches them full access. Set auth.adminSecretName, or set external.allowUnauthenticated to true." }}
{{- end }}
{{- end }}
{{- if and .Values.auth.userSecretNames (not $hasAuth) }}
{{- fail "auth.userSecretNames needs auth.adminSecretName, which turns on authentication." }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled $hasAuth (ne (get .Values.config "ottla.http.authentication" | toString) "none") }}
{{- if not (and .Values.serviceMonitor.secretName .Values.tls.secretName) }}
{{- fail "With authentication, Prometheus needs serviceMonitor.secretName and tls.secretName. To let anybody read the metrics instead, set ottla.http.authentication to none in `config`." }}
{{- end }}
{{- end }}
{{- end }}
