image:
  # Push the image to a registry that your cluster can reach, and name it here.
  repository: ottla
  # The default is the chart's appVersion.
  tag: ""
  # A digest such as sha256:…, which takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of brokers. Their IDs start at 0.
replicas: 3
# To lower `replicas`, first run `ottla cluster decommission` for the brokers with the highest IDs, and list them here.
decommissioned: []

# To change these for an existing release, see "Enlarge the volumes" in docs/operate/kubernetes.md.
storage:
  size: 100Gi
  # The default is the cluster's default storage class.
  className: ""

# Each broker takes a label of its node as its rack, so that the replicas of a partition are in different zones. For that, the
# chart creates a ClusterRole that may read nodes.
rack:
  # The default is true for a new release. An existing release keeps what it has.
  enabled: null
  nodeLabel: topology.kubernetes.io/zone

# Before an install or an upgrade, a job checks the settings with the new image. It cannot use Secrets or a service account that
# are created together with the release, so turn it off if you have those.
checkSettings: true
# An upgrade that would restart brokers is rejected while one is not ready. The error says which number to set here to force it.
forceRevision: 0
# How long a broker that is asked to stop keeps serving while another replica of its partitions is missing.
shutdownWaitSeconds: 300

# The broker fits its buffers to the memory limit. The page cache counts towards that limit too.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# Broker settings, such as {log.retention.hours: 24}.
config: {}
# Environment variables in the format of a pod, for example for the credentials of an object store.
env: []
envFrom: []

# Topics, ACLs and quotas that are applied when the cluster first starts, in the TOML format of `ottla apply`.
initialDefinitions: ""

tls:
  # A Secret with tls.key and tls.crt. Naming one turns on TLS for clients and for the HTTP port. The certificate must
  # cover NAME.NAMESPACE.svc, *.NAME-brokers.NAMESPACE.svc and the external hosts.
  secretName: ""
  # The Secret's key for the CA certificate, which the job that creates users trusts. Leave it empty for a public CA.
  caKey: ca.crt

auth:
  # A Secret with `username` and `password` for the first user, who has all permissions. Naming one turns on SCRAM and
  # ACLs. The user is created only when the cluster first starts.
  adminSecretName: ""
  # More Secrets with `username` and `password`. A job creates or updates these users at each install and upgrade.
  userSecretNames: []

# A Secret whose key `secret` has at least 32 random characters, with which brokers authenticate each other. By default
# the chart generates one. You must name your own for `helm template` and Argo CD, which would generate another each time.
peerSecretName: ""

external:
  # The address that each broker advertises to clients outside Kubernetes, as host:port, in the order of the IDs.
  # Each broker gets a Service for that port.
  addresses: []
  # LoadBalancer, or NodePort with ports in the cluster's range of node ports.
  serviceType: LoadBalancer
  # Annotations for all external Services, and more fields of their spec, such as loadBalancerSourceRanges.
  annotations: {}
  spec: {}
  # The same for the Service of each broker, in the order of the IDs: [{annotations: {…}, spec: {loadBalancerIP: …}}].
  services: []
  # With a port, one more Service leads to any ready broker, for bootstrap.servers.
  bootstrap: {port: 0, annotations: {}, spec: {}}
  # Without auth.adminSecretName, anybody who reaches these addresses has full access. This confirms that you want that.
  allowUnauthenticated: false

serviceMonitor:
  # This needs the Prometheus Operator.
  enabled: false
  labels: {}
  interval: 30s
  # With authentication: a Secret with `username` and `password` of a user that may describe the cluster.
  secretName: ""

# These change the names of all objects, so they cannot be changed for an existing release.
nameOverride: ""
fullnameOverride: ""

podAnnotations: {}
podLabels: {}
# For OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# Fields that are added to the security context of each container, or replace the chart's.
securityContext: {}
# More volumes, for example with a keytab or a CA certificate.
extraVolumes: []
extraVolumeMounts: []
# By default, the chart creates a service account if the brokers need one to find their racks.
serviceAccountName: ""
priorityClassName: ""
affinity: {}
# These replace the default rules, which spread the brokers across nodes and zones.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
