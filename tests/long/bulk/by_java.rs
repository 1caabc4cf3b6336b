//! Produces with Kafka's producer-perf-test, and counts the records with the Java consumer.
//!
//! Kafka's consumer-perf-test is not used, because it joins a group.

use ottla_tests::{BrokerProcess, Tool};

use crate::bulk::{BulkOptions, TOPIC, WITHIN, print_cost, read_back};

/// Produces, counts, and fails unless the numbers agree.
pub(crate) fn prove(options: &BulkOptions) -> Result<(), String> {
    let broker = options.start_broker()?;
    create_topic(&broker, options);
    let perf_test = Tool::kafka("org.apache.kafka.tools.ProducerPerformance")
        .args(["--bootstrap-server", &broker.bootstrap(), "--topic", TOPIC])
        .args(["--num-records", &options.record_count().to_string()])
        .args(["--record-size", &options.record_bytes.to_string()])
        .args(["--throughput", "-1"])
        .args(producer_settings(options))
        .within(WITHIN);
    let finished = print_cost("produced by Java", &broker, options.gib, || {
        perf_test.succeed()
    })?;
    println!("{}", finished.lines().last().unwrap_or(&""));
    read_back::read_back(&broker, options)?;
    Ok(())
}

fn create_topic(broker: &BrokerProcess, options: &BulkOptions) {
    Tool::kafka("org.apache.kafka.tools.TopicCommand")
        .args([
            "--bootstrap-server",
            &broker.bootstrap(),
            "--create",
            "--topic",
            TOPIC,
        ])
        .args(["--partitions", &options.partitions.to_string()])
        .succeed();
}

fn producer_settings(options: &BulkOptions) -> Vec<String> {
    let settings = options.producer.iter();
    settings
        .flat_map(|(key, value)| ["--command-property".to_owned(), format!("{key}={value}")])
        .collect()
}
