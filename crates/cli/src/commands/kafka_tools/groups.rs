//! `kafka-consumer-groups`.

use clap::{ArgGroup, Parser};
use ottla_client::admin::{GroupDescription, GroupMember};
use ottla_client::offsets::positions::positions;
use ottla_client::offsets::reset::OffsetReset;
use ottla_client::offsets::target::ResetTarget;
use ottla_client::{Client, TopicPartition};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::Offset;

use super::connection::ToolConnection;
use crate::commands::group::positions::number_or_dash;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::selection::{self, TopicSelection, parse_selection};

/// List, describe or delete consumer groups, or reset their offsets
#[derive(Debug, Parser)]
#[command(
    name = "kafka-consumer-groups",
    group = ArgGroup::new("action").required(true),
    group = ArgGroup::new("groups"),
    group = ArgGroup::new("topics").conflicts_with_all(NOT_RESET),
    group = ArgGroup::new("target").conflicts_with_all(NOT_RESET),
)]
pub(super) struct GroupsTool {
    /// List the groups
    #[arg(long, group = "action", conflicts_with = "groups")]
    list: bool,
    /// Describe groups
    #[arg(long, group = "action", requires = "groups")]
    describe: bool,
    /// Delete groups
    #[arg(long, group = "action", requires = "groups")]
    delete: bool,
    /// Show new offsets for groups, and commit them with --execute
    #[arg(long, group = "action", requires_all = ["groups", "topics", "target"])]
    reset_offsets: bool,

    /// A group; may be repeated
    #[arg(long, group = "groups")]
    group: Vec<String>,
    /// All groups
    #[arg(long, group = "groups")]
    all_groups: bool,
    /// Describe the offsets, which is the default
    #[arg(long, group = "view", conflicts_with_all = NOT_DESCRIBE)]
    offsets: bool,
    /// Describe the members
    #[arg(long, group = "view", conflicts_with_all = NOT_DESCRIBE)]
    members: bool,
    /// Describe the state
    #[arg(long, group = "view", conflicts_with_all = NOT_DESCRIBE)]
    state: bool,

    /// A topic, or some of its partitions; may be repeated
    #[arg(long, group = "topics", value_name = "TOPIC[:0,1…]", value_parser = parse_selection)]
    topic: Vec<TopicSelection>,
    /// All partitions for which the group has committed an offset
    #[arg(long, group = "topics")]
    all_topics: bool,
    /// Reset to the earliest offsets
    #[arg(long, group = "target")]
    to_earliest: bool,
    /// Reset to the latest offsets
    #[arg(long, group = "target")]
    to_latest: bool,
    /// Reset to this offset
    #[arg(long, group = "target", value_name = "OFFSET")]
    to_offset: Option<i64>,
    /// Move the offsets by this many records
    #[arg(
        long,
        group = "target",
        value_name = "COUNT",
        allow_negative_numbers = true
    )]
    shift_by: Option<i64>,
    /// Commit the new offsets
    #[arg(long, conflicts_with_all = NOT_RESET)]
    execute: bool,
    /// Only show the new offsets, which is the default
    #[arg(long, conflicts_with = "execute", conflicts_with_all = NOT_RESET)]
    dry_run: bool,

    #[command(flatten)]
    connection: ToolConnection,
}

const NOT_RESET: [&str; 3] = ["list", "describe", "delete"];
const NOT_DESCRIBE: [&str; 3] = ["list", "delete", "reset_offsets"];

