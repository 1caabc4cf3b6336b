//! The goals of the balancer, in order: leaving brokers are empty; replicas are in different racks; no broker is hot;
//! brokers have about as many replicas; and about as many leaders. A later goal never undoes an earlier one, and each
//! has a tolerance, so that moving comes to an end.

use std::cmp::Reverse;

use ottla_protocol::types::NodeId;

use super::model::{BalanceInput, BrokerModel, CandidateMove, ClusterModel, MoveKind};
use crate::image::MetadataImage;
use crate::operations::TargetReplicas;

/// A broker is hot if its load exceeds the mean by a fifth and by this.
const HOT_BYTES_PER_SECOND_MIN: u64 = 256 << 10;

/// A reassignment, and why it is made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedMove {
    pub target: TargetReplicas,
    /// Only the order of the replicas changes.
    pub is_leadership_only: bool,
    pub explanation: String,
}

type ExplainedMove = (CandidateMove, String);

/// The next moves. While a broker is down only leaving ones are emptied: the load is not what it will be.
pub fn plan_balance(image: &MetadataImage, input: &BalanceInput) -> Vec<PlannedMove> {
    let mut model = ClusterModel::new(image, input);
    let mut staying = image.brokers().filter(|it| !input.leaving.contains(&it.id));
    let are_all_up = staying.all(|it| model.brokers.contains_key(&it.id));
    let moving = image
        .moving()
        .filter(|it| it.2.is_changing_replicas())
        .count();
    let next = |_| {
        let goals = [
            spread_over_racks,
            cool_hot_broker,
            even_out_replicas,
            even_out_leaders,
        ];
        let evening_out = || {
            goals
                .iter()
                .filter(|_| are_all_up)
                .find_map(|goal| goal(&model))
        };
        let (step, reason) = empty_leaving(&model, input).or_else(evening_out)?;
        model.apply(step);
        let partition = &model.partitions[step.partition];
        let what = match step.kind {
            MoveKind::Replica => "replica",
            MoveKind::Leadership => "leader",
        };
        Some(PlannedMove {
            target: TargetReplicas {
                topic: partition.topic.to_owned(),
                partition: partition.number,
                replicas: Some(partition.replicas.clone()),
            },
            is_leadership_only: step.kind == MoveKind::Leadership,
            explanation: format!("{what} from broker {} to {}: {reason}", step.from, step.to),
        })
    };
    (moving..input.moves_max).map_while(next).collect()
}

fn empty_leaving(model: &ClusterModel<'_>, input: &BalanceInput) -> Option<ExplainedMove> {
    let mut replicas = input
        .leaving
        .iter()
        .flat_map(|from| (0..model.partitions.len()).map(|it| (it, *from)));
    let step = replicas.find_map(|(partition, from)| {
        model.replica_moves(partition, from).min_by_key(|step| {
            let to = &model.brokers[&step.to];
            (
                model.shares_rack(partition, step.to, from),
                to.replicas,
                to.load,
            )
        })
    })?;
    Some((step, format!("broker {} is leaving", step.from)))
}

fn spread_over_racks(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    let free = model
        .partitions
        .iter()
        .enumerate()
        .filter(|(at, _)| model.may_copy(*at));
    let mut followers =
        free.flat_map(|(at, it)| it.replicas.iter().skip(1).map(move |from| (at, *from)));
    let step = followers.find_map(|(partition, from)| {
        if !model.shares_rack(partition, from, from) {
            return None;
        }
        let is_elsewhere = |to: NodeId| {
            model.brokers[&to].rack.is_some() && !model.shares_rack(partition, to, from)
        };
        let steps = model
            .replica_moves(partition, from)
            .filter(|step| is_elsewhere(step.to));
        steps.min_by_key(|step| model.brokers[&step.to].replicas)
    })?;
    Some((step, "two replicas were in the same rack".to_owned()))
}

/// The brokers by a figure, the highest first.
fn descending(
    model: &ClusterModel<'_>,
    figure: impl Fn(&BrokerModel<'_>) -> u64,
) -> Vec<(NodeId, u64)> {
    let mut brokers: Vec<_> = model
        .brokers
        .iter()
        .map(|(id, it)| (*id, figure(it)))
        .collect();
    brokers.sort_by_key(|(_, figure)| Reverse(*figure));
    brokers
}

/// Leadership moves first, since that copies nothing. A move has to leave both brokers clearly below what the hot one
/// had: a partition that is hot by itself is not passed around.
fn cool_hot_broker(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    let mean = model.mean(|it| it.load);
    let is_hot =
        |(_, load): &(NodeId, u64)| *load > mean + (mean / 5).max(HOT_BYTES_PER_SECOND_MIN);
    let mut hot = descending(model, |it| it.load)
        .into_iter()
        .take_while(is_hot);
    hot.find_map(|(from, load)| {
        let higher_after =
            |step: &CandidateMove| (load - step.load).max(model.brokers[&step.to].load + step.load);
        // With many small partitions none makes a difference alone.
        let is_clear = |step: &CandidateMove| {
            step.load > 0 && model.brokers[&step.to].load + step.load + (load - mean) / 4 < load
        };
        let step = model.moves_from(from).filter(is_clear).min_by_key(|step| {
            let is_small = step.load < (load - mean) / 20;
            (is_small, step.kind == MoveKind::Replica, higher_after(step))
        })?;
        let (from, to, moved) = (
            rate(load),
            rate(model.brokers[&step.to].load),
            rate(step.load),
        );
        Some((
            step,
            format!(
                "the source broker's load is {from}, the target's is {to}, the mean is {}, and the move \
                 shifts {moved}",
                rate(mean)
            ),
        ))
    })
}

fn even_out_replicas(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    even_out(model, MoveKind::Replica, "replicas", |it| it.replicas)
}

fn even_out_leaders(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    even_out(model, MoveKind::Leadership, "leaders", |it| it.leaders)
}

/// Moves to the broker with the fewest, if two differ by more than one and a tenth of the mean, and it stays cool.
fn even_out(
    model: &ClusterModel<'_>,
    kind: MoveKind,
    what: &str,
    count: fn(&BrokerModel<'_>) -> u64,
) -> Option<ExplainedMove> {
    let tolerance = model.mean(count).div_ceil(10).max(1);
    let mean_load = model.mean(|it| it.load);
    let load_max = mean_load + (mean_load / 10).max(HOT_BYTES_PER_SECOND_MIN / 2);
    let brokers = descending(model, count);
    let fewest = brokers.last()?.1;
    let mut crowded = brokers
        .iter()
        .take_while(|(_, many)| *many > fewest + tolerance);
    crowded.find_map(|(from, many)| {
        let helps = |step: &CandidateMove| {
            let to = &model.brokers[&step.to];
            step.kind == kind
                && count(to) + tolerance < *many
                && (step.load == 0 || to.load + step.load <= load_max)
        };
        let steps = model.moves_from(*from).filter(helps);
        let step = steps.min_by_key(|step| {
            (
                count(&model.brokers[&step.to]),
                model.partitions[step.partition].load.size_bytes,
            )
        })?;
        Some((
            step,
            format!(
                "the source broker has {many} {what} and the target has only {}",
                count(&model.brokers[&step.to])
            ),
        ))
    })
}

fn rate(bytes_per_second: u64) -> String {
    format!("{:.1} MiB/s", bytes_per_second as f64 / f64::from(1 << 20))
}
