use super::*;

/// Checks the errors for these `--set` flags.
fn check(texts: &[&str], expected: &[&str]) {
    assert_eq!(rejected(set(texts)), expected, "{texts:?}");
}

#[test]
fn unknown_settings_are_errors_with_the_most_similar_name() {
    let lines = rejected(file("log.retention.msec=1\n\nfoo.ssl.x=bar\n=x"));
    assert_eq!(
        lines,
        [
            " (file server.properties:4): there is no such setting",
            "foo.ssl.x (file server.properties:3): there is no such setting",
            "log.retention.msec (file server.properties:1): there is no such setting; \
             did you mean log.retention.ms?",
        ]
    );
    check(
        &["num.partition=1"],
        &["num.partition (flag --set): there is no such setting; did you mean num.partitions?"],
    );
}

#[test]
fn invalid_values_are_reported_with_setting_source_and_reason() {
    let mut sources = file("num.partitions=0\nlog.preallocate=maybe");
    sources.environment = vec![("OTTLA_LOG_SEGMENT_BYTES".to_owned(), "1k".to_owned())];
    sources.flags.set = vec!["log.cleanup.policy=shred".to_owned()];
    assert_eq!(
        rejected(sources),
        [
            "log.cleanup.policy=shred (flag --set): `shred` is not one of compact, delete",
            "log.preallocate=maybe (file server.properties:2): the value must be true or false",
            "log.segment.bytes=1k (environment OTTLA_LOG_SEGMENT_BYTES): the value must be a 32-bit integer",
            "num.partitions=0 (file server.properties:1): the value must be 1 or more",
        ]
    );
}

#[test]
fn a_custom_replica_selector_is_rejected_with_the_supported_ones() {
    check(
        &["replica.selector.class=com.example.Nearest"],
        &[
            "replica.selector.class=com.example.Nearest (flag --set): `com.example.Nearest` is not \
             one of org.apache.kafka.common.replica.LeaderSelector, \
             org.apache.kafka.common.replica.RackAwareReplicaSelector",
        ],
    );
}

#[test]
fn contradictory_flags_are_rejected() {
    check(
        &["novalue"],
        &["--set novalue has no value: use --set key=value"],
    );
    let mut sources = set(&["log.dirs=/a"]);
    sources.flags.data = Some("/b".to_owned());
    assert_eq!(
        rejected(sources),
        ["log.dirs is set by both flag --data and --set: remove one of them"]
    );
}

#[test]
fn a_file_with_an_invalid_escape_is_rejected_with_its_line() {
    assert_eq!(
        rejected(file("a=1\nb=\\u00")),
        ["server.properties:2: \\u must be followed by four hexadecimal digits"]
    );
    assert_eq!(
        rejected(file("a=\\ud800")),
        ["server.properties:1: \\ud800 is an unpaired UTF-16 surrogate"]
    );
}

#[test]
fn an_unusable_broker_is_rejected() {
    check(
        &["node.id=1", "broker.id=2"],
        &["broker.id=2 (flag --set): node.id is 1: remove broker.id or set it to the same value"],
    );
    check(
        &["broker.id=-2"],
        &["broker.id=-2 (flag --set): the value must be 0 or more"],
    );
    check(
        &["process.roles=controller"],
        &[
            "process.roles=controller (flag --set): a controller needs the other nodes: set controller.quorum.voters \
             or controller.quorum.bootstrap.servers",
        ],
    );
    check(
        &["log.dirs=/a,/a/b"],
        &[
            "log.dirs=/a,/a/b (flag --set): a log directory must not be listed twice or be inside another log \
             directory",
        ],
    );
    check(
        &["ottla.http.address=9680"],
        &["ottla.http.address=9680 (flag --set): `9680` has no port: use the format host:port"],
    );
}

#[test]
fn invalid_times_are_rejected() {
    for (text, must_be) in [
        ("log.retention.ms=0", "-1, or 1 or more"),
        ("log.retention.minutes=0", "-1, or 1 or more"),
        ("log.retention.hours=-2", "-1, or 1 or more"),
        ("log.retention.bytes=-2", "-1, or 0 or more"),
        ("log.roll.ms=0", "1 or more"),
        ("log.roll.jitter.ms=-1", "0 or more"),
        ("log.flush.scheduler.interval.ms=-1", "0 or more"),
    ] {
        check(
            &[text],
            &[&format!("{text} (flag --set): the value must be {must_be}")],
        );
    }
}

