//! A schema, and a writer whose records are validated.

use futures::FutureExt;
use ottla_client::TopicPartition;
use ottla_metadata::operations::{AlterRegistry, RegisterSchema, RegistryChange};
use ottla_metadata::registry::{DEFAULT_CONTEXT, StoredSchema, SubjectName};
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_service::{Service, ServiceContext, StopService};
use tokio::time::sleep;

use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::connect::{RETRY_DELAY, connect};
use crate::world::workload::jobs::{create_topics, now_ms};
use crate::world::workload::start::must_succeed_after_heal;
use crate::world::workload::{chance, random_duration};

/// That of the tenant which owns the topic.
pub(super) const PREFIX: &str = "shop.";
pub(super) const TOPIC: &str = "shop.typed";
/// The wire format for the first schema of a registry.
const SCHEMA_PREFIX: [u8; 5] = [0, 0, 0, 0, 1];
const PAUSE_MS_MAX: u64 = 300;

/// Registers the schema of the topic. The simulator has no HTTP port through which a client could do that.
pub(in crate::world) struct SchemaRegistrar;

impl Service for SchemaRegistrar {
    fn name(&self) -> &'static str {
        "schema registrar"
    }

    fn start(&self, ServiceContext { broker, .. }: ServiceContext) -> StopService {
        let registering = tokio::spawn(async move {
            let subject = SubjectName::parse(&format!("{TOPIC}-value"), DEFAULT_CONTEXT);
            while broker
                .metadata_cache
                .current()
                .registry()
                .latest(&subject)
                .is_none()
            {
                let schema = StoredSchema {
                    guid: Default::default(),
                    schema_type: "AVRO".to_owned(),
                    text: "\"string\"".to_owned(),
                    references: Vec::new(),
                    metadata: None,
                    rule_set: None,
                };
                let register = RegisterSchema {
                    settings: broker
                        .metadata_cache
                        .current()
                        .registry()
                        .effective_settings(&subject),
                    subject: subject.clone(),
                    schema,
                    id: None,
                    version: None,
                    compared_with: None,
                    referenced_ids: Vec::new(),
                };
                let alter = AlterRegistry {
                    change: RegistryChange::Register(Box::new(register)),
                    size_bytes_max: 1 << 20,
                };
                let outcome = broker.metadata.alter_registry(alter).await;
                tracing::debug!(?outcome, "The schema is registered");
                sleep(RETRY_DELAY).await;
            }
        });
        async move { registering.abort() }.boxed()
    }
}

/// Writes valid and invalid records until all faults are healed, and then until one more is acknowledged.
pub(super) async fn write(shared: RunState) -> turmoil::Result {
    let client = connect(&shared).await;
    create_topics(&client, &[(TOPIC, 1, "ottla.value.schema.validation=full")]).await;
    let (partition, mut values) = (TopicPartition::new(TOPIC, 0), 0_u64..);
    let mut send = async |is_valid: bool| {
        let value = values.next().expect("they do not end");
        shared.with_history(|it| it.everything.is_valid.insert(value, is_valid));
        // An Avro string begins with twice its length.
        let text = format!("{value:<50}");
        let data = [
            &SCHEMA_PREFIX[..],
            &[if is_valid { 100 } else { 102 }],
            text.as_bytes(),
        ]
        .concat();
        let mut batch = BatchBuilder::new(Compression::None);
        batch.push(now_ms(), None, Some(&data), &[]);
        let appended = client
            .admin()
            .append_batch(&partition, &batch.build().expect("it is not compressed"))
            .await;
        shared.with_history(|it| {
            it.everything
                .accepted
                .extend(appended.is_ok().then_some(value))
        });
        sleep(random_duration(PAUSE_MS_MAX)).await;
        appended.is_ok()
    };
    while shared.phase() != RunPhase::Healed {
        send(!chance(4)).await;
    }
    must_succeed_after_heal(&shared, "writing a valid record", async {
        while !send(true).await {}
    })
    .await;
    Ok(())
}
