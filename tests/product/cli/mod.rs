//! The commands of the `ottla` program with a running broker: their output and exit codes.

mod addresses;
mod analyze;
mod apply;
mod cluster;
mod configs;
mod consume;
mod dead_letters;
mod dev;
mod diagnosis;
mod dump;
mod effects;
mod files;
mod groups;
mod health;
mod kafka_quorum;
mod kafka_tool_names;
mod messages;
mod partial_view;
mod partitions;
mod perf;
mod plan;
mod profiles;
mod redrive;
mod schemas;
mod secured;
mod security;
mod serve;
mod share_groups;
mod tables;
mod temporary;
mod topics;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    addresses::add(&mut suite);
    effects::add(&mut suite);
    partial_view::add(&mut suite);
    groups::add(&mut suite);
    share_groups::add(&mut suite);
    dead_letters::add(&mut suite);
    redrive::add(&mut suite);
    consume::add(&mut suite);
    schemas::add(&mut suite);
    partitions::add(&mut suite);
    configs::add(&mut suite);
    health::add(&mut suite);
    secured::add(&mut suite);
    security::add(&mut suite);
    serve::add(&mut suite);
    dump::add(&mut suite);
    files::add(&mut suite);
    messages::add(&mut suite);
    tables::add(&mut suite);
    perf::add(&mut suite);
    profiles::add(&mut suite);
    topics::add(&mut suite);
    cluster::add(&mut suite);
    kafka_quorum::add(&mut suite);
    kafka_tool_names::add(&mut suite);
    dev::add(&mut suite);
    temporary::add(&mut suite);
    diagnosis::add(&mut suite);
    analyze::add(&mut suite);
    plan::add(&mut suite);
    apply::add(&mut suite);
    suite
}
