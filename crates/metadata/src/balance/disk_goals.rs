//! The goals about disk space. They serve for the brokers of a cluster, and for the disks of one broker.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::types::NodeId;

use super::goals::{ExplainedMove, mebibytes};
use super::model::{CandidateMove, ClusterModel, MoveKind, PERCENT};

/// A broker is crowded if its usage is this far above the mean. That is further than any move takes it.
const CROWDED_ABOVE_MEAN: u64 = 10 * PERCENT;
/// A broker that can give up this many replicas does not miss one of these chances.
const WAYS_OUT_ENOUGH: usize = 4;

/// The next move of a log between the disks of a broker. In the model, each disk is a broker, and each log is a partition
/// with one replica. Returns the position of the log, its new disk, and the reason.
pub fn plan_log_move(model: &ClusterModel<'_>) -> Option<(usize, NodeId, String)> {
    let (step, reason) = relieve_short_disks(model).or_else(|| even_out_usage(model))?;
    Some((step.partition, step.to, reason))
}

/// The moves that free space on a broker. Those of replicas with less than a tenth of its average size are not worth it.
fn freeing(model: &ClusterModel<'_>, from: NodeId) -> impl Iterator<Item = CandidateMove> {
    let broker = &model.brokers[&from];
    let bytes_min = (broker.size_bytes / broker.replicas.max(1) / 10).max(1);
    let moves = model.moves_from(from);
    moves.filter(move |step| step.kind == MoveKind::Replica && step.size_bytes >= bytes_min)
}

/// Moves replicas off a broker that is short of space, whatever has filled its disks.
pub(super) fn relieve_short_disks(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    let missing = |(node, it): (NodeId, &super::BrokerModel<'_>)| {
        (it.missing_bytes(0).saturating_sub(it.freed_bytes), node)
    };
    let mut short = Vec::from_iter(model.staying().map(missing).filter(|it| it.0 > 0));
    short.sort_by_key(|it| Reverse(it.0));
    // A new broker takes only one replica of a partition, so a move can take a way out from another short broker.
    let spare = BTreeMap::from_iter(short.iter().map(|&(missing_bytes, node)| {
        let movable =
            BTreeSet::from_iter(freeing(model, node).map(|it| (it.partition, it.size_bytes)));
        let bytes: u64 = movable.iter().map(|it| it.1).sum();
        (node, (bytes.saturating_sub(missing_bytes), movable.len()))
    }));
    short.into_iter().find_map(|(missing_bytes, from)| {
        let step = freeing(model, from).min_by_key(|step| {
            let others = model.partitions[step.partition].replicas.iter();
            let others = others
                .filter(|it| **it != from)
                .filter_map(|it| spare.get(it));
            (
                others.clone().any(|it| it.0 < step.size_bytes),
                !model.keeps_topic_spread(step),
                Reverse(others.map(|it| it.1).fold(WAYS_OUT_ENOUGH, usize::min)),
                step.size_bytes.abs_diff(missing_bytes),
                model.brokers[&step.to].usage_with(step.size_bytes),
            )
        })?;
        let missing = mebibytes(missing_bytes);
        let reason = format!("the source is short of disk space, and needs {missing} more");
        Some((step, reason))
    })
}

/// Moves the replica whose size is nearest to what a crowded broker has too much.
pub(super) fn even_out_usage(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    let (mean, usage_max) = (model.mean_usage(), model.usage_max());
    let usages = model.staying().map(|(node, it)| (it.usage_with(0), node));
    let mut crowded = Vec::from_iter(usages.filter(|it| it.0 > mean + CROWDED_ABOVE_MEAN));
    crowded.sort_by_key(|it| Reverse(it.0));
    crowded.into_iter().find_map(|(usage, from)| {
        let excess = (usage - usage_max) as f64 / usage as f64;
        let excess_bytes = (model.brokers[&from].size_bytes as f64 * excess) as u64;
        let steps = freeing(model, from).filter(|step| model.keeps_usage(step, usage_max));
        let step = steps.min_by_key(|step| {
            (
                !model.keeps_topic_spread(step),
                step.size_bytes.abs_diff(excess_bytes),
                model.brokers[&step.to].usage_with(step.size_bytes),
            )
        })?;
        let (source, target) = (
            usage / PERCENT,
            model.brokers[&step.to].usage_with(0) / PERCENT,
        );
        let reason = format!(
            "replicas take {source}% of the source's disk space, and {target}% of the target's"
        );
        Some((step, reason))
    })
}
