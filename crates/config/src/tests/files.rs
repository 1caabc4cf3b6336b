use super::*;

const SHIPPED: &str = include_str!("server.properties");

#[test]
fn the_default_file_of_kafka_is_valid() {
    let BuiltConfig {
        config,
        notes,
        warnings,
    } = built(file(SHIPPED));
    assert_eq!(
        notes,
        [
            "ignoring settings that Ottla does not need: num.io.threads, num.network.threads, \
             num.recovery.threads.per.data.dir",
        ]
    );
    assert_eq!(warnings, [""; 0]);
    assert_eq!(config.node_id.0, 1);
    assert_eq!(config.listeners.len(), 1);
    assert_eq!(config.listeners[0].bind.to_string(), ":9092");
    assert_eq!(
        config.listeners[0].advertised(9092).to_string(),
        "localhost:9092"
    );
    assert_eq!(config.inter_broker_listener, "PLAINTEXT");
    assert_eq!(config.data_dir.to_str(), Some("/tmp/kraft-combined-logs"));
    assert_eq!(config.network.send_buffer_bytes, Some(102_400));
}

/// All settings of Kafka at once, with valid values.
#[test]
fn every_setting_of_kafka_is_accepted_in_a_file() {
    let facts = include_str!("../../facts/kafka-4.4-broker-configs.tsv");
    let text: String = facts
        .lines()
        .skip(1)
        .map(|line| line.split('\t').collect::<Vec<_>>())
        .filter(|fields| !matches!(fields[2], "null" | "<required>"))
        .filter(|fields| !matches!(fields[0], "listener.security.protocol.map" | "broker.id"))
        .map(|fields| {
            let default = fields[2].trim_start_matches("class ");
            format!("{}={}\n", fields[0], default.trim_matches(['[', ']']))
        })
        .collect();
    let built = built(file(&text));
    assert_eq!(built.warnings.len(), 1, "{:?}", built.warnings);
    assert!(built.warnings[0].starts_with("ignoring unsupported settings: alter.log.dirs."));
}

#[test]
fn the_authorizer_is_kafkas() {
    let class = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let text = format!("{class}\nsuper.users=User:ann; User:CN=bob,O=x ;\n");
    let authorizer = built(file(&text)).config.authorizer.unwrap();
    let users: Vec<_> = authorizer
        .super_users
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(users, ["User:CN=bob,O=x", "User:ann"]);
    assert!(!authorizer.allow_everyone_if_no_acl_found);
    let built = built(file("super.users=User:ann"));
    assert_eq!(built.config.authorizer, None);
    assert!(
        built.warnings[0].starts_with(
            "every client has full access: to enforce ACLs, set authorizer.class.name="
        )
    );
}

#[test]
fn the_configuration_is_printed_with_its_sources() {
    let mut sources = file(SHIPPED);
    sources.environment = vec![("OTTLA_LOG_RETENTION_MS".to_owned(), "1000".to_owned())];
    sources.flags.set = vec!["ottla.flush=async".to_owned()];
    let printed = built(sources).config.print();
    assert_eq!(printed, include_str!("printed.txt"), "\n{printed}");
}

#[test]
fn the_printed_configuration_is_equivalent() {
    let first = built(file(SHIPPED)).config;
    let text: String = first
        .print()
        .lines()
        .filter_map(|line| line.rsplit_once("  # "))
        .map(|(setting, _)| format!("{}\n", setting.trim_end()))
        .collect();
    let second = built(file(&text)).config;
    assert_eq!(first.listeners, second.listeners);
    assert_eq!(first.network, second.network);
    assert_eq!(first.data_dir, second.data_dir);
}
