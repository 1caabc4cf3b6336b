//! Configs that only one of the two brokers has, or neither, and log levels.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::configs::{APPEND, BROKER, BROKER_LOGGER, CLIENT_METRICS, DELETE, SET, SUBTRACT, alter};
use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

/// Broker configs that neither broker has, such as those of plugins.
pub(crate) fn unknown_settings(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::IncrementalAlterConfigs) {
        let set = |pair: &mut BrokerPair, broker: &str, changes: &[(&str, i8, Option<&str>)]| {
            alter(pair, version, BROKER, broker, changes);
        };
        for (broker, synonym_count) in [("1", 1), ("", 2)] {
            set(pair, broker, &[("no.such.config", SET, Some("5"))]);
            describe_unknown(pair, synonym_count);
            let known = ("log.retention.ms", SET, Some("abc"));
            set(pair, broker, &[("no.such.config", SET, Some("6")), known]);
            set(pair, broker, &[("no.such.config", APPEND, Some("6"))]);
            set(pair, broker, &[("no.such.config", SUBTRACT, Some("5"))]);
            set(pair, broker, &[("", SET, Some("5"))]);
            set(pair, broker, &[("", DELETE, None)]);
            set(pair, broker, &[("process.roles", SET, Some("5"))]);
            set(pair, broker, &[("zookeeper.connect", SET, Some("5"))]);
            set(pair, broker, &[("zookeeper.connect", DELETE, None)]);
        }
        for (broker, synonym_count) in [("1", 1), ("", 0)] {
            set(pair, broker, &[("no.such.config", DELETE, None)]);
            describe_unknown(pair, synonym_count);
        }
    }
}

/// Compares the descriptions once both brokers have `synonym_count` synonyms: Kafka's broker
/// applies the change after its controller.
fn describe_unknown(pair: &mut BrokerPair, synonym_count: usize) {
    let describe_request = |broker: &str, synonyms: bool| {
        json!({ "Resources": [{ "ResourceType": BROKER, "ResourceName": broker, "ConfigurationKeys": ["no.such.config"] }],
                "IncludeSynonyms": synonyms, "IncludeDocumentation": synonyms })
    };
    pair.wait_until(
        ApiKey::DescribeConfigs,
        4,
        describe_request("1", true),
        |response| {
            let synonyms = response.pointer("/Results/0/Configs/0/Synonyms");
            synonyms.and_then(Value::as_array).map_or(0, Vec::len) == synonym_count
        },
    );
    for version in supported_versions(ApiKey::DescribeConfigs) {
        for broker in ["1", ""] {
            pair.request(
                ApiKey::DescribeConfigs,
                version,
                describe_request(broker, true),
            );
            pair.request(
                ApiKey::DescribeConfigs,
                version,
                describe_request(broker, false),
            );
        }
    }
}

/// Configs that Kafka can change while it runs, and Ottla does not have.
pub(crate) fn settings_of_kafka(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::IncrementalAlterConfigs) {
        for broker in ["1", ""] {
            for name in ["listener.name.plaintext.nothing", "num.io.threads"] {
                alter(pair, version, BROKER, broker, &[(name, SET, Some("8"))]);
                alter(pair, version, BROKER, broker, &[(name, DELETE, None)]);
            }
        }
    }
}

pub(crate) fn subscriptions(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::IncrementalAlterConfigs) {
        for (name, value) in [("interval.ms", "1000"), ("no.such.config", "1")] {
            let name = (name, SET, Some(value));
            alter(pair, version, CLIENT_METRICS, "some", &[name]);
        }
        for name in ["interval.ms", "no.such.config"] {
            alter(
                pair,
                version,
                CLIENT_METRICS,
                "some",
                &[(name, DELETE, None)],
            );
        }
        alter(
            pair,
            version,
            CLIENT_METRICS,
            "",
            &[("interval.ms", SET, Some("1000"))],
        );
    }
}

pub(crate) fn loggers(pair: &mut BrokerPair) {
    let describe = |pair: &mut BrokerPair| {
        for version in supported_versions(ApiKey::DescribeConfigs) {
            pair.request(ApiKey::DescribeConfigs, version, json!({ "Resources": [{ "ResourceType": BROKER_LOGGER, "ResourceName": "1", "ConfigurationKeys": ["root"] }],
                "IncludeSynonyms": true, "IncludeDocumentation": true }));
        }
    };
    for version in supported_versions(ApiKey::IncrementalAlterConfigs) {
        alter(
            pair,
            version,
            BROKER_LOGGER,
            "1",
            &[("root", SET, Some("WARN"))],
        );
        describe(pair);
        for (operation, level) in [
            (SET, Some("debug")),
            (SET, Some("LOUD")),
            (SET, Some("")),
            (SET, None),
            (DELETE, None),
            (APPEND, Some("INFO")),
            (SUBTRACT, Some("INFO")),
        ] {
            alter(
                pair,
                version,
                BROKER_LOGGER,
                "1",
                &[("root", operation, level)],
            );
            describe(pair);
        }
        alter(
            pair,
            version,
            BROKER_LOGGER,
            "1",
            &[
                ("root", SET, Some("ERROR")),
                ("no.such.logger", SET, Some("INFO")),
            ],
        );
        describe(pair);
        alter(
            pair,
            version,
            BROKER_LOGGER,
            "7",
            &[("root", SET, Some("ERROR"))],
        );
        alter(pair, version, BROKER_LOGGER, "1", &[]);
        alter(
            pair,
            version,
            BROKER_LOGGER,
            "1",
            &[("root", SET, Some("INFO"))],
        );
        describe(pair);
    }
}
