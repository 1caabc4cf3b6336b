//! Certificates that must not be accepted, and key files that are replaced while the broker runs.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool, wait};

use crate::product::security::authority::Authority;
use crate::product::security::steady_writer::{Writer, secured_config};

/// How long the broker may take to notice a changed file.
const RELOAD_MAX: Duration = Duration::from_secs(20);
const REVOKED: u64 = 13;

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("bad_certificates_are_refused", |shared| {
            rejected(shared.kind())
        })
        .case("a_trusted_client_cannot_vouch_for_others", |shared| {
            vouching(shared.kind());
        })
        .case(
            "certificates_are_replaced_while_clients_are_connected",
            |shared| {
                if shared.kind() == BrokerKind::Ottla {
                    replaced();
                }
            },
        );
}

/// A broker with keys in a directory of its own.
struct BrokerWithCertificates {
    broker: BrokerProcess,
    directory: tempfile::TempDir,
}

impl BrokerWithCertificates {
    fn start(kind: BrokerKind, authority: &Authority) -> BrokerWithCertificates {
        BrokerWithCertificates::start_trusting(kind, authority, &authority.certificate())
    }

    /// A broker whose clients need one of the trusted certificates, or one from their authorities.
    fn start_trusting(
        kind: BrokerKind,
        authority: &Authority,
        trusted: &str,
    ) -> BrokerWithCertificates {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let file = |name: &str| directory.path().join(name).display().to_string();
        write(
            directory.path(),
            "broker.pem",
            &authority.issue("broker", 1, 2099),
        );
        write(directory.path(), "trusted.pem", trusted);
        authority.revoke(REVOKED, &directory.path().join("revoked.crl"));
        let settings = BrokerSettings::quick()
            .with_listener("SSL")
            .with("ssl.keystore.type", "PEM")
            .with("ssl.keystore.location", &file("broker.pem"))
            .with("ssl.truststore.type", "PEM")
            .with("ssl.truststore.location", &file("trusted.pem"))
            .with("ssl.client.auth", "required")
            .with("ottla.ssl.crl.location", &file("revoked.crl"))
            .with("ottla.ssl.reload.interval.ms", "100");
        let broker = BrokerProcess::start(kind, settings).expect("the broker starts");
        BrokerWithCertificates { broker, directory }
    }

    fn write(&self, file: &str, text: &str) -> PathBuf {
        write(self.directory.path(), file, text)
    }

    /// kcat with this key, which trusts the authorities in a file.
    fn kcat(&self, key: &Path, trusted: &Path) -> Tool {
        let file = |name: &str, path: &Path| format!("{name}={}", path.display());
        Tool::program("kcat")
            .args(["-b", &self.broker.bootstrap_with("SSL")])
            .args([
                "-X",
                "broker.address.family=v4",
                "-X",
                "security.protocol=ssl",
            ])
            .args(["-X", &file("ssl.certificate.location", key)])
            .args(["-X", &file("ssl.key.location", key)])
            .args(["-X", &file("ssl.ca.location", trusted)])
    }

    fn wait_for_log(&self, text: &str) {
        let logged = wait::poll(RELOAD_MAX, || {
            self.broker.log().contains(text).then_some(())
        });
        assert!(
            logged.is_some(),
            "not logged: {text}\n{}",
            self.broker.log_tail()
        );
    }
}

fn write(directory: &Path, file: &str, text: &str) -> PathBuf {
    let path = directory.join(file);
    fs::write(&path, text).expect("the file can be written");
    path
}

