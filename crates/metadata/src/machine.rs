//! The metadata state machine: turns an input into records and a reply.
//!
//! Besides the image it only remembers what clients have used of their quotas for changes. It has no timers.

use std::sync::Arc;

use ottla_protocol::BrokerEpoch;
use ottla_statemachine::{Offset, Outbox, StateMachine, Timestamp};
use serde::{Deserialize, Serialize};

use crate::acl::AclEntry;
use crate::image::MetadataImage;
use crate::operations::{
    AdvanceGeneration, AllocateProducerIds, AlterClientQuotas, AlterConfigs, AlterGrowth,
    AlterReassignments, AlterRegistry, AlterScramUsers, AlterStore, BootstrapCluster,
    CompleteReassignment, CreateAcls, CreateClusterSecret, CreateDelegationToken, CreatePartitions,
    CreatePartitionsOutcome, CreateTopicOutcome, CreateTopics, CreationDefaults, DeleteAcls,
    DeleteExpiredTokens, DeleteTopicOutcome, DeleteTopics, DescribeObjectUse,
    ExpireDelegationToken, FenceBroker, ForceLeaders, ImageAtOffset, MetadataError,
    MutationBuckets, MutationGrant, ObjectUse, ProducerIdBlock, QuotaOutcome, RegisterBroker,
    RegistryOutcome, ReplaceLogDirectory, ReportLostReplicas, RevokeDirectories, ScramUserOutcome,
    SetRaftVoter, SetWitnesses, SnapshotStep, TakeMutations, UnregisterBroker, UpdateFeatures,
};
use crate::record::MetadataRecord;
use crate::registry::RegistryError;

#[derive(Debug)]
pub enum MetadataStateMachine {}

/// A request to the metadata state machine. It travels between brokers as JSON: the names of
/// variants and fields are part of the protocol.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum MetadataInput {
    #[serde(rename = "Found")]
    BootstrapCluster(BootstrapCluster),
    RegisterBroker(RegisterBroker),
    /// Fences or unfences a broker.
    FenceBroker(FenceBroker),
    UnregisterBroker(UnregisterBroker),
    AdvanceGeneration(AdvanceGeneration),
    RevokeDirectories(RevokeDirectories),
    ForceLeaders(ForceLeaders),
    /// Makes a broker a voter of the metadata partition, or removes it from the voters.
    #[serde(rename = "ChooseVoter")]
    SetRaftVoter(SetRaftVoter),
    UpdateFeatures(UpdateFeatures),
    CreateTopics(CreateTopics),
    DeleteTopics(DeleteTopics),
    CreatePartitions(CreatePartitions),
    AlterConfigs(AlterConfigs),
    /// Reassigns partitions to other brokers.
    #[serde(rename = "AlterReplicas")]
    AlterReassignments(AlterReassignments),
    /// Ends a reassignment whose target replicas are in place.
    #[serde(rename = "SettleReplicas")]
    CompleteReassignment(CompleteReassignment),
    /// Moves a broker's replicas to its new, empty log directory.
    #[serde(rename = "RenewReplicas")]
    ReplaceLogDirectory(ReplaceLogDirectory),
    ReportLostReplicas(ReportLostReplicas),
    SetWitnesses(SetWitnesses),
    AllocateProducerIds(AllocateProducerIds),
    /// Gives the cluster its secret.
    CreateClusterSecret(CreateClusterSecret),
    /// Sets and deletes passwords.
    AlterScramUsers(AlterScramUsers),
    CreateDelegationToken(CreateDelegationToken),
    /// Changes when a delegation token expires.
    ExpireDelegationToken(ExpireDelegationToken),
    DeleteExpiredTokens(DeleteExpiredTokens),
    CreateAcls(CreateAcls),
    DeleteAcls(DeleteAcls),
    AlterClientQuotas(AlterClientQuotas),
    /// Asks whether a client's quota allows it to create or delete partitions.
    TakeMutations(TakeMutations),
    AlterRegistry(AlterRegistry),
    AlterStore(AlterStore),
    DescribeObjectUse(DescribeObjectUse),
    AlterGrowth(AlterGrowth),
    /// It never travels between brokers.
    #[serde(skip)]
    Snapshot(SnapshotStep),
}

