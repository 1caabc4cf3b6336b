//! Settings of the broker itself: its identity, its log directory and its peers.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "node.id",
        SettingType::Int,
        Some("1"),
        SettingValidator::AtLeast(0),
        "The id of this broker. It must be unique in the cluster.",
    ),
    SettingDefinition::new(
        "broker.id",
        SettingType::Int,
        Some("-1"),
        SettingValidator::Any,
        "An older name for node.id. If both are set, they must have the same value.",
    ),
    SettingDefinition::new(
        "process.roles",
        SettingType::List,
        Some("broker"),
        SettingValidator::SomeOf(&["broker", "controller"]),
        "The roles of this node. A node that is only a controller votes on the cluster metadata, but serves no clients \
         and holds no partitions. Brokers vote too, so a cluster needs no such nodes.",
    ),
    SettingDefinition::new(
        "ottla.cluster.id",
        SettingType::String,
        None,
        SettingValidator::NotEmpty,
        "The id that a new cluster gets, instead of a random one. A new broker does not join a cluster with another id. \
         An existing log directory keeps its id, and a cluster with an object store always gets a random one. In the \
         container image, CLUSTER_ID sets this too.",
    ),
    SettingDefinition::new(
        "broker.rack",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The rack or availability zone of this broker. The replicas of a partition are spread across racks, and \
         consumers can fetch from a replica in their own rack.",
    ),
    SettingDefinition::new(
        "ottla.rack.file",
        SettingType::String,
        None,
        SettingValidator::NotEmpty,
        "A file that contains the rack of this broker, and is read at the start unless broker.rack is set. If the file \
         is empty, the broker has no rack.",
    ),
    SettingDefinition::new(
        "ottla.shutdown.wait.ms",
        SettingType::Long,
        Some("0"),
        SettingValidator::Between(0, 86_400_000),
        "The longest time for which a broker continues to serve after a signal to stop, while it is an in-sync replica \
         of a partition that has another replica out of sync, or is the only relay between two brokers. This keeps an \
         automatic rolling restart from causing an outage. The value 0 turns the wait off.",
    ),
    SettingDefinition::new(
        "ottla.initial.topics",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The topics to create when a new cluster starts, each in the format NAME[:PARTITIONS[:REPLICAS[:compact]]]. \
         The broker is not ready until they exist. Later starts do not create them again.",
    ),
    SettingDefinition::new(
        "ottla.initial.definitions",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The files or directories with topics, group settings, ACLs and quotas to apply when a new cluster starts, in the \
         format of ottla apply. The broker is not ready until they are applied. Later starts do not apply them again.",
    ),
    SettingDefinition::new(
        "cordoned.log.dirs",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The log directories that receive no new replicas. They keep the replicas that they already have. The value * \
         means all log directories of this broker.",
    ),
    SettingDefinition::new(
        "log.dirs",
        SettingType::List,
        Some("./ottla-data"),
        SettingValidator::NotEmpty,
        "The directories in which this broker stores its data, one for each disk. The first directory holds the \
         broker's identity and the cluster metadata, and must remain first in the list.",
    ),
    SettingDefinition::new(
        "ottla.lost.log.dirs",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The ids of log directories whose disks are permanently lost. The broker copies their replicas again \
         from other brokers. This setting does not apply to the first directory in log.dirs. A broker fails to \
         start if a directory that held replicas is missing, has not failed, and is not listed here.",
    ),
    SettingDefinition::new(
        "log.dir",
        SettingType::List,
        None,
        SettingValidator::NotEmpty,
        "An older name for log.dirs.",
    ),
    SettingDefinition::new(
        "ottla.http.address",
        SettingType::String,
        Some("127.0.0.1:9680"),
        SettingValidator::NotEmpty,
        "The addresses of the HTTP port, as a comma-separated list of host:port. The value none disables the \
         port. The port serves the console, the HTTP gateway, the schema registry, /metrics, /livez and /readyz. \
         Clients can read and write records through this port, so protect it as you would a Kafka listener. An \
         address that starts with https:// uses TLS, configured by listener.name.http.ssl.* or ssl.*. Without a \
         scheme, an address requires TLS from other machines, with the certificate of a Kafka listener, if the listeners \
         at that address do, unless ottla.http.plaintext.passwords is set. To prevent that, begin the address with http://.",
    ),
    SettingDefinition::new(
        "ottla.http.access",
        SettingType::String,
        Some("auto"),
        SettingValidator::OneOf(&["auto", "anonymous", "authenticated"]),
        "Which clients the HTTP port serves. With auto, the port is never more open than the Kafka listeners: if any \
         listener requires authentication, so does the HTTP port, and if all such listeners require a client \
         certificate, so does the HTTP port. It then accepts only credentials that a listener accepts. \
         With anonymous, clients without credentials are accepted as \
         User:ANONYMOUS. With authenticated, clients need a password, an access token or a client certificate, \
         whether or not a listener accepts these.",
    ),
    SettingDefinition::new(
        "ottla.console.cluster.name",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A name for the cluster, such as Production, that the console shows on every page.",
    ),
    SettingDefinition::new(
        "ottla.console.cluster.color",
        SettingType::String,
        Some("gray"),
        SettingValidator::OneOf(&["gray", "red", "orange", "green", "blue", "purple"]),
        "The color in which the console shows ottla.console.cluster.name.",
    ),
    SettingDefinition::new(
        "ottla.console.oidc.client.id",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The ID of the console's client at an OpenID Connect provider. It turns on single sign-on, which also needs \
         ottla.console.url and a listener with OAUTHBEARER.",
    ),
    SettingDefinition::new(
        "ottla.console.oidc.client.secret",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The secret of that client. A public client has none.",
    ),
    SettingDefinition::new(
        "ottla.console.oidc.issuer",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The issuer of the provider's ID tokens, if it differs from sasl.oauthbearer.expected.issuer.",
    ),
    SettingDefinition::new(
        "ottla.console.oidc.parameters",
        SettingType::String,
        None,
        SettingValidator::Any,
        "Further parameters of the request to sign in, such as audience=NAME or prompt=login, separated by &.",
    ),
    SettingDefinition::new(
        "ottla.console.oidc.scopes",
        SettingType::List,
        Some("openid,profile"),
        SettingValidator::Any,
        "The scopes that the console requests. The scope openid is always included.",
    ),
    SettingDefinition::new(
        "ottla.console.oidc.session.ms",
        SettingType::Long,
        Some("3600000"),
        SettingValidator::AtLeast(1),
        "How long a single sign-on lasts, at most ottla.http.session.ms. Changes at the provider take effect after this time.",
    ),
    SettingDefinition::new(
        "ottla.console.url",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The address at which browsers reach the console, such as https://kafka.example.com:9680. With https, its cookies \
         are never sent without TLS. Single sign-on returns to the path /ui/oidc/callback there.",
    ),
    SettingDefinition::new(
        "ottla.http.hosts",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "Additional host names that browsers can use to reach the HTTP port. IP addresses, localhost and the names in \
         ottla.http.address and advertised.listeners are always allowed.",
    ),
    SettingDefinition::new(
        "ottla.http.plaintext.passwords",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether the HTTP port accepts passwords and access tokens from other machines without TLS.",
    ),
    SettingDefinition::new(
        "ottla.http.search.bytes.max",
        SettingType::Long,
        Some("268435456"),
        SettingValidator::AtLeast(1),
        "How many bytes a search in the console reads before it asks whether to continue.",
    ),
    SettingDefinition::new(
        "ottla.http.session.ms",
        SettingType::Long,
        Some("28800000"),
        SettingValidator::AtLeast(1000),
        "How long a console login session lasts.",
    ),
    SettingDefinition::new(
        "ottla.gateway.advertised.url",
        SettingType::String,
        None,
        SettingValidator::NotEmpty,
        "The URL at which clients reach the HTTP port of this particular broker. Commands look for the schema registry there. \
         The gateway uses it in the base_uri of its consumers, where the default is the URL that the client used.",
    ),
    SettingDefinition::new(
        "ottla.gateway.consumers.max",
        SettingType::Int,
        Some("256"),
        SettingValidator::Between(0, 1000),
        "The maximum number of HTTP gateway consumers on this broker. If the cluster has users, one user can have at \
         most three quarters of the consumers that the other users leave.",
    ),
    SettingDefinition::new(
        "ottla.gateway.consumer.idle.ms",
        SettingType::Int,
        Some("300000"),
        SettingValidator::AtLeast(1000),
        "How long a gateway consumer can go without a request before it leaves its group and is deleted.",
    ),
    SettingDefinition::new(
        "ottla.schema.bytes.max",
        SettingType::Int,
        Some("1048576"),
        SettingValidator::Between(1024, 4 << 20),
        "The maximum size of one schema in the registry, including its references, metadata and rules.",
    ),
    SettingDefinition::new(
        "ottla.schemas.bytes.max",
        SettingType::Long,
        Some("268435456"),
        SettingValidator::AtLeast(0),
        "The maximum total size of the schemas, versions and settings in the registry. Every broker keeps all of them \
         in memory. A user without the ALTER_CONFIGS permission on the cluster can fill at most three quarters of \
         the space that the other users leave. Under a memory limit, the default is at most a quarter of the limit.",
    ),
    SettingDefinition::new(
        "ottla.http.authentication",
        SettingType::String,
        Some("auto"),
        SettingValidator::OneOf(&["auto", "none"]),
        "Whether /metrics is protected. With auto, /metrics authenticates clients like the other paths of the HTTP \
         port (see ottla.http.access), and they need the DESCRIBE permission on the cluster. With none, anyone can \
         read the metrics. /livez and /readyz never require authentication.",
    ),
    SettingDefinition::new(
        "ottla.metrics.topics.max",
        SettingType::Int,
        Some("1000"),
        SettingValidator::AtLeast(0),
        "The maximum number of topics for which this broker reports per-topic metrics. The topics with the most \
         traffic are reported.",
    ),
    SettingDefinition::new(
        "ottla.metrics.partitions.max",
        SettingType::Int,
        Some("2000"),
        SettingValidator::AtLeast(0),
        "The maximum number of partitions for which this broker reports per-partition metrics. The partitions with the \
         most traffic are reported.",
    ),
    SettingDefinition::new(
        "ottla.metrics.clients.max",
        SettingType::Int,
        Some("500"),
        SettingValidator::AtLeast(0),
        "The maximum number of combinations of a user and a client ID for which this broker reports metrics. Those that \
         have been throttled are reported first, and then those with the most traffic.",
    ),
    SettingDefinition::new(
        "ottla.metrics.kafka.names",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether /metrics also reports some metrics under the names that the Prometheus JMX exporter and \
         kafka_exporter use for Kafka, so that existing dashboards can show them.",
    ),
    SettingDefinition::new(
        "ottla.slow.request.ms",
        SettingType::Long,
        Some("1000"),
        SettingValidator::AtLeast(0),
        "Requests that take longer than this are logged. At most ten requests are logged every ten seconds. Time \
         that the client asked the broker to wait, as in a fetch, is not counted. Set this to 0 to disable the \
         logging.",
    ),
    SettingDefinition::new(
        "ottla.traces.endpoint",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The URL to which the broker sends request traces, using OTLP over HTTP or HTTPS. An example is \
         http://localhost:4318/v1/traces. A user and password in the URL are sent with HTTP Basic authentication.",
    ),
    SettingDefinition::new(
        "ottla.traces.ssl.ca.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A PEM file with the CA certificates for an https:// URL in ottla.traces.endpoint. By default, those of the \
         operating system are trusted.",
    ),
    SettingDefinition::new(
        "ottla.traces.sample.ratio",
        SettingType::Double,
        Some("0.01"),
        SettingValidator::Fraction,
        "The fraction of requests that are traced. Slow requests are always traced.",
    ),
    SettingDefinition::new(
        "broker.session.timeout.ms",
        SettingType::Int,
        Some("9000"),
        SettingValidator::AtLeast(1),
        "How long a broker can go without a heartbeat before it is fenced. A fenced broker is assigned no new \
         partitions until it returns.",
    ),
    SettingDefinition::new(
        "auto.leader.rebalance.enable",
        SettingType::Boolean,
        Some("true"),
        SettingValidator::Any,
        "Whether partition leadership moves back to the preferred replica automatically.",
    ),
    SettingDefinition::new(
        "leader.imbalance.check.interval.seconds",
        SettingType::Long,
        Some("300"),
        SettingValidator::AtLeast(1),
        "How often a partition leader checks whether the preferred replica can take over.",
    ),
    SettingDefinition::new(
        "ottla.witness.enable",
        SettingType::Boolean,
        Some("true"),
        SettingValidator::Any,
        "Whether each partition with two replicas gets a witness on a third broker. A witness votes but stores no \
         records. It keeps the partition available when one of the two replicas fails.",
    ),
    SettingDefinition::new(
        "ottla.balance.enable",
        SettingType::Boolean,
        Some("true"),
        SettingValidator::Any,
        "Whether the balancer automatically spreads replicas and preferred leaders across brokers, racks and disks. Set this \
         to false to pause it. Moves that are already in progress are completed.",
    ),
    SettingDefinition::new(
        "ottla.balance.interval.ms",
        SettingType::Long,
        Some("60000"),
        SettingValidator::AtLeast(100),
        "The period over which the balancer measures the load of partitions before it moves any.",
    ),
    SettingDefinition::new(
        "ottla.balance.bytes.per.second",
        SettingType::Long,
        Some("67108864"),
        SettingValidator::AtLeast(1024),
        "The maximum rate at which a broker sends data to replicas that the balancer adds. If a partition's \
         produce rate exceeds half this rate, the balancer moves the partition only when its broker is being \
         drained.",
    ),
    SettingDefinition::new(
        "ottla.balance.moves.max",
        SettingType::Int,
        Some("4"),
        SettingValidator::Between(1, 1000),
        "The balancer starts no new moves while this many partitions are being moved. A partition with less than 64 KiB \
         counts as 1/128.",
    ),
    SettingDefinition::new(
        "ottla.balance.all.partitions",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether the balancer also moves partitions that were assigned manually, or for which the metadata \
         does not say how they were assigned.",
    ),
    SettingDefinition::new(
        "ottla.balance.leaving.brokers",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The ids of brokers from which the balancer moves all replicas. If this is set cluster-wide, new replicas are \
         not placed on these brokers either.",
    ),
    SettingDefinition::new(
        "ottla.balance.rebuild.after.ms",
        SettingType::Long,
        Some("7200000"),
        SettingValidator::AtLeast(-1),
        "How long a broker may be down before the balancer rebuilds its replicas on the other brokers. With -1, it never \
         does.",
    ),
    SettingDefinition::new(
        "ottla.balance.maintenance.brokers",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The IDs of brokers that are under maintenance. The balancer does not rebuild their replicas, however long they are \
         down.",
    ),
    SettingDefinition::new(
        "ottla.peer.listener",
        SettingType::String,
        Some("127.0.0.1:9093"),
        SettingValidator::NotEmpty,
        "The address on which the broker listens for other brokers, as host:port. Clients never use it.",
    ),
    SettingDefinition::new(
        "ottla.peer.advertised",
        SettingType::String,
        None,
        SettingValidator::NotEmpty,
        "The address that other brokers use to connect to this broker, as host:port. The default is the address in \
         ottla.peer.listener.",
    ),
    SettingDefinition::new(
        "ottla.peer.seeds",
        SettingType::List,
        None,
        SettingValidator::Any,
        "The inter-broker addresses of the brokers in the cluster. A broker that starts without data contacts \
         these brokers to join the cluster. If none of the listed brokers belongs to a cluster yet, they form a \
         new one together.",
    ),
    SettingDefinition::new(
        "ottla.peer.timeout.min.ms",
        SettingType::Int,
        Some("400"),
        SettingValidator::AtLeast(400),
        "The shortest time for which another broker must be silent before it counts as dead and its partitions \
         get new leaders. The actual timeout is four times the longest recent delay, if that is more.",
    ),
    SettingDefinition::new(
        "ottla.peer.timeout.max.ms",
        SettingType::Int,
        Some("10000"),
        SettingValidator::AtLeast(400),
        "The longest time for which another broker can be silent before it counts as dead, however slow the network \
         is. It should be at least four times the round-trip time between brokers. If ottla.peer.timeout.min.ms \
         is higher, that setting applies.",
    ),
    SettingDefinition::new(
        "ottla.peer.security",
        SettingType::String,
        Some("auto"),
        SettingValidator::OneOf(&["auto", "both", "plaintext"]),
        "Whether connections between brokers are encrypted and authenticated. The value auto secures them if \
         ottla.peer.secret is set or the inter-broker listener uses TLS, and a cluster with authentication or ACLs \
         needs one of the two. The value named both accepts secured and plaintext connections; use it only while you \
         secure a running cluster. The value plaintext disables encryption and authentication, and is rejected if \
         the broker has authentication or ACLs.",
    ),
    SettingDefinition::new(
        "ottla.peer.secret",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "The shared secret that brokers use to authenticate each other. It must be the same on all brokers and \
         have at least 32 random characters. To rotate it, list the old and new secrets separated by a comma: a \
         broker authenticates itself with the first secret, and accepts any listed secret from other brokers. A broker \
         that needs a secret, has no seeds and is alone in its cluster generates one.",
    ),
];
