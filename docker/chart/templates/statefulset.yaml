{{- include "ottla.validate" . }}
{{- $name := include "ottla.name" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tls.secretName) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
spec:
  serviceName: {{ $name }}-brokers
  replicas: {{ .Values.replicas }}
  # The cluster forms only when its first three brokers run.
  podManagementPolicy: Parallel
  # This gives replicas time to catch up before the next broker restarts.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ottla.selector" . | nindent 8 }}
      annotations:
        # A change of the settings restarts the brokers, one at a time.
        checksum/settings: {{ list (include "ottla.properties" (list . 0)) .Values.external.addresses | toJson | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "ottla.selector" . | nindent 14 }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "ottla.selector" . | nindent 14 }}
      containers:
        - name: ottla
          {{- include "ottla.container" . | nindent 10 }}
          args: [serve, --config, "/etc/ottla/chart/$(POD).properties"]
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: OTTLA_PEER_SECRET
              valueFrom: {secretKeyRef: {name: {{ .Values.peerSecretName | default (printf "%s-peer" $name) | quote }}, key: secret}}
            {{- with .Values.auth.adminSecretName }}
            - name: OTTLA_FOUNDING_USER
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
            - name: OTTLA_FOUNDING_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: clients, containerPort: 9092}
            - {name: brokers, containerPort: 9093}
            {{- if .Values.external.addresses }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: http, containerPort: 9680}
          # This fails only if a restart would help, so a long recovery is not interrupted.
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            periodSeconds: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/ottla/chart, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/ottla/tls, readOnly: true}
            {{- end }}
      volumes:
        - name: settings
          configMap: {name: {{ $name }}}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
