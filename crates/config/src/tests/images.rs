//! The conventions of Kafka's container images.

use ottla_security::protocol::SecurityProtocol;

use super::*;

const MOUNTS: &str = "/proc/self/mountinfo";
const KAFKA_VOLUME: (&str, &str) = (
    MOUNTS,
    "1 0 8:1 /v /data rw\n2 0 8:1 /w /var/lib/kafka/data rw\n",
);
const SASL: &str = "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092 KAFKA_SASL_ENABLED_MECHANISMS=PLAIN \
                    KAFKA_OPTS=-Djava.security.auth.login.config=/jaas.conf";

fn listeners(variables: &str) -> Vec<String> {
    let listeners = built(container(variables, &[]))
        .config
        .listeners
        .into_iter();
    listeners
        .map(|it| format!("{} {} {}", it.name, it.bind, it.advertised))
        .collect()
}

fn data_dir(variables: &str, files: &[(&str, &str)]) -> String {
    built(container(variables, files))
        .config
        .data_dir
        .display()
        .to_string()
}

fn plain_users(config: &Config) -> Vec<String> {
    let sasl = config.listeners[0]
        .sasl
        .as_ref()
        .expect("the listener has SASL");
    sasl.plain_users
        .iter()
        .flatten()
        .map(|(name, password)| format!("{name}:{}", password.expose()))
        .collect()
}

#[test]
fn listeners_and_advertised_listeners_are_derived_from_each_other() {
    assert_eq!(listeners(""), ["PLAINTEXT :9092 localhost:9092"]);
    assert_eq!(
        listeners("KAFKA_ADVERTISED_LISTENERS=IN://k:19092,OUT://localhost:9092"),
        ["IN :19092 k:19092", "OUT :9092 localhost:9092"]
    );
    assert_eq!(
        listeners("KAFKA_LISTENERS=PLAINTEXT://:29092"),
        ["PLAINTEXT :29092 myhost:29092"]
    );
    assert_eq!(
        listeners("KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://:9092"),
        ["PLAINTEXT :9092 myhost:9092"]
    );
}

#[test]
fn ottlas_own_variables_follow_the_same_rule() {
    assert_eq!(
        listeners("OTTLA_ADVERTISED_LISTENERS=PLAINTEXT://h:19092"),
        ["PLAINTEXT :19092 h:19092"]
    );
    assert_eq!(
        listeners("OTTLA_LISTENERS=PLAINTEXT://:19092"),
        ["PLAINTEXT :19092 myhost:19092"]
    );
}

#[test]
fn a_single_broker_leaves_port_9093_to_a_client_listener() {
    let config = built(container("KAFKA_LISTENERS=PLAINTEXT://:9093", &[])).config;
    assert_eq!(config.peers.listen.port, 0);
    let both = container(
        "KAFKA_LISTENERS=PLAINTEXT://:9093 OTTLA_PEER_LISTENER=:9093",
        &[],
    );
    assert_one_contains(&rejected(both), "listener PLAINTEXT uses the same port");
}

#[test]
fn data_goes_to_the_configured_directory_or_to_the_mounted_volume() {
    assert_eq!(data_dir("", &[]), "/data");
    assert_eq!(data_dir("", &[KAFKA_VOLUME]), "/var/lib/kafka/data");
    assert_eq!(
        data_dir("", &[(MOUNTS, "2 0 8:1 /w /bitnami rw")]),
        "/bitnami/kafka/data"
    );
    assert_eq!(data_dir("KAFKA_LOG_DIRS=/logs", &[KAFKA_VOLUME]), "/logs");
    let two = (MOUNTS, "1 0 8:1 /v /kafka rw\n2 0 8:1 /w /bitnami rw");
    assert_one_contains(&rejected(container("", &[two])), "set KAFKA_LOG_DIRS");
}

#[test]
fn existing_data_keeps_its_directory_and_its_node_id() {
    let files = [KAFKA_VOLUME, ("/data/meta.properties", "node.id=1")];
    let built = built(container(
        "KAFKA_LOG_DIRS=/logs KAFKA_CFG_NODE_ID=0",
        &files,
    ));
    assert_eq!(built.config.data_dir, PathBuf::from("/data"));
    assert_eq!(built.config.node_id.0, 1);
    for unused in [
        "KAFKA_LOG_DIRS",
        "the volume at /var/lib/kafka/data",
        "KAFKA_CFG_NODE_ID",
    ] {
        assert_one_contains(&built.warnings, unused);
    }
    assert_eq!(data_dir("OTTLA_LOG_DIRS=/logs", &files), "/logs");
}

