//! The records of `__share_group_state` as JSON.

use ottla_share::state::{ShareProgress, ShareStateChange, ShareStateRecord};
use serde_json::{Value, json};

pub(super) fn share_state_json(ShareStateRecord { key, change }: &ShareStateRecord) -> Value {
    let (name, value) = match change {
        ShareStateChange::Snapshot(snapshot) => {
            let mut value = progress_json(&snapshot.progress);
            value["state_epoch"] = json!(snapshot.state_epoch);
            value["leader_epoch"] = json!(snapshot.leader_epoch);
            value["create_timestamp"] = json!(snapshot.created_ms);
            ("share_snapshot", value)
        }
        ShareStateChange::Update {
            leader_epoch,
            progress,
            ..
        } => {
            let mut value = progress_json(progress);
            value["leader_epoch"] = json!(leader_epoch);
            ("share_update", value)
        }
        ShareStateChange::Tombstone => ("share_snapshot", Value::Null),
    };
    json!({
        "type": name,
        "group": key.group_id,
        "topic_id": key.topic_id.to_string(),
        "partition": key.partition,
        "value": value,
    })
}

fn progress_json(progress: &ShareProgress) -> Value {
    let batches = progress.batches.iter().map(|it| {
        json!({
            "first_offset": it.first,
            "last_offset": it.last(),
            "state": format!("{:?}", it.state).to_lowercase(),
            "delivery_count": it.delivery_count,
            "last_failure": it.failure.map(|failure| failure.kind.name()),
        })
    });
    json!({
        "start_offset": progress.start_offset,
        "finished_records": progress.finished_count,
        "batches": batches.collect::<Vec<_>>(),
    })
}
