//! The settings of a consumer, from the request that creates it.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_client::ConsumerConfig;
use serde_json::Value;

use crate::gateway::error::{GatewayError, GatewayErrorCode};
use crate::gateway::format::EmbeddedFormat;
use crate::gateway::limits::{NAME_BYTES_MAX, READ_WAIT_DEFAULT};
use crate::registry::shown;

#[derive(Clone)]
pub(super) struct ConsumerOptions {
    pub(super) name: Option<String>,
    pub(super) format: EmbeddedFormat,
    pub(super) commits_automatically: bool,
    /// For requests without `timeout`.
    pub(super) wait: Duration,
    /// Only `offset_reset`, `isolation` and `min_bytes` are used.
    pub(super) kafka: ConsumerConfig,
}

impl ConsumerOptions {
    pub(super) fn new(mut settings: BTreeMap<String, Value>) -> Result<Self, GatewayError> {
        // The REST Proxy still takes these older names.
        for (older, name) in [
            ("id", "name"),
            ("requestWaitMs", "consumer.request.timeout.ms"),
            ("responseMinBytes", "fetch.min.bytes"),
        ] {
            if let Some(value) = settings.remove(older).filter(|it| !it.is_null()) {
                settings.insert(name.to_owned(), value);
            }
        }
        let mut options = ConsumerOptions {
            name: None,
            format: EmbeddedFormat::Binary,
            commits_automatically: true,
            wait: READ_WAIT_DEFAULT,
            kafka: ConsumerConfig::default(),
        };
        for (name, value) in settings {
            // Clients write numbers and booleans with and without quotes.
            let text = match value {
                Value::Null => continue,
                Value::String(text) => text,
                other => other.to_string(),
            };
            options.set(&name, &text).map_err(|why| {
                let message = format!("Invalid consumer configuration: {}: {why}", shown(&name));
                GatewayErrorCode::InvalidConsumerConfig.because(message)
            })?;
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, text: &str) -> Result<(), String> {
        match name {
            "name" if (1..=NAME_BYTES_MAX).contains(&text.len()) => self.name = Some(text.into()),
            "name" => return Err(format!("must be 1 to {NAME_BYTES_MAX} bytes long")),
            "format" => {
                self.format = EmbeddedFormat::from_name(text)
                    .ok_or("must be binary, json, avro, jsonschema, protobuf or cloudevents")?;
            }
            "auto.commit.enable" => {
                let parsed = text.to_ascii_lowercase().parse();
                self.commits_automatically = parsed.map_err(|_| "must be true or false")?;
            }
            "consumer.request.timeout.ms" => {
                let wait_ms = text.parse().map_err(|_| "must be a non-negative integer")?;
                self.wait = Duration::from_millis(wait_ms);
            }
            // The default of Confluent's REST Proxy.
            "fetch.min.bytes" if text == "-1" => {}
            "auto.offset.reset" | "isolation.level" | "fetch.min.bytes" => {
                self.kafka.set(name, text).map_err(|it| it.reason)?;
            }
            _ => return Err("unknown setting".to_owned()),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn options(settings: Value) -> Result<ConsumerOptions, GatewayError> {
        ConsumerOptions::new(serde_json::from_value(settings).unwrap())
    }

    #[test]
    fn numbers_and_booleans_are_accepted_with_and_without_quotes() {
        for (commits, wait_ms) in [(json!(false), json!(250)), (json!("FALSE"), json!("250"))] {
            let settings =
                json!({"auto.commit.enable": commits, "consumer.request.timeout.ms": wait_ms});
            let options = options(settings).unwrap();
            assert!(!options.commits_automatically);
            assert_eq!(options.wait, Duration::from_millis(250));
        }
    }

    #[test]
    fn null_selects_the_default() {
        let options =
            options(json!({"name": null, "format": null, "fetch.min.bytes": -1})).unwrap();
        assert_eq!(
            (options.name, options.format),
            (None, EmbeddedFormat::Binary)
        );
        assert!(options.commits_automatically);
    }

    #[test]
    fn an_invalid_setting_is_rejected_by_name() {
        for (name, value) in [
            ("name", json!("")),
            ("name", json!("n".repeat(NAME_BYTES_MAX + 1))),
            ("format", json!("xml")),
            ("auto.commit.enable", json!(1)),
            ("consumer.request.timeout.ms", json!(-1)),
            ("auto.offset.reset", json!("sometimes")),
            ("bootstrap.servers", json!("localhost:9092")),
        ] {
            let error = options(json!({name: value})).err().expect(name);
            assert_eq!(error.code, GatewayErrorCode::InvalidConsumerConfig);
            assert!(
                error.message.contains(&format!(": {name}: ")),
                "{}",
                error.message
            );
        }
    }
}
