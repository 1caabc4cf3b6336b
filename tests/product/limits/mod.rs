//! Exceeds each limit in the manual's table, and checks that the broker answers soon and in little memory.

mod http;
mod kafka;
mod large_cluster;

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use ottla_tests::folders::workspace;
use ottla_tests::{Suite, Tool, standalone_cases};

use crate::product::common::job_broker::JobBroker;
use large_cluster::{
    a_decommission_respects_the_replica_limit_and_moves_many_partitions,
    a_quiet_partition_is_compacted_after_the_maximum_lag,
    clients_that_list_a_large_cluster_together_see_only_their_own_topics,
    eight_thousand_offset_commits_at_once_are_all_answered,
    long_lists_of_partitions_count_toward_the_request_quota,
    transactions_work_at_the_limits_on_partitions_and_transactional_ids,
    two_thousand_changes_of_metadata_at_once_all_succeed,
};

const MEMORY_BYTES_MAX: u64 = 256 << 20;
/// Far more than any row takes in a debug build on a busy machine.
const TIME_MAX: Duration = Duration::from_secs(180);

enum Proof {
    Here(fn(&JobBroker)),
    /// The name of a test that has the set-up for it.
    Elsewhere(&'static str),
}
use Proof::{Elsewhere, Here};

/// By the start of the row, in the order of the table.
#[rustfmt::skip]
const ROWS: &[(&str, Proof)] = &[
    ("A Kafka request", Here(kafka::request_size)),
    ("Elements in a Kafka request", Here(kafka::request_elements)),
    ("A batch", Here(kafka::batch_size)),
    ("A batch when it is decompressed", Here(kafka::decompressed_batch)),
    ("A [compressed record]", Here(kafka::decompressed_record)),
    ("A batch with delays", Here(kafka::batch_with_commands)),
    ("Elements of a JSON record", Elsewhere("a_json_record_with_too_many_elements_is_rejected_before_it_is_parsed")),
    ("Metadata and assignments", Here(kafka::group_metadata)),
    ("The pattern in", Elsewhere("a_long_pattern_of_transactional_ids_is_rejected")),
    ("Kafka connections that have not", Elsewhere("only_a_connection_that_has_been_silent_makes_room")),
    ("Kerberos authentications", Elsewhere("the_replay_cache_keeps_room_for_others_and_forgets_only_what_is_too_old")),
    ("An access token", Elsewhere("a_changed_request_is_rejected_or_is_a_replay")),
    ("Delegation tokens", Elsewhere("a_principal_cannot_have_too_many_tokens")),
    ("Connections to one address", Elsewhere("silent_clients_do_not_shut_out_probes")),
    ("Wrong passwords", Elsewhere("wrong_passwords_are_limited_and_a_deleted_user_is_out_at_once")),
    ("The body of an HTTP request", Here(http::body_size)),
    ("JSON elements in a registry request", Here(http::request_elements)),
    ("A subject name", Here(http::subject_name)),
    ("A schema", Here(http::schema_size)),
    ("All schemas", Elsewhere("a_full_registry_names_its_setting")),
    ("Direct and indirect references", Here(http::references)),
    ("Elements of an Avro or JSON schema", Here(http::schema_elements)),
    ("Declarations of a Protobuf schema", Here(http::declarations)),
    ("Nesting of a schema", Here(http::nesting)),
    ("Patterns of a JSON schema", Here(http::patterns)),
    ("Patterns with look-arounds", Elsewhere("a_pattern_that_would_take_too_long_fails_the_record")),
    ("Records in a produce request", Here(http::produced_records)),
    ("A key or value as JSON", Here(http::value_nesting)),
    ("Concurrent read requests", Elsewhere("waiting_reads_are_limited_and_end_with_their_clients")),
    ("Gateway consumers", Elsewhere("consumers_are_limited_and_name_the_advertised_url")),
    ("The jq program", Here(program_size)),
    ("Work of a function", Elsewhere("function_that_exceeds_a_limit_loses_no_record")),
    ("Columns of a captured table", Elsewhere("capture_cuts_cycles_of_types_and_waits_at_a_schema_that_is_too_wide")),
];

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    standalone_cases!(suite;
        each_row_of_the_table_has_a_test,
        each_limit_acts_soon_and_in_little_memory,
        many_configs_are_described_in_little_memory,
        clients_that_list_a_large_cluster_together_see_only_their_own_topics,
        transactions_work_at_the_limits_on_partitions_and_transactional_ids,
        long_lists_of_partitions_count_toward_the_request_quota,
        two_thousand_changes_of_metadata_at_once_all_succeed,
        eight_thousand_offset_commits_at_once_are_all_answered,
        a_quiet_partition_is_compacted_after_the_maximum_lag,
        a_decommission_respects_the_replica_limit_and_moves_many_partitions,
    );
    suite
}

fn each_row_of_the_table_has_a_test() {
    let page = std::fs::read_to_string(workspace().join("docs/reference/resources.md")).unwrap();
    let (_, section) = page.split_once("## Limits on clients").unwrap();
    let rows = Vec::from_iter(
        section
            .lines()
            .filter_map(|it| it.strip_prefix("| "))
            .skip(1),
    );
    assert_eq!(rows.len(), ROWS.len());
    for (row, (start, proof)) in rows.iter().zip(ROWS) {
        assert!(row.starts_with(start), "{row}");
        if let Elsewhere(name) = proof {
            let search = Tool::program("grep").args([
                "-rlw",
                "--include=*.rs",
                "--exclude-dir=limits",
                name,
            ]);
            search
                .args(["crates", "tests"].map(|it| workspace().join(it)))
                .succeed();
        }
    }
}

fn each_limit_acts_soon_and_in_little_memory() {
    for (row, proof) in ROWS {
        if let Here(exceed) = proof {
            run_with_caps(row, *exceed);
        }
    }
}

fn many_configs_are_described_in_little_memory() {
    run_with_caps("DescribeConfigs", kafka::many_configs);
}

fn run_with_caps(what: &str, work: fn(&JobBroker)) {
    let (broker, (sender, finished)) = (JobBroker::with_settings(&[]), mpsc::channel());
    thread::spawn(move || {
        work(&broker);
        // After the deadline, nobody waits for the broker.
        drop(sender.send(broker));
    });
    let broker = finished
        .recv_timeout(TIME_MAX)
        .unwrap_or_else(|why| panic!("{what}: {why}"));
    broker.run("topic list");
    let usage = broker.0.usage().expect("it runs");
    // The rest is the program itself, and the log.
    let peak_bytes = usage
        .peak_resident_bytes
        .saturating_sub(usage.resident_bytes - usage.anonymous_bytes);
    assert!(peak_bytes < MEMORY_BYTES_MAX, "{what}: {peak_bytes} bytes");
}

fn program_size(broker: &JobBroker) {
    let program = format!(".{}", " ".repeat(32_000));
    let created = broker.function("create f --topic in --to out", &format!("{program}| ."));
    created.fail().expect_error_text("32000");
}
