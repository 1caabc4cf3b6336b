//! The scenarios, by area.

mod acls;
mod cluster;
mod compaction;
pub(crate) mod configs;
mod consumer_groups;
mod cordons;
mod frames;
mod groups;
mod migration;
mod odd_batches;
mod packed;
mod producers;
mod quorum;
mod reading;
mod records;
mod settings;
mod share_groups;
mod share_records;
mod streams_groups;
mod telemetry;
mod topics;
mod transactional;
mod transactions;
mod users;

use crate::compat::differential::broker_pair::BrokerPair;

/// A scenario's name, and its function.
pub(crate) type DifferentialScenario = (&'static str, fn(&mut BrokerPair));

/// The scenarios in the order in which they run.
pub(crate) static ALL: &[DifferentialScenario] = &[
    ("api_versions", cluster::api_versions),
    ("cluster", cluster::cluster),
    ("metadata", cluster::metadata),
    ("topic_partitions_page_by_page", cluster::topic_partitions),
    (
        "topic_partitions_of_odd_names",
        cluster::topic_partitions_of_odd_names,
    ),
    ("topics_that_a_question_creates", cluster::automatic_topics),
    ("clients_that_want_to_authenticate", cluster::sasl),
    ("log_dirs", cluster::log_dirs),
    ("coordinators", cluster::coordinators),
    ("acls_are_managed", acls::managed),
    ("clients_without_a_right", acls::missing_rights),
    ("topics_are_created", topics::created),
    ("topics_are_refused", topics::rejected),
    ("topics_are_deleted", topics::deleted),
    ("partitions_are_added", topics::partitions),
    ("requests_without_patience", topics::impatient),
    ("reassignments", topics::reassignments),
    ("replicas_are_reassigned", quorum::reassigned),
    ("preferred_leaders", quorum::elections),
    ("the_quorum", quorum::described),
    ("voters_and_brokers_that_are_not_there", quorum::rejected),
    ("frames_that_are_no_request", frames::frames),
    ("counts_that_are_negative", frames::negative_counts),
    ("records_are_produced", records::produced),
    ("records_that_are_null", records::null),
    ("codecs", records::codecs),
    ("forms_of_codecs", packed::forms),
    ("records_that_inflate", records::inflated),
    ("partitions_that_are_repeated", records::repeated),
    ("batches_that_are_broken", odd_batches::broken),
    ("heads_that_no_client_writes", odd_batches::odd_heads),
    ("offsets_that_do_not_count", odd_batches::odd_offsets),
    ("limits_of_records", records::limits),
    ("producers", producers::producers),
    ("records_are_deleted", records::deleted_records),
    ("records_are_fetched", reading::fetched),
    ("fetch_sessions", reading::sessions),
    ("offsets_by_time", reading::offsets),
    ("offsets_by_epoch", reading::epochs),
    ("readers_that_do_not_exist", reading::odd_readers),
    ("limits_that_fall_into_batches", reading::limits),
    (
        "topics_that_go_while_they_are_read",
        reading::of_deleted_topics,
    ),
    ("configurations_are_described", configs::described),
    ("configurations_are_altered", configs::altered),
    ("numbers_with_a_sign", configs::signed),
    ("settings_that_change_while_brokers_run", configs::running),
    ("settings_nobody_knows", settings::unknown_settings),
    ("settings_that_only_kafka_has", settings::settings_of_kafka),
    ("settings_of_subscriptions", settings::subscriptions),
    ("settings_of_loggers", settings::loggers),
    ("configurations_are_replaced", configs::replaced),
    ("resources_with_configurations", configs::resources),
    ("users_with_passwords", users::passwords),
    ("tokens_of_nobody", users::tokens),
    ("quotas_are_described", users::quotas),
    ("quotas_are_set_and_removed", users::altered_quotas),
    ("members_join_and_leave", groups::joined),
    ("members_share_a_group", groups::rebalanced),
    ("members_fall_silent", groups::silent_members),
    ("groups_with_odd_names", groups::odd_names),
    ("offsets_are_committed", groups::offsets),
    ("offsets_are_deleted", groups::deleted_offsets),
    ("groups_are_listed", groups::listed),
    ("members_with_fixed_names", groups::fixed_members),
    ("consumers_hand_over", consumer_groups::handed_over),
    ("consumers_are_refused", consumer_groups::rejected),
    (
        "consumers_with_fixed_names",
        consumer_groups::static_members,
    ),
    ("consumers_that_join_twice", consumer_groups::repeated_join),
    (
        "consumers_of_changing_topics",
        consumer_groups::changing_topics,
    ),
    ("consumers_by_pattern", consumer_groups::patterns),
    ("consumers_commit", consumer_groups::offsets),
    ("consumers_time_out", consumer_groups::time_outs),
    ("configurations_of_groups", consumer_groups::configs),
    ("migration_there_and_back", migration::there_and_back),
    ("migration_by_replacement", migration::by_replacement),
    ("migration_only_when_empty", migration::only_when_empty),
    (
        "streams_get_internal_topics",
        streams_groups::internal_topics,
    ),
    ("streams_with_a_standby", streams_groups::standbys),
    ("streams_with_fixed_names", streams_groups::static_members),
    ("streams_that_are_not_ready", streams_groups::statuses),
    ("streams_are_refused", streams_groups::rejected),
    (
        "streams_describe_their_topologies",
        streams_groups::descriptions,
    ),
    ("telemetry_subscriptions", telemetry::subscriptions),
    ("telemetry_pushes", telemetry::pushes),
    ("cordoned_log_directory", cordons::cordoned),
    ("share_members_come_and_go", share_groups::members),
    ("share_members_are_refused", share_groups::rejected),
    ("share_offsets", share_groups::offsets),
    ("share_state", share_groups::state),
    ("share_records_are_delivered", share_records::delivered),
    (
        "share_acknowledgements_are_refused",
        share_records::rejected,
    ),
    ("share_locks_are_renewed_and_end", share_records::locks),
    ("share_dead_letters", share_records::dead_letters),
    ("share_settings", share_records::settings),
    ("transactions_with_one_epoch", transactions::one_epoch),
    ("transactions_with_an_epoch_each", transactions::epoch_each),
    ("transactions_that_take_too_long", transactions::too_late),
    ("transactions_that_are_resumed", transactions::resumed),
    ("transactions_with_gaps", transactions::gaps),
    (
        "transactions_on_several_connections",
        transactions::connections,
    ),
    ("transactions_and_the_newest_record", transactions::newest),
    ("transactions_of_nobody", transactions::nobodys),
    ("offsets_in_transactions", transactional::offsets),
    (
        "offsets_that_others_commit",
        transactional::offsets_of_others,
    ),
    ("transactions_are_ended_by_hand", transactional::markers),
    ("features_are_updated", transactional::features),
    ("what_compaction_leaves", compaction::values),
    (
        "what_compaction_leaves_of_transactions",
        compaction::transactions,
    ),
    ("clients_that_may_not_alter", acls::unalterable),
];
