//! The goals of the balancer, in the order in which it works on them:
//!
//! 1. Leaving brokers and dead ones are empty.
//! 2. No broker is short of disk space.
//! 3. Replicas are in different racks.
//! 4. Each topic is spread evenly.
//! 5. No broker's disks are crowded.
//! 6. No broker is hot.
//! 7. Brokers have about as many replicas, and about as many leaders.
//!
//! Moving comes to an end, because the goals also have a rank: racks, space, usage, load, topics, numbers. A move never
//! works against a goal of a higher rank, and stays clear of that goal's threshold.

use std::cmp::Reverse;

use ottla_protocol::types::NodeId;

use super::disk_goals::{even_out_usage, relieve_short_disks};
use super::input::BalanceInput;
use super::model::{BrokerModel, CandidateMove, ClusterModel, MoveKind, PartitionLoad, TopicModel};
use crate::image::MetadataImage;
use crate::operations::TargetReplicas;

/// A broker is hot if its load exceeds the mean by a fifth and by this.
const HOT_BYTES_PER_SECOND_MIN: u64 = 256 << 10;

/// So many moves of small partitions count as one.
const SMALL_MOVES_PER_MOVE: usize = 128;
/// A partition is small if it has less than this, together with what it receives in ten seconds.
const SMALL_BYTES_MAX: u64 = 64 << 10;

/// A reassignment, and why it is made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedMove {
    pub target: TargetReplicas,
    /// Only the order of the replicas changes.
    pub is_leadership_only: bool,
    pub explanation: String,
}

