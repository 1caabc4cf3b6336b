//! What it costs that the broker checks records against their schema. Apache Kafka cannot: its three figures are of the
//! same work, and show the noise.

use ottla_benches::memory::touch_free_memory;
use ottla_client::Client;
use ottla_tests::BrokerKind;
use ottla_tests::registry::RegistryClient;
use serde_json::json;

use super::bulk::cpu_per_gib;
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, lower_is_better};
use crate::load::bulk::BulkLoad;
use crate::load::topics::create;
use crate::load::values::avro_schema;

/// Each is also the name of its topic.
const LEVELS: [(&str, Figure); 3] = [
    ("none", lower_is_better("produce, CPU s/GiB")),
    ("id", lower_is_better("with validation by ID, CPU s/GiB")),
    ("full", lower_is_better("with full validation, CPU s/GiB")),
];
/// The levels take turns, so that changes in the machine's speed affect all of them.
const TURNS: u32 = 6;

pub(crate) async fn measure(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let client = brokers.connect().await;
    let mut load = BulkLoad {
        schema_id: Some(1),
        ..BulkLoad::of_gib(1.0 / 6.0)
    };
    let ottla = brokers
        .all()
        .iter()
        .find(|it| it.kind() == BrokerKind::Ottla);
    for (level, _) in LEVELS {
        let schema = json!({"schema": avro_schema().to_string()});
        let registered =
            ottla.map(|it| RegistryClient::of(it).register(&format!("{level}-value"), &schema));
        load.schema_id = registered.or(load.schema_id);
        let setting = ottla.map(|_| ("ottla.value.schema.validation", level));
        create(&client, level, load.partitions, setting.as_slice()).await;
        brokers
            .warm_up(async || Ok(load.send(&client, level).await.records))
            .await?;
    }
    touch_free_memory(3 << 30);
    let mut turn: MeasuredFigures = LEVELS.iter().map(|it| (it.1, 0.0)).collect();
    for round in 0..TURNS as usize {
        for at in (round..round + LEVELS.len()).map(|it| it % LEVELS.len()) {
            let sending = async { Ok(load.send(&client, LEVELS[at].0).await) };
            let (sent, watched) = brokers.measure(sending).await?;
            turn[at].1 += cpu_per_gib(&watched, sent.bytes) / f64::from(TURNS);
        }
    }
    Client::close(&client);
    Ok(turn)
}