fn rejected(kind: BrokerKind) {
    let (authority, stranger) = (Authority::new("authority"), Authority::new("stranger"));
    let secured = BrokerWithCertificates::start(kind, &authority);
    let trusted = secured.write("ca.pem", &authority.certificate());
    let list = |key: &str, certificate: &str| {
        secured
            .kcat(&secured.write(key, certificate), &trusted)
            .arg("-L")
    };
    let bad = [
        (
            stranger.issue("client", 2, 2099),
            "not signed by a CA in this broker's trust store",
        ),
        (authority.issue("client", 3, 2021), "has expired"),
        (authority.issue("client", REVOKED, 2099), "is revoked"),
    ];
    for (certificate, reason) in bad {
        if kind == BrokerKind::Kafka && reason == "is revoked" {
            continue; // it looks at revocation lists only with options of the JVM
        }
        list("bad.pem", &certificate)
            .fail()
            .expect_error_text("Failed to acquire metadata");
        list("good.pem", &authority.issue("client", 4, 2099)).succeed();
        if kind == BrokerKind::Ottla {
            secured.wait_for_log(reason);
        }
    }
}

fn vouching(kind: BrokerKind) {
    let (authority, ann) = (Authority::new("authority"), Authority::of_one_client("ann"));
    let secured = BrokerWithCertificates::start_trusting(kind, &authority, &ann.certificate());
    let trusted = secured.write("ca.pem", &authority.certificate());
    let list = |certificate: &str| {
        let key = secured.write("client.pem", certificate);
        secured.kcat(&key, &trusted).arg("-L")
    };
    list(&ann.own_key()).succeed();
    list(&ann.issue("admin", 2, 2099))
        .fail()
        .expect_error_text("Failed to acquire metadata");
    if kind == BrokerKind::Ottla {
        secured.wait_for_log("not signed by a CA in this broker's trust store");
    }
}

fn replaced() {
    let (old, new) = (Authority::new("old"), Authority::new("new"));
    let secured = BrokerWithCertificates::start(BrokerKind::Ottla, &old);
    let old_ca = secured.write("old-ca.pem", &old.certificate());
    let new_ca = secured.write("new-ca.pem", &new.certificate());
    let (old_key, new_key) = (
        secured.write("old-client.pem", &old.issue("client", 2, 2099)),
        secured.write("new-client.pem", &new.issue("client", 2, 2099)),
    );
    let produce = |key: &Path, ca: &Path, line: &str| {
        let tool = secured.kcat(key, ca).args(["-P", "-t", "changing"]);
        tool.stdin(format!("{line}\n"))
    };
    produce(&old_key, &old_ca, "before").succeed();
    let output = secured.directory.path().join("consumed");
    let connected = secured
        .kcat(&old_key, &old_ca)
        .args(["-C", "-u", "-t", "changing"])
        .spawn(&output);
    let _connected = connected.expect("kcat starts");
    let wait_for_line = |line: &str| {
        let read = || {
            fs::read_to_string(&output)
                .unwrap_or_default()
                .contains(line)
        };
        assert!(
            wait::poll(RELOAD_MAX, || read().then_some(())).is_some(),
            "{line}"
        );
    };
    wait_for_line("before");

    let key = old_key.display().to_string();
    let writer = Writer::start(secured_config(
        &secured.broker.bootstrap_with("SSL"),
        &[
            ("security.protocol", "SSL"),
            ("ssl.ca.location", &old_ca.display().to_string()),
            ("ssl.certificate.location", &key),
            ("ssl.key.location", &key),
        ],
    ));
    secured.write("broker.pem", "damaged");
    secured.wait_for_log("Could not reload the changed TLS key files; the listener keeps");
    produce(&old_key, &old_ca, "meanwhile").succeed();
    secured.write("broker.pem", &new.issue("other", 3, 2099));
    secured.wait_for_log("ssl.allow.dn.changes");
    secured.write("broker.pem", &new.issue("broker", 3, 2099));
    secured.write("trusted.pem", &new.certificate());
    secured.wait_for_log("Reloaded the TLS key files for new connections");

    let accepted = wait::poll(RELOAD_MAX, || {
        let output = produce(&new_key, &new_ca, "after").run();
        (output.code == Some(0)).then_some(())
    });
    assert!(accepted.is_some(), "{}", secured.broker.log_tail());
    produce(&old_key, &old_ca, "never")
        .fail()
        .expect_error_text("certificate verify failed");
    eprintln!("{:?}", writer.stop());
    // The old connection goes on.
    wait_for_line("meanwhile");
    wait_for_line("after");
}
