//! The settings of a topic, of a broker, or of all brokers. The path tells which.

use std::sync::Arc;

use hyper::StatusCode;
use ottla_client::admin::{AlterConfigOp, ConfigEntry, ConfigResource, ConfigSource};
use serde::Deserialize;
use serde_json::{Value, json};

use super::cluster::broker_of_path;
use super::resource::{ResourcePath, many, one};
use crate::gateway::call::{GatewayCall, no_content};
use crate::gateway::error::{GatewayError, GatewayErrorCode, GatewayResult};
use crate::gateway::json_slices::unprocessable;
use crate::registry::shown;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConfigValueBody {
    value: Value,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConfigChangesBody {
    data: Vec<ConfigChangeInBody>,
    validate_only: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConfigChangeInBody {
    name: String,
    #[serde(default)]
    value: Value,
    operation: Option<String>,
}

/// What has the settings.
struct ConfigOwner {
    resource: ConfigResource,
    path: ResourcePath,
    list: &'static str,
    kind: &'static str,
    /// The fields that name the owner in each setting.
    fields: Value,
}

pub(super) async fn list(call: Arc<GatewayCall>) -> GatewayResult {
    let owner = ConfigOwner::of(&call).await?;
    let mut entries = call
        .client
        .admin()
        .describe_configs(&owner.resource, true)
        .await?;
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    many(
        owner.path.part(owner.list).url(),
        owner.kind,
        entries.iter().map(|it| owner.json(it)),
    )
}

pub(super) async fn get(call: Arc<GatewayCall>) -> GatewayResult {
    let (owner, name) = (ConfigOwner::of(&call).await?, call.segment("config"));
    let entries = call
        .client
        .admin()
        .describe_configs(&owner.resource, true)
        .await?;
    let missing =
        || GatewayErrorCode::NotFound.because(format!("Config {} cannot be found.", shown(name)));
    one(
        StatusCode::OK,
        &owner.json(
            entries
                .iter()
                .find(|it| it.name == name)
                .ok_or_else(missing)?,
        ),
    )
}

pub(super) async fn set(call: Arc<GatewayCall>) -> GatewayResult {
    let value = config_text(call.json::<ConfigValueBody>()?.value).ok_or_else(no_value)?;
    change(
        &call,
        &[AlterConfigOp::new(call.segment("config"), Some(&value))],
        false,
    )
    .await
}

pub(super) async fn reset(call: Arc<GatewayCall>) -> GatewayResult {
    change(
        &call,
        &[AlterConfigOp::new(call.segment("config"), None)],
        false,
    )
    .await
}

pub(super) async fn alter(call: Arc<GatewayCall>) -> GatewayResult {
    let sent: ConfigChangesBody = call.json()?;
    let read = |it: ConfigChangeInBody| match &*it
        .operation
        .map_or("SET".to_owned(), |it| it.to_ascii_uppercase())
    {
        "SET" => Ok(AlterConfigOp::new(
            &it.name,
            Some(&config_text(it.value).ok_or_else(no_value)?),
        )),
        "DELETE" => Ok(AlterConfigOp::new(&it.name, None)),
        _ => Err(unprocessable("The operation must be SET or DELETE.")),
    };
    let changes: Vec<_> = sent.data.into_iter().map(read).collect::<Result<_, _>>()?;
    change(&call, &changes, sent.validate_only.unwrap_or_default()).await
}

async fn change(
    call: &GatewayCall,
    changes: &[AlterConfigOp],
    is_only_validated: bool,
) -> GatewayResult {
    let owner = ConfigOwner::of(call).await?;
    call.client
        .admin()
        .alter_configs(&owner.resource, changes, is_only_validated)
        .await?;
    no_content()
}

/// Clients write numbers and booleans with and without quotes.
pub(super) fn config_text(value: Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    }
}

fn no_value() -> GatewayError {
    unprocessable("A config needs a value. Use DELETE to reset it to its default.")
}

impl ConfigOwner {
    async fn of(call: &GatewayCall) -> Result<ConfigOwner, GatewayError> {
        let cluster = ResourcePath::of_cluster(call);
        Ok(match (call.segment("topic"), call.segment("broker")) {
            ("", "") => ConfigOwner {
                resource: ConfigResource::AllBrokers,
                path: cluster,
                list: "broker-configs",
                kind: "KafkaClusterConfig",
                fields: json!({"config_type": "BROKER"}),
            },
            ("", _) => {
                let id = broker_of_path(call).await?.id;
                ConfigOwner {
                    resource: ConfigResource::Broker(id),
                    path: cluster.item("brokers", id.0),
                    list: "configs",
                    kind: "KafkaBrokerConfig",
                    fields: json!({"broker_id": id.0}),
                }
            }
            (topic, _) => ConfigOwner {
                resource: ConfigResource::Topic(call.topic(topic).await?.name.to_string()),
                path: cluster.item("topics", topic),
                list: "configs",
                kind: "KafkaTopicConfig",
                fields: json!({"topic_name": topic}),
            },
        })
    }

    fn json(&self, entry: &ConfigEntry) -> Value {
        let synonyms = entry.synonyms.iter().map(
            |it| json!({"name": it.name, "value": it.value, "source": it.source.kafka_name()}),
        );
        let mut fields = self.fields.clone();
        fields["name"] = json!(entry.name);
        fields["value"] = json!(entry.value);
        fields["is_default"] = json!(entry.source == ConfigSource::Default);
        fields["is_read_only"] = json!(entry.is_read_only);
        fields["is_sensitive"] = json!(entry.is_sensitive);
        fields["source"] = json!(entry.source.kafka_name());
        fields["synonyms"] = synonyms.collect();
        self.path
            .item(self.list, &entry.name)
            .resource(self.kind, fields)
    }
}
