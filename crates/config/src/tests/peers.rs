//! How brokers connect to each other.

use ottla_security::principal::Principal;
use ottla_security::secret::Secret;

use super::{assert_one_contains, built, rejected, set};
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

const SEEDS: &str = "ottla.peer.seeds=127.0.0.1:9093";
const RESTRICTIONS: [&[&str]; 3] = [
    &[
        "listeners=SASL_PLAINTEXT://a:1",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
    ],
    &["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"],
    &[
        "listeners=PLAINTEXT://a:1,SSL://a:2",
        "ssl.keystore.location=/k",
        "ssl.truststore.location=/t",
        "ssl.client.auth=required",
    ],
];

#[test]
fn a_cluster_with_authentication_or_acls_authenticates_its_brokers() {
    let secret = format!("ottla.peer.secret={SECRET}");
    for restriction in RESTRICTIONS {
        let with = |more: &[&str]| set(&[restriction, more].concat());
        assert!(security(restriction).generates_secret());
        assert_one_contains(&rejected(with(&[SEEDS])), "set ottla.peer.secret");
        let plaintext = with(&[&secret, "ottla.peer.security=plaintext"]);
        assert_one_contains(&rejected(plaintext), "remove this setting");
        let shared = built(with(&[SEEDS, &secret])).config.peers.security;
        assert_eq!(shared, with_secrets(&[SECRET], false));
        let switching = built(with(&[SEEDS, &secret, "ottla.peer.security=both"]));
        assert_one_contains(&switching.warnings, "127.0.0.1:9093 has full access");
    }
}

#[test]
fn records_that_are_encrypted_for_clients_cross_no_network_in_clear_text_by_accident() {
    let mixed = ["listeners=PLAINTEXT://a:1,SSL://a:2", TLS[1], SEEDS];
    assert_eq!(security(&mixed), PeerSecuritySettings::Plaintext);
    let remote = [&mixed[..], &[REMOTE]].concat();
    assert_one_contains(&rejected(set(&remote)), "set ottla.peer.secret");
    let chosen = [&remote[..], &["ottla.peer.security=plaintext"]].concat();
    assert_eq!(security(&chosen), PeerSecuritySettings::Plaintext);
}
