//! Doubling the partitions of a topic, which keeps the order of keys.

use std::time::Duration;

use maud::html;
use ottla_protocol::extensions::growth::GrowthState;

use super::preview::Preview;
use super::steps::{ConsoleAction, at_this_broker, count_in, named};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::pages::topic::visible_topic;
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::counted;
use crate::console::visit::PageRequest;
use crate::console::widgets::warning;

/// It is shorter than the time that a page has.
const START_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) struct GrowTopicAction {
    topic: String,
    /// The link names it, so that a confirmation that is sent twice doubles the topic once.
    total: usize,
}

impl GrowTopicAction {
    fn check(&self, visit: &PageRequest) -> Result<(), PageError> {
        let topic = visible_topic(visit, &self.topic)?;
        let status = visit.broker().statuses.growth.status(&visit.image, topic);
        if status.is_some_and(|it| it.state == GrowthState::Holding) {
            return Err(PageError::invalid(
                "The topic is still holding the new partitions of its last doubling. Try again when consumers can read them.",
            ));
        } else if 2 * topic.partitions.len() != self.total {
            let count = counted(topic.partitions.len(), "partition");
            return Err(PageError::invalid(format!(
                "The topic now has {count}. To double those, begin again on the topic's page."
            )));
        }
        Ok(())
    }
}

impl ConsoleAction for GrowTopicAction {
    const TITLE: &str = "Double partitions";
    const SECTION: ConsoleSection = ConsoleSection::Topics;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let topic = visible_topic(visit, visit.segment("name")?)?;
        let total = count_in(visit, "partitions")?.unwrap_or(2 * topic.partitions.len());
        Ok(GrowTopicAction {
            topic: topic.name.to_string(),
            total,
        })
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        self.check(visit)?;
        Ok(Preview::of(html! {
            p {
                "The topic " (named(&self.topic)) " will have " (self.total) " partitions. Active consumer groups keep the order of \
                 each key: they get records from a new partition only after they have read the older records of its keys."
            }
            (warning("Partitions cannot be removed later. Records with moved keys are delayed once, and the topic's clients reconnect."))
        }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        at_this_broker(
            visit,
            ShellCommand::new("ottla topic grow").name(&self.topic),
        )
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        self.check(visit)?;
        // A task, so that a request that is blocked is withdrawn even if the visitor leaves.
        let (client, topic, total) = (visit.client().clone(), self.topic.clone(), self.total);
        let doubling = tokio::spawn(async move {
            client
                .admin()
                .double_topic(&topic, total, START_TIMEOUT)
                .await
        });
        match doubling
            .await
            .map_err(|_| PageError::invalid("The broker is stopping."))??
        {
            Some(reason) => Err(PageError::invalid(format!(
                "The topic cannot grow, because {reason}."
            ))),
            None => Ok(Self::origin(visit)),
        }
    }

    fn origin(visit: &PageRequest) -> String {
        paths::topic(visit.segment("name").unwrap_or_default())
    }
}
