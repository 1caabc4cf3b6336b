//! The number of groups and their lag, for the metrics.
//!
//! It is measured periodically, so that a scrape costs nothing: the committed offset of each group
//! and partition is compared with the high watermark, which [`LogProber`] finds on this broker or on
//! the leader. The number of listed lags is limited; those with lost records come first,
//! then the largest, and the rest is counted.
//! A partition without a committed offset has no lag, because where the group would begin is up to its
//! consumers; its records are counted separately. A share group's lag is what it has not finished, and
//! its age that of its start offset.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

use ottla_group_coordinator::machine::{GroupInput, GroupReply, GroupStateMachine};
use ottla_group_coordinator::operations::{
    ListGroups, ListedGroup, OffsetFetch, OffsetFetchTopicResult,
};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_network::metrics::{MetricFamily, MetricsPage};
use ottla_platform::clock::Clock;
use ottla_protocol::{Offset, TopicId};
use ottla_replication::cluster::Cluster;
use parking_lot::{Mutex, RwLock};

use super::expiry::ExpiryWatch;
use super::log_probes::{LogProbe, LogProber, ProbedLog};
use super::shards::GroupShards;
use crate::metadata_cache::MetadataCache;
use crate::partitions::{PartitionId, ReplicaManager};
use crate::shard::ShardHandle;
use crate::share::{self, ShareShards};

/// Lag of one group in one partition.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupPartitionLag {
    pub group: Arc<str>,
    pub topic: Arc<str>,
    pub partition: i32,
    pub committed: Offset,
    /// Records below the high watermark that the group has not committed, including deleted ones.
    pub records: i64,
    /// Records that were deleted before the group committed them, now or lately.
    pub expired_records: i64,
    /// Age of the first of them; 0 if there is none.
    pub seconds: f64,
}

/// The lags of all groups that this node coordinates.
#[derive(Debug, Default)]
pub struct GroupLags {
    pub listed: Vec<GroupPartitionLag>,
    /// Number of lags that are not listed.
    pub unlisted: usize,
    /// Number of committed partitions whose log could not be asked.
    pub unknown: usize,
    /// The records in partitions without a committed offset, with their group and topic. The most first.
    pub uncommitted: Vec<(i64, Arc<str>, Arc<str>)>,
    /// The number of groups, by type and state.
    pub counts: BTreeMap<(&'static str, &'static str), usize>,
}

/// Where a group is in the partitions of one topic.
struct TopicPositions<'a> {
    group: Arc<str>,
    topic: &'a TopicImage,
    /// Sorted by partition: the committed offset, and how many later records a share group has finished.
    offsets: Vec<(i32, Offset, i64)>,
    is_share: bool,
}

/// By group and topic, sorted by partition.
type ExpiryWatches = BTreeMap<(Arc<str>, TopicId), Vec<(i32, ExpiryWatch)>>;
type ProbedLogs = BTreeMap<(TopicId, i32), ProbedLog>;

pub struct LagMeter {
    share_coordinators: Arc<ShareShards>,
    groups: Arc<GroupShards>,
    metadata_cache: Arc<MetadataCache>,
    pub(crate) prober: LogProber,
    /// As they were measured last.
    latest: RwLock<Arc<GroupLags>>,
    /// It has an entry for each committed offset of the last measurement.
    expiry: Mutex<ExpiryWatches>,
}

impl LagMeter {
    pub fn new(
        groups: Arc<GroupShards>,
        share_coordinators: Arc<ShareShards>,
        metadata_cache: Arc<MetadataCache>,
        partitions: Arc<ReplicaManager>,
        peers: Arc<Cluster>,
        clock: Arc<dyn Clock>,
    ) -> LagMeter {
        LagMeter {
            share_coordinators,
            groups,
            metadata_cache,
            prober: LogProber {
                partitions,
                peers,
                clock,
                times: Arc::default(),
            },
            expiry: Mutex::default(),
            latest: RwLock::default(),
        }
    }

    /// The lags as of the last measurement.
    pub fn latest(&self) -> Arc<GroupLags> {
        Arc::clone(&self.latest.read())
    }

    /// For each of these offsets, the age in seconds of the first record from there on. It is 0 if there is no such record, and
    /// `None` if the offset is `None` or no replica can be asked.
    pub async fn ages(&self, unread: Vec<Option<(PartitionId, Offset)>>) -> Vec<Option<f64>> {
        let probes = unread.iter().flatten().map(|(id, offset)| LogProbe {
            topic_id: id.0,
            partition: id.1,
            unread: Some(*offset),
        });
        let (probes, image) = (Vec::from_iter(probes), self.metadata_cache.current());
        let mut logs = self.prober.probe(&image, &probes).await.into_iter();
        let now_ms = self.prober.clock.now_ms();
        let age = |log: ProbedLog| {
            now_ms
                .saturating_sub(log.written_ms.unwrap_or(now_ms))
                .max(0)
        };
        let ages = unread
            .iter()
            .map(|it| it.and_then(|_| logs.next()?).map(age));
        ages.map(|ms| Some(ms? as f64 / 1000.0)).collect()
    }

