//! Subscriptions to the metrics of clients (KIP-714): which clients are to push what, and how often.

use ottla_protocol::ErrorCode;
use regex::{Regex, RegexBuilder};

use super::{ConfigType, ConfigValue, ConfigValueSource, DescribedConfig, DescribedSynonym};
use crate::image::Configs;
use crate::operations::MetadataError;

/// What a client can be selected by.
pub const CLIENT_SELECTORS: [&str; 6] = [
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];
pub const DEFAULT_PUSH_INTERVAL_MS: i32 = 300_000;
const PATTERN_BYTES_MAX: usize = 1 << 20;

const INTERVAL: &str = "interval.ms";
const MATCH: &str = "match";
const METRICS: &str = "metrics";
/// Name, type, default and documentation.
const KEYS: [(&str, ConfigType, &str, &str); 3] = [
    (
        INTERVAL,
        ConfigType::Int,
        "300000",
        "How often a client pushes its metrics, in milliseconds.",
    ),
    (
        MATCH,
        ConfigType::List,
        "",
        "The clients that push metrics, as a list of SELECTOR=PATTERN conditions.",
    ),
    (
        METRICS,
        ConfigType::List,
        "",
        "The metrics that clients push, as a list of metric name prefixes.",
    ),
];

#[derive(Clone, Debug)]
pub struct MetricsSubscription {
    /// Of the names of metrics; `*` for all.
    pub prefixes: Vec<String>,
    pub interval_ms: i32,
    /// In the order of [`CLIENT_SELECTORS`].
    patterns: [Option<Regex>; 6],
}

impl MetricsSubscription {
    /// # Errors
    /// With Kafka's codes.
    pub fn parse(configs: &Configs) -> Result<Self, MetadataError> {
        if let Some(key) = configs
            .keys()
            .find(|key| KEYS.iter().all(|it| it.0 != *key))
        {
            let message = format!(
                "unknown client metrics config {key:.100}: the valid configs are {INTERVAL}, \
                 {MATCH} and {METRICS}"
            );
            return Err(MetadataError::new(ErrorCode::InvalidRequest, message));
        }
        let interval_ms = match configs
            .get(INTERVAL)
            .map(|it| ConfigValue::parse(ConfigType::Int, it))
        {
            None => DEFAULT_PUSH_INTERVAL_MS,
            Some(Ok(ConfigValue::Int(ms @ 100..=3_600_000))) => ms,
            Some(parsed) => {
                let code = parsed.map_or(ErrorCode::InvalidConfig, |_| ErrorCode::InvalidRequest);
                return Err(MetadataError::new(
                    code,
                    format!("{INTERVAL} must be a number from 100 to 3600000"),
                ));
            }
        };
        let mut patterns = [const { None }; 6];
        for item in list(configs, MATCH)? {
            let (selector, pattern) = parse_match(&item).map_err(|why| {
                MetadataError::new(
                    ErrorCode::InvalidConfig,
                    format!("invalid item {item:.100} in {MATCH}: {why}"),
                )
            })?;
            patterns[selector] = Some(pattern);
        }
        Ok(Self {
            prefixes: list(configs, METRICS)?,
            interval_ms,
            patterns,
        })
    }

    /// For a client with these values of [`CLIENT_SELECTORS`].
    pub fn selects(&self, client: &[&str; 6]) -> bool {
        let mut pairs = self.patterns.iter().zip(client);
        pairs.all(|(pattern, value)| pattern.as_ref().is_none_or(|it| it.is_match(value)))
    }

    pub fn describe(configs: &Configs) -> Vec<DescribedConfig> {
        let described = KEYS.map(|(name, kind, default, documentation)| {
            let own = configs.get(name);
            let source = own.map_or(ConfigValueSource::Default, |_| {
                ConfigValueSource::ClientMetrics
            });
            let value = ConfigValue::parse(kind, own.map_or(default, String::as_str));
            let value = value.map(|it| it.to_string()).ok();
            let synonym = own.and(value.clone()).map(|value| DescribedSynonym {
                name,
                value,
                source,
            });
            DescribedConfig {
                name,
                value,
                source,
                kind,
                read_only: false,
                sensitive: false,
                synonyms: synonym.into_iter().collect(),
                documentation,
            }
        });
        described.into()
    }

    pub(crate) fn is_list(key: &str) -> bool {
        [MATCH, METRICS].contains(&key)
    }
}

fn list(configs: &Configs, key: &str) -> Result<Vec<String>, MetadataError> {
    match ConfigValue::parse(
        ConfigType::List,
        configs.get(key).map_or("", String::as_str),
    ) {
        Ok(ConfigValue::List(items)) if items.iter().all(|it| !it.is_empty()) => Ok(items),
        _ => Err(MetadataError::new(
            ErrorCode::InvalidConfig,
            format!("{key} must not contain empty items"),
        )),
    }
}

fn parse_match(item: &str) -> Result<(usize, Regex), String> {
    let parts = item
        .split_once('=')
        .filter(|(_, pattern)| !pattern.is_empty() && !pattern.contains('='));
    let (name, pattern) = parts.ok_or("expected SELECTOR=PATTERN, with exactly one equals sign")?;
    let selector = CLIENT_SELECTORS.iter().position(|it| *it == name.trim());
    let selector = selector.ok_or_else(|| {
        format!(
            "the selector must be one of: {}",
            CLIENT_SELECTORS.join(", ")
        )
    })?;
    let compile = |text: &str| {
        RegexBuilder::new(text)
            .size_limit(PATTERN_BYTES_MAX)
            .build()
    };
    // Alone first: `a)|(b` would be valid in the brackets.
    let whole = compile(pattern.trim()).and_then(|_| compile(&format!("^(?:{})$", pattern.trim())));
    let why = "the regular expression is invalid, is too large, or uses look-around or backreferences, \
     which are not supported";
    Ok((selector, whole.map_err(|_| why)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(key: &str, value: &str) -> Result<MetricsSubscription, ErrorCode> {
        MetricsSubscription::parse(&[(key.to_owned(), value.to_owned())].into())
            .map_err(|it| it.code)
    }

    #[test]
    fn all_patterns_have_to_match_whole_values() {
        let subscription = parse(MATCH, "client_id = app-\\d|job, client_source_port=1.*").unwrap();
        let selects = |id, port| subscription.selects(&["", id, "", "", "", port]);
        assert!(selects("app-1", "1234") && selects("job", "1"));
        assert!(!selects("app-12", "1234") && !selects("a job", "1") && !selects("job", "21"));
    }

    #[test]
    fn bad_values_get_kafkas_codes() {
        use ErrorCode::{InvalidConfig, InvalidRequest};
        for (key, value, code) in [
            ("metric", "a", InvalidRequest),
            (INTERVAL, "99", InvalidRequest),
            (INTERVAL, "soon", InvalidConfig),
            (METRICS, "a,,b", InvalidConfig),
            (MATCH, "client_id", InvalidConfig),
            (MATCH, "user=a", InvalidConfig),
            (MATCH, "client_id=a)|(b", InvalidConfig),
            (MATCH, "client_id=(\\w{999}){999}", InvalidConfig),
        ] {
            assert_eq!(parse(key, value).err(), Some(code), "{key}={value}");
        }
    }
}
