//! `ottla cluster connections`.

use std::cmp::Reverse;

use clap::Args;
use futures::future::join_all;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::connection_report::ReportedConnection;
use serde_json::json;

use super::log_dirs::chosen_brokers;
use crate::connect::ConnectArgs;
use crate::durations::format_seconds;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::quantities::{counted, format_bytes};
use crate::topic_names::fits;

const HEADS: [&str; 11] = [
    ">BROKER",
    "ADDRESS",
    "PRINCIPAL",
    "CLIENT ID",
    "SOFTWARE",
    ">AGE",
    ">IDLE",
    ">REQUESTS",
    ">RECEIVED",
    ">SENT",
    ">THROTTLED",
];

/// List the client connections of the brokers, those with the most traffic first
///
/// RECEIVED and SENT are the bytes that the broker has received and sent since the connection was opened. IDLE is the
/// time since its last response, and THROTTLED the time for which quotas have held it up. For the current rates of users
/// and client IDs, run `ottla top`. This command needs Ottla brokers.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster connections
  ottla cluster connections --client-id 'billing*' --json")]
pub(crate) struct ConnectionsArgs {
    /// Show only the connections of these brokers
    #[arg(long, value_name = "NODE,…", value_delimiter = ',')]
    broker: Vec<i32>,

    /// Show only the connections with this client ID, in which * stands for any text
    #[arg(long, value_name = "ID", default_value = "*")]
    client_id: String,

    /// Show only the connections of this principal, such as User:ann, in which * stands for any text
    #[arg(long, value_name = "PRINCIPAL", default_value = "*")]
    principal: String,

    /// Print one JSON object per connection
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ConnectionsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let admin = client.admin();
        let asked = chosen_brokers(&client, &self.broker)
            .map(|node| async move { Ok((node, admin.describe_connections(node).await?)) });
        let mut connections = Vec::new();
        let result = report_each(join_all(asked).await, |(node, report)| {
            let report = report.ok_or_else(|| {
                CommandError::Failed(format!(
                    "broker {node} does not report its connections: it is not an Ottla broker"
                ))
            })?;
            if report.omitted > 0 {
                message!(
                    "warning: broker {node} has left out its newest {}",
                    counted(report.omitted, "connection")
                );
            }
            connections.extend(report.connections.into_iter().map(|it| (node, it)));
            Ok(())
        });
        connections.retain(|(_, it)| {
            fits(&self.client_id, it.client_id.as_deref().unwrap_or_default())
                && fits(&self.principal, &it.principal)
        });
        connections
            .sort_by_key(|(_, it)| Reverse(it.request_bytes.saturating_add(it.response_bytes)));
        let mut output = Output::new();
        if self.json {
            for (node, connection) in &connections {
                let mut object = json!(connection);
                object["broker"] = json!(node);
                output.json(&object)?;
            }
        } else {
            output.table(
                &HEADS,
                &Vec::from_iter(connections.iter().map(|(node, it)| cells(*node, it))),
            )?;
        }
        output.finish()?;
        result
    }
}

fn cells(node: NodeId, connection: &ReportedConnection) -> Vec<String> {
    vec![
        node.to_string(),
        connection.address.clone(),
        connection.principal.clone(),
        connection
            .client_id
            .clone()
            .unwrap_or_else(|| "-".to_owned()),
        format!(
            "{} {}",
            connection.software_name, connection.software_version
        ),
        format_seconds(connection.age_ms as f64 / 1000.0),
        format_seconds(connection.idle_ms as f64 / 1000.0),
        connection.requests.to_string(),
        format_bytes(connection.request_bytes as f64),
        format_bytes(connection.response_bytes as f64),
        format_seconds(connection.throttled_ms as f64 / 1000.0),
    ]
}
