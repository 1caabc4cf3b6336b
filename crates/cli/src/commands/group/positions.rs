//! Prints the positions of groups.

pub(super) use ottla_client::offsets::positions::{
    GroupPosition, TotalLag, committed, is_share, positions,
};
use serde_json::{Value, json};

pub(super) fn to_json(position: &GroupPosition) -> Value {
    json!({
        "topic": position.partition.topic.as_ref(),
        "partition": position.partition.partition,
        "committed_offset": position.committed,
        "end_offset": position.end,
        "lag": position.lag(),
        "expired_records": position.expired_records(),
    })
}

/// Adds the total lag to a group's object, with what it leaves out.
pub(super) fn add_total(object: &mut Value, positions: &[GroupPosition]) {
    let total = TotalLag::of(positions);
    object["lag"] = json!(total.records);
    object["expired_records"] = json!(total.expired_records);
    object["lag_is_partial"] = json!(total.is_partial());
    object["uncommitted_partitions"] = json!(total.uncommitted_partitions);
    object["uncommitted_partition_records"] = json!(total.uncommitted_records);
}

/// For example `6 records`, or `at least 6 records; the lag of 1 partition is unknown`.
pub(super) fn total_text(positions: &[GroupPosition]) -> String {
    let total = TotalLag::of(positions);
    let records = crate::quantities::counted(total.records, "record");
    let text = total.omissions().map_or_else(
        || records.clone(),
        |omissions| format!("at least {records}; {omissions}"),
    );
    match total.expired_records {
        0 => text,
        expired => {
            format!("{text}; {expired} records were deleted before the group committed them")
        }
    }
}

/// Topic, partition, committed offset, end and lag, in the columns of [`HEADS`].
pub(super) fn cells(position: &GroupPosition) -> Vec<String> {
    vec![
        position.partition.topic.to_string(),
        position.partition.partition.to_string(),
        number_or_dash(position.committed),
        number_or_dash(position.end),
        number_or_dash(position.lag()),
    ]
}

/// Column headings, in the order of `cells`.
pub(super) const HEADS: [&str; 5] = ["TOPIC", ">PARTITION", ">COMMITTED", ">END", ">LAG"];

/// The number, or a dash if there is none.
pub(in crate::commands) fn number_or_dash(number: Option<impl ToString>) -> String {
    number.map_or("-".to_owned(), |number| number.to_string())
}

#[cfg(test)]
mod tests {
    use ottla_client::TopicPartition;
    use ottla_protocol::Offset;

    use super::*;

    fn position(committed: Option<i64>, end: Option<i64>) -> GroupPosition {
        GroupPosition {
            share_lag: None,
            log_start: Some(Offset(0)),
            partition: TopicPartition::new("t", 0),
            committed: committed.map(Offset),
            end: end.map(Offset),
        }
    }

    #[test]
    fn lag_is_the_end_minus_the_committed_offset_if_both_are_known() {
        assert_eq!(position(Some(3), Some(10)).lag(), Some(7));
        assert_eq!(position(None, Some(10)).lag(), None);
        assert_eq!(position(Some(3), None).lag(), None);
        let all = [
            position(Some(3), Some(10)),
            position(Some(12), Some(10)),
            position(None, Some(10)),
        ];
        assert_eq!(TotalLag::of(&all).records, 7);
        assert_eq!(cells(&all[1]), ["t", "0", "12", "10", "-2"]);
    }
}
