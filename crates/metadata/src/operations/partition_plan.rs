//! The new partitions of a request: their replicas, Raft groups and records.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::error::ErrorCode;
use ottla_protocol::extensions::tenants::TenantLimit;
use ottla_protocol::types::{NodeId, TopicId};

use super::witnesses::WitnessPlacer;
use super::{CreationDefaults, MetadataError, TopicLimits};
use crate::acl::ResourceType;
use crate::image::{MetadataImage, PartitionRegistration};
use crate::placement::{PartitionAssignment, ReplicaPlacer, directory_for};
use crate::record::{MetadataRecord, PartitionRecord};
use crate::tenant::TenantBudget;
use crate::topic_name::is_internal;

/// The records of the request so far, and the counters for the next partition.
pub(super) struct PartitionPlan<'a> {
    image: &'a MetadataImage,
    placement: ReplicaPlacer<'a>,
    /// `None` if partitions get no witnesses.
    witnesses: Option<WitnessPlacer<'a>>,
    limits: TopicLimits,
    next_group_id: u64,
    total: usize,
    /// The replicas of each broker before the request. They are counted when a limit needs them.
    existing_replicas: OnceCell<BTreeMap<NodeId, usize>>,
    added_replicas: BTreeMap<NodeId, usize>,
    of_tenants: TenantBudget<'a>,
    records: Vec<MetadataRecord>,
}

#[derive(Clone, Copy)]
struct OverfilledBroker {
    id: NodeId,
    count: usize,
    limit: usize,
}

impl<'a> PartitionPlan<'a> {
    pub(super) fn new(image: &'a MetadataImage, defaults: &CreationDefaults) -> Self {
        Self {
            image,
            placement: ReplicaPlacer::new(image, &defaults.short_of_space),
            witnesses: defaults.places_witnesses.then(|| WitnessPlacer::new(image)),
            limits: defaults.limits,
            next_group_id: image.next_group_id(),
            total: image.partition_count(),
            existing_replicas: OnceCell::new(),
            added_replicas: BTreeMap::new(),
            of_tenants: TenantBudget::new(image, TenantLimit::Partitions),
            records: Vec::new(),
        }
    }

