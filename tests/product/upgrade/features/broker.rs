//! A single broker that uses all features.

use std::path::Path;

use ottla_client::Client;
use ottla_tests::client::connect;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings};
use tokio::runtime::Runtime;

use crate::product::upgrade::features::{accounts, configs, groups, queue, store};
use crate::product::upgrade::{contents, place, schemas, tiered};

const THOUSAND_YEARS_MS: &str = "31536000000000";
/// The members of the groups send no heartbeats. Their sessions begin again at each start.
const SESSION_MS: &str = "900000";

/// The settings for the data in this directory. Nothing expires or rolls by age, and timestamps are
/// accepted even if the clock is behind that of the machine that wrote them.
pub(crate) fn settings(directory: &Path) -> BrokerSettings {
    place::settings(directory)
        .with_quick_groups()
        .with_quick_shares()
        .with_listener(accounts::LISTENER)
        .with("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        // The releases let anonymous clients use the HTTP port beside a SASL listener.
        .with("ottla.http.access", "anonymous")
        // Its file would contain the path of the directory.
        .with("ottla.local.administrator", "false")
        .with("delegation.token.secret.key", "the same in all releases")
        .with("delegation.token.expiry.time.ms", THOUSAND_YEARS_MS)
        .with("delegation.token.max.lifetime.ms", THOUSAND_YEARS_MS)
        .with("log.message.timestamp.after.max.ms", THOUSAND_YEARS_MS)
        .with("log.roll.ms", THOUSAND_YEARS_MS)
        .with("group.consumer.max.session.timeout.ms", SESSION_MS)
        .with("group.consumer.session.timeout.ms", SESSION_MS)
        .with("group.streams.max.session.timeout.ms", SESSION_MS)
        .with("group.streams.session.timeout.ms", SESSION_MS)
}

pub(crate) fn start(settings: BrokerSettings) -> BrokerProcess {
    BrokerProcess::start(BrokerKind::Ottla, settings).unwrap_or_else(|error| panic!("{error}"))
}

/// Starts a broker with two empty log directories and an empty object store in this directory.
pub(crate) fn start_empty(directory: &Path) -> BrokerProcess {
    for name in [place::DIRECTORIES[0], place::STORE] {
        std::fs::create_dir(directory.join(name)).expect("the directory can be created");
    }
    start(settings(directory))
}

/// Fills an empty broker that has its data in this directory.
pub(crate) fn fill(broker: &BrokerProcess, directory: &Path) {
    schemas::fill(broker);
    with_client(broker, contents::fill);
    configs::fill(broker);
    accounts::fill(broker, directory);
    groups::fill(broker);
    queue::fill(broker);
    tiered::fill(broker);
    store::fill(broker, directory);
}

/// Checks what the data directories, the object store and a backup all preserve.
pub(crate) fn check_metadata(broker: &BrokerProcess) {
    schemas::check(broker);
    configs::check(broker);
    accounts::check(broker);
}

/// Runs a function with a client of this broker.
pub(crate) fn with_client(broker: &BrokerProcess, function: impl AsyncFnOnce(&Client)) {
    Runtime::new().expect("a runtime starts").block_on(async {
        let client = connect(broker).await;
        function(&client).await;
        client.close();
    });
}

/// Panics if the broker has logged an error.
pub(crate) fn expect_no_errors(broker: &BrokerProcess) {
    let log = broker.log();
    assert_eq!(log.lines().find(|line| line.contains("ERROR")), None);
}
