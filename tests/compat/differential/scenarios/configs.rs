//! Describes and changes configs.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::topics::CONFIGS;
use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

pub(super) const TOPIC: i8 = 2;
pub(super) const BROKER: i8 = 4;
pub(super) const BROKER_LOGGER: i8 = 8;
pub(super) const CLIENT_METRICS: i8 = 16;
pub(crate) const GROUP: i8 = 32;

/// The config source of the dynamic defaults for all brokers; sources with higher numbers are
/// static.
const DYNAMIC_DEFAULT: i64 = 3;

pub(super) const SET: i8 = 0;
pub(super) const DELETE: i8 = 1;
pub(super) const APPEND: i8 = 2;
pub(super) const SUBTRACT: i8 = 3;

pub(crate) fn described(pair: &mut BrokerPair) {
    pair.create_topic(
        "configs-described",
        1,
        &[("retention.ms", "5000"), ("cleanup.policy", "compact")],
    );
    let api = ApiKey::DescribeConfigs;
    for version in supported_versions(api) {
        for (kind, name) in [
            (TOPIC, "configs-described"),
            (TOPIC, "configs-missing"),
            (TOPIC, "not valid"),
            (TOPIC, ""),
            (BROKER, "7"),
            (BROKER, "one"),
            (BROKER_LOGGER, ""),
            (BROKER_LOGGER, "7"),
            (BROKER_LOGGER, "one"),
            (CLIENT_METRICS, "none"),
            (CLIENT_METRICS, ""),
            (GROUP, ""),
            (0, "x"),
            (3, "x"),
            (99, "x"),
        ] {
            pair.request(api, version, json!({ "Resources": [{ "ResourceType": kind, "ResourceName": name, "ConfigurationKeys": null }], "IncludeSynonyms": true }));
        }
        for synonyms in [true, false] {
            pair.request(api, version, json!({ "Resources": [{ "ResourceType": CLIENT_METRICS, "ResourceName": "none", "ConfigurationKeys": ["interval.ms", "match"] }],
                "IncludeSynonyms": synonyms, "IncludeDocumentation": true }));
        }
        for keys in [
            json!(["retention.ms"]),
            json!([]),
            json!(["no.such.config"]),
            json!(["retention.ms", "retention.ms"]),
        ] {
            pair.request(api, version, json!({ "Resources": [{ "ResourceType": TOPIC, "ResourceName": "configs-described", "ConfigurationKeys": keys }] }));
        }
        for broker in ["1", ""] {
            let keys = json!([
                "log.retention.ms",
                "num.io.threads",
                "message.max.bytes",
                "compression.type"
            ]);
            pair.request(api, version, json!({ "Resources": [{ "ResourceType": BROKER, "ResourceName": broker, "ConfigurationKeys": keys }], "IncludeSynonyms": true }));
        }
    }
}

pub(super) fn alter(
    pair: &mut BrokerPair,
    version: i16,
    kind: i8,
    name: &str,
    changes: &[(&str, i8, Option<&str>)],
) {
    let configs: Vec<Value> = changes
        .iter()
        .map(|(name, operation, value)| json!({ "Name": name, "ConfigOperation": operation, "Value": value }))
        .collect();
    for validate_only in [true, false] {
        pair.request(ApiKey::IncrementalAlterConfigs, version, json!({ "Resources": [
            { "ResourceType": kind, "ResourceName": name, "Configs": configs }], "ValidateOnly": validate_only }));
    }
}