    /// Measures again, and lists at most this many lags.
    pub async fn measure(&self, now_ms: i64, listed_max: usize) {
        self.prober.sample_times(now_ms);
        let image = self.metadata_cache.current();
        let mut measured = GroupLags::default();
        let positions = self.positions(&image, &mut measured).await;
        let logs = self.probe_logs(&image, &positions).await;
        let lags = self.largest_lags(positions, (&logs, now_ms), listed_max, &mut measured);
        measured.uncommitted.sort_by_key(|it| Reverse(it.0));
        measured.uncommitted.truncate(listed_max);
        // Only the listed lags get an age, because the first unread record may have to be read from disk.
        let unread = lags
            .iter()
            .map(|(lag, id)| (lag.records > 0).then_some((*id, lag.committed)));
        let ages = self.ages(unread.collect()).await;
        for ((mut lag, _), seconds) in lags.into_iter().zip(ages) {
            lag.seconds = seconds.unwrap_or(0.0);
            measured.listed.push(lag);
        }
        *self.latest.write() = Arc::new(measured);
    }

    /// Goes through the groups one at a time, and never holds much more than twice the lags that it lists.
    fn largest_lags(
        &self,
        positions: Vec<TopicPositions<'_>>,
        logs: (&ProbedLogs, i64),
        listed_max: usize,
        measured: &mut GroupLags,
    ) -> Vec<(GroupPartitionLag, PartitionId)> {
        let mut watches = self.expiry.lock();
        let (mut before, mut lags) = (std::mem::take(&mut *watches), Vec::new());
        let last = positions.len().saturating_sub(1);
        for (number, it) in positions.into_iter().enumerate() {
            let key = (Arc::clone(&it.group), it.topic.id);
            let known = before.remove(&key).unwrap_or_default();
            watches.insert(key, it.add_lags(logs, &known, &mut lags, measured));
            if lags.len() / 2 > listed_max || number == last {
                lags.sort_by_key(|(lag, _)| Reverse((lag.expired_records > 0, lag.records)));
                measured.unlisted += lags.len().saturating_sub(listed_max);
                lags.truncate(listed_max);
            }
        }
        lags
    }

    /// Also counts the groups.
    async fn positions<'a>(
        &self,
        image: &'a MetadataImage,
        measured: &mut GroupLags,
    ) -> Vec<TopicPositions<'a>> {
        let mut positions = Vec::new();
        for (_, machine) in self.groups.loaded_shards().0 {
            for (group, topics) in committed_offsets(&machine.handle).await.unwrap_or_default() {
                *measured
                    .counts
                    .entry((group.group_type, group.state))
                    .or_default() += 1;
                let group: Arc<str> = group.group_id.into();
                positions.extend(topics.iter().filter_map(|it| {
                    let committed = it.partitions.iter().filter(|it| it.offset >= Offset::ZERO);
                    let mut offsets =
                        Vec::from_iter(committed.map(|it| (it.partition, it.offset, 0)));
                    offsets.sort_unstable();
                    Some(TopicPositions {
                        group: Arc::clone(&group),
                        topic: image.topic(&it.name)?,
                        offsets,
                        is_share: false,
                    })
                }));
            }
        }
        let mut shared = BTreeMap::<_, Vec<_>>::new();
        for (key, state) in share::summaries(&self.share_coordinators).await {
            let (start, finished) = (state.progress.start_offset, state.progress.finished_count);
            if start >= Offset::ZERO {
                let offsets = shared.entry((key.group_id, key.topic_id)).or_default();
                offsets.push((key.partition, start, finished.max(0).into()));
            }
        }
        positions.extend(
            shared
                .into_iter()
                .filter_map(|((group, topic_id), mut offsets)| {
                    offsets.sort_unstable();
                    Some(TopicPositions {
                        group: group.into(),
                        topic: image.topic_by_id(topic_id)?,
                        offsets,
                        is_share: true,
                    })
                }),
        );
        positions
    }

    /// Asks once about each partition of the topics that the groups read.
    async fn probe_logs(
        &self,
        image: &MetadataImage,
        positions: &[TopicPositions<'_>],
    ) -> ProbedLogs {
        let topics = positions
            .iter()
            .map(|it| (it.topic.id, it.topic.partitions.len()));
        let probes = BTreeSet::from_iter(topics)
            .into_iter()
            .flat_map(|(topic_id, count)| {
                (0..).take(count).map(move |partition| LogProbe {
                    topic_id,
                    partition,
                    unread: None,
                })
            });
        let probes = Vec::from_iter(probes);
        let logs = self.prober.probe(image, &probes).await;
        let found = probes.iter().zip(logs);
        found
            .filter_map(|(it, log)| Some(((it.topic_id, it.partition), log?)))
            .collect()
    }
}

