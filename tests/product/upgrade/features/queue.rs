//! A share group with accepted, rejected and released records, and with dead letters that are open,
//! discarded and redriven.

use ottla_tests::BrokerProcess;
use ottla_tests::dead_letters::FailingQueue;
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use serde_json::{Value, json};

use crate::product::upgrade::features::commands::{eventually, ottla, table};
use crate::product::upgrade::features::groups::committed;

/// The name of the group and of its topic.
const QUEUE: &str = "queue";
const RECORDS: i32 = 10;
/// The only unfinished record. It has had one of its two deliveries.
const RELEASED: i64 = 7;

pub(crate) fn fill(broker: &BrokerProcess) {
    let queue = FailingQueue::create(broker, QUEUE, 1, RECORDS, true);
    let mut member = ShareMember::join(broker, QUEUE, QUEUE);
    member.answer(RECORDS.into(), |offset| match offset {
        2..=4 => ShareAnswer::Reject,
        RELEASED => ShareAnswer::Release,
        _ => ShareAnswer::Accept,
    });
    member.leave();
    queue.wait_for_letters(3);
    for line in [
        "topic create retries",
        "group dead-letters discard queue --key k2 --execute",
        "group dead-letters redrive queue --key k3 --to retries --execute",
    ] {
        ottla(broker, line).succeed();
    }
}

/// Checks the letters, and that only the released record is delivered again. Releasing it once more
/// makes it a dead letter, which shows that its delivery count was preserved.
pub(crate) fn check_and_finish(broker: &BrokerProcess) {
    let mut expected = vec![
        json!([2, "discarded", 1]),
        json!([3, "redriven", 1]),
        json!([4, "open", 1]),
    ];
    assert_eq!(letters(broker), json!(expected));
    let mut member = ShareMember::join(broker, QUEUE, QUEUE);
    member.answer(1, |offset| {
        assert_eq!(offset, RELEASED);
        ShareAnswer::Release
    });
    member.leave();
    expected.push(json!([RELEASED, "open", 2]));
    eventually(&json!(expected), || letters(broker));
}

/// A backup has the group's start offset and the dead letters.
pub(crate) fn check_restored(broker: &BrokerProcess) {
    assert_eq!(committed(broker, QUEUE), json!([[RELEASED]]));
    let expected = json!([[2, "discarded", 1], [3, "redriven", 1], [4, "open", 1]]);
    assert_eq!(letters(broker), expected);
}

fn letters(broker: &BrokerProcess) -> Value {
    let list = ottla(broker, "group dead-letters list queue --all");
    table(list, &["/offset", "/state", "/deliveries"])
}
