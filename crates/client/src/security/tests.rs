//! Security settings in all their spellings.

use ottla_security::sasl::{Mechanism, ScramMechanism};
use ottla_security::secret::Secret;
use ottla_security::tls::{KeyMaterial, ServerCheck};

use super::{SaslLogin, SecuritySettings};

fn settings(values: &[(&str, &str)]) -> SecuritySettings {
    let mut settings = SecuritySettings::default();
    for (name, value) in values {
        assert_eq!(settings.set(name, value), Ok(true), "{name}");
    }
    settings
}

const JAAS: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required \
                    username=\"ann\" password=\"hunter2\";";
const PLAIN_JAAS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                          username=\"ann\" password=\"hunter2\";";
const TOKEN_JAAS: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required \
                          username=\"ann\" password=\"hunter2\" tokenauth=\"true\";";

/// Compares user and password, or the error.
fn check_login(values: &[(&str, &str)], expected: Result<Mechanism, &str>) {
    let login = settings(values).login();
    match (login, expected) {
        (Ok(SaslLogin::Password(login)), Ok(mechanism)) => {
            assert_eq!(login.mechanism, mechanism);
            assert_eq!((&*login.user, login.password.expose()), ("ann", "hunter2"));
        }
        (Err(error), Err(words)) => {
            let text = error.to_string();
            assert!(text.contains(words) && !text.contains("hunter"), "{text}");
        }
        (found, expected) => panic!("{found:?} instead of {expected:?}"),
    }
}

#[test]
fn a_login_comes_from_kafkas_settings_or_from_those_of_librdkafka() {
    let scram = Mechanism::Scram(ScramMechanism::Sha256);
    let (user, password) = (("sasl.username", "ann"), ("sasl.password", "hunter2"));
    let mechanism = ("sasl.mechanism", "SCRAM-SHA-256");
    check_login(&[mechanism, ("sasl.jaas.config", JAAS)], Ok(scram));
    check_login(&[mechanism, user, password], Ok(scram));
    check_login(
        &[("sasl.mechanisms", "SCRAM-SHA-256"), user, password],
        Ok(scram),
    );
    check_login(
        &[mechanism, user, password, ("sasl.jaas.config", JAAS)],
        Ok(scram),
    );
    let plain = ("sasl.mechanism", "PLAIN");
    check_login(
        &[plain, ("sasl.jaas.config", PLAIN_JAAS)],
        Ok(Mechanism::Plain),
    );
    check_login(&[plain, ("sasl.jaas.config", JAAS)], Ok(Mechanism::Plain));
    let token = settings(&[mechanism, ("sasl.jaas.config", TOKEN_JAAS)]);
    match token.login() {
        Ok(SaslLogin::Password(login)) => assert!(login.is_token),
        other => panic!("{other:?}"),
    }
}

#[test]
fn what_is_missing_or_contradictory_in_a_login_is_named() {
    let (user, password) = (("sasl.username", "ann"), ("sasl.password", "hunter2"));
    let mechanism = ("sasl.mechanism", "SCRAM-SHA-256");
    let jaas = ("sasl.jaas.config", JAAS);
    check_login(
        &[user, password],
        Err("no SASL mechanism is configured: set sasl.mechanism, for example SCRAM-SHA-512"),
    );
    check_login(
        &[("sasl.mechanism", "GSSAPI")],
        Err("GSSAPI is not supported"),
    );
    check_login(&[mechanism, user], Err("sasl.password is missing"));
    check_login(&[mechanism, password], Err("sasl.username is missing"));
    check_login(
        &[mechanism, ("sasl.mechanisms", "PLAIN"), jaas],
        Err("sasl.mechanism conflicts with sasl.mechanisms"),
    );
    check_login(
        &[mechanism, jaas, ("sasl.password", "hunter3")],
        Err("sasl.jaas.config conflicts with sasl.password"),
    );
    check_login(
        &[mechanism, ("sasl.jaas.config", PLAIN_JAAS)],
        Err("login module"),
    );
    check_login(
        &[mechanism, ("sasl.jaas.config", "hunter2")],
        Err("sasl.jaas.config"),
    );
    let plain = ("sasl.mechanism", "PLAIN");
    check_login(
        &[plain, ("sasl.jaas.config", TOKEN_JAAS)],
        Err("delegation tokens"),
    );
}

