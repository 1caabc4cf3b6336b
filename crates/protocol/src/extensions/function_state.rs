//! The configs of a stateful function, and those that its target must have.
//!
//! The target is the state: partition N has the newest result of each key of partition N of the source.

use super::job_definition::{
    Configs, DEAD_LETTER_TOPIC, FUNCTION_KEY_MESSAGE, FUNCTION_PARTITIONER, FUNCTION_TO,
    FUNCTION_WASM, parsed, text,
};
use super::lookup::KEY_INDEX;
use crate::partitioner::key_hashes;

pub const FUNCTION_STATEFUL: &str = "ottla.function.stateful";
pub const FUNCTION_STATE_RETENTION: &str = "ottla.function.state.retention.ms";
/// The items of the function's [`KeyRule`]. Its tasks only append to it.
pub const KEY_RULE: &str = "ottla.job.keys";
/// While it is set, the function waits, and its target may be trimmed.
pub const REBUILDING: &str = "ottla.job.rebuilding";

/// In the order of [`key_hashes`].
const EXCLUSIONS: [&str; 3] = ["not-murmur2", "not-crc32", "not-fnv1a"];
const SCHEMA_PREFIX: &str = "schema-";
const WEEK_MS: i64 = 7 * 86_400_000;

/// What the records so far say about the keys of the source. A record that contradicts it could give a key a second state.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct KeyRule {
    /// The partitioners that would have put some key elsewhere. At least one is left.
    excluded: [bool; 3],
    /// The schema ID with which keys are stored, whichever ID they have in the source.
    pub schema_id: Option<i32>,
}

impl KeyRule {
    /// Returns `None` if an item is unknown, or if the items contradict each other.
    pub fn of(configs: &Configs) -> Option<KeyRule> {
        let mut rule = KeyRule::default();
        for item in text(configs, KEY_RULE)
            .into_iter()
            .flat_map(|it| it.split(','))
        {
            if let Some(at) = EXCLUSIONS.iter().position(|it| *it == item.trim()) {
                rule.excluded[at] = true;
            } else if rule
                .schema_id
                .replace(item.trim().strip_prefix(SCHEMA_PREFIX)?.parse().ok()?)
                .is_some()
            {
                return None;
            }
        }
        rule.excluded.contains(&false).then_some(rule)
    }

    /// Excludes the partitioners that explain fewer of these keys than another. Each key comes with its partition.
    pub fn of_most(keys: &[(Vec<u8>, usize)], partitions: usize) -> KeyRule {
        let explained = [0, 1, 2].map(|at| {
            keys.iter()
                .filter(|(key, partition)| key_hashes(key)[at] as usize % partitions == *partition)
                .count()
        });
        KeyRule {
            excluded: explained.map(|count| explained.iter().any(|it| *it > count)),
            schema_id: None,
        }
    }

    /// The value of [`KEY_RULE`].
    pub fn items(&self) -> String {
        let excluded = EXCLUSIONS.iter().zip(self.excluded).filter(|it| it.1);
        let schema = self.schema_id.map(|id| format!("{SCHEMA_PREFIX}{id}"));
        Vec::from_iter(excluded.map(|it| (*it.0).to_owned()).chain(schema)).join(",")
    }

    /// Keeps only the partitioners that put the key into this partition. Returns false, and changes nothing, if none does.
    pub fn admit(&mut self, key: &[u8], partition: usize, partitions: usize) -> bool {
        let hashes = key_hashes(key);
        let excluded: [bool; 3] = std::array::from_fn(|at| {
            self.excluded[at] || hashes[at] as usize % partitions != partition
        });
        let is_admitted = excluded.contains(&false);
        if is_admitted {
            self.excluded = excluded;
        }
        is_admitted
    }
}

/// The topic that has the state, if these configs define a stateful function.
pub fn state_target(configs: &Configs) -> Option<&str> {
    text(configs, FUNCTION_STATEFUL).filter(|it| it.eq_ignore_ascii_case("true"))?;
    text(configs, FUNCTION_TO)
}

/// How long the state of a key is kept after its last change. Returns `None` if it is kept until it is deleted.
pub fn state_retention_ms(configs: &Configs) -> Option<i64> {
    parsed(configs, FUNCTION_STATE_RETENTION)
        .ok()?
        .filter(|it| *it >= 0)
}

/// The configs of the target for a retention. A config without a value is not set.
///
/// Retention counts from the time of writing, because a replay of old records must not lose the state that it is building.
pub fn target_configs(retention_ms: Option<i64>) -> [(&'static str, Option<String>); 6] {
    let with_retention = |value: &str| retention_ms.map(|_| value.to_owned());
    [
        (
            "cleanup.policy",
            with_retention("compact,delete").or_else(|| Some("compact".to_owned())),
        ),
        (KEY_INDEX, Some("latest".to_owned())),
        ("message.timestamp.type", with_retention("LogAppendTime")),
        ("retention.bytes", with_retention("-1")),
        ("retention.ms", retention_ms.map(|it| it.to_string())),
        (
            "segment.ms",
            retention_ms.map(|it| it.clamp(1000, WEEK_MS).to_string()),
        ),
    ]
}

/// Checks the configs of a function against its having state or not.
pub(super) fn check_state(configs: &Configs) -> Result<(), String> {
    let Some(target) = state_target(configs) else {
        return state_retention_ms(configs).map_or(Ok(()), |_| {
            Err(format!(
                "{FUNCTION_STATE_RETENTION} has no effect without {FUNCTION_STATEFUL}=true"
            ))
        });
    };
    let conflicts = [
        (FUNCTION_WASM, "only a jq program can have state"),
        (
            DEAD_LETTER_TOPIC,
            "the order of its records matters: correct the program, or skip a record that fails",
        ),
        (
            FUNCTION_PARTITIONER,
            "each result stays in the partition of its record",
        ),
        (
            FUNCTION_KEY_MESSAGE,
            "each result keeps the key of its record",
        ),
    ];
    if let Some((name, why)) = conflicts.iter().find(|it| text(configs, it.0).is_some()) {
        Err(format!(
            "a stateful function cannot have {name}, because {why}"
        ))
    } else if state_retention_ms(configs).is_some_and(|it| it < 1000) {
        Err(format!(
            "{FUNCTION_STATE_RETENTION} must be at least 1000, or -1 to keep states until they are deleted"
        ))
    } else if target.contains(',') {
        Err("a stateful function has exactly one target, which holds its state".to_owned())
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn rule(items: &str) -> Option<KeyRule> {
        KeyRule::of(&[(KEY_RULE.to_owned(), items.to_owned())].into())
    }

    #[test]
    fn what_two_tasks_have_learned_must_fit_together() {
        assert_eq!(rule(""), Some(KeyRule::default()));
        assert_eq!(rule("not-crc32,schema-7").unwrap().schema_id, Some(7));
        for items in [
            "not-crc32,not-fnv1a,not-murmur2",
            "schema-7,schema-8",
            "murmur2",
        ] {
            assert_eq!(rule(items), None, "{items}");
        }
    }

    proptest! {
        #[test]
        fn no_key_is_admitted_to_two_partitions_in_a_row(keys: Vec<Vec<u8>>, client in 0..3_usize, count in 2..9_usize) {
            let mut learned = KeyRule::default();
            for key in keys {
                let home = key_hashes(&key)[client] as usize % count;
                prop_assert!(learned.admit(&key, home, count));
                prop_assert!((0..count).all(|it| it == home || !learned.admit(&key, it, count)));
                prop_assert_eq!(rule(&learned.items()), Some(learned));
            }
        }
    }
}