#[expect(clippy::too_many_lines, reason = "a list of cases")]
pub(crate) fn altered(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::IncrementalAlterConfigs) {
        let topic = format!("configs-altered-{version}");
        pair.create_topic(&topic, 1, &[]);
        alter(
            pair,
            version,
            TOPIC,
            &topic,
            &[
                ("retention.ms", SET, Some("7000")),
                ("segment.ms", SET, Some("9000")),
            ],
        );
        alter(
            pair,
            version,
            TOPIC,
            &topic,
            &[("segment.ms", DELETE, None), ("flush.ms", DELETE, None)],
        );
        alter(
            pair,
            version,
            TOPIC,
            &topic,
            &[("cleanup.policy", APPEND, Some("compact"))],
        );
        alter(
            pair,
            version,
            TOPIC,
            &topic,
            &[("cleanup.policy", SUBTRACT, Some("delete"))],
        );
        alter(
            pair,
            version,
            TOPIC,
            &topic,
            &[("retention.ms", APPEND, Some("1"))],
        );
        alter(
            pair,
            version,
            TOPIC,
            &topic,
            &[("retention.ms", SUBTRACT, Some("1"))],
        );
        alter(pair, version, TOPIC, &topic, &[("retention.ms", SET, None)]);
        alter(
            pair,
            version,
            TOPIC,
            &topic,
            &[("retention.ms", 9, Some("1"))],
        );
        alter(
            pair,
            version,
            TOPIC,
            &topic,
            &[
                ("retention.ms", SET, Some("1")),
                ("retention.ms", SET, Some("2")),
            ],
        );
        alter(pair, version, TOPIC, &topic, &[]);
        for (kind, name) in [
            (TOPIC, "configs-missing"),
            (TOPIC, "not valid"),
            (TOPIC, ""),
            (BROKER, "7"),
            (BROKER, "one"),
            (0, "x"),
            (99, "x"),
            (GROUP, ""),
        ] {
            alter(
                pair,
                version,
                kind,
                name,
                &[("retention.ms", SET, Some("1"))],
            );
        }
        for broker in ["1", ""] {
            alter(
                pair,
                version,
                BROKER,
                broker,
                &[("log.retention.ms", SET, Some("123456"))],
            );
            alter(
                pair,
                version,
                BROKER,
                broker,
                &[("log.retention.ms", SET, Some("abc"))],
            );
            alter(
                pair,
                version,
                BROKER,
                broker,
                &[("log.retention.ms", DELETE, None)],
            );
            alter(
                pair,
                version,
                BROKER,
                broker,
                &[("node.id", SET, Some("5"))],
            );
        }
        // Kafka's broker applies the change after its controller.
        pair.wait_until(ApiKey::DescribeConfigs, 4, json!({ "Resources": [{ "ResourceType": BROKER, "ResourceName": "1", "ConfigurationKeys": ["log.retention.ms"] }] }), |response| {
            let source = response.pointer("/Results/0/Configs/0/ConfigSource");
            source.and_then(Value::as_i64).is_some_and(|source| source > DYNAMIC_DEFAULT)
        });
        alter(
            pair,
            version,
            BROKER_LOGGER,
            "1",
            &[("no.such.logger", SET, Some("LOUD"))],
        );
        alter(
            pair,
            version,
            BROKER_LOGGER,
            "",
            &[("root", SET, Some("INFO"))],
        );
        pair.request(ApiKey::DescribeConfigs, 4, json!({ "Resources": [{ "ResourceType": TOPIC, "ResourceName": topic, "ConfigurationKeys": null }], "IncludeSynonyms": true }));
    }
    pair.create_topic("configs-edges", 1, &[]);
    for (name, value) in CONFIGS {
        alter(
            pair,
            1,
            TOPIC,
            "configs-edges",
            &[(name, SET, Some(value)), (name, DELETE, None)],
        );
        pair.request(ApiKey::IncrementalAlterConfigs, 1, json!({ "Resources": [{ "ResourceType": TOPIC, "ResourceName": "configs-edges", "Configs": [
            { "Name": name, "ConfigOperation": SET, "Value": value }] }], "ValidateOnly": true }));
    }
}

pub(crate) fn replaced(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::AlterConfigs) {
        let topic = format!("configs-replaced-{version}");
        pair.create_topic(&topic, 1, &[("retention.ms", "5000")]);
        for (kind, name, configs) in [
            (
                TOPIC,
                topic.as_str(),
                json!([{ "Name": "segment.ms", "Value": "9000" }]),
            ),
            (
                TOPIC,
                &topic,
                json!([{ "Name": "segment.ms", "Value": null }]),
            ),
            (
                TOPIC,
                &topic,
                json!([{ "Name": "segment.ms", "Value": "abc" }]),
            ),
            (
                TOPIC,
                &topic,
                json!([{ "Name": "no.such.config", "Value": "1" }]),
            ),
            (
                TOPIC,
                &topic,
                json!([{ "Name": "segment.ms", "Value": "1" }, { "Name": "segment.ms", "Value": "2" }]),
            ),
            (TOPIC, &topic, json!([])),
            (
                TOPIC,
                "configs-missing",
                json!([{ "Name": "segment.ms", "Value": "9000" }]),
            ),
            (BROKER, "7", json!([])),
            (99, "x", json!([])),
        ] {
            for validate_only in [true, false] {
                pair.request(ApiKey::AlterConfigs, version, json!({ "Resources": [{ "ResourceType": kind, "ResourceName": name, "Configs": configs }], "ValidateOnly": validate_only }));
            }
        }
    }
}

pub(crate) fn resources(pair: &mut BrokerPair) {
    pair.request(ApiKey::ListConfigResources, 0, json!({}));
    for types in [
        json!([GROUP]),
        json!([CLIENT_METRICS]),
        json!([BROKER]),
        json!([BROKER_LOGGER]),
        json!([0]),
        json!([99]),
        json!([GROUP, 99]),
    ] {
        pair.request(
            ApiKey::ListConfigResources,
            1,
            json!({ "ResourceTypes": types }),
        );
    }
}

