//! What replicas remember of transactions.

use ottla_protocol::ProducerEpoch;
use ottla_protocol::records::{EndTransactionMarker, ProducerStamp};

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_that_nobody_reads_forget_completed_transactions() {
    let harness = ClusterHarness::start(1).await;
    let first = harness.produce(1, "before").await + 1;
    let (producer_id, producer_epoch) = (7, ProducerEpoch(0));
    let mut records = BatchBuilder::new(Compression::None).with_producer(ProducerStamp {
        producer_id,
        producer_epoch,
        base_sequence: 0,
        transactional: true,
    });
    records.push(0, None, Some(b"inside"), &[]);
    let marker = EndTransactionMarker {
        commits: true,
        coordinator_epoch: LeaderEpoch(0),
    };
    for batch in [
        records.build().unwrap(),
        marker.batch(producer_id, producer_epoch, 0),
    ] {
        harness
            .append(1, || CheckedBatch::trusted(batch.clone()))
            .await;
    }
    // This high watermark does not include the marker, so asking with it makes no log forget the transaction.
    let before_marker = Offset(first + 1);
    let deadline = Instant::now() + DEADLINE;
    for node in harness.nodes.values() {
        while node.partitions[&1].log().last_stable_offset(before_marker) < before_marker {
            assert!(Instant::now() < deadline, "a replica keeps the transaction");
            harness.produce(1, "after").await;
        }
    }
}
