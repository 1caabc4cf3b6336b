//! A user with a password, a role, ACLs, quotas and a delegation token.

use std::path::Path;

use ottla_tests::{BrokerProcess, Tool};
use serde_json::json;

use crate::product::upgrade::features::commands::{objects, offline, ottla, table};

pub(crate) const LISTENER: &str = "SASL_PLAINTEXT";
pub(crate) const USER: &str = "ann";
pub(crate) const PASSWORD: &str = "the password of ann";
/// The client settings with the token, which the archive has next to the log directories.
const TOKEN_FILE: &str = "token.properties";

pub(crate) fn fill(broker: &BrokerProcess, directory: &Path) {
    let create = ottla(
        broker,
        "user create ann --iterations 4096 --password-file -",
    );
    create.stdin(PASSWORD).succeed();
    for line in [
        "acl create --allow Role:analyst --operation read,describe-configs --topic *",
        "acl create --deny User:ann --operation all --topic zs*",
        "role grant analyst ann",
        "quota set --user ann --producer-byte-rate 12345",
        "quota set --client-id batch --request-percentage 50",
    ] {
        ottla(broker, line).succeed();
    }
    let scratch = tempfile::tempdir().expect("a temporary directory can be created");
    let create = "token create --renewer User:scheduler";
    let created = as_user(broker, scratch.path(), create).succeed();
    std::fs::write(directory.join(TOKEN_FILE), created.stdout).expect("the file can be written");
}

/// The user authenticates with the password, reads through the role, and is denied one prefix.
pub(crate) fn check(broker: &BrokerProcess) {
    let scratch = tempfile::tempdir().expect("a temporary directory can be created");
    as_user(broker, scratch.path(), "topic describe gzip").succeed();
    let denied = as_user(broker, scratch.path(), "topic describe zstd").fail();
    denied.expect_error_text("TOPIC_AUTHORIZATION_FAILED");
    assert_eq!(objects(ottla(broker, "acl list")).len(), 4);
    let quotas = table(ottla(broker, "quota list"), &["/entity", "/quotas"]);
    let expected = json!([
        [{"client-id": "batch"}, {"request_percentage": 50.0}],
        [{"user": "ann"}, {"producer_byte_rate": 12345.0}],
    ]);
    assert_eq!(quotas, expected);
}

/// A client authenticates with the token of the archive in this directory.
pub(crate) fn check_token(broker: &BrokerProcess, directory: &Path) {
    let file = directory.join(TOKEN_FILE);
    with_settings(broker, &file, "topic describe gzip").succeed();
    let scratch = tempfile::tempdir().expect("a temporary directory can be created");
    let list = as_user(broker, scratch.path(), "token list");
    let tokens = table(list, &["/owner", "/renewers"]);
    assert_eq!(tokens, json!([["User:ann", ["User:scheduler"]]]));
}

fn as_user(broker: &BrokerProcess, scratch: &Path, line: &str) -> Tool {
    let file = scratch.join("user.properties");
    let settings = format!(
        "security.protocol={LISTENER}\nsasl.mechanism=SCRAM-SHA-256\n\
         sasl.username={USER}\nsasl.password={PASSWORD}\n"
    );
    std::fs::write(&file, settings).expect("the file can be written");
    with_settings(broker, &file, line)
}

fn with_settings(broker: &BrokerProcess, file: &Path, line: &str) -> Tool {
    offline(line)
        .args(["-b", &broker.bootstrap_with(LISTENER), "--command-config"])
        .arg(file)
}
