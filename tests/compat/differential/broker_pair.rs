//! Both brokers: sends each request of a scenario to both, and compares their responses.
//!
//! Requests are JSON with Kafka's field names (see `codec`). A string `$name` stands for a value
//! that each broker has assigned itself: a topic's id is `$id:orders` as soon as a response has
//! contained it, and a scenario can remember others. `$name|hex:...` is a record batch with this
//! producer id. Before responses are compared, the remembered values are replaced by their names.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use ottla_protocol::api::{ApiKey, ApiSpec};
use ottla_tests::{BrokerProcess, wait};
use serde_json::{Value, json};

use crate::compat::differential::allowed::ComparisonContext;
use crate::compat::differential::batches;
use crate::compat::differential::codec;
use crate::compat::differential::compare;
use crate::compat::differential::connection::{ExchangeOutcome, RawConnection};
use crate::compat::differential::findings::{ComparisonResults, Denial};
use crate::compat::differential::scenarios::configs::GROUP;

const READY_WITHIN: Duration = Duration::from_secs(20);
const MAIN: &str = "main";
const NO_ID: &str = "00000000000000000000000000000000";

/// Both brokers, as a scenario uses them.
pub(crate) struct BrokerPair {
    scenario: &'static str,
    kafka: ComparedBroker,
    ottla: ComparedBroker,
    connection: String,
    /// What the client may not do, for the table of rejections.
    pub(crate) missing_right: Option<String>,
    pub(crate) findings: ComparisonResults,
}

/// The outcomes of a request to both brokers.
#[derive(Clone, Debug)]
pub(crate) struct ResponsePair {
    kafka: ExchangeOutcome,
    ottla: ExchangeOutcome,
}

impl BrokerPair {
    pub(crate) fn new(
        scenario: &'static str,
        kafka: &BrokerProcess,
        ottla: &BrokerProcess,
    ) -> BrokerPair {
        BrokerPair {
            scenario,
            kafka: ComparedBroker::of(kafka),
            ottla: ComparedBroker::of(ottla),
            connection: MAIN.to_owned(),
            missing_right: None,
            findings: ComparisonResults::default(),
        }
    }

    /// Selects the connection for the next request, which is opened when it is first used.
    pub(crate) fn on_connection(&mut self, connection: &str) -> &mut BrokerPair {
        connection.clone_into(&mut self.connection);
        self
    }

    /// Sends a request to both brokers and compares their responses.
    pub(crate) fn request(&mut self, api: ApiKey, version: i16, body: Value) -> ResponsePair {
        let connection = self.connection.clone();
        self.send(api, version, body);
        self.on_connection(&connection).receive(api, version)
    }

    /// The same in every supported version.
    pub(crate) fn request_in_all_versions(&mut self, api: ApiKey, body: Value) {
        for version in supported_versions(api) {
            self.request(api, version, body.clone());
        }
    }

    /// Sends a request without waiting for the response.
    pub(crate) fn send(&mut self, api: ApiKey, version: i16, body: Value) {
        self.send_as(api, version, Some(version), body);
    }

    /// Sends a request in any version, supported or not. The response is decoded as version `read`;
    /// `None` if there is none.
    pub(crate) fn send_as(&mut self, api: ApiKey, version: i16, read: Option<i16>, body: Value) {
        for side in [&mut self.kafka, &mut self.ottla] {
            side.send(&self.connection, api.spec(), version, read, &body);
        }
        MAIN.clone_into(&mut self.connection);
    }

    /// Compares the responses to the oldest request in flight on this connection.
    pub(crate) fn receive(&mut self, api: ApiKey, version: i16) -> ResponsePair {
        let name = self.connection.clone();
        let responses = ResponsePair {
            kafka: self.kafka.receive(&name),
            ottla: self.ottla.receive(&name),
        };
        self.judge(api, version, &responses);
        MAIN.clone_into(&mut self.connection);
        responses
    }

