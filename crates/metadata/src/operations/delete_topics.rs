//! Deleting topics, by name or by id.

use ottla_protocol::error::ErrorCode;
use ottla_protocol::types::TopicId;
use serde::{Deserialize, Serialize};

use super::MetadataError;
use super::duplicates::{self, Occurrence, Occurrences};
use super::job_topics::forget_deleted;
use super::partition_plan::too_large;
use crate::image::MetadataImage;
use crate::record::{MetadataRecord, RemoveTopicRecord};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteTopics {
    /// The topics; repeated ones are rejected.
    pub topics: Vec<TopicReference>,
    /// `delete.topic.enable`; nothing is deleted otherwise.
    pub enabled: bool,
}

/// A topic in a request: by name or by id, not by both.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicReference {
    /// The name, if given.
    pub name: Option<String>,
    /// The id, [`TopicId::ZERO`] if not given.
    pub id: TopicId,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteTopicOutcome {
    /// The name, if known.
    pub name: Option<String>,
    /// The id, if known.
    pub id: TopicId,
    pub result: Result<(), MetadataError>,
}

impl DeleteTopics {
    /// The records and the outcome for each topic, in the order of the request. `fits` returns
    /// whether the records fit in one batch.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<DeleteTopicOutcome>) {
        let mut request = TopicDeletion {
            image,
            enabled: self.enabled,
            names: Occurrences::of(self.topics.iter().filter_map(TopicReference::only_name)),
            ids: Occurrences::of(self.topics.iter().filter_map(TopicReference::only_id)),
        };
        let outcomes = self
            .topics
            .iter()
            .filter_map(|topic| request.outcome(topic));
        let mut outcomes: Vec<_> = outcomes.collect();
        let deleted = outcomes.iter().filter(|outcome| outcome.result.is_ok());
        let remove = |topic: &DeleteTopicOutcome| RemoveTopicRecord { topic_id: topic.id };
        let mut records: Vec<_> = deleted
            .map(remove)
            .map(MetadataRecord::RemoveTopic)
            .collect();
        let deleted = outcomes.iter().filter(|it| it.result.is_ok());
        let names = deleted.filter_map(|it| it.name.as_deref());
        records.extend(names.flat_map(|it| forget_deleted(image, it)));
        if !fits(&records) {
            records.clear();
            for outcome in &mut outcomes {
                outcome.result = Err(too_large(
                    "the request is too large: split it into smaller ones",
                ));
            }
        }
        (records, outcomes)
    }
}

/// A request in progress.
struct TopicDeletion<'a> {
    image: &'a MetadataImage,
    enabled: bool,
    names: Occurrences<&'a str>,
    ids: Occurrences<TopicId>,
}

impl<'a> TopicDeletion<'a> {
    /// The outcome for the topic; `None` if another entry of the request reports it.
    fn outcome(&mut self, topic: &'a TopicReference) -> Option<DeleteTopicOutcome> {
        if !self.enabled {
            let result = Err(MetadataError::from_code(ErrorCode::TopicDeletionDisabled));
            return Some(DeleteTopicOutcome {
                name: topic.name.clone(),
                id: topic.id,
                result,
            });
        }
        if let Some(name) = topic.only_name() {
            return self
                .names
                .first_occurrence(&name)
                .map(|occurrence| self.by_name(name, occurrence));
        }
        if let Some(id) = topic.only_id() {
            let occurrence = self.ids.first_occurrence(&id)?;
            return self.by_id(id, occurrence);
        }
        let result = Err(ambiguous(topic));
        Some(DeleteTopicOutcome {
            name: topic.name.clone(),
            id: topic.id,
            result,
        })
    }

    fn by_name(&self, name: &str, occurrence: Occurrence) -> DeleteTopicOutcome {
        let (id, result) = match (occurrence, self.image.topic(name)) {
            (Occurrence::Repeated, _) => (TopicId::ZERO, Err(duplicates::duplicate_topic_name())),
            (Occurrence::Single, None) => {
                let rejected = MetadataError::from_code(ErrorCode::UnknownTopicOrPartition);
                (TopicId::ZERO, Err(rejected))
            }
            (Occurrence::Single, Some(topic)) if self.ids.contains(&topic.id) => {
                let message = "the request lists the same topic both by name and by ID";
                (
                    topic.id,
                    Err(MetadataError::new(ErrorCode::InvalidRequest, message)),
                )
            }
            (Occurrence::Single, Some(topic)) => (topic.id, Ok(())),
        };
        DeleteTopicOutcome {
            name: Some(name.to_owned()),
            id,
            result,
        }
    }

    fn by_id(&self, id: TopicId, occurrence: Occurrence) -> Option<DeleteTopicOutcome> {
        let (name, result) = match (occurrence, self.image.topic_by_id(id)) {
            (Occurrence::Repeated, _) => {
                let message = "duplicate topic ID in one request";
                (
                    None,
                    Err(MetadataError::new(ErrorCode::InvalidRequest, message)),
                )
            }
            (Occurrence::Single, None) => (
                None,
                Err(MetadataError::from_code(ErrorCode::UnknownTopicId)),
            ),
            // Also given by name, and rejected there.
            (Occurrence::Single, Some(topic)) if self.names.contains(&&*topic.name) => return None,
            (Occurrence::Single, Some(topic)) => (Some(topic.name.to_string()), Ok(())),
        };
        Some(DeleteTopicOutcome { name, id, result })
    }
}

