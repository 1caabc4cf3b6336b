//! A checksum of everything that happened in a run: two runs of one seed have different ones if
//! they differ in anything that was logged, or in its simulated time.

use std::cell::{Cell, RefCell};
use std::fmt::{self, Write};
use std::time::Duration;

use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::{EnvFilter, Layer, Registry};

thread_local! {
    static NOW: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static SUM: Cell<(u64, u64)> = const { Cell::new((0, FNV_OFFSET_BASIS)) };
    static LINE: RefCell<String> = const { RefCell::new(String::new()) };
    static IS_IGNORING: Cell<bool> = const { Cell::new(false) };
    static SHOWN_LEVEL: Cell<Option<Level>> = const { Cell::new(None) };
    static AWAITED_TEXT: Cell<Option<&'static str>> = const { Cell::new(None) };
    static CORRUPTION_REPORTS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// FNV-1a: the same on all platforms, and fast enough.
const FNV_OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0100_0000_01b3;

/// Part of the log line that reports corrupt committed data. Keep it in step with the storage
/// engine's text.
const CORRUPTION_TEXT: &str = " is corrupt at byte ";

/// What the trace covers. It never covers openraft's log lines: they contain real times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TraceScope {
    /// The log lines that an operator would see, and those that are shown.
    LogLines,
    /// All log lines, and every byte that a host sends or receives, which takes three times as
    /// long.
    Bytes,
    /// Every byte that a host sends or receives, but no log lines: it stays the same when log texts
    /// change.
    Traffic,
}

impl TraceScope {
    fn filter(self) -> EnvFilter {
        let shown = SHOWN_LEVEL.get().unwrap_or(Level::INFO);
        EnvFilter::new(match self {
            TraceScope::LogLines => format!("{},openraft=off,turmoil=info", shown.max(Level::INFO)),
            TraceScope::Bytes => "debug,openraft=off,turmoil=trace".to_owned(),
            TraceScope::Traffic => "off,turmoil=trace".to_owned(),
        })
    }
}

/// The number of events and their checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunTrace {
    pub events: u64,
    pub checksum: u64,
}

/// Writes log lines of this level and more severe ones to stderr during runs.
pub fn show(level: Level) {
    SHOWN_LEVEL.set(Some(level));
}

/// Runs `work` and computes the trace of everything that it logs.
pub(super) fn with_trace<T>(depth: TraceScope, work: impl FnOnce() -> T) -> (T, RunTrace) {
    SUM.set((0, FNV_OFFSET_BASIS));
    let subscriber = Registry::default().with(depth.filter()).with(TraceLayer);
    let done = tracing::subscriber::with_default(subscriber, work);
    let (events, sum) = SUM.get();
    (
        done,
        RunTrace {
            events,
            checksum: sum,
        },
    )
}

/// Sets the simulated time for the following log lines.
pub(super) fn set_time(now: Duration) {
    NOW.set(now);
}

/// Runs `work` and ignores everything that it logs.
pub(super) fn ignoring_logs<T>(work: impl FnOnce() -> T) -> T {
    IS_IGNORING.set(true);
    let done = work();
    IS_IGNORING.set(false);
    done
}

/// Adds something to the trace that is not logged.
pub(super) fn add(bytes: &[u8]) {
    let (events, mut sum) = SUM.get();
    for byte in bytes {
        sum = (sum ^ u64::from(*byte)).wrapping_mul(FNV_PRIME);
    }
    SUM.set((events + 1, sum));
}

/// The log lines so far that report corrupt data.
pub(super) fn take_corruption_reports() -> Vec<String> {
    CORRUPTION_REPORTS.take()
}

/// Starts to look for a log line with this text, so that a fault can follow at once.
pub(super) fn watch_for(text: &'static str) {
    AWAITED_TEXT.set(Some(text));
}

/// Whether that line has been logged.
pub(super) fn has_seen() -> bool {
    AWAITED_TEXT.get().is_none()
}

struct TraceLayer;

/// The host that a span belongs to.
struct SpanHost(String);

impl<S> Layer<S> for TraceLayer
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        if attributes.metadata().name() == "node"
            && let Some(span) = context.span(id)
        {
            let mut text = FieldText(String::with_capacity(32));
            attributes.record(&mut text);
            span.extensions_mut().insert(SpanHost(text.0));
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        if IS_IGNORING.get() {
            return;
        }
        LINE.with(|line| {
            let mut line = line.borrow_mut();
            line.clear();
            let host = context.event_scope(event).and_then(|scope| {
                let mut spans = scope.from_root();
                spans.find_map(|span| {
                    span.extensions()
                        .get::<SpanHost>()
                        .map(|host| host.0.clone())
                })
            });
            let metadata = event.metadata();
            let written = write!(
                line,
                "{:>9.3}{} {} {}:",
                NOW.get().as_secs_f64(),
                host.unwrap_or_default(),
                metadata.level(),
                metadata.target()
            );
            written.expect("text takes all");
            let mut text = FieldText(std::mem::take(&mut *line));
            event.record(&mut text);
            *line = text.0;
            add(line.as_bytes());
            AWAITED_TEXT.set(AWAITED_TEXT.get().filter(|text| !line.contains(text)));
            if line.contains(CORRUPTION_TEXT) {
                CORRUPTION_REPORTS.with_borrow_mut(|damage| damage.push(line.trim().to_owned()));
            }
            if SHOWN_LEVEL
                .get()
                .is_some_and(|shown| metadata.level() <= &shown)
            {
                eprintln!("{line}");
            }
        });
    }
}

/// Collects the fields of an event as text.
struct FieldText(String);

impl Visit for FieldText {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let written = match field.name() {
            "message" => write!(self.0, " {value:?}"),
            name => write!(self.0, " {name}={value:?}"),
        };
        written.expect("text takes all");
    }
}