    fn judge(&mut self, api: ApiKey, version: i16, responses: &ResponsePair) {
        let exchange = self.exchange(Some(api));
        let comparison = match (&responses.kafka, &responses.ottla) {
            (ExchangeOutcome::Response(kafka), ExchangeOutcome::Response(ottla)) => {
                for (side, response) in [(&mut self.kafka, kafka), (&mut self.ottla, ottla)] {
                    side.remember_topic_ids(response);
                    side.remember_member_id(api, response);
                }
                compare::compare(
                    exchange,
                    &self.kafka.with_names(kafka),
                    &self.ottla.with_names(ottla),
                )
            }
            (kafka, ottla) => compare::compare_whole(exchange, kafka, ottla),
        };
        self.findings.add(api, version, comparison);
        let rejection = Denial {
            api,
            kafka: responses.kafka.rejection(),
            ottla: responses.ottla.rejection(),
        };
        if let Some(right) = &self.missing_right
            && !rejection.kafka.is_empty()
        {
            let rights = self.findings.rejections.entry(rejection).or_default();
            rights.insert(right.clone());
        }
    }

    /// Sends bytes to both brokers on new connections: both have to return the same response, or to
    /// close the connection.
    pub(crate) fn send_raw(&mut self, what: &str, bytes: &[u8]) {
        let outcome = |side: &ComparedBroker| {
            let mut connection = RawConnection::open(side.port);
            connection.send_bytes(bytes);
            match connection.receive_frame() {
                Ok(frame) => ExchangeOutcome::InvalidResponse(codec::hex(&frame)),
                Err(outcome) => outcome,
            }
        };
        let (kafka, ottla) = (outcome(&self.kafka), outcome(&self.ottla));
        let comparison = compare::compare_whole(self.exchange(None), &kafka, &ottla);
        self.findings.add_raw(what, comparison);
    }

    fn exchange(&self, api: Option<ApiKey>) -> ComparisonContext {
        ComparisonContext {
            api,
            scenario: self.scenario,
        }
    }

    /// Remembers the value at a JSON pointer of the responses, for `$name` in requests and in
    /// comparisons.
    pub(crate) fn remember(&mut self, name: &str, responses: &ResponsePair, pointer: &str) {
        for (side, outcome) in [
            (&mut self.kafka, &responses.kafka),
            (&mut self.ottla, &responses.ottla),
        ] {
            let found = match outcome {
                ExchangeOutcome::Response(body) => body.pointer(pointer),
                _ => None,
            };
            side.learn(name, found.cloned().unwrap_or(Value::Null));
        }
    }

    /// Repeats a request to each broker until its response satisfies `holds`, without a comparison.
    pub(crate) fn wait_until(
        &mut self,
        api: ApiKey,
        version: i16,
        body: Value,
        holds: impl Fn(&Value) -> bool,
    ) {
        self.repeat_until(api, version, &body, holds);
    }

    /// Repeats a request to each broker until its response satisfies `holds`, and then compares the
    /// responses.
    pub(crate) fn request_until(
        &mut self,
        api: ApiKey,
        version: i16,
        body: &Value,
        holds: impl Fn(&Value) -> bool,
    ) -> ResponsePair {
        let responses = self.repeat_until(api, version, body, holds);
        self.judge(api, version, &responses);
        responses
    }

    fn repeat_until(
        &mut self,
        api: ApiKey,
        version: i16,
        body: &Value,
        holds: impl Fn(&Value) -> bool,
    ) -> ResponsePair {
        let answer_of = |side: &mut ComparedBroker| {
            let name = side.name;
            wait::until(&format!("{name}: {body}"), READY_WITHIN, || {
                side.send(MAIN, api.spec(), version, Some(version), body);
                match side.receive(MAIN) {
                    ExchangeOutcome::Response(response) if holds(&response) => {
                        side.remember_topic_ids(&response);
                        Some(ExchangeOutcome::Response(response))
                    }
                    _ => None,
                }
            })
        };
        ResponsePair {
            kafka: answer_of(&mut self.kafka),
            ottla: answer_of(&mut self.ottla),
        }
    }

