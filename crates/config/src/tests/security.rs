use std::path::PathBuf;
use std::time::Duration;

use ottla_security::oauth::TokenRules;
use ottla_security::protocol::SecurityProtocol;
use ottla_security::sasl::{Mechanism, ScramMechanism};
use ottla_security::sasl_settings::{EnabledMechanism, KeySetSettings, OauthSettings};
use ottla_security::secret::Secret;
use ottla_security::tls::{ClientAuth, KeyMaterial, ServerCheck, TlsSettings, TlsVersion};

use super::*;

mod tokens;

const KEY: &str = "ssl.keystore.location=/k";

/// The configuration with one listener and these `--set` flags.
fn listener(name: &str, sets: &[&str]) -> (ListenerConfig, Vec<String>) {
    let address = format!("listeners={name}://a:1");
    let mut built = built(set(&[&[&*address], sets].concat()));
    (built.config.listeners.remove(0), built.warnings)
}

/// The error for one listener and these `--set` flags.
fn check_rejected(name: &str, sets: &[&str], expected: &str) {
    let address = format!("listeners={name}://a:1");
    let sets = [&[&*address], sets].concat();
    assert_eq!(rejected(set(&sets)), [expected], "{sets:?}");
}

fn stored(path: &str, password: &str) -> Option<KeyMaterial> {
    Some(KeyMaterial::File {
        path: PathBuf::from(path),
        password: Some(Secret::new(password)),
    })
}

#[test]
fn a_file_for_ssl_with_key_stores_of_java_is_read() {
    let built = built(file(include_str!("secured/ssl.properties")));
    let listener = &built.config.listeners[1];
    assert_eq!(listener.protocol, SecurityProtocol::Ssl);
    let rules = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,\
                 RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,DEFAULT";
    let expected = TlsSettings {
        key_store: stored("/var/private/ssl/server.keystore.jks", "test1234"),
        key_password: Some(Secret::new("test1234")),
        trust_store: stored("/var/private/ssl/server.truststore.jks", "test1234"),
        revocation_lists: None,
        client_auth: ClientAuth::Required,
        server_check: ServerCheck::default(),
        versions: vec![TlsVersion::Tls12],
        cipher_suites: vec![
            "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384".to_owned(),
            "TLS_AES_256_GCM_SHA384".to_owned(),
        ],
        principal_mapping_rules: rules.to_owned(),
        allow_dn_changes: false,
        allow_san_changes: false,
    };
    assert_eq!(listener.tls, Some(expected));
    assert_eq!(built.config.inter_broker_listener, "SSL");
    assert_eq!(built.config.listeners[0].tls, None);
    assert_eq!(
        built.warnings,
        [
            "ssl.enabled.protocols (file server.properties:21): ignoring unsupported values: TLSv1.1, TLSv1",
            "ssl.cipher.suites (file server.properties:20): ignoring unsupported values: TLS_RSA_WITH_AES_128_CBC_SHA",
        ]
    );
    assert_eq!(
        built.notes[0],
        "ignoring settings that Ottla does not need: listener.name.controller.ssl.client.auth, \
         ssl.secure.random.implementation"
    );
}