#[test]
fn a_mounted_file_is_read_and_its_harmless_settings_only_warn() {
    let text = "\u{feff}node.id=5\r\nbroker.id=-1\r\nconfluent.support.metrics.enable=false\r\nsome.plugins.own.thing=1\r\n";
    let built = built(container(
        "",
        &[("/mnt/shared/config/server.properties", text)],
    ));
    assert_eq!(built.config.node_id.0, 5);
    assert_one_contains(
        &built.warnings,
        "confluent.support.metrics.enable, some.plugins.own.thing",
    );
}

#[test]
fn plain_users_come_from_the_jaas_file() {
    let jaas = "KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"a\"; };";
    assert_eq!(
        plain_users(&built(container(SASL, &[("/jaas.conf", jaas)])).config),
        ["ann:a"]
    );
    assert_one_contains(
        &rejected(container(SASL, &[])),
        "PLAIN needs the users in the JAAS file /jaas.conf",
    );
}

#[test]
fn bitnamis_security_settings_apply() {
    let variables = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092 KAFKA_CLIENT_USERS=ann,bob KAFKA_CLIENT_PASSWORDS_FILE=/p";
    let config = built(container(variables, &[("/p", "a,b\n")])).config;
    assert_eq!(
        config.listeners[0].protocol,
        SecurityProtocol::SaslPlaintext
    );
    assert_eq!(plain_users(&config), ["ann:a", "bob:b"]);
    assert_one_contains(
        &rejected(container(variables, &[])),
        "KAFKA_CLIENT_PASSWORDS_FILE (environment): /p cannot be read",
    );
}

#[test]
fn contradictory_variables_are_rejected_only_if_a_wrong_choice_could_do_harm() {
    for name in ["LOG_DIRS", "NODE_ID", "SUPER_USERS", "ADVERTISED_LISTENERS"] {
        let variables = format!("KAFKA_{name}=1 KAFKA_CFG_{name}=2");
        assert_one_contains(
            &rejected(container(&variables, &[])),
            "has different values",
        );
    }
    // The variables are read in the order of their names.
    for name in ["NUM_PARTITIONS", "BACKGROUND_THREADS"] {
        let chosen = built(container(
            &format!("KAFKA_{name}=4 KAFKA_CFG_{name}=2"),
            &[],
        ));
        assert_one_contains(&chosen.warnings, &format!("uses environment KAFKA_{name}"));
    }
}

#[test]
fn a_backslash_continues_the_line_of_a_variable() {
    let mut sources = container("", &[]);
    let variable = ("KAFKA_BROKER_RACK".to_owned(), "zone-\\\na".to_owned());
    sources.environment.push(variable);
    assert_eq!(built(sources).config.rack.as_deref(), Some("zone-a"));
}

#[test]
fn the_rack_comes_from_a_file_unless_it_is_set() {
    let rack = |variables: &str, text| {
        let variables = format!("OTTLA_RACK_FILE=/rack {variables}");
        built(container(&variables, &[("/rack", text)])).config.rack
    };
    assert_eq!(rack("", "\u{feff}zone-a \r\n").as_deref(), Some("zone-a"));
    assert_eq!(rack("", ""), None);
    assert_eq!(
        rack("OTTLA_BROKER_RACK=own", "zone-a").as_deref(),
        Some("own")
    );
    let missing = rejected(container("OTTLA_RACK_FILE=/rack", &[]));
    assert_one_contains(&missing, "ottla.rack.file: /rack cannot be read");
}

#[test]
fn wurstmeisters_variables_set_the_advertised_address_and_the_initial_topics() {
    let variables = "KAFKA_ADVERTISED_HOST_NAME=10.0.0.7 KAFKA_ADVERTISED_PORT=19092";
    assert_eq!(listeners(variables), ["PLAINTEXT :9092 10.0.0.7:19092"]);
    let config = built(container("KAFKA_CREATE_TOPICS=a,b:6,c::1:Compact", &[])).config;
    let topics = config.initial.topics.iter();
    let topics = topics.map(|it| {
        (
            &*it.name,
            it.partitions,
            it.replication_factor,
            it.cleanup_policy.as_deref(),
        )
    });
    assert_eq!(
        Vec::from_iter(topics),
        [
            ("a", None, None, None),
            ("b", Some(6), None, None),
            ("c", None, Some(1), Some("compact"))
        ]
    );
    for invalid in ["a:0", "a:x", "a:1:1:never", "a/b", ":1"] {
        let sources = container(&format!("KAFKA_CREATE_TOPICS={invalid}"), &[]);
        let error = Config::build(sources).unwrap_err().to_string();
        assert!(
            error.contains("KAFKA_CREATE_TOPICS") && error.contains("orders:6"),
            "{error}"
        );
    }
}