    /// Creates a topic with these configs, and waits until all partitions have a leader.
    pub(crate) fn create_topic(&mut self, topic: &str, partitions: i32, configs: &[(&str, &str)]) {
        let configs: Vec<Value> = configs
            .iter()
            .map(|(name, value)| json!({ "Name": name, "Value": value }))
            .collect();
        self.request(
            ApiKey::CreateTopics,
            7,
            json!({ "Topics": [{ "Name": topic, "NumPartitions": partitions, "ReplicationFactor": 1, "Configs": configs }],
                    "timeoutMs": 10_000 }),
        );
        self.wait_for_leaders(topic, partitions);
    }

    /// Waits until the topic has this number of partitions with leaders that serve requests, and groups can use them.
    pub(crate) fn wait_for_leaders(&mut self, topic: &str, partitions: i32) {
        let count = usize::try_from(partitions).expect("a count");
        let all_have_no_error = |list: Option<&Value>| {
            let list = list.and_then(Value::as_array);
            list.is_some_and(|list| {
                list.len() == count && list.iter().all(|one| one["ErrorCode"] == 0)
            })
        };
        let request = json!({ "Topics": [{ "Name": topic }], "AllowAutoTopicCreation": false });
        self.wait_until(ApiKey::Metadata, 12, request, |response| {
            all_have_no_error(response.pointer("/Topics/0/Partitions"))
        });
        let list: Vec<Value> = (0..partitions)
            .map(|index| json!({ "PartitionIndex": index, "Timestamp": -1 }))
            .collect();
        let request = json!({ "ReplicaId": -1, "Topics": [{ "Name": topic, "Partitions": list }] });
        self.wait_until(ApiKey::ListOffsets, 7, request, |response| {
            all_have_no_error(response.pointer("/Topics/0/Partitions"))
        });
        self.wait_for_coordinators();
    }

    /// Kafka's coordinators learn of a change of metadata after its leaders, but before the next change is visible
    /// (`BrokerMetadataPublisher.onMetadataUpdate`). So this makes a change that nothing uses, and waits for it.
    fn wait_for_coordinators(&mut self) {
        static CHANGES: AtomicU32 = AtomicU32::new(0);
        let key = "streams.acceptable.recovery.lag";
        let value = CHANGES.fetch_add(1, Ordering::Relaxed).to_string();
        let change = json!({ "Resources": [{ "ResourceType": GROUP, "ResourceName": "barrier",
                                             "Configs": [{ "Name": key, "Value": value }] }] });
        self.wait_until(ApiKey::IncrementalAlterConfigs, 1, change, |response| {
            response["Responses"][0]["ErrorCode"] == 0
        });
        let read = json!({ "Resources": [{ "ResourceType": GROUP, "ResourceName": "barrier", "ConfigurationKeys": [key] }] });
        self.wait_until(ApiKey::DescribeConfigs, 4, read, |response| {
            response["Results"][0]["Configs"][0]["Value"] == value
        });
    }
}

pub(crate) fn supported_versions(api: ApiKey) -> std::ops::RangeInclusive<i16> {
    let spec = api.spec();
    spec.min..=spec.max
}

struct ComparedBroker {
    name: &'static str,
    port: u16,
    directory: String,
    connections: BTreeMap<String, RawConnection>,
    /// The values that this broker has assigned, by the name in the scenario.
    known: BTreeMap<String, Value>,
    /// The names of these values; a value keeps its first name.
    names: BTreeMap<String, String>,
    /// The number of member ids so far.
    joined: usize,
}

impl ComparedBroker {
    fn of(broker: &BrokerProcess) -> ComparedBroker {
        ComparedBroker {
            name: match broker.kind() {
                ottla_tests::BrokerKind::Kafka => "Kafka",
                ottla_tests::BrokerKind::Ottla => "Ottla",
            },
            port: broker.port(),
            directory: broker.data_directory().display().to_string(),
            connections: BTreeMap::new(),
            known: BTreeMap::new(),
            names: BTreeMap::new(),
            joined: 0,
        }
    }

    fn connection(&mut self, name: &str) -> &mut RawConnection {
        let port = self.port;
        let open = || RawConnection::open(port);
        let connection = self.connections.entry(name.to_owned()).or_insert_with(open);
        if connection.is_closed {
            *connection = open();
        }
        connection
    }

