{{- if .Values.auth.userSecretNames }}
{{- $pod := include "ottla.usersPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # A job cannot be changed, so each upgrade gets a new one, and so does each change under `helm template`.
  name: {{ include "ottla.name" . }}-users-{{ printf "%d %s" .Release.Revision $pod | sha256sum | trunc 8 }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
    app.kubernetes.io/component: users
spec:
  # It fails until the brokers are ready.
  backoffLimit: 20
  template: {{- $pod | nindent 4 }}
{{- end }}

{{- define "ottla.usersPod" -}}
{{- $hasCa := and .Values.tls.secretName .Values.tls.caKey }}
{{- include "ottla.jobPod" . }}
  containers:
    {{- range $number, $secret := .Values.auth.userSecretNames }}
    - name: user-{{ $number }}
      {{- include "ottla.container" $ | nindent 6 }}
      args:
        - user
        - create
        - --replace
        - --password-file=/etc/ottla/user/password
        - --command-config=/etc/ottla/chart/users.properties
        - --
        - $(USERNAME)
      env:
        - name: OTTLA_FOUNDING_USER
          valueFrom: {secretKeyRef: {name: {{ quote $.Values.auth.adminSecretName }}, key: username}}
        - name: OTTLA_FOUNDING_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ quote $.Values.auth.adminSecretName }}, key: password}}
        - name: USERNAME
          valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: username}}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
      volumeMounts:
        - {name: settings, mountPath: /etc/ottla/chart, readOnly: true}
        - {name: user-{{ $number }}, mountPath: /etc/ottla/user, readOnly: true}
        {{- if $hasCa }}
        - {name: ca, mountPath: /etc/ottla/tls, readOnly: true}
        {{- end }}
    {{- end }}
  volumes:
    - name: settings
      configMap: {name: {{ include "ottla.settingsName" . }}}
    {{- range $number, $secret := .Values.auth.userSecretNames }}
    - name: user-{{ $number }}
      secret: {secretName: {{ quote $secret }}}
    {{- end }}
    {{- if $hasCa }}
    - name: ca
      secret:
        secretName: {{ quote .Values.tls.secretName }}
        items: [{key: {{ quote .Values.tls.caKey }}, path: {{ quote .Values.tls.caKey }}}]
    {{- end }}
{{- end }}
