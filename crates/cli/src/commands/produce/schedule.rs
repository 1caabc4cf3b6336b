//! The options that delay records.

use std::time::Duration;

use clap::Args;
use ottla_client::Client;
use ottla_protocol::ErrorCode;
use ottla_protocol::records::commands::DELAY;

use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::times::{TimeArg, parse_time};

#[derive(Args, Debug, Default)]
pub(super) struct ScheduleArgs {
    /// Deliver each record this long after it reaches the broker, such as 90s or 2h; the topic needs ottla.forward.to
    #[arg(long, value_name = "DURATION", value_parser = parse_delay)]
    delay: Option<Duration>,

    /// Deliver the records at this time, such as 2027-01-04T09:00:00Z; the topic needs ottla.forward.to
    #[arg(long, value_name = "TIME", value_parser = parse_due_time, conflicts_with = "delay", allow_hyphen_values = true)]
    at: Option<TimeArg>,
}

/// A bare number could mean seconds, as in other options, or milliseconds, as in the header.
fn parse_delay(text: &str) -> Result<Duration, String> {
    match text.parse::<u64>() {
        Ok(1..) => Err(format!("add a unit, as in {text}ms or {text}s")),
        _ => parse_duration(text),
    }
}

fn parse_due_time(text: &str) -> Result<TimeArg, String> {
    text.strip_prefix('+').map_or_else(
        || parse_time(text),
        |_| Err("for a time from now, use --delay".to_owned()),
    )
}

impl ScheduleArgs {
    pub(super) fn header(&self) -> Option<(String, String)> {
        self.delay
            .map(|it| (DELAY.to_owned(), it.as_millis().to_string()))
    }

    pub(super) fn timestamp(&self) -> Option<i64> {
        self.at.as_ref().map(|it| it.ms)
    }

    /// In an ordinary topic, consumers would see the records at once.
    pub(super) async fn check(&self, client: &Client, topic: &str) -> Result<(), CommandError> {
        if self.delay.is_none() && self.at.is_none() {
            return Ok(());
        }
        self.at.iter().for_each(|it| _ = it.announced("--at"));
        let name = escaped(topic);
        match client.admin().waiting_topic(topic).await {
            Ok(Some(source))
                if self.at.is_some()
                    && source
                        .configs
                        .contains_key(ottla_protocol::extensions::jobs::RETRY_ATTEMPTS) =>
            {
                Err(CommandError::Failed(format!(
                    "{name} is a retry topic, which sets the due time itself: use --delay instead of --at"
                )))
            }
            Ok(Some(_)) => Ok(()),
            Ok(None) => Err(CommandError::Failed(format!(
                "topic {name} cannot delay records, because it has no ottla.forward.to: create a topic that does with \
                 `ottla topic create {name}.later --config ottla.forward.to={name}`, and produce to that one"
            ))),
            // The broker itself rejects the header of --delay in an ordinary topic.
            Err(error)
                if error.code() == Some(ErrorCode::TopicAuthorizationFailed)
                    && self.at.is_none() =>
            {
                Ok(())
            }
            Err(error) => Err(CommandError::Failed(format!(
                "cannot check whether topic {name} delays records: {error}"
            ))),
        }
    }
}