    fn send(
        &mut self,
        connection: &str,
        api: &'static ApiSpec,
        version: i16,
        read: Option<i16>,
        body: &Value,
    ) {
        let body = self.with_values(body);
        self.connection(connection).send(api, version, read, &body);
    }

    fn receive(&mut self, connection: &str) -> ExchangeOutcome {
        let connection = self.connections.get_mut(connection);
        connection.expect("a request was sent on it").receive()
    }

    fn learn(&mut self, name: &str, value: Value) {
        let text = match &value {
            Value::String(text) => text.clone(),
            // Of the numbers, only producer ids are remembered.
            Value::Number(number) => number.to_string(),
            _ => String::new(),
        };
        if !text.is_empty() {
            let with_names = || format!("${name}");
            self.names.entry(text).or_insert_with(with_names);
        }
        self.known.insert(name.to_owned(), value);
    }

    fn remember_topic_ids(&mut self, response: &Value) {
        match response {
            Value::Array(elements) => elements.iter().for_each(|one| self.remember_topic_ids(one)),
            Value::Object(fields) => {
                let name = ["Name", "TopicName", "Topic"]
                    .into_iter()
                    .find_map(|name| fields.get(name)?.as_str());
                let id = fields.get("TopicId").and_then(Value::as_str);
                if let (Some(name), Some(id)) = (name, id)
                    && id != NO_ID
                {
                    self.learn(&format!("id:{name}"), json!(id));
                }
                fields.values().for_each(|one| self.remember_topic_ids(one));
            }
            _ => {}
        }
    }

    /// Remembers the id of a new member. Its number is the same on both brokers.
    fn remember_member_id(&mut self, api: ApiKey, response: &Value) {
        let id = &response["MemberId"];
        // Scenarios choose short ids for members of the consumer protocol.
        let is_made_up = id.as_str().is_some_and(|id| id.len() == 22);
        if api == ApiKey::JoinGroup || (api == ApiKey::ConsumerGroupHeartbeat && is_made_up) {
            let is_new = id.as_str().is_some_and(|id| !self.names.contains_key(id));
            if is_new {
                self.joined += 1;
                self.learn(&format!("joined-{}", self.joined), id.clone());
            }
        }
    }

    fn with_values(&self, body: &Value) -> Value {
        map_leaves(body, &|_, value| {
            let name = value.as_str()?.strip_prefix('$')?;
            let (name, batch) = match name.split_once('|') {
                Some((name, batch)) => (name, Some(batch)),
                None => (name, None),
            };
            let known = self.known.get(name);
            let known = known.unwrap_or_else(|| panic!("{} has assigned no {name}", self.name));
            Some(match (batch, known.as_i64()) {
                (Some(batch), Some(id)) => json!(batches::with_producer_id(batch, id)),
                _ => known.clone(),
            })
        })
    }

    fn with_names(&self, body: &Value) -> Value {
        map_leaves(body, &|field, value| match value {
            Value::Number(_) if field == "Port" && *value == json!(self.port) => {
                Some(json!("$port"))
            }
            Value::Number(number) if field == "ProducerId" => {
                let name = self.names.get(&number.to_string());
                name.map(|name| json!(name))
            }
            Value::String(text) => match self.names.get(text) {
                Some(name) => Some(json!(name)),
                None if text.contains(&self.directory) => {
                    Some(json!(text.replace(&self.directory, "$folder")))
                }
                None => {
                    let port = format!(":{}", self.port);
                    text.contains(&port)
                        .then(|| json!(text.replace(&port, ":$port")))
                }
            },
            _ => None,
        })
    }
}

/// Replaces some leaves of a value; `replace` also gets the name of the leaf's field.
fn map_leaves(value: &Value, replace: &dyn Fn(&str, &Value) -> Option<Value>) -> Value {
    map_named("", value, replace)
}

fn map_named(field: &str, value: &Value, replace: &dyn Fn(&str, &Value) -> Option<Value>) -> Value {
    match value {
        Value::Array(elements) => elements
            .iter()
            .map(|element| map_named(field, element, replace))
            .collect(),
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| (name.clone(), map_named(name, value, replace)))
            .collect(),
        leaf => replace(field, leaf).unwrap_or_else(|| leaf.clone()),
    }
}