impl MetadataInput {
    /// The same input with these topic defaults.
    #[must_use]
    pub fn with_defaults(mut self, defaults: &Arc<CreationDefaults>) -> MetadataInput {
        let own = match &mut self {
            MetadataInput::CreateTopics(topics) => &mut topics.defaults,
            MetadataInput::CreatePartitions(topics) => &mut topics.defaults,
            MetadataInput::AlterConfigs(configs) => &mut configs.defaults,
            MetadataInput::AlterGrowth(growth) => &mut growth.defaults,
            MetadataInput::AlterStore(AlterStore::RestoreTopic { defaults, .. }) => defaults,
            _ => return self,
        };
        *own = Arc::clone(defaults);
        self
    }
}

/// The reply to the input of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetadataReply {
    /// Whether the cluster has that id now.
    #[serde(rename = "Found")]
    BootstrapCluster(Result<(), MetadataError>),
    /// The broker epoch.
    RegisterBroker(Result<BrokerEpoch, MetadataError>),
    FenceBroker(Result<(), MetadataError>),
    /// An error if the broker was not registered.
    UnregisterBroker(Result<(), MetadataError>),
    AdvanceGeneration(Result<(), MetadataError>),
    RevokeDirectories,
    /// The outcome for each partition, in the order of the request.
    ForceLeaders(Vec<Result<(), MetadataError>>),
    #[serde(rename = "ChooseVoter")]
    SetRaftVoter(Result<(), MetadataError>),
    UpdateFeatures(Result<(), MetadataError>),
    /// The outcome for each topic, in the order of the request.
    CreateTopics(Vec<CreateTopicOutcome>),
    /// The outcome for each topic, in the order of the request.
    DeleteTopics(Vec<DeleteTopicOutcome>),
    /// The outcome for each topic, in the order of the request.
    CreatePartitions(Vec<CreatePartitionsOutcome>),
    /// The outcome for each resource, in the order of the request.
    AlterConfigs(Vec<Result<(), MetadataError>>),
    /// The outcome for each partition, in the order of the request.
    #[serde(rename = "AlterReplicas")]
    AlterReassignments(Vec<Result<(), MetadataError>>),
    /// Recorded, or ignored as outdated.
    #[serde(rename = "SettleReplicas")]
    CompleteReassignment,
    /// How many replicas were moved; the request is repeated until there are none.
    #[serde(rename = "RenewReplicas")]
    ReplaceLogDirectory(Result<usize, MetadataError>),
    ReportLostReplicas(Result<(), MetadataError>),
    SetWitnesses,
    AllocateProducerIds(Result<ProducerIdBlock, MetadataError>),
    /// Whether the cluster has a secret now.
    CreateClusterSecret(Result<(), MetadataError>),
    /// The outcome for each user, ordered by name.
    AlterScramUsers(Vec<ScramUserOutcome>),
    CreateDelegationToken(Result<(), MetadataError>),
    /// When the token expires; `None` if it was deleted.
    ExpireDelegationToken(Result<Option<i64>, MetadataError>),
    DeleteExpiredTokens,
    /// The outcome of each ACL.
    CreateAcls(Vec<Result<(), MetadataError>>),
    /// What each filter has deleted.
    DeleteAcls(Result<Vec<Vec<AclEntry>>, MetadataError>),
    /// The outcome for each entity.
    AlterClientQuotas(Vec<QuotaOutcome>),
    TakeMutations(MutationGrant),
    AlterRegistry(Result<RegistryOutcome, RegistryError>),
    AlterStore(Result<(), MetadataError>),
    DescribeObjectUse(ObjectUse),
    /// Whether the step had an effect.
    AlterGrowth(Result<bool, MetadataError>),
    #[serde(skip)]
    Snapshot(Result<ImageAtOffset, MetadataError>),
}