    /// Places the replicas of the next partitions automatically. A broker that has no memory for its share is left out,
    /// if the others can do without it.
    pub(super) fn place(
        &self,
        partitions: usize,
        replicas: usize,
    ) -> Result<Vec<PartitionAssignment>, MetadataError> {
        let assign = |placer: &ReplicaPlacer<'_>| {
            placer.assign_all(self.next_group_id, partitions, replicas)
        };
        let even = assign(&self.placement).map_err(|error| {
            let message = format!("Unable to replicate the partition {replicas} time(s): {error}");
            MetadataError::new(ErrorCode::InvalidReplicationFactor, message)
        })?;
        let mut placer = Cow::Borrowed(&self.placement);
        let mut full = self.overfilled_by(&even);
        while let Some(fewer) = full.and_then(|it| placer.without(it.id, replicas))
            && let Ok(assigned) = assign(&fewer)
        {
            full = self.overfilled_by(&assigned);
            if full.is_none() {
                return Ok(assigned);
            }
            placer = Cow::Owned(fewer);
        }
        Ok(even)
    }

    /// Uses the replicas that the request assigns to the next partitions, from number `first` on.
    /// All partitions of a topic must have the same number of replicas: `replication_factor`, if
    /// the topic has partitions already.
    pub(super) fn place_manually<'b>(
        &self,
        first: i32,
        assignments: impl IntoIterator<Item = &'b Vec<NodeId>>,
        replication_factor: Option<usize>,
    ) -> Result<Vec<PartitionAssignment>, MetadataError> {
        let mut factor = replication_factor;
        assignments
            .into_iter()
            .zip((first..).zip(self.next_group_id..))
            .map(|(replicas, (number, group_id))| {
                let expected = *factor.get_or_insert(replicas.len());
                self.check_replicas(replicas, expected).map_err(|reason| {
                    let message = format!("partition {number} is assigned {reason}");
                    MetadataError::new(ErrorCode::InvalidReplicaAssignment, message)
                })?;
                let brokers = replicas.iter().filter_map(|id| self.image.broker(*id));
                let directories = brokers
                    .map(|broker| directory_for(broker, group_id))
                    .collect();
                Ok(PartitionAssignment {
                    replicas: replicas.clone(),
                    directories,
                    is_automatic: false,
                })
            })
            .collect()
    }

    /// An error if the cluster would exceed its partition limit, or a broker its replica limit. Internal topics are
    /// exempt, because groups and transactions cannot work without them.
    pub(super) fn check_limits(
        &self,
        topic: &str,
        additional: &[PartitionAssignment],
    ) -> Result<(), MetadataError> {
        if is_internal(topic) {
            return Ok(());
        }
        let total = self.total.saturating_add(additional.len());
        if total > self.limits.partitions_total_max {
            return Err(too_large(&format!(
                "the cluster would have {total} partitions, but its maximum is {}: request fewer partitions, delete \
                 unused topics, or raise ottla.cluster.partitions.max",
                self.limits.partitions_total_max
            )));
        }
        match self.overfilled_by(additional) {
            Some(OverfilledBroker { id, count, limit }) => Err(too_large(&format!(
                "broker {id} would have {count} replicas, but has memory for only {limit}: request fewer \
                 partitions, delete unused topics, or raise the broker's memory limit or ottla.replicas.max"
            ))),
            None => Ok(()),
        }
    }

    /// The first broker that these partitions would take beyond its replica limit.
    fn overfilled_by(&self, additional: &[PartitionAssignment]) -> Option<OverfilledBroker> {
        let total = self.total.saturating_add(additional.len());
        let added = count_by_broker(additional.iter().flat_map(|it| &it.replicas));
        added.into_iter().find_map(|(id, added)| {
            let limit = self.image.broker(id)?.replicas_max as usize;
            // A broker has at most one replica of each partition, so there is usually no need to count.
            let count = (limit != 0 && total > limit).then(|| self.replicas_of(id) + added)?;
            (count > limit).then_some(OverfilledBroker { id, count, limit })
        })
    }

    /// How many replicas a broker has, including those that the request has added so far.
    fn replicas_of(&self, id: NodeId) -> usize {
        let existing = self.existing_replicas.get_or_init(|| {
            let partitions = self.image.topics().flat_map(|it| it.partitions.iter());
            count_by_broker(partitions.flat_map(|it| it.replicas.iter()))
        });
        let counts = [existing, &self.added_replicas];
        counts.iter().filter_map(|it| it.get(&id)).sum()
    }

    /// Counts new partitions for the owners of a topic. This is the last check, because it cannot be undone.
    pub(super) fn take_from_owners(
        &mut self,
        topic: &str,
        additional: usize,
    ) -> Result<(), MetadataError> {
        #[cfg(ottla_sim)]
        if self.limits.forgets_grants {
            self.of_tenants = TenantBudget::new(self.image, TenantLimit::Partitions);
        }
        self.of_tenants.take(ResourceType::Topic, topic, additional)
    }

    /// Adds a record before those of the next partitions.
    pub(super) fn write(&mut self, record: MetadataRecord) {
        self.records.push(record);
    }

    /// Adds new partitions, from number `first` on. Those that do not begin empty are founded by one replica, and get their
    /// witnesses later.
    pub(super) fn add(
        &mut self,
        topic_id: TopicId,
        first: i32,
        assignments: Vec<PartitionAssignment>,
        grows: bool,
        begin_empty: bool,
    ) {
        self.total = self.total.saturating_add(assignments.len());
        for (assignment, partition) in assignments.into_iter().zip(first..) {
            for id in &assignment.replicas {
                *self.added_replicas.entry(*id).or_default() += 1;
            }
            let mut state = PartitionRegistration {
                auto_replication_factor: grows,
                is_placed_automatically: assignment.is_automatic,
                ..PartitionRegistration::new(
                    assignment.replicas,
                    assignment.directories,
                    self.next_group_id,
                )
            };
            if let Some(witnesses) = self.witnesses.as_mut().filter(|_| begin_empty) {
                witnesses.add_founder(&mut state);
            }
            self.records
                .push(MetadataRecord::Partition(PartitionRecord {
                    partition,
                    topic_id,
                    state,
                }));
            self.next_group_id += 1;
        }
    }

    /// All records of the request, unless they exceed a limit.
    pub(super) fn into_records(
        self,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        if self.records.len() > self.limits.records_per_request_max || !fits(&self.records) {
            return Err(too_large(
                "the request is too large: split it into smaller ones",
            ));
        }
        Ok(self.records)
    }

    /// Validates assigned replicas: registered brokers, each once, as many as expected, at least
    /// one of them active. The error is the reason.
    fn check_replicas(&self, replicas: &[NodeId], expected: usize) -> Result<(), String> {
        if replicas.is_empty() {
            return Err("no replicas".to_owned());
        }
        let mut seen = BTreeSet::new();
        let mut any_active = false;
        for id in replicas {
            let Some(broker) = self.image.broker(*id) else {
                return Err(format!("to broker {id}, which is not registered"));
            };
            if !seen.insert(*id) {
                return Err(format!("to broker {id} more than once"));
            }
            if self.image.is_cordoned(*id) {
                return Err(format!("to broker {id}, whose log directory is cordoned"));
            }
            any_active |= broker.is_active();
        }
        if replicas.len() != expected {
            let count = replicas.len();
            return Err(format!(
                "{count} replica(s), but the other partitions have {expected}"
            ));
        }
        if !any_active {
            return Err("to brokers that are all fenced or shutting down".to_owned());
        }
        Ok(())
    }
}

