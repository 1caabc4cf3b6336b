//! Handshakes with the certificates of `tests/certificates`, which Kafka accepts and webpki alone does not.

use std::path::Path;
use std::time::Duration;

use rustls::pki_types::UnixTime;
use rustls::{CertificateError, Error};
use tokio::io::duplex;

use crate::secret::Secret;
use crate::tls::identity::KeyStoreError;
use crate::tls::key_store::{identity, trusted_certificates};
use crate::tls::trust_store::{Purpose, TrustStore};
use crate::tls::{
    ClientAuth, KeyMaterial, ServerCheck, TlsFiles, TlsSettings, TlsVersion, accept, client_config,
    connect, provider, server_tls,
};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/certificates");

fn read(file: &str) -> Vec<u8> {
    std::fs::read(Path::new(FOLDER).join(file)).unwrap()
}

fn settings(key: &str, trusted: &str) -> TlsSettings {
    let file = |name: &str| {
        Some(KeyMaterial::File {
            path: Path::new(FOLDER).join(format!("{name}.pem")),
            password: None,
        })
    };
    TlsSettings {
        key_store: file(key),
        trust_store: file(trusted),
        revocation_lists: Some(Path::new(FOLDER).join("revoked.crl")),
        client_auth: ClientAuth::Required,
        versions: vec![TlsVersion::Tls12, TlsVersion::Tls13],
        ..TlsSettings::default()
    }
}

/// What the client and the broker say about a handshake; nothing if they accept it.
async fn handshake(client: &TlsSettings, broker: &TlsSettings, host: &str) -> (String, String) {
    let files = |settings| TlsFiles::read(settings, |path| std::fs::read(path)).unwrap();
    let (near, far) = duplex(64 << 10);
    let (connected, accepted) = tokio::join!(
        connect(near, client_config(client, &files(client)).unwrap(), host),
        accept(far, server_tls(broker, &files(broker)).unwrap().config),
    );
    let connected = connected.err().map(|error| error.to_string());
    (
        connected.unwrap_or_default(),
        accepted.err().map(|it| it.to_string()).unwrap_or_default(),
    )
}

fn assert_verdict(found: &str, expected: Result<(), &str>, case: &str) {
    match expected {
        Ok(()) => assert_eq!(found, "", "{case}"),
        Err(reason) => assert!(found.contains(reason), "{case}: {found}"),
    }
}

#[tokio::test]
async fn a_broker_judges_client_certificates_as_kafka_does() {
    for (key, trusted, expected) in [
        ("v1", "ca", Ok(())),
        ("v1", "v1", Ok(())),
        ("v1-of-v1-ca", "ca-v1", Ok(())),
        ("v1-of-intermediate", "ca", Ok(())),
        ("marked-as-ca", "ca", Ok(())),
        ("pss", "ca", Ok(())),
        (
            "v1",
            "ca-v1",
            Err("not signed by a CA in this broker's trust store"),
        ),
        ("v1-revoked", "ca", Err("is revoked")),
        (
            "v1-forged",
            "ca",
            Err("signature of the client's certificate or handshake is invalid"),
        ),
        (
            "pss-forged",
            "ca",
            Err("signature of the client's certificate or handshake is invalid"),
        ),
        (
            "v1-of-leaf",
            "ca",
            Err("the certificate or its chain is invalid"),
        ),
        (
            "v1-of-leaf",
            "v1",
            Err("not signed by a CA in this broker's trust store"),
        ),
        (
            "intermediate",
            "ca",
            Err("does not include digitalSignature"),
        ),
        ("only-server", "ca", Err("a client needs clientAuth")),
        ("sha1", "ca", Err("sign it with SHA-256")),
    ] {
        for version in [TlsVersion::Tls12, TlsVersion::Tls13] {
            let client = TlsSettings {
                versions: vec![version],
                ..settings(key, "ca")
            };
            let (_, verdict) = handshake(&client, &settings("v1", trusted), "localhost").await;
            assert_verdict(&verdict, expected, &format!("{key} {trusted} {version:?}"));
        }
    }
}

