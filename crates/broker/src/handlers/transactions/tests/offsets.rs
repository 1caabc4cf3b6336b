//! Offsets that are committed in a transaction.

use ottla_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use ottla_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ottla_protocol::messages::{
    AddOffsetsToTxnRequest, FindCoordinatorRequest, OffsetFetchRequest, TxnOffsetCommitRequest,
    offset_fetch_request,
};
use tokio::time::{Duration, Instant, sleep};

use super::support::{ClientLevel, TransactionalWriter, node_with_topic};
use crate::node::testing::{TEST_TIMEOUT, TestClient, TestNode, error_name, text, topic_name};

async fn node_with_group() -> (TestNode, TestClient) {
    let (node, mut client) = node_with_topic().await;
    let find = FindCoordinatorRequest::default().with_coordinator_keys(vec![text("g")]);
    let found = client.request(4, &find).await;
    assert_eq!(found.coordinators[0].error_code, 0, "{found:?}");
    (node, client)
}

impl TransactionalWriter {
    /// Commits an offset of partition 0 for group "g".
    async fn commit_offset(&mut self, offset: i64) -> &'static str {
        if self.level == ClientLevel::One {
            let added = self.add_offsets().await;
            if added != "NONE" {
                return added;
            }
        }
        self.commit_offset_unadded(offset, -1, "").await
    }

    async fn add_offsets(&mut self) -> &'static str {
        let request = AddOffsetsToTxnRequest::default()
            .with_transactional_id(text(self.transactional_id).into())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_group_id(text("g").into());
        let deadline = Instant::now() + TEST_TIMEOUT;
        loop {
            let response = error_name(self.client.request(3, &request).await.error_code);
            if response != "CONCURRENT_TRANSACTIONS" || Instant::now() > deadline {
                return response;
            }
            sleep(Duration::from_millis(10)).await;
        }
    }

    async fn commit_offset_unadded(
        &mut self,
        offset: i64,
        generation: i32,
        member_id: &str,
    ) -> &'static str {
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_committed_offset(offset)
            .with_committed_leader_epoch(-1);
        let request = TxnOffsetCommitRequest {
            transactional_id: text(self.transactional_id).into(),
            group_id: text("g").into(),
            producer_id: self.id.into(),
            producer_epoch: self.epoch,
            generation_id_or_member_epoch: generation,
            member_id: text(member_id),
            topics: vec![TxnOffsetCommitRequestTopic {
                name: topic_name("t"),
                partitions: vec![partition],
                ..TxnOffsetCommitRequestTopic::default()
            }],
            ..TxnOffsetCommitRequest::default()
        };
        let version = match self.level {
            ClientLevel::One => 4,
            ClientLevel::Two => 5,
        };
        let deadline = Instant::now() + TEST_TIMEOUT;
        loop {
            let response = self.client.request(version, &request).await;
            let response = error_name(response.topics[0].partitions[0].error_code);
            if response != "CONCURRENT_TRANSACTIONS" || Instant::now() > deadline {
                return response;
            }
        }
    }
}

/// The committed offset of group "g" for partition 0, with the error.
async fn fetch(client: &mut TestClient, require_stable: bool) -> (&'static str, i64) {
    let topic = OffsetFetchRequestTopics::default()
        .with_name(topic_name("t"))
        .with_partition_indexes(vec![0]);
    let group = OffsetFetchRequestGroup::default()
        .with_group_id(text("g").into())
        .with_topics(Some(vec![topic]));
    let request = offset_fetch_request::OffsetFetchRequest::default()
        .with_groups(vec![group])
        .with_require_stable(require_stable);
    let response = client.request(8, &OffsetFetchRequest(request)).await;
    let response = &response.groups[0].topics[0].partitions[0];
    (error_name(response.error_code), response.committed_offset)
}

/// Like [`fetch`], once the transaction's marker has been written.
async fn fetch_stable(client: &mut TestClient) -> (&'static str, i64) {
    let deadline = Instant::now() + TEST_TIMEOUT;
    loop {
        let response = fetch(client, true).await;
        if response.0 != "UNSTABLE_OFFSET_COMMIT" || Instant::now() > deadline {
            return response;
        }
        sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn offsets_become_visible_when_their_transaction_is_committed() {
    for level in ClientLevel::BOTH {
        let (node, mut client) = node_with_group().await;
        let mut writer = TransactionalWriter::begin(&node, level, "tx").await;
        assert_eq!(writer.commit_offset(5).await, "NONE", "{level:?}");
        assert_eq!(
            fetch(&mut client, true).await,
            ("UNSTABLE_OFFSET_COMMIT", -1)
        );
        assert_eq!(fetch(&mut client, false).await, ("NONE", -1));
        assert_eq!(writer.end(true).await, "NONE");
        assert_eq!(fetch_stable(&mut client).await, ("NONE", 5));
        assert_eq!(writer.commit_offset(9).await, "NONE");
        assert_eq!(writer.end(false).await, "NONE");
        assert_eq!(fetch_stable(&mut client).await, ("NONE", 5));
    }
}

#[tokio::test]
async fn offsets_of_an_open_transaction_survive_a_restart() {
    for level in ClientLevel::BOTH {
        let (node, _) = node_with_group().await;
        let mut writer = TransactionalWriter::begin(&node, level, "tx").await;
        assert_eq!(writer.commit_offset(5).await, "NONE");
        let node = node.restart().await;
        let mut client = node.client().await;
        writer.client = node.client().await;
        assert_eq!(
            fetch(&mut client, true).await,
            ("UNSTABLE_OFFSET_COMMIT", -1)
        );
        if level == ClientLevel::One {
            // The new coordinator cannot tell this request from a delayed one.
            assert_eq!(writer.end(true).await, "CONCURRENT_TRANSACTIONS");
        }
        assert_eq!(writer.end(true).await, "NONE", "{level:?}");
        assert_eq!(fetch_stable(&mut client).await, ("NONE", 5));
    }
}

#[tokio::test]
async fn offset_commits_of_non_members_are_rejected() {
    let (node, _) = node_with_group().await;
    let mut writer = TransactionalWriter::begin(&node, ClientLevel::Two, "tx").await;
    let response = writer.commit_offset_unadded(5, 3, "somebody").await;
    assert_eq!(response, "ILLEGAL_GENERATION");
    assert_eq!(writer.end(false).await, "NONE");
}

#[tokio::test]
async fn offset_commits_of_a_group_that_was_not_added_are_rejected() {
    let (node, mut client) = node_with_group().await;
    let mut writer = TransactionalWriter::begin(&node, ClientLevel::One, "tx").await;
    let response = writer.commit_offset_unadded(5, -1, "").await;
    assert_eq!(response, "TRANSACTION_ABORTABLE");
    assert_eq!(fetch(&mut client, true).await, ("NONE", -1));
}

/// Clients look for a group's coordinator only after they have added its offsets.
#[tokio::test]
async fn adding_offsets_creates_the_offsets_topic() {
    let (node, _) = node_with_topic().await;
    let mut writer = TransactionalWriter::begin(&node, ClientLevel::One, "tx").await;
    assert_eq!(writer.add_offsets().await, "NONE");
    assert_eq!(writer.end(true).await, "NONE");
}
