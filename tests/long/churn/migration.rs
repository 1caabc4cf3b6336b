//! Restarts the members of a classic group one by one with the consumer protocol, and then with the
//! classic one again, while they read.

use std::time::Duration;

use ottla_tests::group_member::MemberKind;

use crate::churn::group::{Group, MEMBERS, now};
use crate::churn::judge::{judge, records_by_second};
use crate::churn::stage::Outcome;

/// The classic members that are tested.
pub(crate) const KINDS: [MemberKind; 2] = [MemberKind::JavaCooperative, MemberKind::JavaEager];

/// Changes there and back at least once, and until the time is over.
pub(crate) fn run(
    group: &mut Group,
    classic: MemberKind,
    time: Duration,
) -> Result<Outcome, String> {
    group.fill(classic, "classic")?;
    let began = now();
    let mut round_trips = 0;
    while round_trips == 0 || now() < began + time {
        for _ in 0..MEMBERS {
            restart_oldest(group, MemberKind::JavaConsumer, "consumer")?;
        }
        for _ in 1..MEMBERS {
            restart_oldest(group, classic, "consumer")?;
        }
        restart_oldest(group, classic, "classic")?;
        round_trips += 1;
    }
    let history = group.finish(began)?;
    let mut verdict = judge(&history);
    let mut seconds = records_by_second(&history);
    seconds.sort_unstable();
    let lowest = *seconds.first().ok_or("not a whole second was watched")?;
    // Eager members all stop in each rebalance of a classic group, whatever the broker does.
    if lowest == 0 && classic != MemberKind::JavaEager {
        verdict.wrong.push("a second without records".to_owned());
    }
    let summary = format!(
        "classic_to_consumer_to_classic={round_trips} seconds={} lowest_second={lowest} median_second={} {verdict}",
        seconds.len(),
        seconds[seconds.len() / 2]
    );
    Ok((summary, verdict.wrong))
}

/// Fails unless the group has this type afterwards.
fn restart_oldest(group: &mut Group, kind: MemberKind, group_type: &str) -> Result<(), String> {
    group.members[0].leave()?;
    group.fill(kind, group_type)
}
