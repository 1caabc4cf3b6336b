//! A log written by Apache Kafka 4.4.0 is read, replayed, taken over by a leader, and written again
//! byte for byte.
#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

use std::collections::BTreeSet;

use ottla_group_coordinator::machine::GroupStateMachine;
use ottla_group_coordinator::record;
use ottla_group_coordinator::state::GroupCoordinatorState;
use ottla_group_coordinator::volatile::GroupPhase;
use ottla_protocol::records::RecordBytes;
use ottla_statemachine::{Offset, Replay, RunnerLimits, Timestamp};

const LOG: &str = include_str!("../testdata/kafka-4.4-consumer-offsets.tsv");
const MODERN_LOG: &str = include_str!("../testdata/kafka-4.4-consumer-and-streams-groups.tsv");

fn entries() -> impl Iterator<Item = (Offset, RecordBytes)> {
    entries_of(LOG)
}

fn entries_of(log: &str) -> impl Iterator<Item = (Offset, RecordBytes)> {
    let lines = log.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| {
        let [offset, key, value] = line.split('\t').collect::<Vec<_>>().try_into().unwrap();
        let value = (value != "-").then(|| bytes_of(value));
        let key = Some(bytes_of(key));
        (Offset(offset.parse().unwrap()), RecordBytes { key, value })
    })
}

fn bytes_of(hex: &str) -> Vec<u8> {
    let digits = hex.as_bytes().chunks(2);
    digits
        .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap())
        .collect()
}

fn replay() -> Replay<GroupStateMachine> {
    let mut replay = Replay::new(GroupCoordinatorState::default(), Offset::ZERO);
    for (at, entry) in entries() {
        if let Some(record) = record::decode(entry.key.as_deref(), entry.value.as_deref()).unwrap()
        {
            replay.load(at, &record);
        }
    }
    replay
}

#[test]
fn decoded_records_are_encoded_as_by_kafka() {
    let mut ours = 0;
    for (at, entry) in entries() {
        if let Some(record) = record::decode(entry.key.as_deref(), entry.value.as_deref()).unwrap()
        {
            assert_eq!(record::encode(&record), entry, "offset {at}");
            ours += 1;
        }
    }
    assert_eq!(ours, entries().count());
}

#[test]
fn groups_and_offsets_match_the_output_of_kafkas_tools() {
    let replay = replay();
    let state = replay.state();
    let names: Vec<_> = state
        .groups()
        .map(|(group_id, _)| group_id.as_str())
        .collect();
    assert_eq!(names, ["newer", "plain", "static"]);
    for name in names {
        let group = state.group(name).unwrap();
        assert_eq!(group.offset("t", 0).unwrap().offset, Offset(0));
        assert_eq!(group.offset("t", 1).unwrap().offset, Offset(5));
    }
    let plain = state.group("plain").unwrap().metadata().unwrap();
    assert_eq!((plain.generation, plain.members.len()), (2, 0));
    let [member] = &state.group("static").unwrap().metadata().unwrap().members[..] else {
        panic!("one member");
    };
    assert_eq!(member.instance_id.as_deref(), Some("one"));
    assert_eq!(member.client_host, "/127.0.0.1");
}

#[test]
fn a_new_leader_takes_the_groups_over() {
    let replay = replay();
    let end = replay.next_offset();
    let started = replay.into_leader::<()>(Timestamp(0), end, RunnerLimits::default());
    let volatile = started.runner.volatile_state();
    assert_eq!(volatile.group_count(), 1);
    let group = volatile.group("static").unwrap();
    assert_eq!((group.phase, group.generation), (GroupPhase::Stable, 1));
    assert!(group.is_subscribed_to("t") && !group.is_subscribed_to("u"));
    assert_eq!(group.rebalance_timeout_ms(), 300_000);
}

/// Kafka lists topics in the order of a hash map, so bytes may stand in other places.
#[test]
fn all_records_of_consumer_and_streams_groups_are_encoded_as_by_kafka() {
    let sorted = |mut bytes: Vec<u8>| {
        bytes.sort_unstable();
        bytes
    };
    let mut types = BTreeSet::new();
    for (at, entry) in entries_of(MODERN_LOG) {
        let decoded = record::decode(entry.key.as_deref(), entry.value.as_deref());
        let decoded = decoded.unwrap().unwrap();
        let again = record::encode(&decoded);
        let read_again = record::decode(again.key.as_deref(), again.value.as_deref());
        assert_eq!((read_again, &again.key), (Ok(Some(decoded)), &entry.key));
        assert_eq!(
            again.value.map(sorted),
            entry.value.map(sorted),
            "offset {at}"
        );
        types.insert(entry.key.unwrap()[1]);
    }
    assert_eq!(
        Vec::from_iter(types),
        [2, 3, 4, 5, 6, 7, 8, 16, 17, 19, 20, 21, 22, 23]
    );
}

#[test]
fn a_damaged_record_is_an_error_or_a_record_and_never_a_panic() {
    for (_, entry) in entries_of(MODERN_LOG) {
        let value = entry.value.unwrap_or_default();
        for at in 0..value.len() {
            assert!(record::decode(entry.key.as_deref(), Some(&value[..at])).is_err());
            for byte in [0, 0x7f, 0xff] {
                let mut damaged = value.clone();
                damaged[at] = byte;
                if let Ok(Some(record)) = record::decode(entry.key.as_deref(), Some(&damaged)) {
                    GroupCoordinatorState::default().apply(Offset::ZERO, &record);
                }
            }
        }
    }
}

#[test]
fn kafkas_groups_pass_through_the_states_that_it_described() {
    let mut state = GroupCoordinatorState::default();
    let mut seen = BTreeSet::new();
    for (at, entry) in entries_of(MODERN_LOG) {
        let record = record::decode(entry.key.as_deref(), entry.value.as_deref());
        state.apply(at, &record.unwrap().unwrap());
        for (group_id, group) in state.groups() {
            if let Some(group) = group.modern() {
                seen.insert(format!(
                    "{group_id} {} {}",
                    group.type_name(),
                    group.state_name()
                ));
            }
        }
    }
    for expected in [
        "by-pattern consumer Stable",
        "counts-1 streams NotReady",
        "counts-1 streams Stable",
        "migrates consumer Reconciling",
        "standing-by streams Stable",
    ] {
        assert!(seen.contains(expected), "{expected}: {seen:?}");
    }
    let last = state
        .groups()
        .map(|(id, it)| (id.as_str(), it.modern().map(|it| it.state_name())));
    let empty = Some("Empty");
    let expected = [
        ("by-pattern", empty),
        ("migrates", None),
        ("standing-by", empty),
        ("static-consumers", empty),
    ];
    assert_eq!(last.collect::<Vec<_>>(), expected);
}
