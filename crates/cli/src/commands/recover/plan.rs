//! Says what a recovery does with each partition, and what may be lost. Pure.

use ottla_protocol::extensions::recovery::{PartitionPlan, PlannedAction};

use crate::escape::escaped;
use crate::table;
use crate::timestamps::format_timestamp;

const HEADS: [&str; 5] = ["PARTITION", "LEADER", "END", "NEWEST RECORD", "LOSS"];

/// A table of the partitions, and what applications must know about it. Empty if there are no partitions.
pub(super) fn lines(plans: &[PartitionPlan]) -> Vec<String> {
    if plans.is_empty() {
        return Vec::new();
    }
    let rows: Vec<_> = plans.iter().map(row).collect();
    let mut lines = table::lines(&HEADS, &rows);
    lines.extend(backup_lines(plans));
    for plan in plans {
        if let PlannedAction::Continue {
            open_transaction_offset: Some(offset),
            ..
        } = plan.action
        {
            lines.push(format!(
                "{} has a transaction that has been open since offset {offset}. If it stays open, find it with \
                 `ottla transaction find-hanging`, and abort it.",
                name(plan)
            ));
        }
    }
    if plans.iter().any(|it| it.lossy_end().is_some()) {
        lines.push(
            "New records will reuse the offsets of lost ones. Groups that are beyond END are moved back to it first, \
             and the members of consumer groups join again."
                .to_owned(),
        );
    }
    lines
}

fn backup_lines(plans: &[PartitionPlan]) -> Vec<String> {
    let unusable = plans.iter().filter_map(|plan| {
        let backup = plan.backup.as_ref()?;
        Some(escaped(&format!(
            "The backup of {} ends at offset {}, but cannot be used, because {}. It will be kept: restore it afterwards with \
             `ottla restore --topic {} --kept --as NAME`.",
            name(plan),
            backup.continuation.end_offset,
            backup.obstacle.as_ref()?,
            plan.topic
        )))
    });
    let loading = plans.iter().any(|it| it.loaded_backup().is_some()).then(|| {
        "A partition that continues from its backup serves no clients until it has loaded that. `ottla cluster health` \
         shows the progress."
            .to_owned()
    });
    unusable.chain(loading).collect()
}

pub(super) fn stays_offline(plan: &PartitionPlan) -> bool {
    matches!(plan.action, PlannedAction::StayOffline { .. })
}

fn name(plan: &PartitionPlan) -> String {
    escaped(&format!("{}-{}", plan.topic, plan.partition))
}

fn row(plan: &PartitionPlan) -> Vec<String> {
    let none = || "-".to_owned();
    let (leader, end, newest, loss) = match &plan.action {
        PlannedAction::Continue {
            broker,
            end_offset,
            newest_timestamp_ms,
            committed_end_max,
            is_lossless,
            ..
        } => {
            let loss = match committed_end_max {
                _ if *is_lossless => "none".to_owned(),
                Some(end) if end > end_offset => format!("up to offset {}", end.0 - 1),
                Some(_) | None => "unknown: any records after END".to_owned(),
            };
            let newest = newest_timestamp_ms.map_or_else(none, format_timestamp);
            (broker.to_string(), end_offset.to_string(), newest, loss)
        }
        PlannedAction::StartEmpty { broker } => {
            let loss = "all records: no replica survives".to_owned();
            (broker.to_string(), "0".to_owned(), none(), loss)
        }
        PlannedAction::StayOffline { reason } => {
            let loss = format!("stays offline: {}", escaped(reason));
            ("none".to_owned(), none(), none(), loss)
        }
    };
    let Some((backup, from)) = plan.loaded_backup().zip(plan.lossy_end_of_replicas()) else {
        return vec![name(plan), leader, end, newest, loss];
    };
    let end = backup.continuation.end_offset;
    let loss = format!(
        "any records after END; offsets {from} to {} come from the backup",
        end - 1
    );
    vec![
        name(plan),
        leader,
        end.to_string(),
        format!("before {}", format_timestamp(backup.time_ms)),
        loss,
    ]
}

#[cfg(test)]
mod tests {
    use ottla_protocol::{NodeId, Offset};

    use super::*;

    fn printed(committed_end_max: Option<i64>, is_lossless: bool, open: Option<i64>) -> String {
        let plan = PartitionPlan {
            topic: "t".to_owned(),
            partition: 0,
            action: PlannedAction::Continue {
                broker: NodeId(1),
                end_offset: Offset(50),
                newest_timestamp_ms: Some(0),
                open_transaction_offset: open.map(Offset),
                committed_end_max: committed_end_max.map(Offset),
                is_lossless,
            },
            backup: None,
        };
        lines(&[plan]).join("\n")
    }

    #[test]
    fn the_plan_says_how_much_is_known_about_the_loss() {
        let lossless = printed(Some(50), true, None);
        assert!(lossless.ends_with("none"), "{lossless}");
        let bounded = printed(Some(70), false, None);
        assert!(bounded.contains("up to offset 69") && bounded.contains("moved back"));
        let unknown = printed(None, false, Some(40));
        assert!(unknown.contains("unknown") && unknown.contains("open since offset 40"));
    }
}
