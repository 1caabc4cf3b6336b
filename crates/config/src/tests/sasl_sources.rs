//! Where Kerberos and unsigned tokens get their settings from.

use std::time::Duration;

use ottla_security::kerberos::{KerberosName, ServicePrincipal};
use ottla_security::sasl_settings::KerberosSettings;

use super::*;

const LISTENERS: &str = "listeners=SASL_PLAINTEXT://a:1";
const JAAS: &str = "listener.name.sasl_plaintext.gssapi.sasl.jaas.config";
const JAAS_FILE: &str = "\u{feff}// Kerberos\r\n\
    KafkaClient { com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true; };\r\n\
    KafkaServer {\r\n\
      org.apache.kafka.common.security.scram.ScramLoginModule required;\r\n\
      com.sun.security.auth.module.Krb5LoginModule required keyTab=\"/all.keytab\" principal=\"*\";\r\n\
    };\r\n\
    inner.KafkaServer { com.ibm.security.auth.module.Krb5LoginModule required useKeytab=\"file:///inner.keytab\"\r\n\
      principal=\"kafka/inner\"; };";

fn module(options: &str) -> String {
    format!("{JAAS}=com.sun.security.auth.module.Krb5LoginModule required {options};")
}

#[test]
fn kerberos_is_configured_in_the_listeners_jaas_setting() {
    let login = module("useKeyTab=true storeKey=true keyTab=\"/k\" principal=\"kafka/a@HOME\"");
    let rules = "sasl.kerberos.principal.to.local.rules=RULE:[1:$1]/L, DEFAULT";
    let mut built = built(set(&[
        LISTENERS,
        &login,
        rules,
        "sasl.kerberos.service.name=kafka",
    ]));
    assert_eq!(built.warnings, [""; 0]);
    let expected = KerberosSettings {
        keytab: "/k".into(),
        principal: ServicePrincipal::Named(KerberosName::parse("kafka/a@HOME")),
        mapping_rules: vec!["RULE:[1:$1]/L".to_owned(), "DEFAULT".to_owned()],
        default_realm: None,
        clock_skew: Duration::from_secs(300),
    };
    assert_eq!(
        built.config.listeners.remove(0).sasl.unwrap().kerberos,
        Some(expected)
    );
}

#[test]
fn kerberos_is_configured_in_the_sections_of_a_jaas_file() {
    let mut sources = set(&[
        "listeners=SASL_PLAINTEXT://a:1,INNER://a:2",
        "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,INNER:SASL_PLAINTEXT",
        "sasl.kerberos.service.name=kafka",
    ]);
    let options = "-Xmx1g -Djava.security.auth.login.config=/jaas.conf";
    sources
        .environment
        .push(("KAFKA_OPTS".to_owned(), options.to_owned()));
    sources.files.read = |path| match path.to_str() {
        Some("/jaas.conf") => Ok(JAAS_FILE.into()),
        _ => Err(std::io::ErrorKind::NotFound.into()),
    };
    let listeners = built(sources).config.listeners.into_iter();
    let found = listeners.map(|it| it.sasl.unwrap().kerberos.unwrap());
    let found: Vec<_> = found
        .map(|it| format!("{} {}", it.keytab.display(), it.principal))
        .collect();
    assert_eq!(found, ["/all.keytab kafka/*", "/inner.keytab kafka/inner"]);
}

#[test]
fn invalid_kerberos_settings_are_rejected() {
    let valid = module("keyTab=\"/k\" principal=\"kafka/a\" serviceName=kafka");
    for (login, other, expected) in [
        (
            &*module("useTicketCache=true"),
            "node.id=1",
            "requires the option keyTab",
        ),
        (
            &module("keyTab=\"/k\""),
            "node.id=1",
            "requires the option principal",
        ),
        (
            &format!("{JAAS}=a.B required;"),
            "node.id=1",
            "must be com.sun.security.auth.module.Krb5LoginModule",
        ),
        (
            &valid,
            "sasl.kerberos.service.name=other",
            "differs from the JAAS option serviceName",
        ),
        (
            &valid,
            "sasl.kerberos.principal.to.local.rules=RULE:[1:$2]",
            "invalid rule `RULE:[1:$2]`",
        ),
    ] {
        let problems = rejected(set(&[LISTENERS, login, other]));
        assert!(
            matches!(&*problems, [only] if only.contains(expected)),
            "{problems:?}"
        );
    }
}

#[test]
fn unsigned_tokens_need_their_switch_and_exclude_a_key_set() {
    let unsigned = [
        LISTENERS,
        "sasl.enabled.mechanisms=OAUTHBEARER",
        "ottla.sasl.oauthbearer.allow.unsigned=true",
    ];
    let options = "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=a.B required \
                   unsecuredValidatorRequiredScope=\"a b\" unsecuredValidatorPrincipalClaimName=name;";
    let mut built = built(set(&[&unsigned[..], &[options]].concat()));
    assert!(built.warnings[0].contains("can authenticate as any user"));
    let oauth = built
        .config
        .listeners
        .remove(0)
        .sasl
        .unwrap()
        .oauth
        .unwrap();
    assert_eq!((oauth.keys, &*oauth.rules.subject_claim), (None, "name"));
    assert_eq!(oauth.rules.required_scopes, ["a", "b"]);
    let keys = "sasl.oauthbearer.jwks.endpoint.url=https://a/keys";
    assert!(rejected(set(&[&unsigned[..], &[keys]].concat()))[0].contains("conflicts with"));
}

#[test]
fn the_password_in_a_url_is_not_shown() {
    let config = built(set(&[
        "ottla.traces.endpoint=https://ann:secret@a/v1/traces",
    ]))
    .config;
    let described = config.describe();
    let endpoint = described
        .iter()
        .find(|it| it.name == "ottla.traces.endpoint")
        .unwrap();
    assert_eq!(
        endpoint.value.as_deref(),
        Some("https://[hidden]@a/v1/traces")
    );
}
