//! Which records a consumer gets, also when others misbehave.

use std::time::Duration;

use ottla_share::partition::AcknowledgeType::{Accept, Release};

use super::support::{GROUP, TestQueue};
use crate::handlers::transactions::tests::support::{ClientLevel, TransactionalWriter};
use crate::node::testing::error_name;

const ACQUIRED: &str = r#"ottla_share_records{group="g",state="acquired"}"#;
const WAITING: &str = r#"ottla_share_records{group="g",state="waiting"}"#;
const OPEN_BREAKERS: &str = r#"ottla_share_open_breakers{group="g"}"#;

#[tokio::test]
async fn a_consumer_that_never_answers_holds_only_its_records_until_their_locks_expire() {
    let mut queue = TestQueue::start(&[], &[("share.record.lock.duration.ms", "1000")]).await;
    let (mut silent, mut other) = (queue.worker("silent").await, queue.worker("other").await);
    queue.produce(&["a"]).await;
    assert_eq!(silent.fetch().await, [(0, 1)]);
    queue
        .configure((GROUP, "g"), &[("share.record.lock.duration.ms", "60000")])
        .await;
    assert_eq!(other.fetch().await, [(0, 2)]);
    assert_eq!(
        silent.try_acknowledge(&[0], Accept).await,
        "INVALID_RECORD_STATE"
    );
    queue.wait_for_metric(ACQUIRED, |it| it == 1.0).await;
    other.acknowledge(&[0], Accept).await;
    for result in ["accepted", "expired"] {
        let series = format!(r#"ottla_share_deliveries_total{{group="g",result="{result}"}}"#);
        queue.wait_for_metric(&series, |it| it == 1.0).await;
    }
    queue.wait_for_progress((1, 0)).await;
}

#[tokio::test]
async fn a_record_that_kills_its_consumers_takes_no_other_of_its_batch_along() {
    const POISON: i64 = 5;
    let mut queue = TestQueue::start(&[], &[]).await;
    queue.produce(&["job"; 16]).await;
    let (mut accepted, mut deaths) = (Vec::new(), 0);
    while accepted.len() < 15 || deaths < 5 {
        let mut worker = queue.worker("a").await;
        let offsets: Vec<_> = worker.fetch().await.into_iter().map(|it| it.0).collect();
        if offsets.contains(&POISON) {
            deaths += 1;
        } else {
            worker.acknowledge(&offsets, Accept).await;
            accepted.extend(offsets);
        }
        drop(worker);
        queue
            .wait_for_metric("ottla_share_sessions", |it| it == 0.0)
            .await;
    }
    assert_eq!((accepted.len(), deaths), (15, 5));
    queue.wait_for_progress((16, 0)).await;
}

#[tokio::test]
async fn a_record_in_its_backoff_holds_up_no_other_and_is_counted_as_lag() {
    let mut queue = TestQueue::start(&[], &[("ottla.share.backoff.ms", "200000")]).await;
    let mut worker = queue.worker("a").await;
    queue.produce(&["a"]).await;
    assert_eq!(worker.fetch().await, [(0, 1)]);
    worker.acknowledge(&[0], Release).await;
    // More than the 2,000 offsets at which a partition of Kafka's stalls.
    for first in (1..2_500).step_by(500) {
        queue.produce(&["job"; 500]).await;
        let offsets: Vec<_> = worker.fetch().await.into_iter().map(|it| it.0).collect();
        assert_eq!(offsets, Vec::from_iter(first..first + 500));
        worker.acknowledge(&offsets, Accept).await;
    }
    queue.wait_for_metric(WAITING, |it| it == 1.0).await;
    queue
        .wait_for_metric(
            r#"ottla_group_lag_records{group="g",topic="t",partition="0"}"#,
            |it| it == 1.0,
        )
        .await;
    queue
        .wait_for_metric(
            r#"ottla_group_lag_seconds{group="g",topic="t",partition="0"}"#,
            |it| it > 0.0,
        )
        .await;

    let mut queue = queue.restart().await;
    queue.wait_for_progress((0, 1)).await;
    queue.worker("a").await.assert_gets_nothing().await;
}

#[tokio::test]
async fn a_key_waits_for_its_earlier_record_also_after_a_restart() {
    let mut queue = TestQueue::start(&[], &[("ottla.share.order", "key")]).await;
    queue.produce(&["a:1", "a:2", "b:1", "b:2", "no key"]).await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await, [(0, 1), (2, 1), (4, 1)]);
    worker.acknowledge(&[2, 4], Accept).await;
    assert_eq!(worker.fetch().await, [(3, 1)]);
    worker.acknowledge(&[3], Accept).await;
    worker.acknowledge(&[0], Release).await;

    let queue = queue.restart().await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await, [(0, 2)]);
    worker.assert_gets_nothing().await;
    worker.acknowledge(&[0], Accept).await;
    assert_eq!(worker.fetch().await, [(1, 1)]);
}

#[tokio::test]
async fn an_outage_opens_the_breaker_and_gives_up_nothing() {
    let configs = [
        ("ottla.share.breaker.percent", "90"),
        ("ottla.share.breaker.open.ms", "100"),
        ("share.delivery.count.limit", "2"),
    ];
    let mut queue = TestQueue::start(&[], &configs).await;
    queue.produce(&["job"; 60]).await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await.len(), 60);
    worker.acknowledge(&Vec::from_iter(0..60), Release).await;
    queue.wait_for_metric(OPEN_BREAKERS, |it| it == 1.0).await;
    for kind in [Release, Release, Release, Accept] {
        let trial = worker.fetch().await;
        assert_eq!(trial.len(), 1);
        worker.acknowledge(&[trial[0].0], kind).await;
    }
    queue.wait_for_metric(OPEN_BREAKERS, |it| it == 0.0).await;
    assert_eq!(worker.fetch().await.len(), 59);
}

#[tokio::test]
async fn read_committed_skips_aborted_records_and_waits_for_open_transactions() {
    let mut queue = TestQueue::start(&[], &[("share.isolation.level", "read_committed")]).await;
    let mut writer = TransactionalWriter::begin(&queue.node, ClientLevel::One, "writer").await;
    let mut worker = queue.worker("a").await;
    assert_eq!(writer.write(0, &["aborted", "aborted"]).await, "NONE");
    assert_eq!(writer.end(false).await, "NONE");
    assert_eq!(writer.write(0, &["committed"]).await, "NONE");
    worker.assert_gets_nothing().await;
    assert_eq!(writer.end(true).await, "NONE");
    assert_eq!(worker.fetch().await, [(3, 1)]);
    worker.acknowledge(&[3], Accept).await;
    worker.assert_gets_nothing().await;
    queue.wait_for_progress((5, 0)).await;
}

#[tokio::test]
async fn a_session_above_the_limit_is_refused_until_another_ends() {
    let queue = TestQueue::start(
        &["group.share.max.share.sessions=1", "group.share.max.size=1"],
        &[],
    )
    .await;
    let (mut first, mut second) = (queue.worker("a").await, queue.worker("b").await);
    first.assert_gets_nothing().await;
    let response = second.try_fetch(1, Duration::ZERO).await;
    assert_eq!(
        error_name(response.error_code),
        "SHARE_SESSION_LIMIT_REACHED"
    );
    drop(first);
    queue
        .wait_for_metric("ottla_share_sessions", |it| it == 0.0)
        .await;
    second.assert_gets_nothing().await;
}
