//! Dead letters, also when their topic is missing, too small or closed to them.

use ottla_share::dead_letter::{CAUSE, DELIVERY_COUNT, OFFSET, REASON};
use ottla_share::partition::AcknowledgeType::{Accept, Reject, Release};

use super::support::{GROUP, TOPIC, TestQueue};

const ENABLE: &str = "errors.deadletterqueue.group.enable";
const FAILURES: &str = "ottla_share_dead_letter_failures_total";
const ARCHIVING: &str = r#"ottla_share_records{group="g",state="archiving"}"#;
const CONFIGS: &[(&str, &str)] = &[
    ("errors.deadletterqueue.topic.name", "dlq.t"),
    ("errors.deadletterqueue.copy.record.enable", "true"),
    ("share.delivery.count.limit", "2"),
];

async fn with_letters_to(topic_configs: &[(&str, &str)]) -> TestQueue {
    let mut queue = TestQueue::start(&[], &[]).await;
    let configs = [&[(ENABLE, "true")], topic_configs].concat();
    queue.admin.create("dlq.t", 1, &configs).await;
    queue.configure((GROUP, "g"), CONFIGS).await;
    queue
}

/// Rejects offset 0, whose letter cannot be written, and accepts offset 1.
async fn reject_in_vain(queue: &mut TestQueue) {
    let mut worker = queue.worker("a").await;
    queue.produce(&["bad"]).await;
    assert_eq!(worker.fetch().await, [(0, 1)]);
    worker.acknowledge(&[0], Reject).await;
    queue.wait_for_metric(FAILURES, |it| it >= 2.0).await;
    queue.wait_for_metric(ARCHIVING, |it| it == 1.0).await;
    queue.produce(&["good"]).await;
    assert_eq!(worker.fetch().await, [(1, 1)]);
    worker.acknowledge(&[1], Accept).await;
    queue.wait_for_progress((0, 1)).await;
}

async fn assert_has_its_letter(queue: &mut TestQueue) {
    queue.wait_for_progress((2, 0)).await;
    let letters = queue.letters().await;
    let letters: Vec<_> = letters
        .iter()
        .map(|it| [OFFSET, CAUSE, "value"].map(|key| &*it[key]))
        .collect();
    assert_eq!(letters, [["0", "rejected", "bad"]]);
}

#[tokio::test]
async fn a_letter_tells_how_each_delivery_ended() {
    let mut queue = with_letters_to(&[]).await;
    queue.produce(&["job"]).await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await, [(0, 1)]);
    worker.acknowledge(&[0], Release).await;
    assert_eq!(worker.fetch().await, [(0, 2)]);
    drop(worker);
    queue.wait_for_progress((1, 0)).await;
    let letter = queue.letters().await.remove(0);
    assert_eq!(
        [&letter[CAUSE], &letter[DELIVERY_COUNT]],
        ["disconnected", "2"]
    );
    let reason = letter[REASON].replace(|it: char| it.is_ascii_digit(), "");
    let expected = r#"Delivery , . s before dead-lettering: released by "test". Delivery , . s before dead-lettering: "test" disconnected."#;
    assert_eq!(reason, expected);
}

#[tokio::test]
async fn a_letter_waits_for_its_missing_topic_also_over_a_restart() {
    let mut queue = with_letters_to(&[]).await;
    queue.admin.delete("dlq.t").await;
    reject_in_vain(&mut queue).await;
    let mut queue = queue.restart().await;
    queue.admin.create("dlq.t", 1, &[(ENABLE, "true")]).await;
    queue.worker("a").await.assert_gets_nothing().await;
    assert_has_its_letter(&mut queue).await;
}

#[tokio::test]
async fn a_letter_waits_while_its_topic_forbids_or_cannot_take_it() {
    for (key, bad, good) in [
        (ENABLE, "false", "true"),
        ("max.message.bytes", "100", "1000"),
    ] {
        let mut queue = with_letters_to(&[]).await;
        queue.configure((TOPIC, "dlq.t"), &[(key, bad)]).await;
        reject_in_vain(&mut queue).await;
        queue.configure((TOPIC, "dlq.t"), &[(key, good)]).await;
        assert_has_its_letter(&mut queue).await;
    }
}

#[tokio::test]
async fn a_record_that_is_too_large_for_the_topic_gets_a_letter_without_a_copy() {
    let mut queue = with_letters_to(&[("max.message.bytes", "2000")]).await;
    queue.produce(&[&"x".repeat(3_000), "small"]).await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await.len(), 2);
    worker.acknowledge(&[0, 1], Reject).await;
    queue.wait_for_progress((2, 0)).await;
    let letters = queue.letters().await;
    let values: Vec<_> = letters
        .iter()
        .map(|it| it.get("value").map(String::as_str))
        .collect();
    assert_eq!(values, [None, Some("small")]);
    assert!(
        letters[0][REASON].ends_with("max.message.bytes."),
        "{letters:?}"
    );
}

#[tokio::test]
async fn the_topic_is_created_if_the_broker_allows_that() {
    let settings = ["errors.deadletterqueue.auto.create.topics.enable=true"];
    let mut queue = TestQueue::start(&settings, CONFIGS).await;
    queue.produce(&["bad", "good"]).await;
    let mut worker = queue.worker("a").await;
    assert_eq!(worker.fetch().await.len(), 2);
    worker.acknowledge(&[0], Reject).await;
    worker.acknowledge(&[1], Accept).await;
    assert_has_its_letter(&mut queue).await;
}
