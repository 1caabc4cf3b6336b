//! Data directories that earlier programs wrote, for each on-disk format and each release: the
//! current program reads them and adds data.
//!
//! They are in `data`, as archives. `tests/long/upgrade_recipe.rs` wrote them, with the program of
//! their time. Those in the subdirectories of `data` use more features, and have their cases in `releases.rs`.

#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod contents;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
pub(crate) mod features;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod ledger;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod place;
mod releases;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod rights;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod schemas;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod tiered;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod users;

use ottla_client::Client;
use ottla_tests::client::connect;
use ottla_tests::{BrokerKind, BrokerProcess, Suite, standalone_cases};
use place::{archives, settings, unpack};

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    standalone_cases!(suite; the_data_of_each_format_can_be_read_and_extended);
    releases::add(&mut suite);
    suite
}

fn the_data_of_each_format_can_be_read_and_extended() {
    let archives = archives();
    assert!(!archives.is_empty());
    let runtime = tokio::runtime::Runtime::new().expect("a runtime can be created");
    for archive in archives {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        unpack(&archive, directory.path());
        eprintln!("{}", archive.display());
        let has_users = users::are_in(&place::log_dirs(directory.path())[0]);
        let name = archive
            .file_name()
            .expect("it has a name")
            .to_string_lossy();
        let has_schemas = schemas::ARCHIVES_WITH_SCHEMAS
            .iter()
            .any(|it| name.starts_with(it));
        let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings(directory.path()))
            .expect("the broker starts");
        for times_added in 0..2 {
            runtime.block_on(async {
                let client = connect(&broker).await;
                contents::check(&client, times_added).await;
                contents::add(&client, times_added).await;
                if has_users || times_added > 0 {
                    users::check(&client).await;
                    rights::check(&client).await;
                }
                users::fill(&client).await;
                rights::fill(&client).await;
                contents::check(&client, times_added + 1).await;
                Client::close(&client);
            });
            if has_schemas || times_added > 0 {
                schemas::check(&broker);
            }
            schemas::fill(&broker);
            if directory.path().join(place::STORE).exists() {
                tiered::check(&broker);
            }
            broker.restart().expect("the broker starts again");
        }
        for directory in place::log_dirs(directory.path()) {
            let meta = std::fs::read_to_string(directory.join("meta.properties"));
            let meta = meta.expect("each log directory has it");
            assert!(meta.contains("ottla.format=10\n"), "{meta}");
        }
        let log = broker.log();
        let error_line = log.lines().find(|line| line.contains("ERROR"));
        assert_eq!(error_line, None, "{}", archive.display());
    }
}
