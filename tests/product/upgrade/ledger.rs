//! A topic with transactions: one that was committed, one that was aborted, and one that was open
//! when the broker ended.

use ottla_client::{Client, IsolationLevel};
use ottla_tests::client::create_topic;
use ottla_tests::transactional::TestTransactionalProducer;

use crate::product::upgrade::contents::read;

const TOPIC: &str = "ledger";

pub(crate) async fn fill(client: &Client) {
    create_topic(client, TOPIC, 1, &[]).await;
    for (id, end) in [
        ("paid", Some(true)),
        ("refused", Some(false)),
        ("open", None),
    ] {
        let mut producer = TestTransactionalProducer::begin(client, id, TOPIC, 0).await;
        producer.write(1, id.as_bytes()).await;
        if let Some(commits) = end {
            producer.end(commits).await;
        }
    }
}

/// Checks that committed records are visible and aborted ones are not. The open transaction is
/// aborted by a new producer with the same transactional id.
pub(crate) async fn check(client: &Client) {
    TestTransactionalProducer::begin(client, "open", TOPIC, 0).await;
    let all = read(client, TOPIC, 0, IsolationLevel::ReadUncommitted).await;
    let all: Vec<_> = all.iter().map(|it| it.value.as_deref()).collect();
    assert_eq!(all, [Some(&b"paid"[..]), Some(b"refused"), Some(b"open")]);
    let committed = read(client, TOPIC, 0, IsolationLevel::ReadCommitted).await;
    let committed: Vec<_> = committed.iter().map(|it| it.value.as_deref()).collect();
    assert_eq!(committed, [Some(&b"paid"[..])]);
}

/// Checks that a backup has brought back the committed record and no other.
pub(crate) async fn check_restored(client: &Client) {
    let all = read(client, TOPIC, 0, IsolationLevel::ReadUncommitted).await;
    let all: Vec<_> = all.iter().map(|it| it.value.as_deref()).collect();
    assert_eq!(all, [Some(&b"paid"[..])]);
}
