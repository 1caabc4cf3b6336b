//! Frameworks with exactly-once semantics, on three brokers that are killed in the meantime: Kafka
//! Streams with exactly_once_v2, and Kafka Connect with exactly-once sources. Both are unmodified.
//! The input is known, so the expected output is known to the record. MirrorMaker runs without
//! faults. The clients of delayed records and expected offsets go through the same kills. Other
//! applications move from one cluster to another over a link, or use a topic while it grows.

mod broker_kills;
mod connect;
mod growth;
mod jobs;
mod link_clients;
mod link_streams;
mod mirror_maker;
mod read;
mod store_restore;
mod streams;
mod tenant;

use ottla_tests::suite::{broker_kinds, name_for};
use ottla_tests::{BrokerKind, Requirement, Suite};

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]).at_once(1);
    for kind in broker_kinds() {
        let mut add = |name, body: fn(BrokerKind)| {
            let needs = [Requirement::JavaSuites];
            suite.standalone_needing(&needs, &name_for(kind, name), move || body(kind));
        };
        add("streams_counts_and_joins_each_record_once", |kind| {
            streams::run(kind, "classic")
        });
        add(
            "streams_protocol_counts_and_joins_each_record_once",
            |kind| streams::run(kind, "streams"),
        );
        add("connect_copies_each_line_once", connect::run);
        add(
            "mirror_maker_copies_records_configs_and_offsets",
            mirror_maker::run,
        );
    }
    let needs = [Requirement::JavaSuites, Requirement::PythonProgram];
    suite.standalone_needing(
        &needs,
        "delayed_records_arrive_once_and_not_early",
        jobs::delayed_records,
    );
    suite.standalone_needing(
        &[Requirement::JavaSuites],
        "results_of_a_function_arrive_once",
        jobs::function_results,
    );
    suite.standalone_needing(
        &needs,
        "writers_with_expected_offsets_lose_no_update",
        jobs::competing_writers,
    );
    suite.standalone_needing(
        &needs,
        "threads_that_share_a_producer_never_both_win",
        jobs::racing_threads,
    );
    suite.standalone_needing(
        &[Requirement::JavaSuites, Requirement::Program("kcat")],
        "streams_moves_from_kafka_and_keeps_its_counts",
        link_streams::run,
    );
    suite.standalone_needing(
        &[
            Requirement::JavaSuites,
            Requirement::PythonProgram,
            Requirement::GoProgram,
        ],
        "running_clients_continue_after_a_failover",
        link_clients::failover,
    );
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "switchovers_lose_no_acknowledged_record",
        link_clients::switchovers,
    );
    suite.standalone_needing(
        &[Requirement::JavaSuites],
        "two_tenants_work_while_the_operator_prunes_backs_up_and_restores",
        tenant::run,
    );
    suite.standalone_needing(
        &[
            Requirement::JavaSuites,
            Requirement::PythonProgram,
            Requirement::GoProgram,
        ],
        "keys_stay_in_order_while_a_topic_grows",
        growth::run,
    );
    suite.standalone_needing(
        &[
            Requirement::JavaSuites,
            Requirement::PythonProgram,
            Requirement::NodeProgram,
        ],
        "keys_stay_in_order_while_consumers_restart_during_a_doubling",
        growth::with_restarts,
    );
    suite.standalone_needing(
        &[Requirement::PythonProgram],
        "idle_producers_of_librdkafka_learn_of_a_doubling",
        growth::with_idle_producers,
    );
    suite.standalone_needing(
        &[Requirement::JavaSuites, ottla_tests::s3::MINIO],
        "applications_keep_their_state_when_all_disks_are_lost",
        store_restore::run,
    );
    suite.standalone("wrong_counts_are_found", streams::wrong_counts_are_found);
    suite
}
