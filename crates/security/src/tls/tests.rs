//! Reads the key stores of `tests/key_stores`, which openssl and keytool have made.

mod trust;

use std::io;
use std::path::{Path, PathBuf};

use super::identity::KeyStoreError;
use super::key_store::{identity, revocation_lists, trusted_certificates};
use super::{ClientAuth, KeyMaterial, TlsError, TlsFiles, TlsSettings, TlsVersion, server_tls};
use crate::secret::Secret;

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/key_stores")
        .join(file)
}

fn read(file: &str) -> Vec<u8> {
    std::fs::read(path(file)).unwrap()
}

fn secret(text: Option<&str>) -> Option<Secret> {
    text.map(Secret::new)
}

/// Reads a private key, and compares it and its chain with those of plain.pem.
fn check(
    bytes: &[u8],
    store: Option<&str>,
    key: Option<&str>,
    expected: Result<(), KeyStoreError>,
) {
    let found = identity(bytes, secret(store).as_ref(), secret(key).as_ref());
    let found = found.map(|found| {
        let plain = identity(&read("plain.pem"), None, None).unwrap();
        assert_eq!(found.chain, plain.chain);
        // Formats differ in what else they store with the key.
        assert!(found.key.secret_der().len() > 60);
    });
    assert_eq!(found, expected);
}

#[test]
fn private_keys_are_read_from_all_formats() {
    let store = Some("secret");
    for file in ["openssl.p12", "legacy.p12", "keytool.p12"] {
        check(&read(file), store, None, Ok(()));
        check(
            &read(file),
            Some("no"),
            None,
            Err(KeyStoreError::WrongStorePassword),
        );
        check(&read(file), None, None, Err(KeyStoreError::NoStorePassword));
    }
    let (jks, key) = (read("key.jks"), Some("key-secret"));
    check(&jks, store, key, Ok(()));
    check(&jks, store, None, Err(KeyStoreError::WrongKeyPassword));
    check(
        &jks,
        Some("no"),
        key,
        Err(KeyStoreError::WrongStorePassword),
    );
    let encrypted = read("encrypted.pem");
    check(&encrypted, None, key, Ok(()));
    check(&encrypted, key, None, Ok(()));
    check(
        &encrypted,
        None,
        store,
        Err(KeyStoreError::WrongKeyPassword),
    );
    check(&encrypted, None, None, Err(KeyStoreError::NoKeyPassword));
    check(
        &read("old-encryption.pem"),
        None,
        key,
        Err(KeyStoreError::OldEncryption),
    );
    check(
        &read("key.jceks"),
        store,
        None,
        Err(KeyStoreError::UnknownFormat),
    );
    check(
        &read("ca.pem"),
        None,
        None,
        Err(KeyStoreError::NoPrivateKey),
    );
    check(b"", None, None, Err(KeyStoreError::Empty));
}

#[test]
fn pem_is_read_as_people_save_it() {
    let plain = String::from_utf8(read("plain.pem")).unwrap();
    let utf16 = |text: &str| -> Vec<u8> {
        let units = std::iter::once(0xfeff).chain(text.encode_utf16());
        units.flat_map(u16::to_le_bytes).collect()
    };
    let variants = [
        format!("\u{feff}{plain}").into_bytes(),
        plain.replace('\n', "\r\n").into_bytes(),
        plain.replace('\n', " ").into_bytes(),
        plain
            .replace("-----BEGIN", "Bag Attributes: ü\n  -----BEGIN")
            .into_bytes(),
        plain.trim_end().as_bytes().to_vec(),
        utf16(&plain),
    ];
    for variant in variants {
        check(&variant, None, None, Ok(()));
    }
}

#[test]
fn damaged_key_stores_are_refused() {
    for (file, password) in [
        ("openssl.p12", "secret"),
        ("key.jks", "secret"),
        ("plain.pem", ""),
    ] {
        let whole = read(file);
        for cut in (0..whole.len()).step_by(7) {
            let password = Secret::new(password);
            let found = identity(&whole[..cut], Some(&password), None);
            // A PEM file may lack the last certificates.
            assert!(found.is_err() || file == "plain.pem", "{file} cut at {cut}");
        }
    }
}

#[test]
fn trusted_certificates_are_read_from_all_formats() {
    let expected = trusted_certificates(&read("ca.pem"), None).unwrap();
    assert_eq!(expected.len(), 1);
    for file in ["trust.jks", "trust.p12", "trust-openssl.p12"] {
        let found = trusted_certificates(&read(file), Some(&Secret::new("secret")));
        assert_eq!(found.as_ref(), Ok(&expected), "{file}");
    }
    let found = trusted_certificates(&read("openssl.p12"), Some(&Secret::new("secret")));
    assert_eq!(found, Err(KeyStoreError::NothingTrusted));
}

#[test]
fn revocation_lists_are_read() {
    for file in ["revoked-none.crl", "revoked-broker.crl"] {
        assert_eq!(revocation_lists(&read(file)).unwrap().len(), 1, "{file}");
    }
    assert!(revocation_lists(&read("ca.pem")).is_err());
}

fn settings(key_store: &str) -> TlsSettings {
    let file = |file: &str| {
        Some(KeyMaterial::File {
            path: path(file),
            password: secret(Some("secret")),
        })
    };
    TlsSettings {
        key_store: file(key_store),
        trust_store: file("trust.jks"),
        client_auth: ClientAuth::Required,
        versions: vec![TlsVersion::Tls12, TlsVersion::Tls13],
        ..TlsSettings::default()
    }
}

fn build(settings: &TlsSettings) -> Result<(), TlsError> {
    let files = TlsFiles::read(settings, |path| std::fs::read(path))?;
    server_tls(settings, &files).map(drop)
}

#[test]
fn a_listener_is_configured_or_the_error_names_the_file() {
    build(&settings("keytool.p12")).unwrap();
    let error = |settings: &TlsSettings| build(settings).unwrap_err().to_string();
    let text = error(&settings("key.jks"));
    assert!(
        text.ends_with(
            "key.jks cannot be used: the private key password (ssl.key.password) is wrong"
        ),
        "{text}"
    );
    let text = error(&settings("missing.p12"));
    assert!(text.contains("missing.p12 cannot be read"), "{text}");
    let mut old_suites = settings("openssl.p12");
    old_suites.cipher_suites = vec!["TLS_RSA_WITH_AES_128_CBC_SHA".to_owned()];
    assert!(error(&old_suites).contains("ssl.cipher.suites"));
    old_suites
        .cipher_suites
        .push("tls_aes_128_gcm_sha256".to_owned());
    build(&old_suites).unwrap();
}

#[test]
fn a_replaced_file_is_noticed() {
    let settings = settings("openssl.p12");
    let with = |content: u8| {
        let read = |_: &Path| -> io::Result<Vec<u8>> { Ok(vec![content]) };
        TlsFiles::read(&settings, read).unwrap()
    };
    assert!(with(1) == with(1));
    assert!(with(1) != with(2));
}
