use ottla_protocol::LeaderEpoch;
use ottla_protocol::generation::GenerationHistory;

use super::*;
use crate::machine::{MetadataInput, MetadataReply};
use crate::operations::{
    AdvanceGeneration, BootstrapCluster, CompleteReassignment, RegisterBroker, ReplaceLogDirectory,
};
use crate::testing::{
    CLUSTER, MetadataHarness, cluster, create, create_topics, directory, new_topic, registration,
};

/// Three brokers, and a topic with one partition.
fn with_topic(replicas: i16) -> (MetadataHarness, TopicId) {
    let (mut harness, topic) = (cluster(3), new_topic("t", 1, replicas));
    let id = topic.id;
    create_topics(&mut harness, create(vec![topic]));
    (harness, id)
}

fn revoke(harness: &mut MetadataHarness, brokers: &[i32]) {
    harness.execute(MetadataInput::RevokeDirectories(RevokeDirectories {
        directories: brokers.iter().copied().map(directory).collect(),
        skips_ids: true,
    }));
}

fn force(
    harness: &mut MetadataHarness,
    topic_id: TopicId,
    node: i32,
    last_index: Option<u64>,
) -> Result<(), MetadataError> {
    let chosen = ChosenLeader {
        topic_id,
        partition: 0,
        leader: ForcedLeader {
            node: NodeId(node),
            term: LeaderEpoch(1001),
            last_entry: last_index.map(|index| (LeaderEpoch(1), index)),
        },
        surveyed: Vec::from_iter(last_index.map(|_| (NodeId(node), directory(node)))),
        continuation: None,
    };
    let partitions = vec![chosen];
    match harness.execute(MetadataInput::ForceLeaders(ForceLeaders { partitions })) {
        MetadataReply::ForceLeaders(mut outcomes) => outcomes.remove(0),
        other => panic!("{other:?}"),
    }
}

fn register(
    harness: &mut MetadataHarness,
    broker: RegisterBroker,
) -> Result<BrokerEpoch, MetadataError> {
    match harness.execute(MetadataInput::RegisterBroker(broker)) {
        MetadataReply::RegisterBroker(result) => result,
        other => panic!("{other:?}"),
    }
}

/// A new process of broker 1 proposes a generation and registers.
fn restart(
    harness: &mut MetadataHarness,
    history: &mut GenerationHistory,
    process: u64,
) -> Result<BrokerEpoch, MetadataError> {
    history.propose(process);
    let broker = RegisterBroker {
        cluster_id: harness.state().cluster_id().unwrap().to_owned(),
        incarnation_id: Uuid::from_u128(process.into()),
        generations: Some(history.clone()),
        ..registration(1)
    };
    let epoch = register(harness, broker)?;
    history.confirm(history.proposal().unwrap());
    Ok(epoch)
}

#[test]
fn an_old_copy_cannot_register_however_often_it_starts() {
    let (mut harness, mut original) = (cluster(3), GenerationHistory::default());
    let broker_epoch = restart(&mut harness, &mut original, 1).unwrap();
    let mut copy = original.clone();
    original.propose(2);
    let advance = MetadataInput::AdvanceGeneration(AdvanceGeneration {
        broker: NodeId(1),
        broker_epoch,
        generations: original.clone(),
    });
    assert_eq!(
        harness.execute(advance),
        MetadataReply::AdvanceGeneration(Ok(()))
    );
    for process in 10..13 {
        let rejected = restart(&mut harness, &mut copy, process).unwrap_err();
        assert_eq!(rejected.code, ErrorCode::StaleBrokerEpoch);
    }
    // The original has crashed before it confirmed its proposal.
    restart(&mut harness, &mut original, 3).unwrap();
}

#[test]
fn the_only_broker_of_a_cluster_may_be_a_copy() {
    let (mut harness, mut original) = (cluster(1), GenerationHistory::default());
    restart(&mut harness, &mut original, 1).unwrap();
    restart(&mut harness, &mut GenerationHistory::default(), 2).unwrap();
}

