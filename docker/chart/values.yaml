image:
  # Push the image to a registry that your cluster can reach, and name it here.
  repository: ottla
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of brokers. Their IDs start at 0.
replicas: 3
# To lower `replicas`, first run `ottla cluster decommission` for the brokers with the highest IDs, and list them here.
decommissioned: []

storage:
  size: 100Gi
  # The default is the cluster's default storage class.
  className: ""

# The broker fits its buffers to the memory limit. The page cache counts towards that limit too.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# Broker settings, such as {log.retention.hours: 24}.
config: {}
# Environment variables in the format of a pod, for example for the credentials of an object store.
env: []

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
# the chart generates one. Name your own if you use `helm template` or Argo CD, which would generate another each time.
peerSecretName: ""

external:
  # The address that each broker advertises to clients outside Kubernetes, as host:port, in the order of the IDs.
  # Each broker gets a Service for that port.
  addresses: []
  # LoadBalancer, or NodePort with ports in the cluster's range of node ports.
  serviceType: LoadBalancer
  annotations: {}
  # Without auth.adminSecretName, anybody who reaches these addresses has full access. This confirms that you want that.
  allowUnauthenticated: false

serviceMonitor:
  # This needs the Prometheus Operator.
  enabled: false
  labels: {}
  interval: 30s
  # With authentication: a Secret with `username` and `password` of a user that may describe the cluster.
  secretName: ""

podAnnotations: {}
serviceAccountName: ""
nodeSelector: {}
tolerations: []
