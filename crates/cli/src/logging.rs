//! The format and the filter of log lines.

use std::io::{self, IsTerminal};

use clap::ValueEnum;
use ottla_broker_state::loggers::{Loggers, OPENRAFT_LEVELS};
use ottla_client::text::escape::escaped;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultFields, Writer};
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::reload::Handle;

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq, ValueEnum)]
pub(crate) enum LogFormat {
    /// Human-readable text
    #[default]
    Text,
    /// One JSON object per line
    Json,
}

/// The variable with the log filter, in the syntax of tracing's EnvFilter.
const FILTER_VARIABLE: &str = "OTTLA_LOG";

/// Sends log lines of at least `level` to `writer`, unless `OTTLA_LOG` sets another filter. The returned
/// [`Loggers`] can change the filter later.
///
/// A line that cannot be written, as on a full disk, is lost: reporting that on standard error as well would panic.
pub(crate) fn start(format: LogFormat, level: &str, writer: BoxMakeWriter) -> Loggers {
    let filter = std::env::var(FILTER_VARIABLE)
        .ok()
        .filter(|filter| EnvFilter::try_new(filter).is_ok())
        .unwrap_or_else(|| format!("{level},{OPENRAFT_LEVELS}"));
    let builder = tracing_subscriber::fmt()
        .with_writer(writer)
        .log_internal_errors(false);
    // An existing subscriber stays: only tests have one.
    match format {
        LogFormat::Text => {
            let builder = builder
                .fmt_fields(EscapedFields)
                .with_ansi(io::stderr().is_terminal())
                .with_env_filter(EnvFilter::new(&filter))
                .with_filter_reloading();
            let filter_reloader = filter_reloader(builder.reload_handle());
            let _ = builder.try_init();
            Loggers::new(&filter, filter_reloader)
        }
        LogFormat::Json => {
            let builder = builder
                .json()
                .with_env_filter(EnvFilter::new(&filter))
                .with_filter_reloading();
            let filter_reloader = filter_reloader(builder.reload_handle());
            let _ = builder.try_init();
            Loggers::new(&filter, filter_reloader)
        }
    }
}

/// Keeps an entry on one line, whatever names clients have chosen.
struct EscapedFields;

impl FormatFields<'_> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, mut to: Writer<'_>, fields: R) -> std::fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        to.write_str(&escaped(&text))
    }
}

/// Returns a function that replaces the log filter.
fn filter_reloader<S>(handle: Handle<EnvFilter, S>) -> impl Fn(&str) -> Result<(), String> {
    move |filter| {
        let filter = EnvFilter::try_new(filter).map_err(|error| error.to_string())?;
        handle.reload(filter).map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use ottla_broker_state::loggers::{LevelChange, LogLevel, ROOT};
    use tracing_subscriber::layer::SubscriberExt;
    use tracing_subscriber::{Registry, reload};

    use super::*;

    #[test]
    fn a_level_of_the_broker_applies_to_all_crates_that_it_consists_of() {
        let filter = EnvFilter::new("info,ottla_broker=debug");
        tracing::subscriber::with_default(Registry::default().with(filter), || {
            use tracing::{Level, enabled};
            assert!(enabled!(target: "ottla_broker::shard::task", Level::DEBUG));
            assert!(enabled!(target: "ottla_broker_state::shard::task", Level::DEBUG));
            assert!(!enabled!(target: "ottla_storage", Level::DEBUG));
        });
    }

    #[test]
    fn a_line_break_in_a_name_does_not_begin_an_entry() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let builder = tracing_subscriber::fmt()
            .fmt_fields(EscapedFields)
            .with_ansi(false);
        let subscriber = builder.with_writer(file.reopen().unwrap()).finish();
        let id = "a\nERROR b";
        tracing::subscriber::with_default(subscriber, || tracing::warn!(%id, "Lost {id}"));
        let text = std::fs::read_to_string(file).unwrap();
        assert!(
            text.ends_with("Lost a\\u{a}ERROR b id=a\\u{a}ERROR b\n"),
            "{text}"
        );
    }

    #[test]
    fn a_changed_level_applies_at_once() {
        let filter = "info,openraft=error";
        let (layer, handle) = reload::Layer::<_, Registry>::new(EnvFilter::new(filter));
        let loggers = Loggers::new(filter, filter_reloader(handle));
        let change = |name: &str, change| {
            let changed = loggers.change(&BTreeMap::from([(name.to_owned(), change)]));
            changed.expect("the filter is one");
        };
        tracing::subscriber::with_default(Registry::default().with(layer), || {
            let here = || tracing::enabled!(target: "ottla_broker::net", tracing::Level::DEBUG);
            assert!(!here());
            change("ottla_broker", LevelChange::Set(LogLevel::Debug));
            assert!(here());
            change("ottla_broker", LevelChange::Unset);
            assert!(!here());
            change(ROOT, LevelChange::Set(LogLevel::Trace));
            assert!(here());
            assert!(!tracing::enabled!(target: "openraft", tracing::Level::WARN));
        });
    }
}
