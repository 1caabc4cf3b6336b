//! Consumer settings: start position, fetch sizes, isolation level.

use std::time::Duration;

use ottla_protocol::Offset;

use crate::config::{InvalidSetting, boolean, milliseconds, number};
use crate::partition::{IsolationLevel, OffsetSpec};

/// Where reading starts in a partition.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum StartFrom {
    /// At the first available record.
    Earliest,
    /// At the end of the log.
    Latest,
    Offset(Offset),
    /// At the first record with at least this timestamp (milliseconds since the epoch), or at the end of the log.
    Timestamp(i64),
}

impl StartFrom {
    /// The offset, or as `Err` the lookup that finds it.
    pub(super) fn resolve(self) -> Result<Offset, OffsetSpec> {
        match self {
            StartFrom::Earliest => Err(OffsetSpec::Earliest),
            StartFrom::Latest => Err(OffsetSpec::Latest),
            StartFrom::Offset(offset) => Ok(offset),
            StartFrom::Timestamp(timestamp) => Err(OffsetSpec::Timestamp(timestamp)),
        }
    }
}

/// What to do when the fetch offset is out of range.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum OffsetResetPolicy {
    /// Continue at the log start offset.
    Earliest,
    /// Continue at the end of the log.
    Latest,
    Fail,
}

/// Settings of a [`Consumer`](super::Consumer), with Kafka's defaults.
#[derive(Clone, Debug)]
pub struct ConsumerConfig {
    /// The bytes that a fetch waits for (`fetch.min.bytes`).
    pub min_bytes: i32,
    /// How long a fetch waits for `min_bytes` (`fetch.max.wait.ms`).
    pub max_wait: Duration,
    /// Maximum size of a response, all partitions together (`fetch.max.bytes`).
    pub fetch_bytes_max: i32,
    /// Maximum size of one partition's records (`max.partition.fetch.bytes`); at least one batch is always
    /// returned.
    pub partition_bytes_max: i32,
    /// Which records are visible (`isolation.level`).
    pub isolation: IsolationLevel,
    /// Whether checksums are verified (`check.crcs`).
    pub check_crcs: bool,
    /// What to do when the fetch offset is out of range (`auto.offset.reset`).
    pub offset_reset: OffsetResetPolicy,
    /// Whether the first response after an offset lookup is returned even if it has no records. A reader that stops at
    /// an offset needs this, because the records before that offset can be deleted at any time.
    pub reports_lookups: bool,
}

impl Default for ConsumerConfig {
    fn default() -> Self {
        ConsumerConfig {
            min_bytes: 1,
            max_wait: Duration::from_millis(500),
            fetch_bytes_max: 50 * 1024 * 1024,
            partition_bytes_max: 1024 * 1024,
            isolation: IsolationLevel::ReadUncommitted,
            check_crcs: true,
            offset_reset: OffsetResetPolicy::Latest,
            reports_lookups: false,
        }
    }
}

impl ConsumerConfig {
    /// Applies a setting by Kafka's name; `Ok(false)` if it is not a setting of consumers.
    pub fn set(&mut self, name: &str, value: &str) -> Result<bool, InvalidSetting> {
        match name {
            "fetch.min.bytes" => self.min_bytes = number(name, value, 0)?,
            "fetch.max.wait.ms" => self.max_wait = milliseconds(name, value)?,
            "fetch.max.bytes" => self.fetch_bytes_max = number(name, value, 0)?,
            "max.partition.fetch.bytes" => self.partition_bytes_max = number(name, value, 0)?,
            "check.crcs" => self.check_crcs = boolean(name, value)?,
            "isolation.level" => {
                self.isolation = match value {
                    "read_uncommitted" => IsolationLevel::ReadUncommitted,
                    "read_committed" => IsolationLevel::ReadCommitted,
                    _ => {
                        return Err(InvalidSetting::new(
                            name,
                            value,
                            "must be read_uncommitted or read_committed",
                        ));
                    }
                }
            }
            "auto.offset.reset" => {
                self.offset_reset = match value {
                    "earliest" => OffsetResetPolicy::Earliest,
                    "latest" => OffsetResetPolicy::Latest,
                    "none" => OffsetResetPolicy::Fail,
                    _ => {
                        return Err(InvalidSetting::new(
                            name,
                            value,
                            "must be earliest, latest or none",
                        ));
                    }
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafkas_names_set_the_fields() {
        let mut config = ConsumerConfig::default();
        for (name, value) in [
            ("isolation.level", "read_committed"),
            ("auto.offset.reset", "none"),
            ("fetch.min.bytes", "0"),
        ] {
            assert_eq!(config.set(name, value), Ok(true), "{name}");
        }
        assert_eq!(config.isolation, IsolationLevel::ReadCommitted);
        assert_eq!(
            (config.offset_reset, config.min_bytes),
            (OffsetResetPolicy::Fail, 0)
        );
        assert_eq!(config.set("acks", "1"), Ok(false));
        assert!(config.set("isolation.level", "serializable").is_err());
    }
}