#[test]
fn a_single_bitnami_broker_with_zookeeper_starts() {
    let config = built(container(
        "KAFKA_CFG_BROKER_ID=1 KAFKA_CFG_ZOOKEEPER_CONNECT=z:2181",
        &[],
    ))
    .config;
    assert_eq!(config.node_id.0, 1);
}

#[test]
fn threads_and_budgets_grow_with_both_cores_and_memory() {
    let on = |cores, gib: usize, variables: &str| {
        let memory = format!("MemTotal:  {} kB\n", gib << 20);
        let mut sources = container(variables, &[("/proc/meminfo", &memory)]);
        sources.cores = cores;
        let config = built(sources).config;
        let mib = [
            config.log.memory_budget_bytes >> 20,
            config.log.wal_bytes as usize >> 20,
        ];
        (config.worker_threads, config.lanes, mib)
    };
    assert_eq!(on(2, 256, ""), (1, 1, [1024, 128]));
    assert_eq!(on(64, 12, ""), (63, 8, [1024, 128]));
    assert_eq!(on(9, 256, ""), (8, 4, [2048, 256]));
    assert_eq!(on(64, 256, "OTTLA_WAL_BYTES=0"), (63, 8, [4096, 0]));
    assert_eq!(on(64, 256, "OTTLA_WORKER_THREADS=3"), (3, 1, [1024, 128]));
}

#[test]
fn budgets_without_a_setting_shrink_with_the_memory_limit() {
    let under = |mib: usize, variables: &str| {
        let bytes = (mib << 20).to_string();
        let files = [
            ("/proc/self/cgroup", "0::/\n"),
            ("/sys/fs/cgroup/memory.max", &*bytes),
        ];
        built(container(variables, &files))
    };
    let mib = |built: &BuiltConfig| {
        let config = &built.config;
        let requests = config.network.queued_request_bytes_max;
        [
            requests,
            config.log.wal_bytes as usize,
            config.memory.fit(64 << 20),
        ]
        .map(|it| it >> 20)
    };
    assert_eq!(mib(&under(4096, "")), [256, 128, 64]);
    assert_eq!(mib(&under(1024, "")), [128, 64, 32]);
    assert_eq!(mib(&under(256, "")), [32, 16, 8]);
    assert_eq!(mib(&under(256, "OTTLA_WAL_BYTES=0")), [32, 0, 8]);
    assert_eq!(
        [1024, 256].map(|it| under(it, "").config.jobs.workers_max),
        [4, 1]
    );
    assert!(under(1024, "OTTLA_FUNCTIONS_WORKERS_MAX=5").warnings[0].contains("more than half"));
    let caps = |mib| {
        let config = under(mib, "").config;
        let (offsets, batch) = (
            config.offsets_memory_bytes,
            config.log.cleaner.record_bytes_max,
        );
        (config.replicas_max, offsets >> 20, batch >> 20)
    };
    assert_eq!(caps(256), (1_310, 64, 64));
    assert_eq!(caps(16_384), (83_886, 2_048, 1_024));
    let small = under(64, "");
    assert_eq!(mib(&small), [32, 16, 8]);
    assert!(small.warnings[0].contains("64 MiB is too low"));
}

#[test]
fn debeziums_variables_name_the_node_and_its_controller_listener_serves_no_clients() {
    let variables = "NODE_ID=2 NODE_ROLE=combined KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093 \
                     KAFKA_LISTENERS=PLAINTEXT://b:9092,CONTROLLER://b:9093";
    assert_eq!(listeners(variables), ["PLAINTEXT b:9092 b:9092"]);
    assert_eq!(built(container(variables, &[])).config.node_id.0, 2);
    assert_eq!(built(container("NODE_ID=2", &[])).config.node_id.0, 1);
}