/// Java accepts numbers with a plus sign, and prints them without it.
pub(crate) fn signed(pair: &mut BrokerPair) {
    let values = [
        ("retention.ms", "+5000"),
        ("flush.messages", "+5"),
        ("min.cleanable.dirty.ratio", "+.5"),
        ("min.insync.replicas", "++1"),
        ("max.message.bytes", "+"),
    ];
    pair.create_topic("configs-signed", 1, &values[..3]);
    for (name, value) in values {
        alter(
            pair,
            1,
            TOPIC,
            "configs-signed",
            &[(name, SET, Some(value))],
        );
        pair.request(ApiKey::DescribeConfigs, 4, json!({ "Resources": [{ "ResourceType": TOPIC, "ResourceName": "configs-signed", "ConfigurationKeys": [name] }], "IncludeSynonyms": true }));
    }
    let key = "consumer.session.timeout.ms";
    let changes = &[(key, SET, Some("+50000"))];
    alter(pair, 1, GROUP, "configs-signed", changes);
    let describe_request = json!({ "Resources": [{ "ResourceType": GROUP, "ResourceName": "configs-signed", "ConfigurationKeys": [key] }], "IncludeSynonyms": true });
    pair.request_until(ApiKey::DescribeConfigs, 4, &describe_request, |response| {
        let value = response.pointer("/Results/0/Configs/0/Value");
        value.is_some_and(|value| value != "45000")
    });
    alter(pair, 1, GROUP, "configs-signed", &[(key, DELETE, None)]);
    for (name, value, shown) in [
        ("log.retention.ms", "+500000", "500000"),
        ("message.max.bytes", "+2000000", "2000000"),
        ("max.connections", "+2000", "2000"),
        ("log.cleaner.io.max.bytes.per.second", "+1e9", "1.0E9"),
    ] {
        changed(pair, name, value, shown);
    }
}

/// Configs that brokers apply while they run, and invalid values.
pub(crate) fn running(pair: &mut BrokerPair) {
    for (name, value) in [
        ("log.cleaner.threads", "1"),
        ("log.cleaner.threads", "0"),
        ("log.cleaner.threads", "many"),
        ("log.cleaner.backoff.ms", "-1"),
        ("max.connections", "-1"),
        ("max.connections.per.ip.overrides", "127.0.0.1"),
        ("producer.id.expiration.ms", "0"),
    ] {
        for broker in ["1", ""] {
            alter(pair, 1, BROKER, broker, &[(name, SET, Some(value))]);
            alter(pair, 1, BROKER, broker, &[(name, DELETE, None)]);
        }
    }
    for (name, value) in [
        ("log.cleaner.threads", "2"),
        ("log.cleaner.backoff.ms", "200"),
        ("log.cleaner.dedupe.buffer.size", "268435456"),
        ("log.cleaner.io.buffer.load.factor", "0.8"),
        ("max.connections", "1000"),
        ("max.connections.per.ip", "900"),
        ("max.connections.per.ip.overrides", "127.0.0.1:800"),
        ("producer.id.expiration.ms", "80000000"),
    ] {
        changed(pair, name, value, value);
    }
}

/// Sets a config of one broker and of all, compares it once Kafka's broker uses it, and deletes it.
fn changed(pair: &mut BrokerPair, name: &str, value: &str, shown: &str) {
    let describe_request = |broker: &str| json!({ "Resources": [{ "ResourceType": BROKER, "ResourceName": broker, "ConfigurationKeys": [name] }], "IncludeSynonyms": true });
    let config_field = |response: &Value, field: &str| {
        let config_field = response.pointer("/Results/0/Configs/0");
        config_field.map_or(Value::Null, |config_field| config_field[field].clone())
    };
    let is_dynamic = |response: &Value| {
        let source = config_field(response, "ConfigSource").as_i64();
        source.is_some_and(|source| source <= DYNAMIC_DEFAULT)
    };
    let has_value = |response: &Value| config_field(response, "Value") == shown;
    let api = ApiKey::DescribeConfigs;
    for broker in ["", "1"] {
        alter(pair, 1, BROKER, broker, &[(name, SET, Some(value))]);
        pair.request_until(api, 4, &describe_request("1"), |it| {
            is_dynamic(it) && has_value(it)
        });
        pair.request(api, 4, describe_request(""));
        alter(pair, 1, BROKER, broker, &[(name, DELETE, None)]);
        pair.request_until(api, 4, &describe_request("1"), |it| {
            !is_dynamic(it) && !has_value(it)
        });
    }
}