#[test]
fn a_file_for_sasl_with_jaas_texts_is_read() {
    let built = built(file(include_str!("secured/sasl_ssl.properties")));
    let [internal, client] = &built.config.listeners[..] else {
        panic!("{:?}", built.config.listeners);
    };
    let mechanism = |mechanism, seconds: Option<u64>| EnabledMechanism {
        mechanism,
        session_max: seconds.map(Duration::from_secs),
    };
    let sasl = internal.sasl.as_ref().unwrap();
    assert_eq!(
        sasl.mechanisms,
        [mechanism(Mechanism::Scram(ScramMechanism::Sha256), None)]
    );
    assert_eq!(sasl.plain_users, None);
    assert_eq!(sasl.receive_bytes_max, 524_288);
    let sasl = client.sasl.as_ref().unwrap();
    assert_eq!(
        sasl.mechanisms,
        [
            mechanism(Mechanism::Plain, Some(3600)),
            mechanism(Mechanism::Scram(ScramMechanism::Sha512), None)
        ]
    );
    let users = [
        ("admin", "admin-secret"),
        ("kafkabroker1", "kafkabroker1-secret"),
    ];
    let users = users.map(|(name, password)| (name.to_owned(), Secret::new(password)));
    assert_eq!(sasl.plain_users, Some(users.into()));
    for listener in [internal, client] {
        let tls = listener.tls.as_ref().unwrap();
        let expected = stored("/var/ssl/private/kafka.server.keystore.jks", "confluent");
        assert_eq!(tls.key_store, expected);
        assert_eq!(tls.client_auth, ClientAuth::None);
    }
    let without_effect = |name: &str| {
        format!(
            "ssl.client.auth (file server.properties:32) has no effect on SASL listener {name}, as in Kafka: set \
             listener.name.{}.ssl.client.auth to use client certificates on this listener",
            name.to_lowercase()
        )
    };
    assert_eq!(
        built.warnings,
        [
            &without_effect("INTERNAL"),
            "sasl.enabled.mechanisms (file server.properties:13): GSSAPI is disabled on listener INTERNAL: GSSAPI \
             (Kerberos) requires a Krb5LoginModule in listener.name.internal.gssapi.sasl.jaas.config or in a JAAS file; \
             if you do not use Kerberos, list only other mechanisms, such as SCRAM-SHA-512, in sasl.enabled.mechanisms",
            &without_effect("CLIENT"),
        ]
    );
}

#[test]
fn a_file_with_pem_texts_and_placeholders_is_read() {
    let mut sources = file(include_str!("secured/pem.properties"));
    let password = ("CERTS_STORE_PASSWORD".to_owned(), "hunter2".to_owned());
    sources.environment.push(password);
    let built = built(sources);
    assert_eq!(built.warnings, [""; 0]);
    let [replication, clients] = &built.config.listeners[..] else {
        panic!("{:?}", built.config.listeners);
    };
    let tls = replication.tls.as_ref().unwrap();
    assert_eq!(
        tls.key_store,
        stored("/tmp/kafka/cluster.keystore.p12", "hunter2")
    );
    assert_eq!(
        tls.trust_store,
        stored("/tmp/kafka/cluster.truststore.p12", "hunter2")
    );
    assert_eq!(tls.client_auth, ClientAuth::Required);
    let tls = clients.tls.as_ref().unwrap();
    let text = "-----BEGIN ENCRYPTED PRIVATE KEY----- MIIC4jAcBgoqhkiG9w0BDAED -----END ENCRYPTED PRIVATE KEY-----\n\
                -----BEGIN CERTIFICATE-----\nMIICqDCCAZACCQDYr\n-----END CERTIFICATE-----\n\
                -----BEGIN CERTIFICATE-----\nMIICyTCCAbECFF3Yx\n-----END CERTIFICATE-----";
    assert_eq!(tls.key_store, Some(KeyMaterial::Pem(Secret::new(text))));
    assert_eq!(tls.key_password, Some(Secret::new("hunter2")));
    assert_eq!(
        (&tls.trust_store, tls.client_auth),
        (&None, ClientAuth::None)
    );
    assert_eq!(built.config.inter_broker_listener, "REPLICATION-9091");
}