#[test]
fn a_copied_cluster_gets_its_id_and_forgets_the_original_brokers() {
    let mut harness = cluster(3);
    restart(&mut harness, &mut GenerationHistory::default(), 1).unwrap();
    let rename = MetadataInput::BootstrapCluster(BootstrapCluster {
        cluster_id: "drill".into(),
        features: Vec::new(),
        user: None,
        copied_from: Some(CLUSTER.into()),
    });
    let done = MetadataReply::BootstrapCluster(Ok(()));
    assert_eq!(harness.execute(rename.clone()), done);
    assert!(harness.state().brokers().all(|it| it.fenced));
    restart(&mut harness, &mut GenerationHistory::default(), 2).unwrap();
    assert_eq!(harness.execute(rename), done);
    let image = harness.state();
    assert_eq!(image.cluster_id(), Some("drill"));
    let own = image.brokers().filter(|it| !image.is_from_original(it));
    let own: Vec<_> = own.map(|it| (it.id, it.fenced)).collect();
    assert_eq!(own, [(NodeId(1), false)]);
}

#[test]
fn a_revoked_directory_never_registers_again_and_ids_are_skipped_once() {
    let mut harness = cluster(3);
    revoke(&mut harness, &[2, 3]);
    revoke(&mut harness, &[2, 3]);
    assert_eq!(harness.state().next_producer_id(), PRODUCER_IDS_SKIPPED);
    assert!(harness.state().broker(NodeId(2)).unwrap().fenced);
    let rejected = register(&mut harness, registration(2)).unwrap_err();
    assert_eq!(rejected.code, ErrorCode::InvalidRegistration);
}

#[test]
fn a_leader_is_not_forced_past_a_replica_that_is_in_service() {
    let (mut harness, id) = with_topic(3);
    revoke(&mut harness, &[3]);
    let rejected = force(&mut harness, id, 1, Some(5)).unwrap_err();
    assert!(rejected.to_string().contains("broker 2 is in service"));
    revoke(&mut harness, &[2]);
    force(&mut harness, id, 1, Some(5)).unwrap();
    let repeated = force(&mut harness, id, 1, Some(5)).unwrap_err();
    assert!(repeated.to_string().contains("has just been chosen"));
}

#[test]
fn the_decision_ends_when_all_replicas_have_caught_up() {
    let (mut harness, topic_id) = with_topic(3);
    revoke(&mut harness, &[2, 3]);
    force(&mut harness, topic_id, 1, Some(5)).unwrap();
    assert_eq!(harness.state().moving().count(), 1);
    let members = harness
        .state()
        .partition(topic_id, 0)
        .unwrap()
        .target_voters();
    for (leader_epoch, moving) in [(1, 1), (1002, 0)] {
        harness.execute(MetadataInput::CompleteReassignment(CompleteReassignment {
            topic_id,
            partition: 0,
            members: members.clone(),
            leader_epoch: LeaderEpoch(leader_epoch),
        }));
        assert_eq!(harness.state().moving().count(), moving);
    }
}

#[test]
fn an_empty_replacement_of_the_chosen_replica_is_not_the_leader() {
    let (mut harness, id) = with_topic(3);
    revoke(&mut harness, &[2, 3]);
    force(&mut harness, id, 1, Some(5)).unwrap();
    revoke(&mut harness, &[1]);
    let emptied = RegisterBroker {
        incarnation_id: Uuid::from_u128(7),
        directories: vec![directory(77)],
        ..registration(1)
    };
    let broker_epoch = register(&mut harness, emptied).unwrap();
    harness.execute(MetadataInput::ReplaceLogDirectory(ReplaceLogDirectory {
        broker: NodeId(1),
        broker_epoch,
    }));
    let partition = harness.state().partition(id, 0).unwrap();
    assert_eq!(partition.forced_leader.as_ref().unwrap().node, NodeId::NONE);
}

#[test]
fn a_partition_without_a_replica_starts_empty_on_a_survivor() {
    let (mut harness, id) = with_topic(1);
    let lost = harness.state().partition(id, 0).unwrap().replicas[0].0;
    let survivor = lost % 3 + 1;
    revoke(&mut harness, &[lost]);
    force(&mut harness, id, survivor, None).unwrap();
    let members: Vec<_> = harness
        .state()
        .partition(id, 0)
        .unwrap()
        .members()
        .collect();
    assert_eq!(members, [(NodeId(survivor), directory(survivor))]);
}

#[test]
fn a_new_topic_gets_no_replicas_on_lost_brokers() {
    let mut harness = cluster(3);
    revoke(&mut harness, &[2, 3]);
    let topics = vec![new_topic("default", 1, -1), new_topic("three", 1, 3)];
    create_topics(&mut harness, create(topics));
    let image = harness.state();
    let partition = image.topic("default").unwrap().partition(0).unwrap();
    assert_eq!(partition.replicas, [NodeId(1)]);
    assert!(partition.auto_replication_factor);
    assert!(image.topic("three").is_none());
}
