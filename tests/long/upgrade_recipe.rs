//! Writes the data that later programs have to read, with the program in `OTTLA_BIN`. Run it for each
//! release, and with the last program before an on-disk format changes.
//!
//! | archive in `tests/product/upgrade/data/<name>` | content |
//! |---|---|
//! | `stopped.tar.gz` | the two log directories and the object store of a broker that was shut down |
//! | `killed.tar.gz` | the same of a broker that was killed |
//! | `backup.tar.gz` | a backup of such a broker, and its exported schemas |
//! | `jobs.tar.gz` | a killed broker with a job, and its backup |
//! | `links.tar.gz` | a killed broker with a link |
//! | `rounds.tar.gz` | a killed broker with a stateful function and a doubled topic, and its store with rounds of backups |
//! | `tenant.tar.gz` | a killed broker with a tenant, functions, a push subscription and a capture, and its backup |
//!
//! There is no archive of several brokers, and so none of a witness: brokers find each other at the
//! addresses in their metadata, and a test cannot rely on the same ports being free.

use std::path::Path;
use std::time::Duration;

use clap::Args;
use ottla_tests::BrokerProcess;

use crate::product::upgrade::features::{
    backup, broker, commands, jobs, links, rounds, store, tenant,
};
use crate::product::upgrade::place;

#[derive(Args)]
pub(crate) struct RecipeOptions {
    /// The name of the directory for the archives
    name: String,
    /// Use a small write-ahead log from the start, which the killed broker leaves behind
    #[arg(long)]
    write_ahead_log: bool,
    /// Shorten the metadata log after every change, so that all metadata is in a snapshot
    #[arg(long)]
    shorten_metadata: bool,
}

/// After this time, background work such as compaction is done.
const BACKGROUND_WORK_MAX: Duration = Duration::from_secs(3);

pub(crate) fn run(options: &RecipeOptions) {
    let target = place::archive_directory().join(&options.name);
    std::fs::create_dir_all(&target).expect("the directory can be created");
    write(&target.join(place::LINKS), |directory| {
        let mut broker = broker::start(place::settings(directory));
        links::fill(
            &broker,
            &broker::start(ottla_tests::BrokerSettings::quick()),
        );
        std::thread::sleep(BACKGROUND_WORK_MAX);
        broker.kill();
    });
    write(&target.join(place::JOBS), |directory| {
        let mut broker = broker::start(place::settings(&directory.join(jobs::DATA)));
        jobs::fill(&broker);
        std::thread::sleep(BACKGROUND_WORK_MAX);
        commands::ottla(&broker, "backup --data")
            .arg(directory.join(jobs::BACKUP))
            .succeed();
        broker.kill();
    });
    write(&target.join(place::ROUNDS), rounds::fill);
    write(&target.join(place::TENANT), tenant::fill);
    write(&target.join(place::STOPPED), |directory| {
        let mut broker = filled_broker(directory, options);
        write(&target.join(place::BACKUP), |it| backup::write(&broker, it));
        broker.terminate().expect("the broker shuts down");
    });
    write(&target.join(place::KILLED), |it| {
        filled_broker(it, options).kill()
    });
}

/// Packs what `fill` writes into an empty directory.
fn write(archive: &Path, fill: impl FnOnce(&Path)) {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    fill(directory.path());
    place::pack(directory.path(), archive);
    println!("{}", archive.display());
}

fn filled_broker(directory: &Path, options: &RecipeOptions) -> BrokerProcess {
    let mut broker = broker::start_empty(directory);
    if options.write_ahead_log {
        broker.set_config("ottla.wal.start.after.syncs", "1");
        broker.set_config("ottla.wal.bytes", "1048576");
    }
    if options.shorten_metadata {
        broker.set_config("metadata.log.max.snapshot.interval.ms", "1");
        broker.set_config("metadata.max.retention.ms", "0");
    }
    if options.write_ahead_log || options.shorten_metadata {
        broker.restart().expect("the broker starts again");
    }
    broker::fill(&broker, directory);
    std::thread::sleep(BACKGROUND_WORK_MAX);
    store::wait_until_copied(directory);
    broker
}
