//! The name of a share partition.

use std::fmt;
use std::str::FromStr;

use ottla_protocol::TopicId;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SharePartitionKey {
    pub group_id: String,
    pub topic_id: TopicId,
    pub partition: i32,
}

/// Kafka's coordinator key, whose hash selects the partition of `__share_group_state`.
impl fmt::Display for SharePartitionKey {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}:{}:{}", self.group_id, self.topic_id, self.partition)
    }
}

/// A text is not `group:topic id:partition`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MalformedShareKey;

impl FromStr for SharePartitionKey {
    type Err = MalformedShareKey;

    fn from_str(text: &str) -> Result<Self, MalformedShareKey> {
        // A group id may have colons.
        let parts: Vec<&str> = text.rsplitn(3, ':').collect();
        match parts[..] {
            [partition, topic_id, group_id] if !group_id.trim().is_empty() => Ok(Self {
                group_id: group_id.into(),
                topic_id: topic_id.parse().map_err(|_| MalformedShareKey)?,
                partition: partition.parse().map_err(|_| MalformedShareKey)?,
            }),
            _ => Err(MalformedShareKey),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_as_it_is_written() {
        let text = "a:b:AAAAAAAAAAAAAAAAAAAAAQ:7";
        let key: SharePartitionKey = text.parse().unwrap();
        assert_eq!((&*key.group_id, key.partition), ("a:b", 7));
        assert_eq!(key.to_string(), text);
        for malformed in ["", "a:7", ":AAAAAAAAAAAAAAAAAAAAAQ:7", "a:b:7"] {
            assert!(malformed.parse::<SharePartitionKey>().is_err());
        }
    }
}
