//! `ottla group describe`.

use std::collections::BTreeMap;

use clap::Args;
use ottla_client::admin::{GroupDescription, GroupMember, SHARE_GROUP};
use ottla_client::{Client, ClientError, TopicPartition};
use serde_json::{Value, json};

use super::positions::{self, GroupPosition};
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::quantities::counted;
use crate::table;

const STREAMS: &str = "streams";

/// Describe groups of any type: state, coordinator, members with their assignments, offsets and lag
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group describe billing
  ottla group describe billing --json | jq '.partitions[] | select(.lag > 0)'")]
pub(crate) struct DescribeGroupArgs {
    /// The group IDs
    #[arg(required = true, value_name = "GROUP")]
    groups: Vec<String>,

    /// Print one JSON object per group
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

struct GroupDetails {
    group: GroupDescription,
    positions: Vec<GroupPosition>,
}

impl DescribeGroupArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let mut output = Output::new();
        let mut outcomes = Vec::new();
        for group in &self.groups {
            outcomes.push(describe(&client, group).await);
        }
        let result = report_each(outcomes, |described| {
            if self.json {
                output.json(&described.to_json())?;
            } else {
                let lines = described.to_lines();
                lines
                    .iter()
                    .try_for_each(|line| output.line(&escaped(line)))?;
            }
            Ok(())
        });
        output.finish()?;
        result
    }
}

async fn describe(client: &Client, group: &str) -> Result<GroupDetails, ClientError> {
    let group = client.admin().describe_group(group).await?;
    let positions = positions::positions(client, &group.id, Some(&group)).await?;
    Ok(GroupDetails { group, positions })
}

impl GroupDetails {
    fn to_json(&self) -> Value {
        let group = &self.group;
        let owners = self.owners();
        let members = group.members.iter().map(|member| {
            let mut object = json!({
                "id": member.id,
                "instance_id": member.instance_id,
                "client_id": member.client_id,
                "host": member.host,
                "assigned": partitions_json(&member.assigned),
            });
            if let Some(progress) = &member.progress {
                object["epoch"] = json!(progress.epoch);
                object["classic"] = json!(progress.is_classic);
                object["target"] = partitions_json(&progress.target);
                if group.group_type == STREAMS {
                    object["active_tasks"] = json!(progress.active_tasks);
                    object["standby_tasks"] = json!(progress.standby_tasks);
                }
            }
            object
        });
        let partitions = self.positions.iter().map(|position| {
            let mut object = positions::to_json(position);
            object["member"] = json!(owners.get(&position.partition).map(|member| &member.id));
            object
        });
        let mut object = json!({
            "id": group.id,
            "type": group.group_type,
            "state": group.state,
            "protocol_type": group.protocol_type,
            "protocol": group.protocol,
            "coordinator": {
                "id": group.coordinator.id.0,
                "address": group.coordinator.address.to_string(),
            },
            "members": members.collect::<Vec<Value>>(),
            "partitions": partitions.collect::<Vec<Value>>(),
        });
        positions::add_total(&mut object, &self.positions);
        if let Some(epochs) = group.epochs {
            object["group_epoch"] = json!(epochs.group);
            object["target_epoch"] = json!(epochs.target);
        }
        object
    }

    fn to_lines(&self) -> Vec<String> {
        let group = &self.group;
        let mut lines = vec![format!(
            "{} ({}, {}, coordinator {} at {})",
            group.id,
            group.state,
            counted(group.members.len(), "member"),
            group.coordinator.id,
            group.coordinator.address,
        )];
        if let Some(epochs) = group.epochs {
            lines.push(format!(
                "  {} group, assignor {}, group epoch {}, target epoch {}",
                group.group_type, group.protocol, epochs.group, epochs.target
            ));
        }
        if !group.members.is_empty() {
            let rows: Vec<Vec<String>> = group
                .members
                .iter()
                .map(|it| member_row(it, group.group_type))
                .collect();
            let holdings: &[&str] = match group.epochs {
                None => &["ASSIGNED"],
                Some(_) if group.group_type == STREAMS => &["EPOCH", "ACTIVE", "STANDBY"],
                Some(_) if group.group_type == SHARE_GROUP => &["EPOCH", "ASSIGNED"],
                Some(_) => &["PROTOCOL", "EPOCH", "ASSIGNED", "TARGET"],
            };
            let heads = [&["MEMBER", "INSTANCE", "CLIENT", "HOST"], holdings].concat();
            let formatted = table::lines(&heads, &rows);
            lines.extend(formatted.into_iter().map(|line| format!("  {line}")));
        }
        if !self.positions.is_empty() {
            let owners = self.owners();
            let rows: Vec<Vec<String>> = self
                .positions
                .iter()
                .map(|position| {
                    let owner = owners.get(&position.partition);
                    let mut cells = positions::cells(position);
                    cells.push(owner.map_or("-".to_owned(), |member| member.id.clone()));
                    cells
                })
                .collect();
            let heads: Vec<&str> = positions::HEADS.into_iter().chain(["MEMBER"]).collect();
            let formatted = table::lines(&heads, &rows);
            lines.extend(formatted.into_iter().map(|line| format!("  {line}")));
            let total = positions::total_text(&self.positions);
            lines.push(format!("  total lag: {total}"));
        }
        lines
    }