pub(super) type ExplainedMove = (CandidateMove, String);
type Goal = fn(&ClusterModel<'_>) -> Option<ExplainedMove>;

/// The next moves. While a broker is down that may return, only the first two goals count: the load is not what it will be.
pub fn plan_balance(image: &MetadataImage, input: &BalanceInput) -> Vec<PlannedMove> {
    let brokers = image.brokers().filter(|it| !it.is_only_controller());
    let mut staying = brokers
        .map(|it| it.id)
        .filter(|it| !input.leaving.contains(it) && !input.dead.contains(it));
    let evens_out = input.has_new_rates && staying.all(|it| input.is_up(image, it));
    let is_short = !input.short_of_space().is_empty();
    if !evens_out && !is_short && input.leaving.is_empty() && input.dead.is_empty() {
        return Vec::new();
    }
    let goals: [(bool, Goal); 6] = [
        (evens_out, spread_over_racks),
        (evens_out && input.is_upgraded, spread_topics),
        (evens_out && input.is_upgraded, even_out_usage),
        (evens_out, cool_hot_broker),
        (evens_out, even_out_replicas),
        (evens_out, even_out_leaders),
    ];
    let mut model = ClusterModel::of_cluster(image, input);
    let moving = || image.moving().filter(|it| it.2.is_changing_replicas());
    // The moves of an administrator may never end, so the first two goals do not wait for them.
    let weight_of = |is_own: bool| -> usize {
        let some = moving().filter(|it| it.2.last_move.is_some() == is_own);
        some.map(|it| weight(input.loads.get(&it.2.group_id))).sum()
    };
    let (mut own, others) = (weight_of(true), weight_of(false));
    let has_room =
        |used: usize| used + SMALL_MOVES_PER_MOVE <= input.moves_max * SMALL_MOVES_PER_MOVE;
    let next = || {
        if !has_room(own) {
            return None;
        }
        let relieve = || input.is_upgraded.then(|| relieve_short_disks(&model))?;
        let urgent = empty_brokers(&model, input).or_else(relieve);
        let (step, reason) = urgent.or_else(|| {
            let has_turn = has_room(own + others);
            let mut goals = goals.iter().filter(|(applies, _)| *applies && has_turn);
            goals.find_map(|(_, goal)| goal(&model))
        })?;
        model.apply(step);
        let partition = &model.partitions[step.partition];
        own += weight(Some(&partition.load));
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
    std::iter::from_fn(next).collect()
}

/// How much of the limit on moves a partition takes, in small moves.
fn weight(load: Option<&PartitionLoad>) -> usize {
    let is_small =
        |it: &PartitionLoad| it.size_bytes + 10 * it.produced_bytes_per_second < SMALL_BYTES_MAX;
    if load.is_some_and(is_small) {
        1
    } else {
        SMALL_MOVES_PER_MOVE
    }
}

/// A broker that is leaving gives up all its replicas. A dead one keeps those that were placed manually, and those for
/// which no rack is left.
fn empty_brokers(model: &ClusterModel<'_>, input: &BalanceInput) -> Option<ExplainedMove> {
    let dead = input.dead.iter().filter(|_| input.is_upgraded);
    dead.chain(&input.leaving).find_map(|from| {
        let is_leaving = input.leaving.contains(from);
        let mut partitions = model.partitions.iter().enumerate();
        let step = partitions.find_map(|(at, it)| {
            if !(it.can_move && it.replicas.contains(from) && (is_leaving || it.is_free)) {
                return None;
            }
            let step = model.replica_move(at, *from, model.best_broker(at, *from)?);
            let fits = model.brokers[&step.to].missing_bytes(step.size_bytes) == 0;
            (fits && (is_leaving || model.keeps_racks(&step))).then_some(step)
        })?;
        let state = if is_leaving {
            "is leaving"
        } else {
            "has been down for too long"
        };
        Some((step, format!("broker {from} {state}")))
    })
}

fn spread_over_racks(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    let partitions = model.partitions.iter().enumerate();
    let mut followers =
        partitions.flat_map(|(at, it)| it.replicas.iter().skip(1).map(move |from| (at, *from)));
    let step = followers.find_map(|(partition, from)| {
        if model.rack_mates(partition, from, from) == 0 {
            return None;
        }
        let is_elsewhere = |to: NodeId| {
            model.brokers[&to].rack.is_some() && model.rack_mates(partition, to, from) == 0
        };
        let steps = model.copies(partition, from);
        let steps = steps.filter(|step| is_elsewhere(step.to));
        steps.min_by_key(|step| model.brokers[&step.to].replicas)
    })?;
    Some((step, "two replicas were in the same rack".to_owned()))
}

/// The large topics come first.
fn spread_topics(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    let mut topics = Vec::from_iter(model.topics.values());
    topics
        .sort_by_cached_key(|it| Reverse(it.shares.values().map(|it| it.size_bytes).sum::<u64>()));
    let is_harmless = harmless(model);
    topics
        .into_iter()
        .find_map(|topic| spread_topic(model, topic, &is_harmless))
}

/// Moves a replica if two brokers' numbers differ by more than one. Its size is the average of what the target lacks, so that
/// the target gets its share of the bytes along with its share of the replicas, and nothing has to move twice.
fn spread_topic(
    model: &ClusterModel<'_>,
    topic: &TopicModel,
    is_harmless: impl Fn(&CandidateMove) -> bool,
) -> Option<ExplainedMove> {
    let count = |node| topic.share(node).replicas;
    let open = model.staying().filter(|(_, it)| it.takes_replica());
    let fewest = open.map(|(node, _)| count(node)).min()?;
    let has_more = |node: &&NodeId| count(**node) > fewest + 1;
    topic.shares.keys().find(has_more)?;
    let mean_count = model.mean(|node, _| count(node));
    let mean_bytes = model.mean(|node, _| topic.share(node).size_bytes);
    let steps = topic.partitions.clone().flat_map(|at| {
        let sources = model.partitions[at].replicas.iter().filter(has_more);
        sources.flat_map(move |from| model.copies(at, *from))
    });
    let helps = |step: &CandidateMove| count(step.from) > count(step.to) + 1 && is_harmless(step);
    let step = steps.filter(helps).min_by_key(|step| {
        let (from, to) = (topic.share(step.from), topic.share(step.to));
        let lacking = mean_count.saturating_sub(to.replicas).max(1);
        let wanted_bytes = mean_bytes.saturating_sub(to.size_bytes) / lacking;
        (
            to.replicas,
            Reverse(from.replicas),
            step.size_bytes.abs_diff(wanted_bytes),
            Reverse(from.size_bytes),
        )
    })?;
    let (many, few) = (count(step.from), count(step.to));
    let reason =
        format!("the source broker has {many} replicas of the topic and the target has only {few}");
    Some((step, reason))
}

/// Tells whether the target of a move stays clear of being hot or crowded.
fn harmless(model: &ClusterModel<'_>) -> impl Fn(&CandidateMove) -> bool {
    let (mean, usage_max) = (model.mean(|_, it| it.load), model.usage_max());
    let load_max = mean + (mean / 10).max(HOT_BYTES_PER_SECOND_MIN / 2);
    move |step| {
        (step.load == 0 || model.brokers[&step.to].load + step.load <= load_max)
            && model.keeps_usage(step, usage_max)
    }
}

/// The brokers by a figure, the highest first.
fn descending(
    model: &ClusterModel<'_>,
    figure: impl Fn(&BrokerModel<'_>) -> u64,
) -> Vec<(NodeId, u64)> {
    let mut brokers: Vec<_> = model.staying().map(|(id, it)| (id, figure(it))).collect();
    brokers.sort_by_key(|(_, figure)| Reverse(*figure));
    brokers
}

/// Leadership moves first, since that copies nothing. A move has to leave both brokers clearly below what the hot one
/// had: a partition that is hot by itself is not passed around.
fn cool_hot_broker(model: &ClusterModel<'_>) -> Option<ExplainedMove> {
    let (mean, usage_max) = (model.mean(|_, it| it.load), model.usage_max());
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
            step.load > 0
                && model.brokers[&step.to].load + step.load + (load - mean) / 4 < load
                && model.keeps_usage(step, usage_max)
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

/// Moves to the broker with the fewest, if two differ by more than one and a tenth of the mean.
fn even_out(
    model: &ClusterModel<'_>,
    kind: MoveKind,
    what: &str,
    count: fn(&BrokerModel<'_>) -> u64,
) -> Option<ExplainedMove> {
    let tolerance = model.mean(|_, it| count(it)).div_ceil(10).max(1);
    let is_harmless = harmless(model);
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
                && model.keeps_topic_spread(step)
                && is_harmless(step)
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
    format!("{}/s", mebibytes(bytes_per_second))
}

pub(super) fn mebibytes(bytes: u64) -> String {
    format!("{:.1} MiB", bytes as f64 / f64::from(1 << 20))
}