#[test]
fn settings_of_a_listener_override_those_of_the_broker_whatever_their_source() {
    let mut sources = file(
        "listeners=SSL://a:1,SASL_SSL://a:2\nsasl.enabled.mechanisms=SCRAM-SHA-256\n\
         listener.name.ssl.ssl.keystore.location=/own\nlistener.name.ssl.ssl.key.password=\nssl.key.password=x",
    );
    sources.flags.set = vec!["ssl.keystore.location=/all".to_owned()];
    sources.environment = [
        ("OTTLA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH", "Required"),
        (
            "KAFKA_LISTENER_NAME_SASL__SSL_SSL_TRUSTSTORE_LOCATION",
            "/t",
        ),
        (
            "KAFKA_LISTENER_NAME_SASL_SSL_SCRAM___SHA___256_CONNECTIONS_MAX_REAUTH_MS",
            "5",
        ),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into();
    let built = built(sources);
    let keys = built.config.listeners.iter().map(|listener| {
        let tls = listener.tls.as_ref().unwrap();
        (
            tls.key_store.clone(),
            tls.key_password.is_some(),
            tls.client_auth,
        )
    });
    let key = |path: &str| {
        Some(KeyMaterial::File {
            path: path.into(),
            password: None,
        })
    };
    assert_eq!(
        keys.collect::<Vec<_>>(),
        [
            (key("/own"), false, ClientAuth::None),
            (key("/all"), true, ClientAuth::Required)
        ]
    );
    let sasl = built.config.listeners[1].sasl.as_ref().unwrap();
    assert_eq!(
        sasl.mechanisms[0].session_max,
        Some(Duration::from_millis(5))
    );
    let printed = built.config.print();
    for line in [
        "listener.name.sasl_ssl.ssl.client.auth=required             # environment OTTLA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH\n",
        "listener.name.ssl.ssl.keystore.location=/own                # file server.properties:3\n",
        "listener.name.ssl.ssl.key.password=[hidden]                 # file server.properties:4\n",
    ] {
        assert!(printed.contains(line), "{line} in\n{printed}");
    }
}

#[test]
fn a_setting_for_a_listener_that_does_not_exist_or_cannot_have_it_causes_a_warning() {
    let (_, warnings) = listener(
        "SSL",
        &[
            KEY,
            "listener.name.external.ssl.client.auth=required",
            "listener.name.ssl.max.connections=5",
            "listener.name.ssl.unknown=required",
            "listener.name.ssl.ssl.provider=x",
        ],
    );
    assert_eq!(
        warnings,
        [
            "listener.name.external.ssl.client.auth (flag --set) has no effect: there is no such listener \
             (configured listeners: SSL)",
            "ignoring unsupported settings: listener.name.ssl.max.connections, listener.name.ssl.unknown",
        ]
    );
}

#[test]
fn passwords_are_never_shown() {
    const PASSWORD: &str = "hunter2";
    let mut sources = file(&format!(
        "listeners=SASL_SSL://a:1\nsasl.enabled.mechanisms=PLAIN\nssl.keystore.location=/k\n\
         ssl.keystore.password=\"{PASSWORD}\"\nlistener.name.sasl_ssl.ssl.key.password={PASSWORD}\n\
         listener.name.sasl_ssl.plain.sasl.jaas.config=\
         org.apache.kafka.common.security.plain.PlainLoginModule required user_a=\"{PASSWORD}\";"
    ));
    assert!(!format!("{sources:?}").contains(PASSWORD));
    let built = built(sources.clone());
    let shown = format!(
        "{built:?} {} {:?}",
        built.config.print(),
        built.config.explicit_values()
    );
    assert!(!shown.contains(PASSWORD), "{shown}");
    assert!(shown.contains("ssl.keystore.password=[hidden]"), "{shown}");

    sources.flags.set = vec![
        format!("ssl.truststore.password={PASSWORD}"),
        format!("listener.name.sasl_ssl.plain.sasl.jaas.config=a.B required x={PASSWORD}"),
        format!("ssl.key.password:{PASSWORD}"),
    ];
    let error = Config::build(sources).unwrap_err();
    assert!(!format!("{error} {error:?}").contains(PASSWORD), "{error}");
}

#[test]
fn a_pem_text_without_continued_lines_is_rejected_without_its_lines() {
    assert_eq!(
        rejected(file(
            "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIIE\nAQAB==\n-----END PRIVATE KEY-----"
        )),
        [
            "server.properties:1: the PEM value of ssl.keystore.key is incomplete: end every line except the last \
             with \\n\\"
        ]
    );
}

#[test]
fn invalid_key_stores_are_rejected() {
    for (sets, expected) in [
        (
            &[][..],
            "ssl.keystore.location= (default): listener SSL requires a TLS key store: specify a PEM, PKCS12 or \
             JKS file, or set ssl.keystore.key and ssl.keystore.certificate.chain",
        ),
        (
            &["ssl.keystore.key=x"],
            "ssl.keystore.key=[hidden] (flag --set): ssl.keystore.certificate.chain must also be set",
        ),
        (
            &["ssl.keystore.certificate.chain=x"],
            "ssl.keystore.certificate.chain=[hidden] (flag --set): ssl.keystore.key must also be set",
        ),
        (
            &[
                KEY,
                "ssl.keystore.key=x",
                "ssl.keystore.certificate.chain=x",
            ],
            "ssl.keystore.location=/k (flag --set): this setting conflicts with ssl.keystore.key: remove one of them",
        ),
        (
            &[KEY, "ssl.keystore.type=pem", "ssl.keystore.password=x"],
            "ssl.keystore.password=[hidden] (flag --set): the PEM format has no store password: remove this \
             setting, and use ssl.key.password if the private key is encrypted",
        ),
        (
            &[KEY, "ssl.keystore.type=BCFKS"],
            "ssl.keystore.type=BCFKS (flag --set): only PEM, PKCS12 and JKS can be read: convert the file with keytool \
             -importkeystore -srckeystore OLD -destkeystore NEW.p12 -deststoretype PKCS12",
        ),
        (
            &[KEY, "ssl.truststore.password=x"],
            "ssl.truststore.password=[hidden] (flag --set): ssl.truststore.location must also be set",
        ),
    ] {
        check_rejected("SSL", sets, expected);
    }
}

#[test]
fn versions_and_cipher_suites_must_leave_something() {
    for (text, why) in [
        (
            "ssl.enabled.protocols=TLSv1,TLSv1.1",
            "none of the listed TLS versions is supported: use TLSv1.2 or TLSv1.3",
        ),
        (
            "ssl.cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA",
            "none of the listed cipher suites is supported for the TLS versions in ssl.enabled.protocols: remove \
             ssl.cipher.suites to enable all supported suites",
        ),
    ] {
        check_rejected("SSL", &[KEY, text], &format!("{text} (flag --set): {why}"));
    }
    check_rejected(
        "SSL",
        &[
            KEY,
            "ssl.enabled.protocols=TLSv1.2",
            "ssl.cipher.suites=TLS_AES_256_GCM_SHA384",
        ],
        "ssl.cipher.suites=TLS_AES_256_GCM_SHA384 (flag --set): none of the listed cipher suites is supported for \
         the TLS versions in ssl.enabled.protocols: remove ssl.cipher.suites to enable all supported suites",
    );
}

#[test]
fn client_certificates_without_a_trust_store_cause_a_warning() {
    let (listener, warnings) = listener("SSL", &[KEY, "ssl.client.auth=Requested"]);
    let tls = listener.tls.unwrap();
    assert_eq!(
        (tls.client_auth, tls.trust_store),
        (ClientAuth::Requested, None)
    );
    assert_eq!(
        warnings,
        [
            "listener SSL accepts client certificates from every CA that the operating system trusts, as in \
             Kafka: set ssl.truststore.location to trust only your own CAs"
        ]
    );
}

#[test]
fn invalid_sasl_settings_are_rejected() {
    const JAAS: &str = "listener.name.sasl_plaintext.plain.sasl.jaas.config";
    let jaas = |text: &str| format!("{JAAS}={text}");
    for (sets, expected) in [
        (
            &[][..],
            "sasl.enabled.mechanisms=GSSAPI (default): GSSAPI (Kerberos) requires a Krb5LoginModule in \
             listener.name.sasl_plaintext.gssapi.sasl.jaas.config or in a JAAS file; if you do not use Kerberos, list \
             only other mechanisms, such as SCRAM-SHA-512, in sasl.enabled.mechanisms",
        ),
        (
            &["sasl.enabled.mechanisms="],
            "sasl.enabled.mechanisms= (flag --set): listener SASL_PLAINTEXT requires a SASL mechanism, for \
             example SCRAM-SHA-512",
        ),
        (
            &["sasl.enabled.mechanisms=SCRAM-SHA512"],
            "sasl.enabled.mechanisms=SCRAM-SHA512 (flag --set): `SCRAM-SHA512` is not one of PLAIN, SCRAM-SHA-256, \
             SCRAM-SHA-512, OAUTHBEARER, GSSAPI",
        ),
        (
            &["sasl.enabled.mechanisms=plain", &jaas("a.B required")],
            &format!(
                "{JAAS}=[hidden] (flag --set): the JAAS configuration must end with a semicolon that is outside \
                 comments and quotes"
            ),
        ),
        (
            &["sasl.enabled.mechanisms=plain", &jaas("a.B required;")],
            &format!(
                "{JAAS}=[hidden] (flag --set): the login module must be \
                 org.apache.kafka.common.security.plain.PlainLoginModule"
            ),
        ),
    ] {
        check_rejected("SASL_PLAINTEXT", sets, expected);
    }
}

#[test]
fn a_jaas_text_without_listener_and_mechanism_has_no_effect_as_in_kafka() {
    let jaas = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a='b';";
    let (listener, warnings) = listener("SASL_PLAINTEXT", &["sasl.enabled.mechanisms=PLAIN", jaas]);
    assert_eq!(listener.sasl.unwrap().plain_users, None);
    assert_eq!(
        warnings,
        [
            "sasl.jaas.config (flag --set) has no effect without a listener and mechanism prefix, as in Kafka: \
             use listener.name.sasl_plaintext.plain.sasl.jaas.config instead"
        ]
    );
}

#[test]
fn classes_that_decide_who_may_do_what_stop_the_start() {
    check_rejected(
        "PLAINTEXT",
        &["principal.builder.class=com.example.Builder"],
        "principal.builder.class=com.example.Builder (flag --set): Ottla cannot load custom Java classes: remove \
         this setting, and map certificates to user names with ssl.principal.mapping.rules",
    );
    let name = "listener.name.ssl.plain.sasl.server.callback.handler.class";
    check_rejected(
        "SSL",
        &[KEY, &format!("{name}=com.example.Handler")],
        &format!(
            "{name}=com.example.Handler (flag --set): Ottla cannot load custom Java classes: remove this setting, \
             and use the built-in SCRAM-SHA-512 or OAUTHBEARER mechanism"
        ),
    );
    for value in [
        "",
        "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
    ] {
        listener("SSL", &[KEY, &format!("ssl.engine.factory.class={value}")]);
    }
}

#[test]
fn the_listener_between_brokers_can_have_any_protocol() {
    let warned = |sets: &[&str]| listener("SSL", &[&[KEY], sets].concat()).1;
    assert_eq!(warned(&["security.inter.broker.protocol=ssl"]), [""; 0]);
    let remote = "ottla.peer.listener=10.0.0.1:9093";
    assert_eq!(warned(&["inter.broker.listener.name=SSL", remote]), [""; 0]);
    check_rejected(
        "SSL",
        &[
            KEY,
            "inter.broker.listener.name=SSL",
            "security.inter.broker.protocol=SASL_SSL",
        ],
        "security.inter.broker.protocol=SASL_SSL (flag --set): the value conflicts with the inter-broker listener \
         SSL, which uses SSL: remove this setting",
    );
}

#[test]
fn times_are_in_their_typed_fields() {
    let security = |sets: &[&str]| built(set(sets)).config.security;
    let milliseconds = Duration::from_millis;
    assert_eq!(
        security(&[]),
        SecurityLimits {
            authentication_timeout: milliseconds(10_000),
            failed_authentication_delay: milliseconds(100),
            key_reload_interval: milliseconds(10_000),
            local_administrator: true,
            delegation_tokens: None,
        }
    );
    let changed = security(&[
        "ottla.authentication.timeout.ms=1",
        "connection.failed.authentication.delay.ms=2",
        "ottla.ssl.reload.interval.ms=3",
    ]);
    assert_eq!(changed.authentication_timeout, milliseconds(1));
    assert_eq!(changed.failed_authentication_delay, milliseconds(2));
    assert_eq!(changed.key_reload_interval, milliseconds(3));
    check_rejected(
        "PLAINTEXT",
        &["connections.max.idle.ms=100"],
        "connection.failed.authentication.delay.ms=100 (default): the value must be less than connections.max.idle.ms",
    );
}

#[test]
fn the_founding_user_needs_a_name_and_a_password() {
    let user = "ottla.founding.user=admin";
    let password = "ottla.founding.password=hunter2";
    assert_eq!(built(set(&[])).config.founding_user, None);
    let expected = FoundingUserSettings {
        name: "admin".to_owned(),
        password: Secret::new("hunter2"),
    };
    let built = built(set(&[user, password])).config;
    assert_eq!(built.founding_user, Some(expected));
    assert!(!format!("{built:?}").contains("hunter2"));
    check_rejected(
        "PLAINTEXT",
        &[user],
        "ottla.founding.user=admin (flag --set): ottla.founding.password must also be set",
    );
    check_rejected(
        "PLAINTEXT",
        &[password],
        "ottla.founding.password=[hidden] (flag --set): ottla.founding.user must also be set",
    );
}
