//! Client settings: bootstrap servers, client id, timeouts and security.

use std::time::Duration;

use ottla_protocol::records::RecordReaders;
use ottla_security::secret::Secret;

use crate::Address;
use crate::backoff::Backoff;
use crate::security::SecuritySettings;

/// Settings of a [`Client`](crate::Client), with Kafka's defaults where Kafka has the setting.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// Brokers to connect to first (`bootstrap.servers`); one that answers is enough.
    pub bootstrap: Vec<Address>,
    /// The name that brokers use for this client in logs and metrics (`client.id`).
    pub client_id: String,
    /// How long a connection attempt may take (`socket.connection.setup.timeout.ms`).
    pub connect_timeout: Duration,
    /// How long a response may take, in addition to the wait time in the request itself (`request.timeout.ms`).
    pub request_timeout: Duration,
    /// Time limit of an operation, retries included (`default.api.timeout.ms`).
    pub call_timeout: Duration,
    /// How long to wait for a topic that the brokers do not know: a new topic needs a moment.
    pub topic_wait: Duration,
    /// Delay between attempts (`retry.backoff.ms`, `retry.backoff.max.ms`).
    pub backoff: Backoff,
    /// Metadata older than this is refreshed (`metadata.max.age.ms`).
    pub metadata_age_max: Duration,
    /// The largest response accepted.
    pub response_bytes_max: usize,
    /// The limit for a decompressed record, which a broker shares among its clients. By default there is none.
    pub readers: RecordReaders,
    /// TLS and SASL (`security.protocol`, `ssl.…`, `sasl.…`).
    pub security: SecuritySettings,
    /// The schema registry's URL (`schema.registry.url`).
    pub registry_url: Option<String>,
    /// The user and password for the registry, separated by a colon (`basic.auth.user.info`).
    pub registry_user_info: Option<Secret>,
    /// Seed of all random numbers; `None` takes one from the system.
    pub seed: Option<u64>,
}

impl ClientConfig {
    /// The defaults, for a cluster reached through `bootstrap`.
    pub fn new(bootstrap: Vec<Address>) -> Self {
        ClientConfig {
            bootstrap,
            client_id: "ottla-client".to_owned(),
            connect_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            call_timeout: Duration::from_secs(60),
            topic_wait: Duration::from_secs(5),
            backoff: Backoff {
                initial: Duration::from_millis(100),
                max: Duration::from_millis(1000),
            },
            metadata_age_max: Duration::from_secs(300),
            response_bytes_max: crate::limits::RESPONSE_BYTES_MAX,
            readers: RecordReaders::default(),
            security: SecuritySettings::default(),
            registry_url: None,
            registry_user_info: None,
            seed: None,
        }
    }

    /// Applies a setting by Kafka's name; `Ok(false)` if it is not a setting of this client.
    pub fn set(&mut self, name: &str, value: &str) -> Result<bool, InvalidSetting> {
        match name {
            "bootstrap.servers" => {
                self.bootstrap = Address::parse_list(value)
                    .map_err(|error| InvalidSetting::new(name, value, error.to_string()))?;
            }
            "client.id" => self.client_id = value.to_owned(),
            "socket.connection.setup.timeout.ms" => {
                self.connect_timeout = milliseconds(name, value)?
            }
            "request.timeout.ms" => self.request_timeout = milliseconds(name, value)?,
            "default.api.timeout.ms" => self.call_timeout = milliseconds(name, value)?,
            "retry.backoff.ms" => self.backoff.initial = milliseconds(name, value)?,
            "retry.backoff.max.ms" => self.backoff.max = milliseconds(name, value)?,
            "metadata.max.age.ms" => self.metadata_age_max = milliseconds(name, value)?,
            "schema.registry.url" => self.registry_url = Some(value.trim().to_owned()),
            "basic.auth.user.info" | "schema.registry.basic.auth.user.info" => {
                self.registry_user_info = Some(Secret::new(value));
            }
            _ => return self.security.set(name, value),
        }
        Ok(true)
    }
}

/// A setting with an invalid value.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{name}={value}: {reason}")]
pub struct InvalidSetting {
    /// Kafka's name of the setting.
    pub name: String,
    pub value: String,
    pub reason: String,
}

impl InvalidSetting {
    pub fn new(name: &str, value: &str, reason: impl Into<String>) -> Self {
        InvalidSetting {
            name: name.to_owned(),
            value: value.to_owned(),
            reason: reason.into(),
        }
    }
}

/// Parses whole milliseconds.
pub(crate) fn milliseconds(name: &str, value: &str) -> Result<Duration, InvalidSetting> {
    number::<u32>(name, value, 0).map(|ms| Duration::from_millis(ms.into()))
}

/// Parses a whole number of at least `least`.
pub(crate) fn number<T>(name: &str, value: &str, least: T) -> Result<T, InvalidSetting>
where
    T: std::str::FromStr + PartialOrd + std::fmt::Display,
{
    match value.trim().parse::<T>() {
        Ok(number) if number >= least => Ok(number),
        Ok(_) => Err(InvalidSetting::new(
            name,
            value,
            format!("must be at least {least}"),
        )),
        Err(_) => Err(InvalidSetting::new(
            name,
            value,
            "must be an integer within the allowed range",
        )),
    }
}

pub(crate) fn boolean(name: &str, value: &str) -> Result<bool, InvalidSetting> {
    match value.trim().to_ascii_lowercase().as_str() {
        "true" => Ok(true),
        "false" => Ok(false),
        _ => Err(InvalidSetting::new(name, value, "must be true or false")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> ClientConfig {
        ClientConfig::new(vec![Address::new("localhost", 9092)])
    }

    #[test]
    fn kafkas_names_set_the_fields() {
        let mut config = config();
        assert_eq!(config.set("bootstrap.servers", "a:1,b:2"), Ok(true));
        assert_eq!(config.set("request.timeout.ms", "1500"), Ok(true));
        assert_eq!(config.set("security.protocol", "plaintext"), Ok(true));
        assert_eq!(config.bootstrap.len(), 2);
        assert_eq!(config.request_timeout, Duration::from_millis(1500));
    }

    #[test]
    fn unknown_names_are_left_to_others() {
        assert_eq!(config().set("linger.ms", "5"), Ok(false));
    }

    #[test]
    fn invalid_values_are_errors() {
        for (name, value) in [
            ("request.timeout.ms", "-1"),
            ("request.timeout.ms", "soon"),
            ("bootstrap.servers", ""),
            ("security.protocol", "TLS"),
        ] {
            let error = config().set(name, value).unwrap_err();
            assert_eq!((error.name.as_str(), error.value.as_str()), (name, value));
        }
    }
}
