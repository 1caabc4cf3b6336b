//! Settings of listeners and connections.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "listeners",
        SettingType::List,
        Some("PLAINTEXT://127.0.0.1:9092"),
        SettingValidator::NotEmpty,
        "The addresses on which the broker listens for clients, each in the form [NAME://]host:port. An empty host \
         means all network interfaces.",
    ),
    SettingDefinition::new(
        "advertised.listeners",
        SettingType::List,
        None,
        SettingValidator::NotEmpty,
        "The addresses that the broker tells clients to connect to, one for each listener. The default is the \
         addresses in listeners.",
    ),
    SettingDefinition::new(
        "listener.security.protocol.map",
        SettingType::String,
        Some("PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL"),
        SettingValidator::Any,
        "Maps each listener name to a security protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.",
    ),
    SettingDefinition::new(
        "inter.broker.listener.name",
        SettingType::String,
        None,
        SettingValidator::Any,
        "If the listener named here uses TLS, brokers authenticate each other with its certificates. Unlike in \
         Kafka, this listener carries no inter-broker traffic: brokers always connect to ottla.peer.listener.",
    ),
    SettingDefinition::new(
        "security.inter.broker.protocol",
        SettingType::String,
        Some("PLAINTEXT"),
        SettingValidator::OneOfAnyCase(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]),
        "If inter.broker.listener.name is not set, this value is used as that listener name. A value other than \
         PLAINTEXT must match a listener. The listener only supplies TLS certificates: brokers always connect to \
         ottla.peer.listener.",
    ),
    SettingDefinition::new(
        "controller.listener.names",
        SettingType::List,
        None,
        SettingValidator::NotEmpty,
        "The names of controller listeners, which serve no clients. With controller.quorum.voters or \
         controller.quorum.bootstrap.servers, the address of the first one is the default of ottla.peer.listener.",
    ),
    SettingDefinition::new(
        "socket.request.max.bytes",
        SettingType::Int,
        Some("104857600"),
        SettingValidator::AtLeast(1),
        "The maximum size of a request. The broker closes a connection that sends a larger one.",
    ),
    SettingDefinition::new(
        "queued.max.request.bytes",
        SettingType::Long,
        Some("268435456"),
        SettingValidator::Any,
        "The memory for requests, shared by all connections. When it is exhausted, the broker stops reading \
         requests until memory is free. The default is a quarter of ottla.memory.budget.bytes. A value of 0 or less \
         selects the default, whereas in Kafka it means no limit.",
    ),
    SettingDefinition::new(
        "ottla.memory.budget.bytes",
        SettingType::Long,
        Some("1073741824"),
        SettingValidator::AtLeast(1 << 20),
        "The memory for everything that grows with the load: requests, responses, records that wait for the disk, \
         and the positions of recent batches. When a part of it is used up, the broker slows its clients. Under a \
         memory limit below 2 GiB, the default is half of the limit. On a large machine, it is 1 GiB for every four worker threads and \
         8 GiB of memory, up to 4 GiB.",
    ),
    SettingDefinition::new(
        "ottla.replicas.max",
        SettingType::Int,
        Some("200000"),
        SettingValidator::AtLeast(1),
        "The number of replicas on this broker above which new topics and partitions are rejected. Under a memory \
         limit, the default is one replica for each 200 KiB of the limit.",
    ),
    SettingDefinition::new(
        "ottla.cluster.partitions.max",
        SettingType::Int,
        Some("1000000"),
        SettingValidator::AtLeast(1),
        "The number of partitions in the cluster above which new topics and partitions are rejected, except for internal \
         topics. The controller's value applies. Under a memory limit, the default is at most one partition for each \
         2 KiB of the limit.",
    ),
    SettingDefinition::new(
        "ottla.transactions.memory.bytes",
        SettingType::Long,
        Some("2147483648"),
        SettingValidator::AtLeast(1),
        "The memory for transactional IDs. When it is used up, producers with a known ID go on, but a new ID is rejected \
         until others have expired. Under a memory limit, the default is at most an eighth of the limit.",
    ),
    SettingDefinition::new(
        "ottla.offsets.memory.bytes",
        SettingType::Long,
        Some("2147483648"),
        SettingValidator::AtLeast(1),
        "The memory for committed offsets. When it is used up, groups can update their offsets, but cannot add any. \
         Under a memory limit, the default is at most a quarter of the limit.",
    ),
    SettingDefinition::new(
        "ottla.producers.memory.bytes",
        SettingType::Long,
        Some("2147483648"),
        SettingValidator::AtLeast(1 << 20),
        "The memory for the state of idempotent producers in all partitions. When it is used up, the partitions with \
         the most producers evict those that have been idle longest. Under a memory limit, the default is at most an \
         eighth of the limit.",
    ),
    SettingDefinition::new(
        "ottla.cleaner.batch.bytes.max",
        SettingType::Long,
        Some("1073741824"),
        SettingValidator::AtLeast(1 << 20),
        "The largest size to which compaction decompresses a single record of a batch. A log with a larger record is not \
         compacted. Under a memory limit, the default is at most a quarter of the limit.",
    ),
    SettingDefinition::new(
        "ottla.reader.record.bytes.max",
        SettingType::Long,
        Some("67108864"),
        SettingValidator::AtLeast(1 << 20),
        "The largest size to which jobs, the gateway, the console, lookups and dead letters decompress a record. A \
         larger record fails alone. Under a memory limit, the default is at most 1/32 of the limit.",
    ),
    SettingDefinition::new(
        "ottla.worker.threads",
        SettingType::Int,
        Some("0"),
        SettingValidator::Between(0, 1_024),
        "The number of threads that serve connections and partitions. The value 0 means one fewer than the number of \
         CPU cores available to the process, but at least one. For every two threads, up to 16, the broker uses one writer \
         for each log directory and one data connection to each other broker.",
    ),
    SettingDefinition::new(
        "socket.send.buffer.bytes",
        SettingType::Int,
        Some("-1"),
        SettingValidator::AtLeast(-1),
        "The size of each connection's socket send buffer. The value -1 selects the operating system's default.",
    ),
    SettingDefinition::new(
        "socket.receive.buffer.bytes",
        SettingType::Int,
        Some("-1"),
        SettingValidator::AtLeast(-1),
        "The size of each connection's socket receive buffer. The value -1 selects the operating system's default.",
    ),
    SettingDefinition::new(
        "socket.listen.backlog.size",
        SettingType::Int,
        Some("50"),
        SettingValidator::AtLeast(1),
        "The maximum number of connections that can wait to be accepted on each listener.",
    ),
    SettingDefinition::new(
        "connections.max.idle.ms",
        SettingType::Long,
        Some("600000"),
        SettingValidator::Any,
        "How long a connection can go without a request before the broker closes it. A negative value disables the \
         timeout.",
    ),
    SettingDefinition::new(
        "max.connections",
        SettingType::Int,
        Some("2147483647"),
        SettingValidator::AtLeast(0),
        "The maximum number of client connections across all listeners.",
    ),
    SettingDefinition::new(
        "max.connections.per.ip",
        SettingType::Int,
        Some("2147483647"),
        SettingValidator::AtLeast(0),
        "The maximum number of client connections from one IP address.",
    ),
    SettingDefinition::new(
        "max.connections.per.ip.overrides",
        SettingType::String,
        Some(""),
        SettingValidator::Any,
        "Connection limits for individual IP addresses, which override max.connections.per.ip. An example is \
         10.0.0.1:100,10.0.0.2:5.",
    ),
    SettingDefinition::new(
        "max.connection.creation.rate",
        SettingType::Int,
        Some("2147483647"),
        SettingValidator::AtLeast(1),
        "The maximum number of new client connections per second. Additional connections wait to be accepted.",
    ),
    SettingDefinition::new(
        "quota.window.num",
        SettingType::Int,
        Some("11"),
        SettingValidator::AtLeast(1),
        "The number of time windows for client quotas. With N windows, an idle client can save up the unused \
         quota of N - 1 windows and spend it later in a burst.",
    ),
    SettingDefinition::new(
        "quota.window.size.seconds",
        SettingType::Int,
        Some("1"),
        SettingValidator::AtLeast(1),
        "The length of each time window for client quotas. See quota.window.num.",
    ),
    SettingDefinition::new(
        "controller.quota.window.num",
        SettingType::Int,
        Some("11"),
        SettingValidator::AtLeast(1),
        "The same as quota.window.num, but for the quota on creating and deleting partitions.",
    ),
    SettingDefinition::new(
        "controller.quota.window.size.seconds",
        SettingType::Int,
        Some("1"),
        SettingValidator::AtLeast(1),
        "The length of each time window for the quota on creating and deleting partitions.",
    ),
    SettingDefinition::new(
        "telemetry.max.bytes",
        SettingType::Int,
        Some("1048576"),
        SettingValidator::AtLeast(1),
        "The maximum size of the metrics that a client can push in one request, both before and after decompression.",
    ),
    SettingDefinition::new(
        "ottla.telemetry.series.max",
        SettingType::Int,
        Some("10000"),
        SettingValidator::AtLeast(0),
        "The maximum number of time series that metrics pushed by clients can add to the broker's metrics.",
    ),
];