#[test]
fn invalid_limits_are_rejected() {
    check(
        &["queued.max.request.bytes=10", "socket.request.max.bytes=11"],
        &[
            "queued.max.request.bytes=10 (flag --set): the value must be at least socket.request.max.bytes, which \
             is 11",
        ],
    );
    for entry in ["localhost:5", "10.0.0.1", "10.0.0.1:many", "10.0.0.1:-1"] {
        check(
            &[&format!(
                "max.connections.per.ip.overrides=10.0.0.2:1,{entry}"
            )],
            &[&format!(
                "max.connections.per.ip.overrides=10.0.0.2:1,{entry} (flag --set): `{entry}` must have the format \
                 <IP address>:<count> (host names are not supported)"
            )],
        );
    }
}

#[test]
fn placeholders_without_a_value_are_rejected() {
    const CLASS: &str = "org.apache.kafka.common.config.provider.EnvVarConfigProvider";
    check(
        &[
            "config.providers=env",
            &format!("config.providers.env.class={CLASS}"),
            "broker.rack=${env:RACK}",
        ],
        &["broker.rack=${env:RACK} (flag --set): there is no environment variable RACK"],
    );
}

#[test]
fn invalid_listeners_are_rejected() {
    for (text, why) in [
        ("listeners=a", "`a` has no port: use the format host:port"),
        ("listeners=", "the value must not be empty"),
        ("listeners=A://a:1,a://b:2", "two listeners are named A"),
        (
            "listeners=A://a:1,B://a:1",
            "two listeners use the address a:1",
        ),
        (
            "security.inter.broker.protocol=SSL",
            "there is no listener named SSL",
        ),
        (
            "inter.broker.listener.name=IN",
            "there is no listener named IN",
        ),
        (
            "advertised.listeners=0.0.0.0:1",
            "clients cannot connect to 0.0.0.0:1: advertise a host name or address of this machine",
        ),
        (
            "advertised.listeners=a:1,b:1",
            "there are more advertised addresses than listeners: b:1 has no matching listener",
        ),
        (
            "advertised.listeners=B://b:1",
            "there is no listener named B",
        ),
        (
            "advertised.listeners=PLAINTEXT://a:1,PLAINTEXT://b:1",
            "two listeners are named PLAINTEXT",
        ),
        (
            "listener.security.protocol.map=A",
            "`A` must have the format NAME:PROTOCOL, where PROTOCOL is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
        ),
        (
            "listener.security.protocol.map=A:TLS",
            "`A:TLS` must have the format NAME:PROTOCOL, where PROTOCOL is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
        ),
    ] {
        check(&[text], &[&format!("{text} (flag --set): {why}")]);
    }
}

#[test]
fn listeners_are_validated_together_with_their_protocols() {
    check(
        &[
            "listeners=IN://a:1",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT",
        ],
        &["listeners=IN://a:1 (flag --set): listener IN is not in listener.security.protocol.map"],
    );
    // In Kafka it has to be in the map; here only if somebody may expect that it is protected.
    check(
        &["listeners=IN://a:1", "listener.name.in.ssl.key.password=x"],
        &["listeners=IN://a:1 (flag --set): listener IN is not in listener.security.protocol.map"],
    );
    check(
        &["listeners=C://a:1", "controller.listener.names=C"],
        &[
            "listeners=C://a:1 (flag --set): all listeners are controller listeners: add a listener for clients",
        ],
    );
}

#[test]
fn a_wildcard_without_a_host_name_to_advertise_is_rejected() {
    let mut sources = set(&["listeners=0.0.0.0:1"]);
    sources.host_name.clear();
    assert_eq!(
        rejected(sources),
        [
            "listeners=0.0.0.0:1 (flag --set): listener PLAINTEXT binds to all interfaces, and this machine's \
             host name is unknown: set advertised.listeners"
        ]
    );
}