#[test]
fn key_stores_have_two_names() {
    let file = |path: &str, password: Option<&str>| {
        let (path, password) = (path.into(), password.map(Secret::new));
        Some(KeyMaterial::File { path, password })
    };
    let tls = |values: &[(&str, &str)]| settings(values).tls_settings();
    let found = tls(&[
        ("ssl.truststore.location", "t.jks"),
        ("ssl.truststore.password", "a"),
        ("ssl.keystore.location", "k.p12"),
        ("ssl.keystore.password", "b"),
        ("ssl.keystore.type", "PKCS12"),
    ]);
    let found = found.unwrap();
    assert_eq!(found.trust_store, file("t.jks", Some("a")));
    assert_eq!(found.key_store, file("k.p12", Some("b")));
    let found = tls(&[
        ("ssl.ca.location", "ca.pem"),
        ("ssl.key.location", "key.pem"),
        ("ssl.certificate.location", "certificate.pem"),
    ]);
    let found = found.unwrap();
    assert_eq!(found.trust_store, file("ca.pem", None));
    let (key, certificates) = ("key.pem".into(), "certificate.pem".into());
    assert_eq!(
        found.key_store,
        Some(KeyMaterial::Files { key, certificates })
    );
    assert_eq!(
        tls(&[("ssl.ca.location", "probe")]).unwrap().trust_store,
        None
    );
    for (values, words) in [
        (
            [("ssl.ca.location", "a"), ("ssl.truststore.location", "b")],
            "ssl.truststore.location conflicts with ssl.ca.location",
        ),
        (
            [("ssl.ca.location", "a"), ("ssl.ca.pem", "b")],
            "ssl.truststore.location: this setting conflicts with ssl.truststore.certificates",
        ),
        (
            [("ssl.key.location", "a"), ("ssl.key.password", "b")],
            "ssl.key.location: ssl.certificate.location must also be set",
        ),
        (
            [
                ("ssl.keystore.location", "a"),
                ("ssl.keystore.type", "JCEKS"),
            ],
            "ssl.keystore.type: only PEM, PKCS12 and JKS",
        ),
    ] {
        let text = tls(&values).unwrap_err().to_string();
        assert!(text.contains(words), "{text}");
    }
}

#[test]
fn the_brokers_certificate_is_checked_unless_that_is_turned_off() {
    let check = |values: &[(&str, &str)], expected| {
        let found = settings(values).tls_settings().unwrap().server_check;
        assert_eq!(found, expected, "{values:?}");
    };
    let algorithm = "ssl.endpoint.identification.algorithm";
    check(&[], ServerCheck::Host);
    check(&[(algorithm, "HTTPS")], ServerCheck::Host);
    check(&[(algorithm, "")], ServerCheck::Authority);
    check(&[(algorithm, "none")], ServerCheck::Authority);
    let verification = "enable.ssl.certificate.verification";
    check(&[(verification, "false")], ServerCheck::Nothing);
    assert!(SecuritySettings::default().set(algorithm, "no").is_err());
    assert!(SecuritySettings::default().set(verification, "no").is_err());
}

#[test]
fn settings_without_effect_are_found() {
    let mut settings = settings(&[("sasl.username", "ann"), ("ssl.ca.location", "a")]);
    assert_eq!(settings.unused(), ["sasl.username", "ssl.ca.location"]);
    settings.set("security.protocol", "SASL_PLAINTEXT").unwrap();
    assert_eq!(settings.unused(), ["ssl.ca.location"]);
    settings.set("security.protocol", "sasl_ssl").unwrap();
    assert!(settings.unused().is_empty());
}

#[test]
fn values_are_not_printed() {
    let settings = settings(&[("sasl.password", "hunter2"), ("sasl.jaas.config", JAAS)]);
    assert!(!format!("{settings:?}").contains("hunter2"));
    assert!(SecuritySettings::is_secret("sasl.jaas.config"));
    assert!(SecuritySettings::is_secret("ssl.keystore.password"));
    assert!(!SecuritySettings::is_secret("sasl.username"));
}