/// The error for a request that exceeds a limit.
pub(super) fn too_large(message: &str) -> MetadataError {
    MetadataError::new(ErrorCode::PolicyViolation, message)
}

fn count_by_broker<'a>(replicas: impl Iterator<Item = &'a NodeId>) -> BTreeMap<NodeId, usize> {
    let mut counts = BTreeMap::new();
    replicas.for_each(|id| *counts.entry(*id).or_default() += 1);
    counts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::MetadataInput;
    use crate::operations::{FenceBroker, ManualAssignment, TopicSpec};
    use crate::testing::*;

    fn assigned(name: &str, assignments: &[(i32, &[i32])]) -> TopicSpec {
        let assignments = assignments
            .iter()
            .map(|(partition, replicas)| ManualAssignment {
                partition: *partition,
                replicas: replicas.iter().copied().map(NodeId).collect(),
            });
        TopicSpec {
            assignments: assignments.collect(),
            ..new_topic(name, -1, -1)
        }
    }

    #[test]
    fn manually_assigned_replicas_are_kept_in_order() {
        let mut harness = cluster(3);
        let topic = assigned("t", &[(1, &[3, 1]), (0, &[2, 3])]);
        let created = create_one(&mut harness, topic).unwrap();
        assert_eq!((created.num_partitions, created.replication_factor), (2, 2));
        let partitions = &harness.state().topic("t").unwrap().partitions;
        assert_eq!(partitions[0].replicas, [NodeId(2), NodeId(3)]);
        assert_eq!(partitions[1].replicas, [NodeId(3), NodeId(1)]);
        assert_eq!(partitions[1].directories, [directory(3), directory(1)]);
    }

    #[test]
    fn invalid_manual_assignments_are_rejected() {
        let mut harness = cluster(2);
        for assignments in [
            &[(1, &[1][..])][..],
            &[(-1, &[1])],
            &[(0, &[7])],
            &[(0, &[1, 1])],
            &[(0, &[])],
            &[(0, &[1]), (1, &[1, 2])],
            &[(0, &[1]), (0, &[2])],
        ] {
            let rejected = create_one(&mut harness, assigned("t", assignments));
            assert_error_code(rejected, ErrorCode::InvalidReplicaAssignment);
        }
        let both = TopicSpec {
            num_partitions: 1,
            ..assigned("t", &[(0, &[1])])
        };
        assert_error_code(create_one(&mut harness, both), ErrorCode::InvalidRequest);
        let both = TopicSpec {
            replication_factor: 1,
            ..assigned("t", &[(0, &[1])])
        };
        assert_error_code(create_one(&mut harness, both), ErrorCode::InvalidRequest);
    }

    #[test]
    fn fenced_brokers_are_never_preferred_leaders_and_cannot_host_a_topic_alone() {
        let mut harness = cluster(2);
        for id in [1, 2] {
            let broker_epoch = harness.state().broker(NodeId(id)).unwrap().epoch;
            let broker = NodeId(id);
            harness.execute(MetadataInput::FenceBroker(FenceBroker {
                broker,
                broker_epoch,
                fenced: true,
            }));
            if id == 1 {
                create_one(&mut harness, new_topic("wide", 4, 2)).unwrap();
                let wide = harness.state().topic("wide").unwrap();
                assert!(
                    wide.partitions
                        .iter()
                        .all(|one| one.replicas[0] == NodeId(2))
                );
                create_one(&mut harness, assigned("mixed", &[(0, &[1, 2])])).unwrap();
            }
        }
        let rejected = create_one(&mut harness, new_topic("t", 1, 1));
        assert_error_code(rejected, ErrorCode::InvalidReplicationFactor);
        let rejected = create_one(&mut harness, assigned("t", &[(0, &[1, 2])]));
        assert_error_code(rejected, ErrorCode::InvalidReplicaAssignment);
    }
}
