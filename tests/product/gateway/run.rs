//! Starts brokers, and talks to them by HTTP and as a Kafka client.

use std::time::Duration;

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::records::Record;
use ottla_tests::metrics_page::metric_at;
use ottla_tests::registry::RegistryClient;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, client, wait};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

pub(crate) const NO_BODY: &Value = &Value::Null;
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// A client of Kafka's protocol.
pub(crate) struct KafkaSide {
    pub(crate) client: Client,
    pub(crate) runtime: Runtime,
}

/// A consumer of the gateway.
pub(crate) struct HttpConsumer {
    pub(crate) http: RegistryClient,
    pub(crate) path: String,
}

pub(crate) fn settings() -> BrokerSettings {
    BrokerSettings::quick()
        .with_quick_groups()
        .with("offsets.topic.num.partitions", "1")
}

pub(crate) fn start() -> (BrokerProcess, RegistryClient, KafkaSide) {
    start_with(settings())
}

pub(crate) fn start_with(settings: BrokerSettings) -> (BrokerProcess, RegistryClient, KafkaSide) {
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    let (http, kafka) = (
        RegistryClient::of(&broker),
        KafkaSide::new(&broker.bootstrap()),
    );
    (broker, http, kafka)
}

/// A client that sends and accepts records in this format.
pub(crate) fn in_format(http: &RegistryClient, format: &str) -> RegistryClient {
    let media_type = format!("application/vnd.kafka.{format}.v2+json");
    http.with(&format!("Content-Type: {media_type}"))
        .with(&format!("Accept: {media_type}"))
}

/// The body that produces these values.
pub(crate) fn with_values<T: Into<Value>>(values: impl IntoIterator<Item = T>) -> Value {
    let records = values.into_iter().map(|it| json!({"value": it.into()}));
    json!({"records": Vec::from_iter(records)})
}

/// Produces numbers in JSON; `to` is a topic, or the path of a partition below `/topics`.
#[track_caller]
pub(crate) fn post(http: &RegistryClient, to: &str, values: impl IntoIterator<Item = i32>) {
    let report =
        in_format(http, "json").succeed(&format!("POST /topics/{to}"), &with_values(values));
    let errors = each(&report["offsets"], "error");
    assert!(errors.iter().all(Value::is_null), "{report}");
}

/// The path of the cluster in version 3.
pub(crate) fn cluster_path(http: &RegistryClient) -> String {
    let id = &http.get("/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"];
    format!("/v3/clusters/{}", id.as_str().expect("it has an ID"))
}

/// This member of each item.
pub(crate) fn each(items: &Value, member: &str) -> Vec<Value> {
    let items = items.as_array().expect("it is an array");
    items.iter().map(|it| it[member].clone()).collect()
}

#[track_caller]
pub(crate) fn wait_for_metric(http: &RegistryClient, name: &str, holds: impl Fn(f64) -> bool) {
    let check = || metric_at(&http.address, name).ok().filter(|it| holds(*it));
    wait::until(name, PATIENCE, check);
}

impl KafkaSide {
    pub(crate) fn new(bootstrap: &str) -> KafkaSide {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build();
        let runtime = runtime.expect("there are threads");
        let client = runtime.block_on(client::connect_to(bootstrap));
        KafkaSide { client, runtime }
    }

    pub(crate) fn create(&self, topic: &str, partitions: i32, configs: &[(&str, &str)]) {
        let creating = client::create_topic(&self.client, topic, partitions, configs);
        self.runtime.block_on(creating);
    }

    /// Returns its partition.
    pub(crate) fn write(&self, record: ProducerRecord<'_>) -> i32 {
        self.runtime.block_on(async {
            let producer = Producer::new(&self.client, ProducerConfig::default());
            let delivery = producer.send(record).await.expect("it is taken");
            let delivered = delivery.wait().await.expect("it is written");
            delivered.partition.partition
        })
    }

    pub(crate) fn write_value(&self, topic: &str, value: &[u8]) {
        self.write(ProducerRecord {
            topic,
            value: Some(value),
            ..ProducerRecord::default()
        });
    }

    /// All records of partition 0.
    pub(crate) fn read(&self, topic: &str) -> Vec<Record> {
        let reading = client::read_from(&self.client, topic, &[0]);
        self.runtime.block_on(reading).remove(0)
    }

    /// In the order of their partitions.
    pub(crate) fn committed(&self, group: &str) -> Vec<i64> {
        let offsets = self
            .runtime
            .block_on(self.client.admin().group_offsets(group));
        let offsets = offsets.expect("the coordinator answers").into_values();
        offsets.flatten().map(|it| it.offset.0).collect()
    }

    pub(crate) fn member_count(&self, group: &str) -> usize {
        let described = self
            .runtime
            .block_on(self.client.admin().describe_group(group));
        let described = described.expect("the group exists");
        assert_eq!(described.group_type, "consumer");
        described.members.len()
    }
}

impl HttpConsumer {
    /// In JSON and from the beginning, unless `settings` say otherwise.
    #[track_caller]
    pub(crate) fn new(http: &RegistryClient, group: &str, settings: &Value) -> HttpConsumer {
        let mut body = json!({"format": "json", "auto.offset.reset": "earliest"});
        for (name, value) in settings.as_object().into_iter().flatten() {
            body[name] = value.clone();
        }
        let created = http.succeed(&format!("POST /consumers/{group}"), &body);
        let uri = created["base_uri"].as_str().expect("it has a URI");
        let path = uri.strip_prefix(&format!("http://{}", http.address));
        HttpConsumer {
            http: http.clone(),
            path: path.expect("it is at this broker").to_owned(),
        }
    }

    #[track_caller]
    pub(crate) fn subscribed(self, topic: &str) -> HttpConsumer {
        self.change("POST /subscription", &json!({"topics": [topic]}));
        self
    }

    /// `line` has the path below the consumer's.
    pub(crate) fn line(&self, line: &str) -> String {
        let (method, rest) = line.split_once(' ').unwrap_or((line, ""));
        format!("{method} {}{rest}", self.path)
    }

    #[track_caller]
    pub(crate) fn change(&self, line: &str, body: &Value) {
        let response = self.http.send(&self.line(line), body);
        assert_eq!(response.status, 204, "{line}: {}", response.body);
    }

    #[track_caller]
    pub(crate) fn get(&self, path: &str) -> Value {
        self.http.get(&format!("{}{path}", self.path))
    }

    #[track_caller]
    pub(crate) fn fail(&self, line: &str, body: &Value, code: u32) -> String {
        self.http.fail(&self.line(line), body, code)
    }

    /// Asks until at least so many have come.
    #[track_caller]
    pub(crate) fn records(&self, count: usize) -> Value {
        let mut records = Vec::new();
        wait::until("records come", PATIENCE, || {
            records.extend(self.get("/records").as_array()?.clone());
            (records.len() >= count).then_some(())
        });
        records.into()
    }

    #[track_caller]
    pub(crate) fn values(&self, count: usize) -> Vec<Value> {
        each(&self.records(count), "value")
    }

    pub(crate) fn partitions(&self) -> Vec<Value> {
        each(&self.get("/assignments")["partitions"], "partition")
    }

    #[track_caller]
    pub(crate) fn wait_for_partitions(&self, count: usize) {
        let check = || (self.partitions().len() == count).then_some(());
        wait::until("it has its partitions", PATIENCE, check);
    }
}
