//! The cases for the archives in the subdirectories of `data`: the program under test opens the data
//! directories, and restores a cluster from the object store and from the backup.

use std::path::Path;

use crate::product::upgrade::features::commands::ottla;
use crate::product::upgrade::features::{
    accounts, backup, broker, groups, jobs, links, queue, rounds, store, tenant,
};
use crate::product::upgrade::{contents, place, tiered};
use ottla_tests::{Suite, standalone_cases};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        the_data_of_a_released_broker_that_was_shut_down_is_complete,
        the_data_of_a_released_broker_that_was_killed_is_complete,
        a_cluster_is_restored_from_the_object_store_of_a_release,
        a_cluster_is_restored_from_the_backup_of_a_release,
        the_jobs_of_a_release_continue_from_its_data_and_from_its_backup,
        the_mirrors_of_a_release_stay_read_only_until_they_are_promoted,
        the_tenant_of_a_release_keeps_its_rules_and_its_jobs,
        the_state_and_the_rounds_of_backups_of_a_release_can_be_used,
    );
}

fn the_data_of_a_released_broker_that_was_shut_down_is_complete() {
    for_each_release(place::STOPPED, open);
}

fn the_data_of_a_released_broker_that_was_killed_is_complete() {
    for_each_release(place::KILLED, open);
}

fn a_cluster_is_restored_from_the_object_store_of_a_release() {
    for_each_release(place::KILLED, |directory| {
        for log_directory in place::log_dirs(directory) {
            std::fs::remove_dir_all(&log_directory).expect("the directory can be removed");
            std::fs::create_dir(&log_directory).expect("the directory can be created");
        }
        store::expire_owner(directory);
        let lost = store::cluster_id(directory);
        let settings = broker::settings(directory).with("ottla.remote.restore.cluster.id", &lost);
        let restored = broker::start(settings);
        broker::check_metadata(&restored);
        tiered::check(&restored);
        store::check_restored(&restored);
        broker::expect_no_errors(&restored);
    });
}

fn a_cluster_is_restored_from_the_backup_of_a_release() {
    for_each_release(place::BACKUP, |directory| {
        let restored = broker::start_empty(directory);
        backup::restore(&restored, directory);
        broker::check_metadata(&restored);
        broker::with_client(&restored, contents::check_restored);
        groups::check_offsets(&restored);
        queue::check_restored(&restored);
        tiered::check(&restored);
        store::check(&restored);
        broker::expect_no_errors(&restored);
    });
}

fn the_jobs_of_a_release_continue_from_its_data_and_from_its_backup() {
    for_each_release(place::JOBS, |directory| {
        jobs::check(&broker::start(place::settings(&directory.join(jobs::DATA))));
        let restored = broker::start(place::settings(&directory.join("restored")));
        ottla(&restored, "restore")
            .arg(directory.join(jobs::BACKUP))
            .succeed();
        // These backups do not name the users of their jobs.
        ottla(&restored, "job transfer forward.later").succeed();
        jobs::check(&restored);
    });
}

fn the_mirrors_of_a_release_stay_read_only_until_they_are_promoted() {
    for_each_release(place::LINKS, |directory| {
        links::check(&broker::start(place::settings(directory)))
    });
}

fn the_tenant_of_a_release_keeps_its_rules_and_its_jobs() {
    for_each_release(place::TENANT, tenant::check_data);
    for_each_release(place::TENANT, tenant::check_backup);
}

fn the_state_and_the_rounds_of_backups_of_a_release_can_be_used() {
    for_each_release(place::ROUNDS, rounds::check);
}

/// Calls `check` with a directory into which this archive of a release is unpacked.
fn for_each_release(archive: &str, check: impl Fn(&Path)) {
    let archives = place::releases().into_iter().map(|it| it.join(archive));
    let archives = Vec::from_iter(archives.filter(|it| it.exists()));
    assert!(!archives.is_empty());
    for archive in archives {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        eprintln!("{}", archive.display());
        place::unpack(&archive, directory.path());
        check(directory.path());
    }
}

/// Checks everything and adds records. After a restart, old and new data are both there.
fn open(directory: &Path) {
    let mut opened = broker::start(broker::settings(directory));
    broker::with_client(&opened, async |client| contents::add(client, 0).await);
    queue::check_and_finish(&opened);
    opened.restart().expect("the broker starts again");
    broker::with_client(&opened, async |client| contents::check(client, 1).await);
    broker::check_metadata(&opened);
    accounts::check_token(&opened, directory);
    groups::check(&opened);
    tiered::check(&opened);
    store::check(&opened);
    broker::expect_no_errors(&opened);
}
