//! What a broker may assume about the others and about its own leadership.

use ottla_platform::net::{Listener, connect};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};

use super::*;
use crate::transport::{Channel, PeerError, PeerRequestKind};

/// Listens in front of the broker at that port, and lets only data connections through to it.
async fn only_data_to(port: u16) -> u16 {
    /// Length of the first frame up to its channel: 4 bytes of size, 8 of magic number, 1 of the channel.
    const FIRST_FRAME_START_LEN: usize = 13;
    const DATA_LANE: u8 = 0;
    let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
    let detour = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut from, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut beginning = [0; FIRST_FRAME_START_LEN];
                from.read_exact(&mut beginning).await?;
                if beginning[FIRST_FRAME_START_LEN - 1] == DATA_LANE {
                    let mut to = connect("127.0.0.1", port).await?;
                    to.write_all(&beginning).await?;
                    copy_bidirectional(&mut from, &mut to).await?;
                }
                std::io::Result::Ok(())
            });
        }
    });
    detour
}

#[tokio::test]
async fn a_data_connection_is_closed_if_no_heartbeats_get_through() {
    let harness = ClusterHarness::start(0).await;
    let mut peers = harness.peers();
    // The third broker would be a relay.
    peers.truncate(2);
    peers[1].port = only_data_to(harness.ports[&2]).await;
    let cluster = &harness.nodes[&1].cluster;
    cluster.set_peers(peers);
    let link = cluster
        .endpoint()
        .connection(NodeId(2), Channel::Data(0))
        .unwrap();
    let mut stands = link.watch();
    for wanted in [true, false] {
        let changed = stands.wait_for(|remote| remote.is_some() == wanted);
        let changed = tokio::time::timeout(DEADLINE, changed).await;
        assert!(changed.is_ok(), "it should stand: {wanted}");
    }
}

/// The broker that leads the first group, with its id.
async fn leader(harness: &ClusterHarness) -> (&i32, &TestBroker) {
    let leads = |it: &(&i32, &TestBroker)| it.1.partitions[&1].is_leader();
    until("somebody leads", || harness.nodes.iter().find(leads)).await
}

/// Replicas that are asked to vote for its successor do so at once, in spite of the lease.
#[tokio::test]
async fn a_leader_has_no_valid_lease_during_a_leadership_transfer() {
    let harness = ClusterHarness::start(1).await;
    let (_, leader) = leader(&harness).await;
    let partition = &leader.partitions[&1];
    let before = partition.now();
    assert!(partition.confirm_leadership_at(before).await && partition.was_leader_at(before));
    partition.state.leadership.start_transfer();
    assert!(!partition.was_leader_at(before) && !partition.confirm_leadership().await);
}

/// While a machine is suspended, others may have elected another leader.
#[tokio::test]
async fn a_leader_whose_machine_was_suspended_renews_its_lease_first() {
    let harness = ClusterHarness::start(1).await;
    let (id, leader) = leader(&harness).await;
    let partition = &leader.partitions[&1];
    assert!(partition.confirm_leadership().await);
    harness.clocks[id].suspend(Duration::from_secs(60));
    assert!(!partition.is_leader_with_lease());
    assert!(partition.confirm_leadership().await);
}

/// A leader may still rely on a lease that a replica granted before its restart.
#[tokio::test]
async fn a_restarted_replica_does_not_vote_until_old_leases_have_expired() {
    let mut harness = ClusterHarness::start(1).await;
    let follower = || {
        let partition = |id: &&i32| &harness.nodes[*id].partitions[&1];
        let led = ALL.iter().any(|id| partition(&id).is_leader());
        let mut ids = ALL.iter();
        led.then(|| ids.find(|id| !partition(id).is_leader()).copied())?
    };
    let id = until("somebody leads", follower).await;
    harness.stop(id).await;
    harness.clocks[&id].freeze();
    harness.restart(id).await;
    let partition = harness.nodes[&id].partitions[&1].clone();
    // A vote of an old term, an empty log, and whether it is a leadership transfer.
    let ask = |hands_over: u8| {
        let body = [&[0, 0, 0, 1, 0, 0, 0, 9, 0, 0][..], &[hands_over]].concat();
        crate::raft_rpc::handle_raft_request(partition.clone(), PeerRequestKind::Vote, body.into())
            .expect("it is Raft's")
    };
    assert_eq!(ask(0).await.unwrap_err(), PeerError::LeaderAlive);
    assert!(ask(1).await.is_ok());
    harness.clocks[&id].suspend(Duration::from_secs(1));
    assert!(ask(0).await.is_ok());
}

#[tokio::test]
async fn a_write_needs_no_lease_and_does_not_prove_leadership_unless_it_is_acknowledged() {
    let harness = ClusterHarness::start(1).await;
    let (id, leader) = leader(&harness).await;
    let partition = &leader.partitions[&1];
    harness.produce(1, "first").await;
    harness.frames(1).await;
    // The followers keep running, but their replicas answer nothing any more.
    for (_, follower) in harness.nodes.iter().filter(|it| it.0 != id) {
        follower.cluster.remove_group(1);
    }
    wait_until_lease_expires(partition).await;
    let before = partition.log().state().next_index;
    let _unanswered = partition.propose(batch("admitted"), None);
    let is_appended = || (partition.log().state().next_index > before).then_some(());
    until("the proposal is appended", is_appended).await;
    assert!(!partition.is_leader_with_lease() && !partition.confirm_leadership().await);
}
