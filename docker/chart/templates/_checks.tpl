{{/* Stops an install or upgrade whose values are unsafe. Without a connection to Kubernetes, `lookup` finds nothing. */}}
{{- define "ottla.validate" -}}
{{- $name := include "ottla.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- include "ottla.validateObjects" . }}
{{- if $set }}
{{- include "ottla.validateUpgrade" (list . $set) }}
{{- end }}
{{- $running := dig "spec" "replicas" 0 $set | int }}
{{- range $id := untilStep $replicas $running 1 }}
{{- if not (has (toString $id) (toStrings $.Values.decommissioned)) }}
{{- fail (printf "Lowering replicas from %d to %d would remove broker %d with its partitions. Run `ottla cluster decommission %d` first, and then add %d to the value `decommissioned`." $running $replicas $id $id $id) }}
{{- end }}
{{- end }}
{{- range .Values.decommissioned }}
{{- if lt (int .) $replicas }}
{{- fail (printf "Broker %d is listed in `decommissioned`, but replicas is %d. Remove it from the list, for example with --set-json 'decommissioned=[]', or lower replicas." (int .) $replicas) }}
{{- end }}
{{- end }}
{{- $hasAuth := .Values.auth.adminSecretName }}
{{- with .Values.external }}
{{- if and .addresses (lt (len .addresses) $replicas) }}
{{- fail (printf "external.addresses needs an address for each of the %d brokers." $replicas) }}
{{- end }}
{{- if ne (len .addresses) (len (uniq .addresses)) }}
{{- fail "Each broker needs an address of its own in external.addresses." }}
{{- end }}
{{- $ports := list }}
{{- range .addresses }}
{{- $port := splitList ":" . | last | atoi }}
{{- if or (lt $port 1) (gt $port 65535) }}
{{- fail (printf "The port of %s in external.addresses must be between 1 and 65535." .) }}
{{- end }}
{{- $ports = append $ports $port }}
{{- end }}
{{- with dig "bootstrap" "port" 0 . }}
{{- if not $ports }}
{{- fail "external.bootstrap.port needs external.addresses, because clients connect to each broker." }}
{{- end }}
{{- $ports = append $ports (int .) }}
{{- end }}
{{- if and (eq .serviceType "NodePort") (ne (len $ports) (len (uniq $ports))) }}
{{- fail "With NodePort, the ports in external.addresses and external.bootstrap.port must all differ." }}
{{- end }}
{{- if and .addresses (not $hasAuth) (not .allowUnauthenticated) }}
{{- fail "external.addresses would give everybody who reaches them full access. Set auth.adminSecretName, or set external.allowUnauthenticated to true." }}
{{- end }}
{{- end }}
{{- range $label, $_ := include "ottla.selector" . | fromYaml }}
{{- if hasKey ($.Values.podLabels | default dict) $label }}
{{- fail (printf "podLabels cannot set %s, because the chart selects its pods by that label." $label) }}
{{- end }}
{{- end }}
{{- $volumes := list }}
{{- range .Values.extraVolumes }}
{{- if has .name (concat $volumes (list "data" "settings" "tls" "rack" "api-access")) }}
{{- fail (printf "The name %s in extraVolumes is already in use. Choose another." .name) }}
{{- end }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- range .Values.extraVolumeMounts }}
{{- if not (has .name (append $volumes "data")) }}
{{- fail (printf "extraVolumeMounts names the volume %s, which is not in extraVolumes." .name) }}
{{- end }}
{{- end }}
{{- range $key := list "node.id" "broker.id" "ottla.shutdown.wait.ms" }}
{{- if hasKey $.Values.config $key }}
{{- fail (printf "config cannot set %s, because the chart sets it%s." $key (ternary " from shutdownWaitSeconds" "" (hasPrefix "ottla" $key))) }}
{{- end }}
{{- end }}
{{- if ne (include "ottla.protocol" .) "PLAINTEXT" }}
{{- $map := get .Values.config "listener.security.protocol.map" | toString | nospace | upper }}
{{- range $entry := compact (splitList "," $map) }}
{{- if not (hasSuffix (printf ":%s" (include "ottla.protocol" $)) $entry) }}
{{- if regexMatch "^(INTERNAL|EXTERNAL):" $entry }}
{{- fail (printf "config sets %s in listener.security.protocol.map, which would override tls.secretName or auth.adminSecretName. Remove that setting." $entry) }}
{{- end }}
{{- end }}
{{- end }}
{{- $listeners := get .Values.config "listeners" | toString | upper }}
{{- if regexMatch "(^|[ ,])PLAINTEXT:" $listeners }}
{{- fail "config sets a PLAINTEXT listener in listeners, which would bypass tls.secretName and auth.adminSecretName. Remove that setting." }}
{{- end }}
{{- end }}
{{- if and $hasAuth (hasKey .Values.config "authorizer.class.name") (not (get .Values.config "authorizer.class.name" | toString | trim)) }}
{{- fail "config has an empty authorizer.class.name, which would turn off the ACLs that auth.adminSecretName turns on. Remove that setting." }}
{{- end }}
{{- range $key, $value := .Values.config }}
{{- if and (kindIs "float64" $value) (ge $value 9007199254740992.0) }}
{{- fail (printf "Helm rounds the value of %s in config, because it is so large. Put it in quotes." $key) }}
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

{{/* Compares the values with the other objects in the namespace. */}}
{{- define "ottla.validateObjects" -}}
{{- $name := include "ottla.name" . }}
{{- $selector := include "ottla.selector" . | fromYaml }}
{{- $sets := lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
{{- range $sets.items }}
{{- if and (deepEqual .spec.selector.matchLabels $selector) (ne .metadata.name $name) }}
{{- fail (printf "nameOverride or fullnameOverride would rename %s to %s, and the brokers would start with new, empty volumes. Set fullnameOverride to %s." .metadata.name $name .metadata.name) }}
{{- end }}
{{- end }}
{{- if and $sets .Values.checkSettings }}
{{- $secrets := list (list "peerSecretName" .Values.peerSecretName "secret") }}
{{- $secrets = append $secrets (list "tls.secretName" .Values.tls.secretName "tls.crt" "tls.key") }}
{{- if and .Values.tls.caKey (or .Release.IsInstall .Values.auth.userSecretNames) }}
{{- $secrets = append $secrets (list "tls.secretName, with tls.caKey," .Values.tls.secretName .Values.tls.caKey) }}
{{- end }}
{{- $secrets = append $secrets (list "auth.adminSecretName" .Values.auth.adminSecretName "username" "password") }}
{{- range .Values.auth.userSecretNames }}
{{- $secrets = append $secrets (list "auth.userSecretNames" . "username" "password") }}
{{- end }}
{{- range $entry := $secrets }}
{{- with $secret := index $entry 1 }}
{{- $found := lookup "v1" "Secret" $.Release.Namespace $secret }}
{{- if not $found }}
{{- fail (printf "%s names the Secret %s, which does not exist in the namespace %s. Create it first, or set checkSettings to false if it is created together with this release." (first $entry) $secret $.Release.Namespace) }}
{{- end }}
{{- range $key := slice $entry 2 }}
{{- if not (dig "data" $key "" $found) }}
{{- fail (printf "%s names the Secret %s, which has no key %s." (first $entry) $secret $key) }}
{{- end }}
{{- end }}
{{- $user := dig "data" "username" "" $found | b64dec }}
{{- if and (eq (first $entry) "auth.userSecretNames") (ne $user (trim $user)) }}
{{- fail (printf "The username in the Secret %s begins or ends with a space or a line break. Remove it." $secret) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Compares the values with the running brokers. The argument is a list of the context and their StatefulSet. */}}
{{- define "ottla.validateUpgrade" -}}
{{- $ := first . }}
{{- $set := last . }}
{{- $claim := (first $set.spec.volumeClaimTemplates).spec }}
{{- $size := $claim.resources.requests.storage }}
{{- if ne (include "ottla.bytes" $size) (include "ottla.bytes" $.Values.storage.size) }}
{{- fail (printf "storage.size is %s, but the StatefulSet has %s, and Kubernetes cannot change that in place. Follow the steps under 'Enlarge the volumes' in docs/operate/kubernetes.md, or set storage.size to %s." $.Values.storage.size $size $size) }}
{{- end }}
{{- if ne ($claim.storageClassName | default "") $.Values.storage.className }}
{{- fail (printf "storage.className is '%s', but the StatefulSet has '%s', and Kubernetes cannot change that in place. See 'Replace a volume' in docs/operate/kubernetes.md." $.Values.storage.className ($claim.storageClassName | default "")) }}
{{- end }}
{{- if ne (int $.Values.forceRevision) $.Release.Revision }}
{{- $force := printf "add --set forceRevision=%d" $.Release.Revision }}
{{- $secrets := dict }}
{{- range $set.spec.template.spec.containers }}
{{- range .env }}{{ $_ := set $secrets .name (dig "valueFrom" "secretKeyRef" "name" "" .) }}{{ end }}
{{- end }}
{{- range $set.spec.template.spec.volumes }}{{ $_ := set $secrets .name (dig "secret" "secretName" "" .) }}{{ end }}
{{- range list (list "authentication" "auth.adminSecretName" $secrets.OTTLA_FOUNDING_USER $.Values.auth.adminSecretName) (list "TLS" "tls.secretName" $secrets.tls $.Values.tls.secretName) }}
{{- if and (index . 2) (not (last .)) }}
{{- fail (printf "This upgrade would turn off %s, because %s is not set. Repeat the values of the release, or use --reuse-values. To turn it off, %s." (first .) (index . 1) $force) }}
{{- end }}
{{- end }}
{{- $before := lookup "v1" "Secret" $.Release.Namespace $secrets.OTTLA_PEER_SECRET }}
{{- $after := lookup "v1" "Secret" $.Release.Namespace (include "ottla.peerSecretName" $) }}
{{- $isGenerated := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $after) $.Release.Name }}
{{- $isDeleted := and $isGenerated (eq $.Values.peerSecretName (printf "%s-peer" $set.metadata.name)) }}
{{- if or $isDeleted (not $before) (ne (dig "data" "secret" "" $before) (dig "data" "secret" "" $after)) }}
{{- fail (printf "This upgrade would change the secret with which the brokers authenticate each other, and so split the cluster. Set peerSecretName to a copy of the Secret %s that has another name. To change the secret, %s, and then delete all pods at once." $secrets.OTTLA_PEER_SECRET $force) }}
{{- end }}
{{- if and $.Values.auth.adminSecretName (not $secrets.OTTLA_FOUNDING_USER) }}
{{- fail (printf "auth.adminSecretName creates its user only in a new cluster, so nobody could authenticate after this upgrade. Create the user first, as described under 'Turn on authentication later' in docs/operate/kubernetes.md, and then %s." $force) }}
{{- end }}
{{- $ready := dig "status" "readyReplicas" 0 $set | int }}
{{- $restarts := ne (dig "metadata" "annotations" "checksum/pod" "" $set) (include "ottla.brokerPod" $ | sha256sum) }}
{{- if and $restarts (gt $ready 0) (lt $ready (int $set.spec.replicas)) }}
{{- fail (printf "This upgrade would restart the brokers, but only %d of %d are ready, so partitions could become unavailable. Wait until all pods of %s are ready. To upgrade anyway, for example to repair the cluster, %s." $ready (int $set.spec.replicas) $set.metadata.name $force) }}
{{- end }}
{{- end }}
{{- end }}

{{/* A size as a number of bytes, because Kubernetes rewrites 1024Mi as 1Gi. */}}
{{- define "ottla.bytes" -}}
{{- $unit := regexFind "[A-Za-z]*$" . }}
{{- $bytes := trimSuffix $unit . | float64 }}
{{- range until (get (dict "K" 1 "M" 2 "G" 3 "T" 4 "P" 5) (trunc 1 $unit | upper) | int) }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) }}
{{- end }}
{{- printf "%.0f" $bytes }}
{{- end }}
