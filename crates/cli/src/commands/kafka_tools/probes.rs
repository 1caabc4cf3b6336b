//! The small tools that health checks and start scripts call.

use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use ottla_client::cluster::BrokerNode;
use ottla_http_client::{fetch, parse_url};
use ottla_platform::seed::Random;
use ottla_protocol::TopicId;
use ottla_protocol::api::ApiSpec;
use tokio::time::{sleep, timeout};

use super::connection::ToolConnection;
use crate::connect::open_client;
use crate::failure::CommandError;
use crate::output::Output;
use crate::properties::ClientProperty;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Print the API versions that each broker supports; fails at once if no broker can be reached
#[derive(Debug, Parser)]
#[command(name = "kafka-broker-api-versions")]
pub(super) struct ApiVersionsTool {
    #[command(flatten)]
    connection: ToolConnection,
}

impl ApiVersionsTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = open_client(self.connection.args()?.settings()?).await?;
        let mut output = Output::new();
        for BrokerNode { id, address, rack } in client.view().brokers.values() {
            let name = format!(
                "{address} (id: {id} rack: {} isFenced: false)",
                rack.as_deref().unwrap_or("null")
            );
            // Another broker's address may be meant for clients outside this container.
            output.line(&match client.connection(*id).await {
                Ok(connection) => {
                    let apis = Vec::from_iter(connection.versions().iter().map(api_line));
                    format!("{name} -> (\n{}\n)", apis.join(",\n"))
                }
                Err(error) => format!("{name} -> ERROR: {error}"),
            })?;
        }
        Ok(output.finish()?)
    }
}

fn api_line((key, min, max): (i16, i16, i16)) -> String {
    let versions = if min == max {
        min.to_string()
    } else {
        format!("{min} to {max}")
    };
    match ApiSpec::find(key) {
        Some(api) if api.min <= max && min <= api.max => {
            format!(
                "\t{}({key}): {versions} [usable: {}]",
                api.name,
                max.min(api.max)
            )
        }
        Some(api) => format!("\t{}({key}): {versions} [unusable]", api.name),
        None => format!("\tUNKNOWN({key}): {versions}"),
    }
}

/// Show information about a cluster
#[derive(Debug, Parser)]
#[command(name = "kafka-cluster")]
pub(super) enum ClusterTool {
    /// Print the cluster ID
    ClusterId(ToolConnection),
}

impl ClusterTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let ClusterTool::ClusterId(connection) = self;
        let client = connection.args()?.client_without_settings().await?;
        let mut output = Output::new();
        output.line(&format!(
            "Cluster ID: {}",
            client.admin().describe_cluster().await?.cluster_id
        ))?;
        Ok(output.finish()?)
    }
}

/// Wait for a cluster, as the tool of Confluent's images does
#[derive(Debug, Parser)]
#[command(name = "cub")]
pub(super) enum CubTool {
    /// Wait until enough brokers are available
    KafkaReady {
        /// The number of brokers to wait for
        brokers: usize,
        /// How long to wait, in seconds
        seconds: u32,
        #[command(flatten)]
        connection: ToolConnection,
    },
    /// Wait until a schema registry responds over HTTP
    SrReady {
        host: String,
        port: u16,
        /// How long to wait, in seconds
        seconds: u32,
    },
}

impl CubTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        match self {
            CubTool::KafkaReady {
                brokers,
                seconds,
                connection,
            } => wait_for_brokers(brokers, seconds, &connection).await,
            CubTool::SrReady {
                host,
                port,
                seconds,
            } => wait_for_registry(&format!("http://{host}:{port}/config"), seconds).await,
        }
    }
}

async fn wait_for_brokers(
    brokers: usize,
    seconds: u32,
    connection: &ToolConnection,
) -> Result<(), CommandError> {
    let patience = Duration::from_secs(seconds.into());
    let setting = ClientProperty::new("default.api.timeout.ms", patience.as_millis().to_string());
    let waiting = async {
        let client = connection
            .with(vec![setting])?
            .client_without_settings()
            .await?;
        loop {
            let known = client.admin().describe_cluster().await?.brokers;
            if known.iter().filter(|it| !it.is_fenced).count() >= brokers {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(patience, waiting).await.unwrap_or_else(|_| {
        Err(CommandError::Failed(format!(
            "fewer than {brokers} brokers were available after {seconds} s"
        )))
    })
}

async fn wait_for_registry(address: &str, seconds: u32) -> Result<(), CommandError> {
    let url = parse_url(address).map_err(|error| CommandError::Usage(error.to_string()))?;
    let mut reason = "it did not respond".to_owned();
    let waiting = async {
        while let Err(error) = fetch(&url, None).await {
            reason = error.to_string();
            sleep(POLL_INTERVAL).await;
        }
    };
    let waited = timeout(Duration::from_secs(seconds.into()), waiting).await;
    waited.map_err(|_| {
        CommandError::Failed(format!(
            "the schema registry at {url} was not ready after {seconds} s: {reason}"
        ))
    })
}

/// Prepare the storage of a broker
#[derive(Debug, Parser)]
#[command(name = "kafka-storage")]
pub(super) enum StorageTool {
    /// Print a random cluster ID
    RandomUuid,
    /// Explain that formatting is not needed, so that a start script written for Kafka can continue
    Format {
        #[arg(long, short = 't', allow_hyphen_values = true)]
        cluster_id: Option<String>,
        #[arg(long, short)]
        config: Option<PathBuf>,
        #[arg(long, short = 'g')]
        ignore_formatted: bool,
        #[arg(long, short)]
        standalone: bool,
        #[arg(long, short = 'S', hide = true)]
        add_scram: Vec<String>,
    },
}

impl StorageTool {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let text = match self {
            StorageTool::RandomUuid => random_id(),
            StorageTool::Format { add_scram, .. } if !add_scram.is_empty() => {
                return Err(CommandError::Usage(
                    "--add-scram is not supported: set OTTLA_FOUNDING_USER and OTTLA_FOUNDING_PASSWORD to create the \
                     first user"
                        .to_owned(),
                ));
            }
            StorageTool::Format { .. } => {
                "Nothing was formatted, because Ottla prepares its log directories at its first \
                                           start. To choose the cluster ID, set CLUSTER_ID."
                    .to_owned()
            }
        };
        let mut output = Output::new();
        output.line(&text)?;
        Ok(output.finish()?)
    }
}

/// An ID that starts with a dash would be taken for a flag.
fn random_id() -> String {
    let mut random = Random::from_system();
    let mut ids =
        std::iter::repeat_with(|| TopicId(uuid::Uuid::from_bytes(random.bytes16())).to_string());
    ids.find(|it| !it.starts_with('-'))
        .expect("the sequence is endless")
}
