//! `ottla store restore-topic`.

use std::collections::BTreeMap;

use clap::Args;
use ottla_client::{IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::extensions::store_command::{
    RestoreTopic, RestoredTopic, SourceState, StoreCommand,
};
use ottla_protocol::{ErrorCode, TopicId};

use super::session::{StoreArgs, StoreSession, check_loss, print_plan};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::properties::{Property, parse_property};
use crate::table;
use crate::timestamps::format_timestamp;

/// Create a topic from the segments that a tiered topic has in the object store, without copying them
///
/// The tiered topic may still exist, for example with a partition whose only disk was lost. It may also have been
/// deleted, until ottla.remote.delete.delay.ms has passed. The new topic has the same offsets and configs. It lacks the
/// records that were never copied to the store.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla store restore-topic orders                          after orders was deleted
  ottla store restore-topic orders --as orders-restored     while a topic of that name exists
  ottla store restore-topic orders --dry-run                show which offsets would be restored")]
pub(crate) struct RestoreTopicArgs {
    /// The name of the topic in the object store
    topic: String,

    /// The new topic's name; by default, the same
    #[arg(long = "as", value_name = "NAME")]
    name: Option<String>,

    /// Select the topic by its ID or by the name of its directory in the store, if its name is ambiguous or unknown
    #[arg(long, value_name = "ID", allow_hyphen_values = true, value_parser = parse_topic_id)]
    id: Option<TopicId>,

    /// Override a saved config; may be repeated
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = parse_property)]
    config: Vec<Property>,

    /// Continue although some of the topic's segments are missing from the store
    #[arg(long)]
    accept_loss: bool,

    #[command(flatten)]
    store: StoreArgs,
}

fn parse_topic_id(text: &str) -> Result<TopicId, String> {
    let parsed = text.parse().or_else(|_| text.parse().map(TopicId));
    parsed
        .map_err(|_| "a topic ID has 22 characters, and the name of a directory has 32".to_owned())
}

impl RestoreTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let session = self.store.connect().await?;
        let mut request = RestoreTopic {
            topic: self.topic.clone(),
            id: self.id,
            name: self.name.clone().unwrap_or_else(|| self.topic.clone()),
            configs: self.config.clone(),
            accepts_loss: self.accept_loss,
            dry_run: true,
        };
        let name = escaped(&request.name);
        let plan: RestoredTopic = session
            .send(&StoreCommand::RestoreTopic(request.clone()))
            .await?;
        if plan.was_restored_before {
            message!("topic {name} has already been restored; nothing was changed");
            return Ok(());
        }
        print_plan(&plan_lines(&self.topic, &plan))?;
        check_loss(
            plan.partitions.iter().any(|it| it.missing_segments > 0),
            self.accept_loss,
        )?;
        if !session.proceeds(&format!(
            "create topic {} from the object store",
            request.name
        ))? {
            return Ok(());
        }
        (request.id, request.dry_run) = (Some(plan.source_id), false);
        let restored: RestoredTopic = session
            .send(&StoreCommand::RestoreTopic(request.clone()))
            .await?;
        wait_for_leaders(&session, &request.name, restored.partitions.len()).await?;
        message!("restored topic {name}");
        Ok(())
    }
}

fn plan_lines(topic: &str, plan: &RestoredTopic) -> Vec<String> {
    let rows = plan
        .partitions
        .iter()
        .enumerate()
        .map(|(number, partition)| {
            vec![
                number.to_string(),
                partition.start.to_string(),
                partition.end.to_string(),
                partition.newest_ms.map_or("-".to_owned(), format_timestamp),
                partition.missing_segments.to_string(),
            ]
        });
    let heads = [
        ">PARTITION",
        ">START",
        ">END",
        "NEWEST RECORD",
        ">MISSING SEGMENTS",
    ];
    let configs: Vec<_> = plan
        .configs
        .iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect();
    let mut lines = vec![format!(
        "The object store has these records of topic {topic} (ID {}, {}):",
        plan.source_id, plan.source_state
    )];
    lines.extend(table::lines(&heads, &rows.collect::<Vec<_>>()));
    lines.push(format!("Configs: {}", configs.join(" ")));
    lines.push(
        "Later records were not copied to the store, so the new topic will lack them and reuse their offsets. The \
         committed offsets of groups are not restored."
            .to_owned(),
    );
    if plan.source_state == SourceState::Existing {
        lines.push(format!("Topic {topic} itself is not changed."));
    }
    if !configs.iter().any(|config| config == "retention.ms=-1") {
        lines.push("The topic's retention applies to the restored records, so old ones can expire at once. To prevent that, \
         add `-c retention.ms=-1`.".to_owned());
    }
    lines
}

async fn wait_for_leaders(
    session: &StoreSession<'_>,
    name: &str,
    partitions: usize,
) -> Result<(), CommandError> {
    let numbers = (0..).take(partitions);
    let asked: BTreeMap<_, _> = numbers
        .map(|number| (TopicPartition::new(name, number), OffsetSpec::Latest))
        .collect();
    let found = session
        .client
        .admin()
        .list_offsets(asked, IsolationLevel::ReadUncommitted)
        .await;
    // The user need not have any permission on the topic.
    let mut errors = found.into_values().filter_map(Result::err);
    match errors.find(|error| error.code() != Some(ErrorCode::TopicAuthorizationFailed)) {
        None => Ok(()),
        Some(error) => Err(CommandError::Failed(escaped(&format!(
            "topic {name} was created but is not ready yet; check the broker logs: {error}"
        )))),
    }
}
