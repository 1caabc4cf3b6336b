//! Creates the topics, ACLs and quotas that a new cluster starts with.
//!
//! A broker does so at its first start if it formed the cluster, or if the cluster has no topics. A file in its log directory
//! records that the work is pending, so that it is resumed after an error or a crash. Several brokers may do it at once.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_broker::node::Node;
use ottla_client::{Client, ClientError};
use ottla_config::Config;
use ottla_protocol::ErrorCode;
use tokio::time::{Instant, sleep};

use super::definitions::{ClusterDefinitions, TopicDefinition};
use super::diff::diff;
use super::{execute, files};
use crate::failure::CommandError;

const PENDING_FILE: &str = ".initial_resources_pending";
/// How long the other brokers may take to start, if a topic needs them.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// A founder may be down, or may be only a controller.
const FOUNDERS_WAIT_MAX: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// What `ottla.initial.topics` and `ottla.initial.definitions` ask for.
pub(crate) struct InitialDefinitions {
    wanted: ClusterDefinitions,
    pending_file: PathBuf,
    /// How many brokers a topic with the default replication factor should find.
    brokers_expected: usize,
}

impl InitialDefinitions {
    /// Reads the files before the broker starts, so that an error in them leaves the log directory untouched.
    pub(crate) fn read(config: &Config) -> Result<InitialDefinitions, CommandError> {
        let invalid = |text| CommandError::Usage(format!("ottla.initial.definitions: {text}"));
        let mut wanted = files::read(&config.initial.definitions).map_err(|error| match error {
            CommandError::Usage(text) => invalid(text),
            other => other,
        })?;
        if !wanted.schemas.is_empty() {
            return Err(invalid(
                "[[schema]] is not supported here: register schemas with `ottla apply`".to_owned(),
            ));
        }
        for topic in &config.initial.topics {
            let policy = topic.cleanup_policy.clone();
            let definition = TopicDefinition {
                partitions: topic.partitions,
                replication_factor: topic.replication_factor,
                configs: BTreeMap::from_iter(policy.map(|it| ("cleanup.policy".to_owned(), it))),
            };
            if wanted
                .topics
                .insert(topic.name.clone(), definition)
                .is_some()
            {
                return Err(CommandError::Usage(format!(
                    "ottla.initial.topics: topic {} is defined twice; remove one of the definitions",
                    topic.name
                )));
            }
        }
        if !config.is_broker {
            wanted = ClusterDefinitions::default();
        }
        let pending_file = config.data_dir.join(PENDING_FILE);
        Ok(InitialDefinitions {
            wanted,
            pending_file,
            brokers_expected: config.peers.seeds.len().min(3),
        })
    }

    /// Does nothing unless the cluster is new.
    pub(crate) async fn apply(&self, node: &Node) -> Result<(), String> {
        let path = &self.pending_file;
        if self.wanted != ClusterDefinitions::default() {
            let client = node.relay().administrator_client("ottla-initial-resources");
            if node.is_first_start() && (node.is_founder() || has_no_topics(&client).await?) {
                std::fs::write(path, "").map_err(|error| of_file(path, &error))?;
            }
            if path.exists() {
                self.converge(&client).await.map_err(|reason| {
                    format!(
                        "cannot create the initial topics: {reason}. Correct or remove ottla.initial.topics \
                         (KAFKA_CREATE_TOPICS) or ottla.initial.definitions, and start the broker again"
                    )
                })?;
            }
            client.close();
        }
        if path.exists() {
            std::fs::remove_file(path).map_err(|error| of_file(path, &error))?;
        }
        Ok(())
    }

    /// The default replication factor depends on the number of brokers, and the other founders may not have registered yet.
    async fn wait_for_brokers(&self, client: &Client) {
        let deadline = Instant::now() + FOUNDERS_WAIT_MAX;
        while self
            .wanted
            .topics
            .values()
            .any(|it| it.replication_factor.is_none())
            && Instant::now() < deadline
            && client
                .admin()
                .describe_cluster()
                .await
                .is_ok_and(|it| it.brokers.len() < self.brokers_expected)
        {
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn converge(&self, client: &Client) -> Result<(), String> {
        self.wait_for_brokers(client).await;
        let (deadline, mut has_warned) = (Instant::now() + WAIT_MAX, false);
        loop {
            let present = ClusterDefinitions::of_cluster(client, &self.wanted, &[]).await;
            let made = match present {
                Ok(present) => {
                    let changes = diff(&present, &self.wanted, &[]).map_err(|it| it.join("; "))?;
                    let made = execute::make(client, &changes).await;
                    made.map(|()| changes.len()).map_err(|(_, error)| error)
                }
                Err(error) => Err(error),
            };
            match made {
                Ok(changes) => {
                    tracing::info!(changes, "The initial topics and definitions are in place");
                    return Ok(());
                }
                Err(error) if !may_pass(&error) || Instant::now() > deadline => {
                    return Err(error.to_string());
                }
                Err(error) if !has_warned => {
                    has_warned = true;
                    tracing::info!(%error, "Cannot create the initial topics yet; retrying for up to {WAIT_MAX:?}");
                }
                Err(_) => {}
            }
            sleep(RETRY_INTERVAL).await;
        }
    }
}

/// Whether the files define a schema, which a broker cannot register at its start.
pub(crate) fn defines_schemas(paths: &[PathBuf]) -> Result<bool, CommandError> {
    Ok(!files::read(paths)?.schemas.is_empty())
}

/// The names of the topics that the files define.
pub(crate) fn defined_topics(paths: &[PathBuf]) -> Result<Vec<String>, CommandError> {
    Ok(files::read(paths)?.topics.into_keys().collect())
}

/// Whether other brokers may be the cause: they have not started yet, or they were quicker.
fn may_pass(error: &ClientError) -> bool {
    use ErrorCode::{InvalidPartitions, InvalidReplicationFactor, TopicAlreadyExists};
    error.is_retriable()
        || matches!(error, ClientError::GaveUp { .. })
        || matches!(
            error.code(),
            Some(InvalidPartitions | InvalidReplicationFactor | TopicAlreadyExists)
        )
}

async fn has_no_topics(client: &Client) -> Result<bool, String> {
    let topics = client.admin().list_topics().await;
    let topics = topics.map_err(|error| format!("cannot list the cluster's topics: {error}"))?;
    Ok(topics.iter().all(|it| it.is_internal))
}

fn of_file(path: &Path, error: &std::io::Error) -> String {
    format!("{}: {error}", path.display())
}
