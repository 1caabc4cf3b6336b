//! Checks all invariants, one after the other.

use super::{
    acked_never_lost, captures, commits_stay, everything, everything_progresses_after_heal,
    functions, group_one_owner, growth, hw_monotone, jobs, links, newest_stays, no_aborted_read,
    no_duplicate, no_stuck_lso, nothing_damaged, nothing_invented, nothing_twice, nothing_unseen,
    offsets_gapless, queue_finished_stays, queue_key_order, queue_lock_exclusive,
    queue_nothing_lost, raft_log_matching, reads_stay, recovery, replicas_agree, tiering,
    txn_atomic,
};
use crate::history::{InvariantViolation, RunHistory};

type InvariantCheck = fn(&RunHistory) -> Vec<String>;

const INVARIANTS: &[(&str, InvariantCheck)] = &[
    ("acked_never_lost", acked_never_lost::check),
    ("offsets_gapless", offsets_gapless::check),
    (
        "replicas_agree",
        replicas_agree::differences_between_replicas,
    ),
    ("raft_log_matching", raft_log_matching::check),
    ("hw_monotone", hw_monotone::check),
    ("reads_stay", reads_stay::check),
    ("nothing_twice", nothing_twice::check),
    ("nothing_invented", nothing_invented::check),
    ("nothing_damaged", nothing_damaged::check),
    ("nothing_unseen", nothing_unseen::check),
    ("commits_stay", commits_stay::check),
    ("group_one_owner", group_one_owner::check),
    ("queue_nothing_lost", queue_nothing_lost::check),
    ("queue_finished_stays", queue_finished_stays::check),
    ("queue_lock_exclusive", queue_lock_exclusive::check),
    ("queue_key_order", queue_key_order::check),
    ("newest_stays", newest_stays::check),
    ("no_aborted_read", no_aborted_read::check),
    ("txn_atomic", txn_atomic::check),
    ("no_duplicate", no_duplicate::check),
    ("log_is_covered", tiering::log_is_covered),
    ("store_holds_no_more", tiering::store_holds_no_more),
    ("deletion_was_recorded", tiering::deletion_was_recorded),
    ("tiered_reads_stay", tiering::tiered_reads_stay),
    ("clone_is_prefix", tiering::clone_is_prefix),
    ("restored_is_equal", tiering::restored_is_equal),
    ("backup_is_a_state", super::backups::backup_is_a_state),
    ("backup_only_grows", super::backups::backup_only_grows),
    (
        "offsets_follow_backups",
        super::backups::offsets_follow_backups,
    ),
    ("backup_is_restored", super::backups::backup_is_restored),
    ("lookup_equals_scan", super::lookups::lookup_equals_scan),
    ("stale_copy_never_joins", recovery::stale_copy_never_joins),
    ("committed_kept_or_saved", recovery::committed_kept_or_saved),
    ("one_cluster", recovery::one_cluster),
    (
        "recovery_keeps_surviving_records",
        recovery::recovery_keeps_surviving_records,
    ),
    ("revoked_never_commits", recovery::revoked_never_commits),
    (
        "progress_with_one_bad_disk",
        recovery::progress_with_one_bad_disk,
    ),
    ("delivered_once", jobs::delivered_once),
    ("transformed_once", functions::transformed_once),
    ("applied_once", functions::applied_once),
    ("pushed_or_dead", functions::pushed_or_dead),
    ("captured_once", captures::captured_once),
    ("named_files_exist", captures::named_files_exist),
    ("never_early", jobs::never_early),
    ("cancel_holds", jobs::cancel_holds),
    ("retried_then_dead", jobs::retried_then_dead),
    ("expected_offsets_hold", jobs::expected_offsets_hold),
    ("mirror_is_prefix", links::mirror_is_prefix),
    ("switchover_loses_nothing", links::switchover_loses_nothing),
    ("offsets_never_ahead", links::offsets_never_ahead),
    ("key_order_across_growth", growth::key_order_across_growth),
    ("counts_within_limits", growth::counts_within_limits),
    ("standby_is_equal", everything::standby_is_equal),
    ("only_valid_records", everything::only_valid_records),
    ("no_stuck_lso", no_stuck_lso::check),
    (
        "everything_progresses_after_heal",
        everything_progresses_after_heal::check,
    ),
];

/// The invariants that the run violated.
pub fn judge(history: &RunHistory) -> Vec<InvariantViolation> {
    let broken = INVARIANTS.iter().flat_map(|(promise, check)| {
        let seen = check(history).into_iter();
        seen.map(|seen| InvariantViolation {
            invariant: promise,
            observation: seen,
        })
    });
    broken.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::testing::{acknowledged, good_run};

    #[test]
    fn a_good_run_satisfies_all_invariants() {
        assert_eq!(judge(&good_run()), []);
    }

    #[test]
    fn a_violation_names_its_invariant() {
        let mut run = good_run();
        run.events.push(acknowledged(9, 1));
        assert_eq!(judge(&run)[0].invariant, "acked_never_lost");
    }
}