impl TopicReference {
    pub fn named(name: impl Into<String>) -> Self {
        Self {
            name: Some(name.into()),
            id: TopicId::ZERO,
        }
    }

    pub fn identified(id: TopicId) -> Self {
        Self { name: None, id }
    }

    fn only_name(&self) -> Option<&str> {
        self.name.as_deref().filter(|_| self.id.is_zero())
    }

    fn only_id(&self) -> Option<TopicId> {
        (self.name.is_none() && !self.id.is_zero()).then_some(self.id)
    }
}

fn ambiguous(topic: &TopicReference) -> MetadataError {
    let message = match topic.name {
        Some(_) => "specify either a topic name or a topic ID, not both",
        None => "a topic name or a topic ID is required",
    };
    MetadataError::new(ErrorCode::InvalidRequest, message)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::testing::*;

    fn ask(harness: &mut MetadataHarness, topics: Vec<TopicReference>) -> Vec<DeleteTopicOutcome> {
        match harness.execute(MetadataInput::DeleteTopics(DeleteTopics {
            topics,
            enabled: true,
        })) {
            MetadataReply::DeleteTopics(outcomes) => outcomes,
            other => panic!("{other:?}"),
        }
    }

    fn with_topics(names: &[&str]) -> MetadataHarness {
        let mut harness = cluster(1);
        for name in names {
            create_one(&mut harness, new_topic(name, 2, 1)).unwrap();
        }
        harness
    }

    fn id_of(harness: &MetadataHarness, name: &str) -> TopicId {
        harness.state().topic(name).unwrap().id
    }

    #[test]
    fn a_topic_is_deleted_by_name_or_by_id_with_its_partitions() {
        let mut harness = with_topics(&["a.x", "b", "c"]);
        let (a, b) = (id_of(&harness, "a.x"), id_of(&harness, "b"));
        let topics = vec![TopicReference::named("a.x"), TopicReference::identified(b)];
        let outcomes = ask(&mut harness, topics);
        let deleted_topics: Vec<_> = outcomes
            .into_iter()
            .map(|one| (one.name, one.id, one.result))
            .collect();
        assert_eq!(
            deleted_topics,
            [
                (Some("a.x".into()), a, Ok(())),
                (Some("b".into()), b, Ok(()))
            ]
        );
        let image = harness.state();
        assert_eq!(
            image.topics().map(|topic| &*topic.name).collect::<Vec<_>>(),
            ["c"]
        );
        assert_eq!((image.partition_count(), image.topic_count()), (2, 1));
        assert!(image.topic_by_id(a).is_none() && image.colliding_topic("a_x").is_none());
    }

    #[test]
    fn unknown_topics_get_the_error_for_a_name_or_for_an_id() {
        let mut harness = with_topics(&[]);
        let topics = vec![
            TopicReference::named("nope"),
            TopicReference::identified(topic_id(5)),
        ];
        let outcomes = ask(&mut harness, topics);
        assert_error_code(
            outcomes[0].result.clone(),
            ErrorCode::UnknownTopicOrPartition,
        );
        assert_error_code(outcomes[1].result.clone(), ErrorCode::UnknownTopicId);
        assert_eq!(
            (outcomes[1].name.as_deref(), outcomes[1].id),
            (None, topic_id(5))
        );
    }

    #[test]
    fn a_topic_must_be_given_once_and_either_by_name_or_by_id() {
        let mut harness = with_topics(&["a", "b", "c", "d"]);
        let id = |name| new_topic(name, 1, 1).id;
        let outcomes = ask(
            &mut harness,
            vec![
                TopicReference {
                    name: Some("a".into()),
                    id: id("a"),
                },
                TopicReference {
                    name: None,
                    id: TopicId::ZERO,
                },
                TopicReference::named("b"),
                TopicReference::named("b"),
                TopicReference::identified(id("c")),
                TopicReference::identified(id("c")),
                TopicReference::identified(id("d")),
                TopicReference::named("d"),
            ],
        );
        assert_eq!(outcomes.len(), 5);
        for outcome in outcomes {
            assert_error_code(outcome.result, ErrorCode::InvalidRequest);
        }
        assert_eq!(harness.state().topic_count(), 4);
    }

    #[test]
    fn nothing_is_deleted_if_deletion_is_disabled() {
        let mut harness = with_topics(&["a"]);
        let topics = vec![TopicReference::named("a"), TopicReference::named("nope")];
        let reply = harness.execute(MetadataInput::DeleteTopics(DeleteTopics {
            topics,
            enabled: false,
        }));
        let MetadataReply::DeleteTopics(outcomes) = reply else {
            panic!("{reply:?}")
        };
        for outcome in outcomes {
            assert_error_code(outcome.result, ErrorCode::TopicDeletionDisabled);
        }
        assert_eq!(harness.state().topic_count(), 1);
    }
}
