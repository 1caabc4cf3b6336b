//! Topics and partitions as options name them: `orders`, `orders:0,1`.

use std::collections::BTreeSet;

use ottla_client::{Client, TopicPartition};

use crate::failure::CommandError;
use crate::quantities::counted;
use crate::topic_names::explained;

/// A topic, or some partitions of it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct TopicSelection {
    topic: String,
    /// `None` means all.
    partitions: Option<Vec<i32>>,
}

impl TopicSelection {
    pub(crate) fn is_whole(&self) -> bool {
        self.partitions.is_none()
    }
}

impl From<&TopicPartition> for TopicSelection {
    fn from(partition: &TopicPartition) -> TopicSelection {
        TopicSelection {
            topic: partition.topic.to_string(),
            partitions: Some(vec![partition.partition]),
        }
    }
}

/// Parses a selection. The name of a topic never has a colon.
pub(crate) fn parse_selection(text: &str) -> Result<TopicSelection, String> {
    let (topic, numbers) = match text.split_once(':') {
        Some((topic, numbers)) => (topic, Some(numbers)),
        None => (text, None),
    };
    if topic.is_empty() {
        return Err(format!("\"{text}\" does not contain a topic name"));
    }
    let number = |number: &str| {
        let parsed = number
            .trim()
            .parse::<i32>()
            .ok()
            .filter(|&number| number >= 0);
        parsed.ok_or_else(|| format!("\"{number}\" is not a valid partition number"))
    };
    let numbers = numbers.map(|numbers| numbers.split(',').map(number).collect());
    Ok(TopicSelection {
        topic: topic.to_owned(),
        partitions: numbers.transpose()?,
    })
}

/// The partitions that the selections name. All of them exist.
pub(crate) async fn partitions(
    client: &Client,
    selections: &[TopicSelection],
) -> Result<BTreeSet<TopicPartition>, CommandError> {
    let mut all = BTreeSet::new();
    for selection in selections {
        let topic = match client.admin().describe_topic(&selection.topic).await {
            Ok(topic) => topic,
            Err(error) => return Err(explained(client, &selection.topic, error).await.into()),
        };
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let numbers = match &selection.partitions {
            Some(numbers) => numbers.clone(),
            None => (0..count).collect(),
        };
        if let Some(missing) = numbers.iter().find(|&&number| number >= count) {
            return Err(CommandError::Failed(format!(
                "topic {} has {}, so partition {missing} does not exist",
                topic.name,
                counted(count, "partition")
            )));
        }
        let named = |number| TopicPartition::new(topic.name.clone(), number);
        all.extend(numbers.into_iter().map(named));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_may_be_followed_by_partitions() {
        let selection = |topic: &str, partitions: Option<&[i32]>| TopicSelection {
            topic: topic.to_owned(),
            partitions: partitions.map(<[i32]>::to_vec),
        };
        assert_eq!(parse_selection("a.b"), Ok(selection("a.b", None)));
        assert_eq!(parse_selection("a:0,2"), Ok(selection("a", Some(&[0, 2]))));
        for wrong in ["", ":1", "a:", "a:x", "a:-1", "a:1,"] {
            assert!(parse_selection(wrong).is_err(), "{wrong}");
        }
    }
}