    /// The partitions of a share group have no owners.
    fn owners(&self) -> BTreeMap<&TopicPartition, &GroupMember> {
        let members = self
            .group
            .members
            .iter()
            .filter(|_| !positions::is_share(&self.group));
        let owned = members.flat_map(|member| member.assigned.iter().map(move |own| (own, member)));
        owned.collect()
    }
}

fn partitions_json(partitions: &[TopicPartition]) -> Value {
    let partitions = partitions.iter();
    partitions
        .map(|it| json!({"topic": it.topic.as_ref(), "partition": it.partition}))
        .collect()
}

fn member_row(member: &GroupMember, group_type: &str) -> Vec<String> {
    let names = |partitions: &[TopicPartition]| {
        partitions
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(" ")
    };
    let mut cells = vec![
        member.id.clone(),
        member.instance_id.clone().unwrap_or_default(),
        member.client_id.clone(),
        member.host.clone(),
    ];
    match &member.progress {
        None => cells.push(names(&member.assigned)),
        Some(it) if group_type == SHARE_GROUP => {
            cells.extend([it.epoch.to_string(), names(&member.assigned)])
        }
        Some(it) if group_type == STREAMS => {
            cells.extend([
                it.epoch.to_string(),
                it.active_tasks.join(" "),
                it.standby_tasks.join(" "),
            ]);
        }
        Some(it) => cells.extend([
            if it.is_classic { "classic" } else { "consumer" }.to_owned(),
            it.epoch.to_string(),
            names(&member.assigned),
            if it.target == member.assigned {
                "(reached)".to_owned()
            } else {
                names(&it.target)
            },
        ]),
    }
    cells
        .iter_mut()
        .filter(|it| it.is_empty())
        .for_each(|it| it.push('-'));
    cells
}

#[cfg(test)]
mod tests {
    use ottla_client::Address;
    use ottla_client::cluster::BrokerNode;
    use ottla_protocol::NodeId;
    use ottla_protocol::Offset;

    use super::*;

    fn described() -> GroupDetails {
        let owned = TopicPartition::new("orders", 0);
        let member = GroupMember {
            id: "c-1".to_owned(),
            instance_id: None,
            client_id: "c".to_owned(),
            host: "/127.0.0.1".to_owned(),
            assigned: vec![owned.clone()],
            progress: None,
        };
        let position = |partition, committed| GroupPosition {
            share_lag: None,
            log_start: Some(Offset(0)),
            partition,
            committed,
            end: Some(Offset(9)),
        };
        GroupDetails {
            group: GroupDescription {
                id: "billing".to_owned(),
                group_type: "classic",
                epochs: None,
                state: "Stable".to_owned(),
                protocol_type: "consumer".to_owned(),
                protocol: "range".to_owned(),
                coordinator: BrokerNode {
                    id: NodeId(1),
                    address: Address::new("localhost", 9092),
                    rack: None,
                },
                members: vec![member],
            },
            positions: vec![
                position(owned, Some(Offset(4))),
                position(TopicPartition::new("orders", 1), None),
            ],
        }
    }

    #[test]
    fn a_group_is_described_with_members_and_partitions() {
        let expected = "\
billing (Stable, 1 member, coordinator 1 at localhost:9092)
  MEMBER  INSTANCE  CLIENT  HOST        ASSIGNED
  c-1     -         c       /127.0.0.1  orders-0
  TOPIC   PARTITION  COMMITTED  END  LAG  MEMBER
  orders          0          4    9    5  c-1
  orders          1          -    9    -  -
  total lag: at least 5 records; 1 partition without a committed offset holds 9 records";
        assert_eq!(described().to_lines().join("\n"), expected);
    }

    #[test]
    fn json_says_the_same() {
        let json = described().to_json();
        assert_eq!(json["partitions"][0]["lag"], 5);
        assert_eq!(json["partitions"][0]["member"], "c-1");
        assert_eq!(json["partitions"][1]["committed_offset"], Value::Null);
        assert_eq!(json["members"][0]["assigned"][0]["topic"], "orders");
    }
}
