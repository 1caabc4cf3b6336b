{{/* The pod template of the brokers. Any change of it restarts them, one at a time. */}}
{{- define "ottla.brokerPod" -}}
{{- $name := include "ottla.name" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tls.secretName) }}
{{- $findsRack := include "ottla.findsRack" . }}
{{- $wait := .Values.shutdownWaitSeconds | int -}}
metadata:
  labels: {{ merge (include "ottla.selector" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
  annotations: {{ merge dict (.Values.podAnnotations | default dict) (dict "kubectl.kubernetes.io/default-container" "ottla") | toJson }}
spec:
  {{- include "ottla.pod" . | nindent 2 }}
  {{- /* The API server restores a name that is removed, from an older field. */}}
  serviceAccountName: {{ .Values.serviceAccountName | default (ternary "default" $name (empty $findsRack)) | quote }}
  terminationGracePeriodSeconds: {{ add $wait 60 }}
  {{- with .Values.affinity }}
  affinity: {{ toJson . }}
  {{- end }}
  topologySpreadConstraints:
    {{- $selector := dict "labelSelector" (dict "matchLabels" (include "ottla.selector" . | fromYaml)) }}
    {{- $nodes := dict "topologyKey" "kubernetes.io/hostname" "whenUnsatisfiable" "DoNotSchedule" }}
    {{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "whenUnsatisfiable" "ScheduleAnyway" }}
    {{- range .Values.topologySpreadConstraints | default (list $nodes $zones) }}
    - {{ merge (deepCopy .) (dict "maxSkew" 1 "nodeTaintsPolicy" "Honor") (ternary dict $selector (hasKey . "labelSelector")) | toJson }}
    {{- end }}
  {{- if $findsRack }}
  initContainers:
    - name: rack
      {{- include "ottla.container" . | nindent 6 }}
      args:
        - kubernetes-rack
        - --node=$(NODE)
        - {{ printf "--label=%s" (get (.Values.rack | default dict) "nodeLabel" | default "topology.kubernetes.io/zone") | quote }}
        - --account=/etc/ottla/account
        - /etc/ottla/rack/name
      env:
        - name: NODE
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
      resources: {{ .Values.resources | default dict | toJson }}
      terminationMessagePolicy: FallbackToLogsOnError
      volumeMounts:
        - {name: rack, mountPath: /etc/ottla/rack}
        - {name: api-access, mountPath: /etc/ottla/account, readOnly: true}
  {{- end }}
  containers:
    - name: ottla
      {{- include "ottla.container" . | nindent 6 }}
      args:
        - serve
        - --set=ottla.shutdown.wait.ms={{ mul $wait 1000 }}
        {{- if $findsRack }}
        - --set=ottla.rack.file=/etc/ottla/rack/name
        {{- end }}
      {{- include "ottla.brokerInputs" (list . false) | nindent 6 }}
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
      # Until this succeeds, neither an eviction nor an update stops another broker.
      readinessProbe:
        httpGet: {path: /readyz/replicas, port: http, scheme: {{ $scheme }}}
        timeoutSeconds: 5
        periodSeconds: 5
        # These 30 seconds let clients learn the pod's new address before the next broker restarts. Before Kubernetes 1.34,
        # minReadySeconds has no effect on pods that are managed in parallel.
        successThreshold: 7
      resources: {{ .Values.resources | default dict | toJson }}
      terminationMessagePolicy: FallbackToLogsOnError
  volumes:
    - name: settings
      configMap: {name: {{ include "ottla.settingsName" . }}}
    {{- if $findsRack }}
    - {name: rack, emptyDir: {}}
    # Only the init container gets the token.
    - name: api-access
      projected:
        sources:
          - serviceAccountToken: {path: token}
          - configMap: {name: kube-root-ca.crt}
    {{- end }}
    {{- include "ottla.sharedVolumes" . | nindent 4 }}
{{- end }}
