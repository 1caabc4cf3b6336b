//! Brokers whose round trip is longer than a lease, and than the initial timeout of heartbeats.

use futures::future::{join_all, try_join};
use ottla_platform::net::connect;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::sync::mpsc;
use tokio::time::sleep_until;

use super::*;

const ROUND_TRIP: Duration = Duration::from_millis(600);

/// Copies bytes, each half a round trip after it has arrived.
async fn copy_late(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
) -> std::io::Result<()> {
    let (sender, mut receiver) = mpsc::channel(1_024);
    let reading = async move {
        let mut buffer = vec![0; 16 << 10];
        while let Ok(count @ 1..) = from.read(&mut buffer).await {
            let due = Instant::now() + ROUND_TRIP / 2;
            let _ = sender.send((due, buffer[..count].to_vec())).await;
        }
        Ok(())
    };
    let writing = async move {
        while let Some((due, bytes)) = receiver.recv().await {
            sleep_until(due).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    try_join(reading, writing).await.map(drop)
}

/// Listens in front of the broker at that port, and delays both directions.
async fn slow_relay_to(port: u16) -> u16 {
    let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
    let relay = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            tokio::spawn(async move {
                let (near, far) = (split(near), split(connect("127.0.0.1", port).await?));
                try_join(copy_late(near.0, far.1), copy_late(far.0, near.1)).await
            });
        }
    });
    relay
}

#[tokio::test]
async fn a_slow_network_elects_a_leader_that_takes_writes_and_confirms_reads_without_a_lease() {
    let mut harness = ClusterHarness::start(0).await;
    let mut peers = harness.peers();
    for peer in &mut peers {
        peer.port = slow_relay_to(peer.port).await;
    }
    for id in ALL {
        harness.nodes[&id].cluster.set_peers(peers.clone());
    }
    for id in ALL {
        harness.open(id, harness.spec(1)).await;
    }
    let leader = harness.leader(1).await;
    let partition = harness.nodes[&leader].partitions[&1].clone();
    let epoch = partition.leader_epoch();

    // The followers never have the whole log, and reads keep the heartbeats busy.
    let requests = (0..8).map(async |number| {
        sleep(ROUND_TRIP / 3 * number).await;
        let written = partition.propose(batch("record"), None);
        assert!(partition.confirm_leadership().await);
        assert!(
            !partition.is_leader_with_lease(),
            "no follower has promised so much"
        );
        written.await.unwrap().base_offset.0
    });
    assert_eq!(join_all(requests).await, Vec::from_iter(0..8));
    assert_eq!(partition.leader_epoch(), epoch);

    // Heartbeats that are answered locally confirm nothing.
    for (_, follower) in harness.nodes.iter().filter(|it| *it.0 != leader) {
        follower.cluster.remove_group(1);
    }
    assert!(!partition.confirm_leadership().await);
}
