//! A group coordinator that knows topics, and members of consumer and streams groups, for the tests
//! of the operations.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use ottla_protocol::{ErrorCode, TopicId};
use uuid::Uuid;

use crate::common::cluster::ClusterFacts;
use crate::common::topics::TopicFacts;
use crate::config::GroupConfig;
use crate::machine::{GroupInput, GroupReply};
use crate::operations::*;
use crate::record::GroupRecord;
use crate::state::ConsumerGroup;
use crate::testing::{self, GROUP, GroupCoordinatorHarness, REBALANCE_MS};

/// The id of the topic "t", which has four partitions at the start.
pub(crate) const T: TopicId = TopicId(Uuid::from_u128(1));
pub(crate) const MODERN_SESSION_MS: i64 = 45_000;

/// Target assignments are computed without delay, unless a test sets one.
pub(crate) struct ModernHarness {
    coordinator: GroupCoordinatorHarness,
    facts: ClusterFacts,
}

impl Deref for ModernHarness {
    type Target = GroupCoordinatorHarness;

    fn deref(&self) -> &Self::Target {
        &self.coordinator
    }
}

impl DerefMut for ModernHarness {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.coordinator
    }
}

impl ModernHarness {
    pub(crate) fn new() -> Self {
        Self::with(GroupConfig::default())
    }

    pub(crate) fn with(config: GroupConfig) -> Self {
        Self::of(GroupCoordinatorHarness::with(config))
    }

    pub(crate) fn of(coordinator: GroupCoordinatorHarness) -> Self {
        let facts = ClusterFacts::default();
        let mut harness = Self { coordinator, facts };
        harness.advance_ms(1);
        harness.change(|facts| {
            let settings = &mut facts.default_settings;
            settings.consumer.assignment_interval_ms = 0;
            settings.streams.assignment_interval_ms = 0;
            settings.share.assignment_interval_ms = 0;
            settings.initial_rebalance_delay_ms = 0;
        });
        harness.put_topic("t", 1, 4);
        harness
    }

    pub(crate) fn change(&mut self, change: impl FnOnce(&mut ClusterFacts)) {
        change(&mut self.facts);
        let facts = Arc::new(self.facts.clone());
        self.machine.inform(GroupInput::Cluster(facts));
    }

    pub(crate) fn put_topic(&mut self, name: &str, id: u128, partitions: i32) -> TopicId {
        let id = TopicId(Uuid::from_u128(id));
        self.change(|facts| {
            facts
                .topics
                .insert(TopicFacts::new(id, name.into(), partitions))
        });
        id
    }

    pub(crate) fn fail_over(&mut self) {
        self.coordinator.fail_over();
        self.change(|_| {});
    }