impl TopicPositions<'_> {
    /// Takes the watches of the last measurement, and returns the next ones.
    fn add_lags(
        &self,
        (logs, now_ms): (&ProbedLogs, i64),
        before: &[(i32, ExpiryWatch)],
        lags: &mut Vec<(GroupPartitionLag, PartitionId)>,
        measured: &mut GroupLags,
    ) -> Vec<(i32, ExpiryWatch)> {
        let (group, topic, topic_id) = (&self.group, &self.topic.name, self.topic.id);
        let mut watches = Vec::with_capacity(self.offsets.len());
        for &(partition, offset, finished) in &self.offsets {
            let Some(log) = logs.get(&(topic_id, partition)) else {
                measured.unknown += usize::from(self.topic.partition(partition).is_some());
                continue;
            };
            let known = before.binary_search_by_key(&partition, |it| it.0).ok();
            let watch = ExpiryWatch::next(known.map(|it| &before[it].1), offset, log, now_ms);
            watches.push((partition, watch));
            let lag = GroupPartitionLag {
                group: Arc::clone(group),
                topic: Arc::clone(topic),
                partition,
                committed: offset,
                records: (log.high_watermark.saturating_sub(offset) - finished).max(0),
                expired_records: watch.expired_records,
                seconds: 0.0,
            };
            lags.push((lag, (topic_id, partition)));
        }
        if self.is_share || self.offsets.is_empty() {
            return watches;
        }
        let of_topic = logs.range((topic_id, 0)..=(topic_id, i32::MAX));
        let uncommitted =
            of_topic.filter(|(id, _)| self.offsets.binary_search_by_key(&id.1, |it| it.0).is_err());
        let records = uncommitted.map(|(_, it)| it.high_watermark.saturating_sub(it.start).max(0));
        if let records @ 1.. = records.sum() {
            measured
                .uncommitted
                .push((records, Arc::clone(group), Arc::clone(topic)));
        }
        watches
    }
}

/// The groups of a coordinator, with all their committed offsets; `None` if it does not lead.
pub(crate) async fn committed_offsets(
    machine: &ShardHandle<GroupStateMachine>,
) -> Option<Vec<(ListedGroup, Vec<OffsetFetchTopicResult>)>> {
    let mut all = Vec::new();
    let list = GroupInput::ListGroups(ListGroups::default());
    let Ok(GroupReply::ListGroups(groups)) = machine.submit(list).await else {
        return None;
    };
    for group in groups {
        let fetch = GroupInput::OffsetFetch(OffsetFetch {
            group_id: group.group_id.clone(),
            member_id: None,
            member_epoch: -1,
            require_stable: false,
            topics: None,
        });
        if let GroupReply::OffsetFetch(Ok(topics)) = machine.submit(fetch).await.ok()? {
            all.push((group, topics));
        }
    }
    Some(all)
}

impl GroupLags {
    /// The groups that have lost records, each with a topic and the number of records.
    pub fn expired(&self) -> Vec<(String, String, i64)> {
        let mut sums = BTreeMap::<_, i64>::new();
        for lag in self.listed.iter().filter(|it| it.expired_records > 0) {
            *sums.entry((&*lag.group, &*lag.topic)).or_default() += lag.expired_records;
        }
        let named = |((group, topic), sum): ((&str, &str), _)| (group.into(), topic.into(), sum);
        sums.into_iter().map(named).collect()
    }

    /// Writes the lags of the last measurement.
    pub fn write(&self, page: &mut MetricsPage) {
        let records = page.family("ottla_group_lag_records");
        self.sample(records, |lag| lag.records);
        let seconds = page.family("ottla_group_lag_seconds");
        self.sample(seconds, |lag| lag.seconds);
        let committed = page.family("ottla_group_committed_offset");
        self.sample(committed, |lag| lag.committed);
        let mut expired = page.family("ottla_group_expired_records");
        for (group, topic, records) in self.expired() {
            expired.sample(&[("group", &group), ("topic", &topic)], records);
        }
        let mut uncommitted = page.family("ottla_group_uncommitted_partition_records");
        for (records, group, topic) in &self.uncommitted {
            uncommitted.sample(&[("group", group), ("topic", topic)], records);
        }
        page.sample("ottla_group_lag_unknown_partitions", self.unknown as u64);
        page.sample("ottla_group_lag_omitted_partitions", self.unlisted as u64);
        let mut groups = page.family("ottla_groups");
        for ((group_type, state), count) in &self.counts {
            groups.sample(&[("type", group_type), ("state", state)], count);
        }
    }

    fn sample<V: Display>(
        &self,
        mut family: MetricFamily<'_>,
        value: impl Fn(&GroupPartitionLag) -> V,
    ) {
        for lag in &self.listed {
            let partition = lag.partition.to_string();
            let labels = [
                ("group", &*lag.group),
                ("topic", &*lag.topic),
                ("partition", &*partition),
            ];
            family.sample(&labels, value(lag));
        }
    }
}
