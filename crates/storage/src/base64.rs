//! Ids as Kafka writes them in files. All of them have the format of a [`TopicId`].

use ottla_protocol::TopicId;
use uuid::Uuid;

pub(crate) fn encode(id: &Uuid) -> String {
    TopicId(*id).to_string()
}

pub(crate) fn decode(text: &str) -> Option<Uuid> {
    text.parse().ok().map(|TopicId(id)| id)
}
