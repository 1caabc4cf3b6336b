//! Brokers that connect to each other through a pipe.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

use super::{BrokerNames, PeerTls, PeerTlsFailure};
use crate::name_mapping::NameMapping;
use crate::principal::Principal;
use crate::secret::Secret;
use crate::tls::{KeyMaterial, TlsFiles, TlsSettings};

/// Connects two brokers and sends a byte; returns what either end says of the other.
async fn connect(from: &PeerTls, to: &PeerTls) -> (Result<(), String>, Result<(), String>) {
    let (near, far) = duplex(64 << 10);
    let opening = async {
        let mut stream = from.connect(near).await?;
        stream.write_all(b"?").await?;
        stream.flush().await?;
        stream.read_u8().await
    };
    let accepting = async {
        let mut stream = to.accept(far).await?;
        let byte = stream.read_u8().await?;
        stream.write_u8(byte).await?;
        stream.flush().await?;
        Ok(byte)
    };
    let (opened, accepted) = tokio::join!(opening, accepting);
    (text(opened), text(accepted))
}

fn text(result: io::Result<u8>) -> Result<(), String> {
    let failure = |error: &io::Error| match PeerTlsFailure::find(error) {
        Some(failure) => failure.to_string(),
        None => error.to_string(),
    };
    result.map(drop).map_err(|error| failure(&error))
}

fn with_secrets(secrets: &[&str]) -> PeerTls {
    let secrets: Vec<Secret> = secrets.iter().copied().map(Secret::new).collect();
    PeerTls::with_secrets(&secrets).unwrap()
}

fn with_certificate(mapping: &str, super_users: &[&str]) -> PeerTls {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/key_stores/plain.pem").into();
    let file = KeyMaterial::File {
        path,
        password: None,
    };
    let settings = TlsSettings {
        key_store: Some(file),
        ..TlsSettings::default()
    };
    // There is no list of trusted authorities, so only copies of the certificate are accepted.
    let read = |path: &Path| {
        if path.ends_with("plain.pem") {
            std::fs::read(path)
        } else {
            Err(io::ErrorKind::NotFound.into())
        }
    };
    let files = TlsFiles::read(&settings, read).unwrap();
    let names = BrokerNames {
        mapping: NameMapping::parse(mapping).unwrap(),
        super_users: super_users
            .iter()
            .copied()
            .map(Principal::user)
            .collect::<BTreeSet<_>>(),
    };
    PeerTls::with_certificates(&settings, &files, names).unwrap()
}

#[tokio::test]
async fn brokers_with_the_same_secret_connect() {
    let (one, other) = (with_secrets(&["one"]), with_secrets(&["other"]));
    assert_eq!(
        connect(&one, &with_secrets(&["one"])).await,
        (Ok(()), Ok(()))
    );
    let (opened, _) = connect(&one, &other).await;
    assert_eq!(
        opened.unwrap_err(),
        "the other broker has a different ottla.peer.secret"
    );
}

#[tokio::test]
async fn a_secret_is_replaced_in_three_steps() {
    let steps = [&["old"][..], &["old", "new"], &["new", "old"], &["new"]].map(with_secrets);
    for pair in steps.windows(2) {
        let (before, after) = (&pair[0], &pair[1]);
        assert_eq!(connect(before, after).await, (Ok(()), Ok(())));
        assert_eq!(connect(after, before).await, (Ok(()), Ok(())));
    }
}

#[tokio::test]
async fn a_certificate_has_to_be_that_of_a_broker() {
    let broker = with_certificate("DEFAULT", &[]);
    assert_eq!(connect(&broker, &broker).await, (Ok(()), Ok(())));
    // The other one knows the same certificate by another name.
    let strict = with_certificate("RULE:.*/somebody/", &[]);
    assert_eq!(connect(&strict, &broker).await, (Ok(()), Ok(())));
    let nameless = with_certificate("RULE:.*//", &[]);
    let (opened, accepted) = connect(&nameless, &broker).await;
    assert!(
        opened
            .unwrap_err()
            .contains("does not identify a principal")
    );
    assert!(accepted.is_err());
}

#[tokio::test]
async fn a_broker_with_a_secret_and_one_with_a_certificate_tell_what_to_do() {
    let (secret, certificate) = (with_secrets(&["one"]), with_certificate("DEFAULT", &[]));
    for (from, to) in [(&secret, &certificate), (&certificate, &secret)] {
        let (opened, accepted) = connect(from, to).await;
        let advice = "only one of the two brokers uses ottla.peer.secret: set it on all brokers";
        assert_eq!(opened.unwrap_err(), advice);
        assert_eq!(accepted.unwrap_err(), advice);
    }
}
