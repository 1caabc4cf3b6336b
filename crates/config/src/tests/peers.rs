//! How brokers connect to each other.

use ottla_security::principal::Principal;
use ottla_security::secret::Secret;

use super::{built, rejected, set};
use crate::peers::{PeerKeys, PeerSecuritySettings};

const REMOTE: &str = "ottla.peer.listener=10.0.0.1:9093";
const TLS: [&str; 2] = ["listeners=SSL://a:1", "ssl.keystore.location=/k"];
const SECRET: &str = "abcdefghijklmnopqrstuvwxyz012345";

fn security(sets: &[&str]) -> PeerSecuritySettings {
    built(set(sets)).config.peers.security
}

fn with_secrets(secrets: &[&str], accepts_plaintext: bool) -> PeerSecuritySettings {
    PeerSecuritySettings::Tls {
        keys: PeerKeys::Secrets(secrets.iter().copied().map(Secret::new).collect()),
        accepts_plaintext,
    }
}

#[test]
fn brokers_use_a_secret_or_the_certificate_of_their_listener() {
    let secret = format!("ottla.peer.secret={SECRET}");
    assert_eq!(security(&[REMOTE]), PeerSecuritySettings::Plaintext);
    assert_eq!(security(&[REMOTE, &secret]), with_secrets(&[SECRET], false));
    let by_certificate = PeerSecuritySettings::Tls {
        keys: PeerKeys::Certificates {
            super_users: [Principal::user("CN=other")].into(),
        },
        accepts_plaintext: false,
    };
    let sets = [&TLS[..], &[REMOTE, "super.users=User:CN=other"]].concat();
    assert_eq!(security(&sets), by_certificate);
    let sets = [&TLS[..], &[REMOTE, &secret]].concat();
    assert_eq!(security(&sets), with_secrets(&[SECRET], false));
}

#[test]
fn a_secret_can_be_replaced() {
    let new = SECRET.to_uppercase();
    let sets = [
        &*format!("ottla.peer.secret={SECRET}, {new}"),
        "ottla.peer.security=both",
    ];
    assert_eq!(security(&sets), with_secrets(&[SECRET, &new], true));
}

#[test]
fn secrets_that_are_missing_or_short_are_refused() {
    assert_eq!(
        rejected(set(&["ottla.peer.security=both"])),
        ["ottla.peer.security=both (flag --set): ottla.peer.secret must also be set"]
    );
    assert_eq!(
        rejected(set(&["ottla.peer.secret=secret"])),
        [
            "ottla.peer.secret=[hidden] (flag --set): each secret must have at least 32 characters: generate one \
             with `ottla cluster secret`"
        ]
    );
}

#[test]
fn the_port_of_brokers_is_not_left_open_beside_secured_clients() {
    let sasl = [
        "listeners=SASL_PLAINTEXT://a:1",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
    ];
    assert_eq!(security(&sasl), PeerSecuritySettings::Plaintext);
    let remote = [&sasl[..], &[REMOTE]].concat();
    assert_eq!(
        rejected(set(&remote)),
        [
            "ottla.peer.listener=10.0.0.1:9093 (flag --set): anyone who can connect to the inter-broker port has \
             full access: set ottla.peer.secret on all brokers (generate it with `ottla cluster secret`), or set \
             ottla.peer.security=plaintext if only brokers can reach the port"
        ]
    );
    // The listener that brokers would use is not the only one that counts.
    let mixed = [
        "listeners=PLAINTEXT://a:1,SASL_SSL://a:2",
        "ssl.keystore.location=/k",
    ];
    let mixed = [&mixed[..], &sasl[1..], &[REMOTE]].concat();
    assert_eq!(rejected(set(&mixed)).len(), 1);
    let secret = format!("ottla.peer.secret={SECRET}");
    let switching = [&remote[..], &["ottla.peer.security=both", &secret]].concat();
    assert_eq!(
        built(set(&switching)).warnings,
        [
            "ottla.peer.security=both: anyone who can connect to 10.0.0.1:9093 has full access, so make sure that \
             only brokers can reach this address"
        ]
    );
    let built = built(set(
        &[&remote[..], &["ottla.peer.security=plaintext"]].concat()
    ));
    assert_eq!(built.config.peers.security, PeerSecuritySettings::Plaintext);
    assert_eq!(
        built.warnings,
        [
            "ottla.peer.security=plaintext: anyone who can connect to 10.0.0.1:9093 has full access, so make sure \
             that only brokers can reach this address"
        ]
    );
}

#[test]
fn acls_beside_an_open_inter_broker_port_cause_a_warning() {
    let acls = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let warnings = built(set(&[acls, REMOTE])).warnings;
    assert!(
        warnings[0].starts_with("ACLs do not apply to the inter-broker listener"),
        "{warnings:?}"
    );
    let secret = format!("ottla.peer.secret={SECRET}");
    assert!(built(set(&[acls, REMOTE, &secret])).warnings.is_empty());
}
