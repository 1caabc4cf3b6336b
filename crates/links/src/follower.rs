//! Finds the mirrors of a link that this broker leads, checks that each is a prefix of its source, and hands it to the fetcher
//! for the source's leader. A fetcher drops a partition after any error, and it is then checked again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use ottla_broker_state::partitions::PartitionId;
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::extensions::links::LinkSettings;
use ottla_protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicId};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::copy::PartitionCopy;
use crate::error::{LinkError, cannot_read};
use crate::fetcher::{FetchLimits, fetch_from};
use crate::rules::logs::SourceFacts;
use crate::service::{LinkRunner, POLL_INTERVAL};
use crate::source::{CLIENT_ID, Source, epoch_ends, last_batches_differ};

const RETRY_DELAY_MAX: Duration = Duration::from_secs(2);
const COMPARISONS_AT_ONCE_MAX: usize = 32;

struct Follower {
    runner: Arc<LinkRunner>,
    name: String,
    settings: LinkSettings,
    source: Source,
    limits: Arc<FetchLimits>,
    attempts: BTreeMap<PartitionId, Attempt>,
    /// A channel has at most one copy of each partition.
    fetchers: BTreeMap<NodeId, mpsc::UnboundedSender<PartitionCopy>>,
    tasks: JoinSet<()>,
}

struct Attempt {
    /// It is alive while the partition is being copied.
    copy: Weak<()>,
    began: Instant,
    delay: Duration,
}

pub(crate) async fn follow(runner: Arc<LinkRunner>, name: String, settings: LinkSettings) {
    let limits = Arc::new(FetchLimits::new(&settings));
    let (attempts, fetchers, tasks) = Default::default();
    let mut follower = Follower {
        runner,
        name,
        settings,
        source: Source::default(),
        limits,
        attempts,
        fetchers,
        tasks,
    };
    loop {
        let copies = follower.due_copies();
        if !copies.is_empty() {
            follower.start(copies).await;
        }
        while follower.tasks.try_join_next().is_some() {}
        sleep(POLL_INTERVAL).await;
    }
}

impl Follower {
    fn due_copies(&mut self) -> Vec<PartitionCopy> {
        let (image, mut due) = (self.runner.broker.metadata_cache.current(), Vec::new());
        self.attempts
            .retain(|_, it| it.copy.strong_count() > 0 || it.began.elapsed() < RETRY_DELAY_MAX * 5);
        for (topic, config) in image.mirrors_of(&self.name) {
            for number in (0..).take(topic.partitions.len()) {
                let (id, last) = ((topic.id, number), self.attempts.get(&(topic.id, number)));
                if last
                    .is_some_and(|it| it.copy.strong_count() > 0 || it.began.elapsed() < it.delay)
                {
                    continue;
                }
                let source = TopicPartition::new(self.settings.source_name(&topic.name), number);
                if let Some(copy) =
                    PartitionCopy::new(&self.runner, id, source, &config, &self.settings)
                {
                    let delay =
                        last.map_or(POLL_INTERVAL / 2, |it| (it.delay * 2).min(RETRY_DELAY_MAX));
                    self.attempts.insert(
                        id,
                        Attempt {
                            copy: Arc::downgrade(&copy.token),
                            began: Instant::now(),
                            delay,
                        },
                    );
                    due.push(copy);
                }
            }
        }
        due
    }

    async fn start(&mut self, copies: Vec<PartitionCopy>) {
        let topics = Vec::from_iter(BTreeSet::from_iter(
            copies.iter().map(|it| &*it.source.topic),
        ));
        let (client, errors) = match self
            .source
            .look_up(&self.runner.broker, &self.settings, &topics)
            .await
        {
            Ok(found) => found,
            Err(why) => return copies.into_iter().for_each(|it| it.fail(&why)),
        };
        self.limits.set_source_brokers(client.view().brokers.len());
        let mut by_leader = BTreeMap::<NodeId, Vec<PartitionCopy>>::new();
        for mut copy in copies {
            match locate(&client, &mut copy, &errors) {
                Ok(leader) => by_leader.entry(leader).or_default().push(copy),
                Err(why) => copy.fail(&why),
            }
        }
        let here = self.runner.relay.administrator_client(CLIENT_ID);
        let (client, here, prefix) = (&client, &here, &*self.settings.prefix);
        let checked = by_leader.into_iter().map(|(leader, copies)| async move {
            (
                leader,
                check_all((client, leader), (here, prefix), copies).await,
            )
        });
        for (leader, copies) in join_all(Vec::from_iter(checked)).await {
            for copy in copies {
                if self.fetchers.get(&leader).is_none_or(|it| it.is_closed()) {
                    let (sender, receiver) = mpsc::unbounded_channel();
                    let (runner, limits) = (Arc::clone(&self.runner), Arc::clone(&self.limits));
                    self.tasks.spawn(fetch_from(
                        runner,
                        (client.with_own_connections(), leader),
                        limits,
                        receiver,
                    ));
                    self.fetchers.insert(leader, sender);
                }
                // If the fetcher has just ended, the partition is checked again.
                let _ = self.fetchers[&leader].send(copy);
            }
        }
    }
}