/// The state machine has no timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MetadataTimerKey {}

impl StateMachine for MetadataStateMachine {
    type State = MetadataImage;
    type VolatileState = MutationBuckets;
    type Input = MetadataInput;
    type Record = MetadataRecord;
    type Reply = MetadataReply;
    type TimerKey = MetadataTimerKey;

    fn start(_: &MetadataImage, _: Timestamp, _: &mut Outbox<Self>) -> MutationBuckets {
        MutationBuckets::default()
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each input")]
    fn step(
        image: &MetadataImage,
        buckets: &mut MutationBuckets,
        now: Timestamp,
        input: MetadataInput,
        out: &mut Outbox<Self>,
    ) {
        let reply = match input {
            MetadataInput::BootstrapCluster(found) => MetadataReply::BootstrapCluster(
                found
                    .decide(image, out.next_offset())
                    .map(|records| out.extend(records)),
            ),
            MetadataInput::RegisterBroker(broker) => {
                let decision = broker.decide(image, out.next_offset());
                MetadataReply::RegisterBroker(decision.map(|(record, epoch)| {
                    out.append(record);
                    epoch
                }))
            }
            MetadataInput::FenceBroker(fence) => {
                MetadataReply::FenceBroker(fence.decide(image).map(|record| out.extend(record)))
            }
            MetadataInput::UnregisterBroker(broker) => MetadataReply::UnregisterBroker(
                broker.decide(image).map(|record| out.append(record)),
            ),
            MetadataInput::AdvanceGeneration(advance) => MetadataReply::AdvanceGeneration(
                advance.decide(image).map(|record| out.extend(record)),
            ),
            MetadataInput::RevokeDirectories(revoke) => {
                out.extend(revoke.decide(image));
                MetadataReply::RevokeDirectories
            }
            MetadataInput::ForceLeaders(force) => {
                let (records, outcomes) = force.decide(image);
                out.extend(records);
                MetadataReply::ForceLeaders(outcomes)
            }
            MetadataInput::SetRaftVoter(choice) => {
                MetadataReply::SetRaftVoter(choice.decide(image).map(|record| out.extend(record)))
            }
            MetadataInput::UpdateFeatures(update) => {
                let decision = update.decide(image);
                MetadataReply::UpdateFeatures(decision.map(|records| out.extend(records)))
            }
            MetadataInput::CreateTopics(topics) => {
                let (records, outcomes) = topics.decide(image, |records| out.fits(records));
                out.extend(records);
                MetadataReply::CreateTopics(outcomes)
            }
            MetadataInput::DeleteTopics(topics) => {
                let (records, outcomes) = topics.decide(image, |records| out.fits(records));
                out.extend(records);
                MetadataReply::DeleteTopics(outcomes)
            }
            MetadataInput::CreatePartitions(topics) => {
                let (records, outcomes) =
                    topics.decide_with_holds(image, now.0, |records| out.fits(records));
                out.extend(records);
                MetadataReply::CreatePartitions(outcomes)
            }
            MetadataInput::AlterGrowth(growth) => {
                let decided = growth.decide(image, now.0, |records| out.fits(records));
                MetadataReply::AlterGrowth(decided.map(|records| {
                    let has_effect = !records.is_empty();
                    out.extend(records);
                    has_effect
                }))
            }
            MetadataInput::AlterConfigs(configs) => {
                let (records, outcomes) = configs.decide(image, |records| out.fits(records));
                out.extend(records);
                MetadataReply::AlterConfigs(outcomes)
            }
            MetadataInput::AlterReassignments(replicas) => {
                let (records, outcomes) = replicas.decide(image, |records| out.fits(records));
                out.extend(records);
                MetadataReply::AlterReassignments(outcomes)
            }
            MetadataInput::CompleteReassignment(settle) => {
                out.extend(settle.decide(image));
                MetadataReply::CompleteReassignment
            }
            MetadataInput::ReplaceLogDirectory(renew) => {
                let decided = renew.decide(image, |records| out.fits(records));
                MetadataReply::ReplaceLogDirectory(decided.map(|records| {
                    let count = records.len();
                    out.extend(records);
                    count
                }))
            }
            MetadataInput::ReportLostReplicas(lost) => {
                out.extend(lost.decide(image));
                MetadataReply::ReportLostReplicas(Ok(()))
            }
            MetadataInput::SetWitnesses(witnesses) => {
                out.extend(witnesses.decide(image));
                MetadataReply::SetWitnesses
            }
            MetadataInput::AllocateProducerIds(request) => {
                MetadataReply::AllocateProducerIds(request.decide(image).map(|(record, block)| {
                    out.append(record);
                    block
                }))
            }
            MetadataInput::CreateClusterSecret(create) => {
                out.extend(create.decide(image));
                MetadataReply::CreateClusterSecret(Ok(()))
            }
            MetadataInput::AlterScramUsers(users) => {
                let (records, outcomes) = users.decide(image, |records| out.fits(records));
                out.extend(records);
                MetadataReply::AlterScramUsers(outcomes)
            }
            MetadataInput::CreateDelegationToken(create) => {
                let decided = create.decide(image, |records| out.fits(records));
                MetadataReply::CreateDelegationToken(decided.map(|records| out.extend(records)))
            }
            MetadataInput::ExpireDelegationToken(expire) => MetadataReply::ExpireDelegationToken(
                expire.decide(image).map(|(record, expires_ms)| {
                    out.append(record);
                    expires_ms
                }),
            ),
            MetadataInput::DeleteExpiredTokens(delete) => {
                out.extend(delete.decide(image));
                MetadataReply::DeleteExpiredTokens
            }
            MetadataInput::CreateAcls(create) => {
                let (records, outcomes) = create.decide(image, |records| out.fits(records));
                out.extend(records);
                MetadataReply::CreateAcls(outcomes)
            }
            MetadataInput::DeleteAcls(delete) => {
                let (records, outcomes) = delete.decide(image, |records| out.fits(records));
                out.extend(records);
                MetadataReply::DeleteAcls(outcomes)
            }
            MetadataInput::AlterClientQuotas(alter) => {
                let (records, outcomes) = alter.decide(image, |records| out.fits(records));
                out.extend(records);
                MetadataReply::AlterClientQuotas(outcomes)
            }
            MetadataInput::AlterStore(alter) => {
                let decided = alter.decide(image, |records| out.fits(records));
                MetadataReply::AlterStore(decided.map(|records| out.extend(records)))
            }
            MetadataInput::DescribeObjectUse(question) => {
                MetadataReply::DescribeObjectUse(question.decide(image))
            }
            MetadataInput::TakeMutations(take) => {
                MetadataReply::TakeMutations(take.decide(image, buckets, now))
            }
            MetadataInput::AlterRegistry(alter) => {
                let decided = alter.decide(image, |records| out.fits(records));
                MetadataReply::AlterRegistry(decided.map(|(records, outcome)| {
                    out.extend(records);
                    outcome
                }))
            }
            MetadataInput::Snapshot(step) => {
                let decided = step.decide(image, |records| out.fits(records));
                MetadataReply::Snapshot(decided.map(|records| {
                    let (offset, image) = (out.next_offset(), Arc::new(image.clone()));
                    out.extend(records);
                    ImageAtOffset { offset, image }
                }))
            }
        };
        out.reply(reply);
    }

    fn apply(image: &mut MetadataImage, _: Offset, record: &MetadataRecord) {
        image.apply(record);
    }

    fn size_bytes(record: &MetadataRecord) -> usize {
        record.size_bytes_max()
    }
}
