//! The commands of the `ottla` program with a running broker: their output and exit codes.

mod analyze;
mod apply;
mod authorized_broker;
mod backup;
mod backup_faults;
mod backup_settings;
mod bad_disks;
mod balance;
mod clones;
mod cluster;
mod configs;
mod dead_letters;
mod diagnosis;
mod dump;
mod files;
mod groups;
mod health;
mod log_dirs;
mod perf;
mod plan;
mod profiles;
mod records;
mod redrive;
mod run;
mod secured;
mod security;
mod serve;
mod share_groups;
mod tiered_ownership;
mod tiered_restore;
mod tiered_s3;
mod tiered_safety;
mod tiered_topic;
mod tiered_topic_restore;
mod tiering;
mod topics;
mod witnesses;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    groups::add(&mut suite);
    share_groups::add(&mut suite);
    dead_letters::add(&mut suite);
    redrive::add(&mut suite);
    configs::add(&mut suite);
    health::add(&mut suite);
    secured::add(&mut suite);
    security::add(&mut suite);
    serve::add(&mut suite);
    dump::add(&mut suite);
    files::add(&mut suite);
    perf::add(&mut suite);
    profiles::add(&mut suite);
    topics::add(&mut suite);
    cluster::add(&mut suite);
    balance::add(&mut suite);
    witnesses::add(&mut suite);
    log_dirs::add(&mut suite);
    bad_disks::add(&mut suite);
    diagnosis::add(&mut suite);
    analyze::add(&mut suite);
    plan::add(&mut suite);
    apply::add(&mut suite);
    backup::add(&mut suite);
    backup_faults::add(&mut suite);
    backup_settings::add(&mut suite);
    tiering::add(&mut suite);
    tiered_s3::add(&mut suite);
    tiered_restore::add(&mut suite);
    tiered_safety::add(&mut suite);
    tiered_ownership::add(&mut suite);
    tiered_topic_restore::add(&mut suite);
    clones::add(&mut suite);
    suite
}