    #[track_caller]
    pub(crate) fn try_beat(
        &mut self,
        heartbeat: ConsumerHeartbeat,
    ) -> Result<ConsumerHeartbeatReply, GroupRejection> {
        match self.execute(GroupInput::ConsumerHeartbeat(Box::new(heartbeat))) {
            GroupReply::ConsumerHeartbeat(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    /// The member's epoch, and its partition numbers if it is told them.
    #[track_caller]
    pub(crate) fn beat(&mut self, heartbeat: ConsumerHeartbeat) -> (i32, Option<Vec<i32>>) {
        let reply = self.try_beat(heartbeat).unwrap();
        let numbers = |it: Vec<(_, Vec<i32>)>| it.into_iter().flat_map(|it| it.1).collect();
        (reply.member_epoch, reply.assignment.map(numbers))
    }

    #[track_caller]
    pub(crate) fn rejection(&mut self, heartbeat: ConsumerHeartbeat) -> ErrorCode {
        let before = self.records();
        let error = self.try_beat(heartbeat).unwrap_err().error;
        assert_eq!(self.records(), before, "a refusal wrote records");
        error
    }

    /// "a" has all of "t" at epoch 2; "b" has joined at epoch 3; "a" was told what it keeps.
    #[track_caller]
    pub(crate) fn begin_handover(&mut self) -> Vec<i32> {
        assert_eq!(self.beat(enter("a")), (2, Some(vec![0, 1, 2, 3])));
        assert_eq!(self.beat(enter("b")), (3, Some(vec![])));
        let (epoch, kept) = self.beat(stay("a", 2));
        assert_eq!((epoch, kept.as_ref().map(Vec::len)), (2, Some(2)));
        kept.unwrap()
    }

    #[track_caller]
    pub(crate) fn consumer_group(&self) -> &ConsumerGroup {
        let logged = self.machine.state().group(GROUP);
        logged.unwrap().consumer().unwrap()
    }

    /// The type and state of the group, as ListGroups shows them.
    pub(crate) fn listed(&mut self) -> Option<(&'static str, &'static str)> {
        match self.execute(GroupInput::ListGroups(ListGroups::default())) {
            GroupReply::ListGroups(groups) => groups.first().map(|it| (it.group_type, it.state)),
            other => panic!("{other:?}"),
        }
    }

    /// The types of the records from this position on; negative for tombstones.
    pub(crate) fn types_since(&self, position: usize) -> Vec<i16> {
        let types = self.machine.records()[position..].iter().map(|record| {
            let bytes = crate::record::encode(record);
            let key = bytes.key.unwrap();
            let record_type = i16::from_be_bytes([key[0], key[1]]);
            bytes.value.map_or(-record_type, |_| record_type)
        });
        types.collect()
    }

    /// Commits an offset for a partition of "t".
    #[track_caller]
    pub(crate) fn commit_at(
        &mut self,
        member_id: &str,
        epoch: i32,
        partition: i32,
    ) -> Result<(), ErrorCode> {
        self.commit(commit_of(member_id, epoch, partition))
            .map(drop)
    }

    /// What compaction leaves at the least: the last record of each key, unless it is a tombstone.
    pub(crate) fn compacted(&self) -> Vec<GroupRecord> {
        let records = self.machine.records().iter().enumerate();
        let last: BTreeMap<_, _> = records
            .map(|it| (crate::record::encode(it.1).key, it))
            .collect();
        let kept = last.into_values().collect::<BTreeMap<_, _>>().into_values();
        kept.filter(|it| crate::record::encode(it).value.is_some())
            .cloned()
            .collect()
    }
}

pub(crate) fn sender(member_id: &str, member_epoch: i32) -> HeartbeatSender {
    HeartbeatSender {
        group_id: GROUP.into(),
        member_id: member_id.into(),
        member_epoch,
        rebalance_timeout_ms: if member_epoch == 0 { REBALANCE_MS } else { -1 },
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        ..HeartbeatSender::default()
    }
}

/// Joins, subscribed to "t".
pub(crate) fn enter(member_id: &str) -> ConsumerHeartbeat {
    subscribed(owning(member_id, 0, &[]), &["t"])
}

/// A heartbeat that says nothing new.
pub(crate) fn stay(member_id: &str, epoch: i32) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        sender: sender(member_id, epoch),
        ..ConsumerHeartbeat::default()
    }
}

/// A heartbeat that reports partitions of "t".
pub(crate) fn owning(member_id: &str, epoch: i32, partitions: &[i32]) -> ConsumerHeartbeat {
    let owned = (!partitions.is_empty()).then(|| (T, partitions.to_vec()));
    ConsumerHeartbeat {
        owned: Some(owned.into_iter().collect()),
        ..stay(member_id, epoch)
    }
}

pub(crate) fn subscribed(mut heartbeat: ConsumerHeartbeat, topics: &[&str]) -> ConsumerHeartbeat {
    heartbeat.topics = Some(topics.iter().map(|it| (*it).to_owned()).collect());
    heartbeat
}

pub(crate) fn as_instance(
    mut heartbeat: ConsumerHeartbeat,
    instance_id: &str,
) -> ConsumerHeartbeat {
    heartbeat.sender.instance_id = Some(instance_id.into());
    heartbeat
}

pub(crate) fn commit_of(member_id: &str, epoch: i32, partition: i32) -> OffsetCommit {
    let mut commit = testing::commit_as(member_id, epoch, 7);
    commit.topics[0].topic_id = T;
    commit.topics[0].partitions[0].partition = partition;
    commit
}

/// The partitions of "t" that are not among these.
pub(crate) fn others(partitions: &[i32]) -> Vec<i32> {
    (0..4).filter(|it| !partitions.contains(it)).collect()
}
