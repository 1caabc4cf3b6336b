//! What the configs of a capture say.

use std::str::FromStr;

use super::job_definition::{
    CAPTURE_CATALOG, CAPTURE_FROM, CAPTURE_HISTORY, CAPTURE_HOLD, CAPTURE_INTERVAL,
    CAPTURE_PARTITION_BY, CAPTURE_RETENTION, CAPTURE_TOPIC, CAPTURE_VALUE_FORMAT, CAPTURE_WRITERS,
    Configs, DEAD_LETTER_TOPIC, DEFAULT_FORMAT, PartFormat, RESTART, parsed, required, text,
};

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CaptureDefinition {
    /// Where a new table starts.
    pub from: CaptureStart,
    /// When someone has last chosen new offsets, and which.
    pub restart: Option<(i64, CaptureStart)>,
    pub interval_ms: u64,
    /// Without one, values that name a schema are decoded with it, and others are text.
    pub value_format: Option<PartFormat>,
    pub partition_by: TimePartitioning,
    pub writers: usize,
    /// Without one, the broker's setting applies.
    pub hold_ms: Option<i64>,
    pub has_catalog: bool,
    pub history_ms: i64,
    pub retention_ms: Option<i64>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CaptureStart {
    Earliest,
    Latest,
    /// The offsets that the table has.
    Table,
    Time(i64),
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TimePartitioning {
    Day,
    Hour,
    None,
}

impl TimePartitioning {
    pub const NAMES: [&str; 3] = ["day", "hour", "none"];

    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }
}

impl FromStr for CaptureStart {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<CaptureStart, &'static str> {
        match (text, text.parse()) {
            ("earliest", _) => Ok(CaptureStart::Earliest),
            ("latest", _) => Ok(CaptureStart::Latest),
            ("table", _) => Ok(CaptureStart::Table),
            (_, Ok(ms @ 0..)) => Ok(CaptureStart::Time(ms)),
            _ => Err("it must be earliest, latest or a number of milliseconds since 1970"),
        }
    }
}

pub(super) fn parse_capture(configs: &Configs) -> Result<CaptureDefinition, String> {
    required(configs, CAPTURE_TOPIC)?;
    if configs.contains_key(DEAD_LETTER_TOPIC) {
        return Err(format!(
            "{DEAD_LETTER_TOPIC} has no effect on a capture, which turns every record into a row"
        ));
    }
    let restart = text(configs, RESTART).map(|it| {
        let restart = it
            .split_once(':')
            .and_then(|(time, start)| Some((time.parse().ok()?, start.parse().ok()?)));
        restart.ok_or_else(|| format!("{RESTART} must have the form TIME:START"))
    });
    let is =
        |name, value: &str| text(configs, name).is_some_and(|it| it.eq_ignore_ascii_case(value));
    let partition_by = [TimePartitioning::Hour, TimePartitioning::None]
        .into_iter()
        .find(|it| is(CAPTURE_PARTITION_BY, it.name()));
    let has_catalog = is(CAPTURE_CATALOG, "true");
    let (history_ms, retention_ms) = (
        parsed(configs, CAPTURE_HISTORY)?,
        parsed(configs, CAPTURE_RETENTION)?.filter(|it| *it >= 0),
    );
    if has_catalog && history_ms.or(retention_ms).is_some() {
        return Err(format!(
            "{CAPTURE_HISTORY} and {CAPTURE_RETENTION} have no effect on a table in an outside catalog, which the brokers do not maintain"
        ));
    }
    let has_subject = is(DEFAULT_FORMAT, PartFormat::Schema.name());
    Ok(CaptureDefinition {
        from: parsed(configs, CAPTURE_FROM)?.unwrap_or(CaptureStart::Earliest),
        restart: restart.transpose()?,
        interval_ms: parsed(configs, CAPTURE_INTERVAL)?.unwrap_or(300_000),
        value_format: parsed(configs, CAPTURE_VALUE_FORMAT)?
            .or(has_subject.then_some(PartFormat::Schema)),
        partition_by: partition_by.unwrap_or(TimePartitioning::Day),
        writers: capture_writers(configs),
        hold_ms: parsed(configs, CAPTURE_HOLD)?,
        has_catalog,
        history_ms: history_ms.unwrap_or(86_400_000),
        retention_ms,
    })
}

/// Writer N runs on the leader of partition N, so a topic with fewer partitions has fewer writers.
pub fn capture_writers(configs: &Configs) -> usize {
    parsed(configs, CAPTURE_WRITERS)
        .ok()
        .flatten()
        .unwrap_or(1)
        .max(1)
}
