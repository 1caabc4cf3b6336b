//! The topic config `cleanup.policy`, which brokers, jobs, links and commands all have to read alike.

/// With neither policy, all records are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Keeps the last record of each key.
    pub compact: bool,
    /// Deletes segments by age and size.
    pub delete: bool,
}

impl CleanupPolicy {
    /// Reads the value of the config, which is a list with commas.
    pub fn parse(value: &str) -> CleanupPolicy {
        CleanupPolicy::of(value.split(','))
    }

    pub fn of<'a>(names: impl Iterator<Item = &'a str> + Clone) -> CleanupPolicy {
        let has = |wanted| names.clone().any(|name| name.trim() == wanted);
        CleanupPolicy {
            compact: has("compact"),
            delete: has("delete"),
        }
    }

    /// Whether DeleteRecords is allowed. It is rejected only for a topic that is compacted and has no retention.
    pub fn allows_deletion(self) -> bool {
        self.delete || !self.compact
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_topic_that_is_just_compacted_cannot_be_trimmed() {
        for (value, compact, allows_deletion) in [
            ("", false, true),
            ("delete", false, true),
            ("compact", true, false),
            ("compact, compact", true, false),
            (" delete , compact", true, true),
        ] {
            let policy = CleanupPolicy::parse(value);
            assert_eq!(
                (policy.compact, policy.allows_deletion()),
                (compact, allows_deletion),
                "{value}"
            );
        }
    }
}