/// Notes the source's topic ID and leader epoch, and returns its leader.
fn locate(
    client: &Client,
    copy: &mut PartitionCopy,
    errors: &BTreeMap<Arc<str>, ErrorCode>,
) -> Result<NodeId, LinkError> {
    let (view, name) = (client.view(), &copy.source.topic);
    let topic = match (view.topics.get(name), errors.get(name)) {
        (Some(topic), _) if copy.source_id == TopicId::ZERO || copy.source_id == topic.id => topic,
        (Some(_), _) | (None, None | Some(ErrorCode::UnknownTopicOrPartition)) => {
            return Err(LinkError::TopicDeleted);
        }
        (None, Some(code)) => return Err(cannot_read(code)),
    };
    let partition = view
        .partition(name, copy.source.partition)
        .ok_or(LinkError::NoSuchPartition)?;
    (copy.source_id, copy.source_epoch) = (topic.id, partition.leader_epoch);
    partition.leader.ok_or(LinkError::NoLeader)
}

/// Returns those that can continue.
async fn check_all(
    (client, leader): (&Client, NodeId),
    (here, prefix): (&Client, &str),
    copies: Vec<PartitionCopy>,
) -> Vec<PartitionCopy> {
    let asked = copies
        .iter()
        .filter_map(|it| Some((it.source.clone(), it.batch_epoch()?, it.source_epoch)));
    let asked = Vec::from_iter(asked);
    let mut ends = match epoch_ends(client, leader, &asked).await {
        Ok(ends) => ends,
        Err(why) => {
            copies.into_iter().for_each(|it| it.fail(&why));
            return Vec::new();
        }
    };
    let asked = copies
        .iter()
        .map(|it| (it.source.clone(), OffsetSpec::Earliest))
        .collect();
    let mut starts = client
        .admin()
        .list_offsets(asked, IsolationLevel::ReadUncommitted)
        .await;
    // If the source's epoch is lower than ours, either the source has lost records, or a former leader has answered. Only
    // the current leader returns the latest offset, and that response has its epoch.
    let behind = copies.iter().filter(|it| it.is_ahead_of_source());
    let behind = behind.map(|it| (it.source.clone(), OffsetSpec::Latest));
    let mut confirmed = client
        .admin()
        .list_offsets(behind.collect(), IsolationLevel::ReadUncommitted)
        .await;
    // Equal epochs do not prove an equal history. A source that has returned to an old copy of its disks uses its epochs
    // again, and so do two sides that have both been promoted since they last agreed.
    let has_end = |copy: &&PartitionCopy| {
        ends.as_ref()
            .and_then(|it| it.get(&copy.source))
            .is_none_or(|it| it.as_ref().is_ok_and(|it| it.end_offset >= copy.end()))
    };
    let plausible = copies.iter().filter(has_end);
    let plausible = plausible.map(|it| {
        (
            it.source.clone(),
            (it.end(), it.source_epoch != LeaderEpoch::UNKNOWN),
        )
    });
    let comparisons = Vec::from_iter(plausible.map(|(source, end)| async move {
        let mirror = TopicPartition::new(format!("{prefix}{}", source.topic), source.partition);
        let differ = last_batches_differ([(here, &mirror), (client, &source)], end).await;
        (source, differ)
    }));
    let mut compared: BTreeMap<_, _> = futures::stream::iter(comparisons)
        .buffered(COMPARISONS_AT_ONCE_MAX)
        .collect()
        .await;
    let check = |copy: PartitionCopy| {
        let mut facts = || {
            let epoch_end = copy.batch_epoch().and(ends.as_mut()).map(|ends| {
                ends.remove(&copy.source)
                    .unwrap_or(Err(ErrorCode::UnknownServerError))
            });
            let epoch_end = epoch_end.transpose().map_err(cannot_read)?;
            let start = starts
                .remove(&copy.source)
                .transpose()
                .map_err(cannot_read)?
                .map(|it| it.offset);
            // The response has −1 if there is no offset.
            let start = start
                .filter(|it| *it >= Offset::ZERO)
                .ok_or(LinkError::NoFirstOffset)?;
            let confirmed = confirmed.remove(&copy.source).transpose();
            let confirmed = confirmed.map_err(cannot_read)?.map(|it| it.leader_epoch);
            Ok::<_, LinkError>(SourceFacts {
                leader_epoch: confirmed
                    .unwrap_or(LeaderEpoch::UNKNOWN)
                    .max(copy.source_epoch),
                start,
                epoch_end,
                has_rejected_end: false,
                contradicts: compared.remove(&copy.source).transpose()?.unwrap_or(false),
            })
        };
        match facts() {
            Ok(facts) => copy.begin(facts),
            Err(why) => {
                copy.fail(&why);
                None
            }
        }
    };
    copies.into_iter().filter_map(check).collect()
}