impl GroupsTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connection.args()?.client_without_settings().await?;
        let mut groups = self.group.clone();
        if groups.is_empty() {
            let listed = client.admin().list_groups(&[]).await?.into_iter();
            let consumers = listed.filter(|it| matches!(&*it.protocol_type, "consumer" | ""));
            groups.extend(consumers.map(|it| it.id));
        }
        let (names, mut output) = (
            Vec::from_iter(groups.iter().map(String::as_str)),
            Output::new(),
        );
        if self.list {
            output.lines(&groups)?;
        } else if self.delete {
            report_each(client.admin().delete_groups(&names).await, Ok)?;
            output.line(&format!(
                "Deletion of requested consumer groups ('{}') was successful.",
                names.join("', '")
            ))?;
        } else if self.describe {
            for group in client.admin().describe_groups(&names).await {
                self.describe_group(&client, &group?, &mut output).await?;
            }
        } else {
            let mut rows = Vec::new();
            for group in names {
                rows.extend(self.reset(&client, group).await?);
            }
            print_table(&mut output, "GROUP TOPIC PARTITION NEW-OFFSET", &rows)?;
        }
        Ok(output.finish()?)
    }

    async fn describe_group(
        &self,
        client: &Client,
        group: &GroupDescription,
        output: &mut Output,
    ) -> Result<(), CommandError> {
        if group.members.is_empty() {
            message!("");
            message!(
                "Consumer group '{}' has no active members.",
                escaped(&group.id)
            );
        }
        let (heads, mut rows) = if self.members {
            let row = |it: &GroupMember| {
                [member_cells(Some(it)), vec![it.assigned.len().to_string()]].concat()
            };
            (
                "GROUP CONSUMER-ID HOST CLIENT-ID #PARTITIONS",
                group.members.iter().map(row).collect(),
            )
        } else if self.state {
            let (coordinator, assignor) = (&group.coordinator, Some(&group.protocol));
            let row = vec![
                coordinator.address.to_string(),
                format!("({})", coordinator.id),
                number_or_dash(assignor.filter(|it| !it.is_empty())),
                group.state.clone(),
                group.members.len().to_string(),
            ];
            (
                "GROUP COORDINATOR (ID) ASSIGNMENT-STRATEGY STATE #MEMBERS",
                vec![row],
            )
        } else {
            (
                "GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID",
                offset_rows(client, group).await?,
            )
        };
        rows.iter_mut()
            .for_each(|it| it.insert(0, group.id.clone()));
        print_table(output, heads, &rows)
    }

    async fn reset(&self, client: &Client, group: &str) -> Result<Vec<Vec<String>>, CommandError> {
        let target = match (self.to_offset, self.shift_by) {
            (Some(offset), _) => ResetTarget::Offset(Offset(offset)),
            (_, Some(count)) => ResetTarget::ShiftBy(count),
            _ if self.to_earliest => ResetTarget::Earliest,
            _ => ResetTarget::Latest,
        };
        let reset = OffsetReset::of(client, group).await?;
        let partitions = if self.all_topics {
            reset.committed_partitions()
        } else {
            selection::partitions(client, &self.topic).await?
        };
        let plan = reset
            .plan(partitions, &target, SystemClock::default().now_ms())
            .await?;
        if self.execute && !plan.is_empty() {
            report_each(reset.commit(&plan).await?.into_values(), Ok)?;
        } else if !self.execute && !self.dry_run {
            message!("nothing was changed: use --execute to commit the new offsets");
        }
        let rows = plan.iter().map(|it| {
            [
                vec![group.to_owned()],
                partition_cells(&it.partition),
                vec![it.to.to_string()],
            ]
            .concat()
        });
        Ok(rows.collect())
    }
}

async fn offset_rows(
    client: &Client,
    group: &GroupDescription,
) -> Result<Vec<Vec<String>>, CommandError> {
    let rows = positions(client, &group.id, Some(group))
        .await?
        .into_iter()
        .map(|it| {
            let mut members = group.members.iter();
            let owner = members.find(|member| member.assigned.contains(&it.partition));
            let numbers = vec![
                number_or_dash(it.committed),
                number_or_dash(it.end),
                number_or_dash(it.lag()),
            ];
            [partition_cells(&it.partition), numbers, member_cells(owner)].concat()
        });
    Ok(rows.collect())
}

fn partition_cells(partition: &TopicPartition) -> Vec<String> {
    vec![partition.topic.to_string(), partition.partition.to_string()]
}

fn member_cells(member: Option<&GroupMember>) -> Vec<String> {
    member.map_or_else(
        || vec!["-".to_owned(); 3],
        |it| vec![it.id.clone(), it.host.clone(), it.client_id.clone()],
    )
}

/// Scripts skip the empty line and the heading, as Kafka's tool prints them.
fn print_table(output: &mut Output, heads: &str, rows: &[Vec<String>]) -> Result<(), CommandError> {
    output.line("")?;
    Ok(output.table(&Vec::from_iter(heads.split(' ')), rows)?)
}
