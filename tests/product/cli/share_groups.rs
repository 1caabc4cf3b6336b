//! `ottla group` and `ottla config` with share groups.

use ottla_tests::dead_letters::FailingQueue;
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::{BrokerKind, BrokerProcess, Suite};
use serde_json::{Value, json};

use crate::product::common::run::{expect_usage_error, json_of, ottla_line};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "a_share_group_is_listed_and_described_with_its_lag",
            described,
        )
        .case("a_share_group_is_reset_and_deleted_once_it_is_empty", reset)
        .case("a_share_groups_settings_are_changed_and_checked", settings);
}

/// Of ten records, all are accepted but 3 and 4.
fn at_work(broker: &BrokerProcess, name: &str) -> ShareMember {
    FailingQueue::create(broker, name, 1, 10, false);
    let mut member = ShareMember::join(broker, name, name);
    member.answer(10, |offset| match offset {
        3 | 4 => ShareAnswer::Release,
        _ => ShareAnswer::Accept,
    });
    member
}

/// Start offset and lag.
fn position(broker: &BrokerProcess, group: &str) -> Value {
    let partition = &json_of(broker, &format!("group describe {group}"))[0]["partitions"][0];
    json!([partition["committed_offset"], partition["lag"]])
}

fn described(broker: &BrokerProcess) {
    let _member = at_work(broker, "shared");
    let listed = json_of(broker, "group list");
    let listed = listed
        .iter()
        .find(|it| it["id"] == "shared")
        .expect("it is listed");
    assert_eq!(
        json!([listed["type"], listed["state"]]),
        json!(["share", "Stable"])
    );
    let group = &json_of(broker, "group describe shared")[0];
    assert_eq!(group["type"], "share");
    assert_eq!(group["members"][0]["client_id"], "by-hand");
    assert_eq!(group["members"][0]["assigned"][0]["topic"], "shared");
    assert_eq!(position(broker, "shared"), json!([3, 2]));
    assert_eq!(json_of(broker, "group lag shared")[0]["lag"], 2);
    ottla_line(broker, "group describe shared")
        .succeed()
        .expect_text("Stable, 1 member,")
        .expect_text("shared-0");
}

fn reset(broker: &BrokerProcess) {
    let member = at_work(broker, "rewound");
    let run = |line: &str| ottla_line(broker, line);
    let reset = "group reset-offsets rewound --all-topics --shift-by -2";
    let forget = "group delete-offsets rewound --yes --topic rewound";
    run(reset).fail().expect_error_text("with 1 member:");
    run(forget).fail().expect_error_text("NON_EMPTY_GROUP");
    run("group delete rewound --yes")
        .fail()
        .expect_error_text("NON_EMPTY_GROUP");
    member.leave();

    assert_eq!(json_of(broker, reset)[0]["new_offset"], 1);
    assert_eq!(position(broker, "rewound"), json!([3, 2]));
    run(reset).arg("--execute").succeed();
    assert_eq!(position(broker, "rewound"), json!([1, 9]));
    let mut member = ShareMember::join(broker, "rewound", "rewound");
    member.answer(9, |_| ShareAnswer::Accept);
    member.leave();

    expect_usage_error(run(&format!("{forget}:0")), "for a whole topic");
    assert_eq!(position(broker, "rewound"), json!([10, 0]));
    run(forget).succeed();
    assert_eq!(position(broker, "rewound"), json!([null, null]));
    run("group delete rewound --yes").succeed();
    run("group describe rewound")
        .fail()
        .expect_error_text("GROUP_ID_NOT_FOUND");
}

fn settings(broker: &BrokerProcess) {
    if broker.kind() == BrokerKind::Kafka {
        return; // most of these are Ottla's own
    }
    let set =
        |setting: &str| ottla_line(broker, &format!("config alter group tuned --set {setting}"));
    set("ottla.share.order=key --set share.delivery.count.limit=3").succeed();
    for wrong in [
        "ottla.share.order=value",
        "ottla.share.backoff.ms=-1",
        "ottla.share.breaker.percent=101",
        "share.delivery.count.limit=1",
        "errors.deadletterqueue.topic.name=__consumer_offsets",
    ] {
        set(wrong).fail().expect_error_text("INVALID_CONFIG");
    }
    let configs = json_of(broker, "config describe group tuned");
    let configs: Value = configs
        .iter()
        .map(|it| json!([it["name"], it["value"]]))
        .collect();
    assert_eq!(
        configs,
        json!([
            ["ottla.share.order", "key"],
            ["share.delivery.count.limit", "3"]
        ])
    );
}