#[tokio::test]
async fn the_common_name_is_a_host_only_without_other_host_names() {
    for (key, trusted, host, expected) in [
        ("v1", "ca", "localhost", Ok(())),
        ("v1", "v1", "LOCALHOST", Ok(())),
        ("only-address", "ca", "localhost", Ok(())),
        ("only-address", "ca", "127.0.0.1", Ok(())),
        (
            "v1",
            "ca",
            "other.example.com",
            Err("is not valid for other.example.com"),
        ),
        (
            "v1",
            "v1",
            "other.example.com",
            Err("is not valid for other.example.com"),
        ),
        ("v1", "ca", "127.0.0.1", Err("is not valid for 127.0.0.1")),
        (
            "other-host",
            "ca",
            "localhost",
            Err("is not valid for localhost"),
        ),
        ("v1-forged", "ca", "localhost", Err("BadSignature")),
        // Its CA may only sign for example.com.
        (
            "v1-of-intermediate",
            "ca",
            "localhost",
            Err("NameConstraintViolation"),
        ),
    ] {
        let (verdict, _) = handshake(&settings("v1", trusted), &settings(key, "ca"), host).await;
        assert_verdict(&verdict, expected, &format!("{key} {trusted} {host}"));
    }
    let any_host = TlsSettings {
        server_check: ServerCheck::Authority,
        ..settings("v1", "ca")
    };
    let verdicts = handshake(&any_host, &settings("v1", "ca"), "other").await;
    assert_eq!(verdicts, (String::new(), String::new()));
}

#[test]
fn a_rewritten_certificate_has_to_be_valid_and_unchanged() {
    let trusted = trusted_certificates(&read("ca.pem"), None).unwrap();
    let store = TrustStore::new(trusted, &[], &provider::provider(&[]).unwrap()).unwrap();
    let year =
        |year: u64| UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 31_557_600));
    for file in ["v1.pem", "marked-as-ca.pem", "pss.pem"] {
        let certificate = identity(&read(file), None, None).unwrap().chain.remove(0);
        let verify = |bytes: &[u8], now| store.verify(&bytes.into(), &[], Purpose::Client, now);
        assert_eq!(verify(&certificate, year(2100)), Ok(()));
        assert_eq!(
            verify(&certificate, year(2020)),
            Err(Error::from(CertificateError::NotValidYet))
        );
        assert_eq!(
            verify(&certificate, year(2300)),
            Err(Error::from(CertificateError::Expired))
        );
        for position in 0..certificate.len() {
            let mut changed = certificate.to_vec();
            changed[position] ^= 1;
            assert!(
                verify(&changed, year(2100)).is_err(),
                "{file}, byte {position}"
            );
        }
    }
}

#[test]
fn stores_without_a_password_and_keys_in_3des_are_read() {
    let ca = trusted_certificates(&read("ca.pem"), None);
    for file in [
        "trust-no-password.p12",
        "trust-empty-password.p12",
        "trust-unencrypted.p12",
    ] {
        assert_eq!(trusted_certificates(&read(file), None), ca, "{file}");
    }
    let wrong = Secret::new("wrong");
    let found = trusted_certificates(&read("trust-unencrypted.p12"), Some(&wrong));
    assert_eq!(found, Err(KeyStoreError::WrongStorePassword));

    let load = |file, password: Option<&Secret>| {
        let identity = identity(&read(file), None, password)?;
        identity.load(&provider::provider(&[]).unwrap()).map(drop)
    };
    assert_eq!(load("empty-password.p12", None), Ok(()));
    assert_eq!(
        load("v1-3des.pem", Some(&Secret::new("key-secret"))),
        Ok(())
    );
    assert_eq!(
        load("v1-3des.pem", Some(&wrong)),
        Err(KeyStoreError::WrongKeyPassword)
    );
}

#[test]
fn a_key_has_to_match_a_certificate_of_version_1() {
    let mut mixed = identity(&read("v1.pem"), None, None).unwrap();
    mixed.key = identity(&read("pss.pem"), None, None).unwrap().key;
    let loaded = mixed.load(&provider::provider(&[]).unwrap());
    assert_eq!(loaded.err(), Some(KeyStoreError::KeyMismatch));
}
