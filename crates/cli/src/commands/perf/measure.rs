//! Counts and latencies of a run, printed now and then on standard error and at the end on standard output.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use serde_json::{Value, json};

use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

/// How often the current interval is printed.
const PRINT_INTERVAL: Duration = Duration::from_secs(1);
/// Latencies above one hour are recorded as one hour.
const LATENCY_US_MAX: u64 = 3_600_000_000;
/// Significant digits of the histogram.
const DIGITS: u8 = 3;
const PERCENTILES: [(&str, f64); 4] =
    [("p50", 50.0), ("p95", 95.0), ("p99", 99.0), ("p99.9", 99.9)];

/// Counts since a point in time.
struct StatsWindow {
    since: Instant,
    records: u64,
    bytes: u64,
    latencies_us: Histogram<u64>,
}

/// The counts of the current interval, and of the whole run.
pub(super) struct PerfStats {
    all: StatsWindow,
    interval: StatsWindow,
}

impl PerfStats {
    pub(super) fn start(now: Instant) -> Self {
        PerfStats {
            all: StatsWindow::new(now),
            interval: StatsWindow::new(now),
        }
    }

    pub(super) fn arrived(&mut self, bytes: usize, latency: Option<Duration>) {
        for span in [&mut self.all, &mut self.interval] {
            span.records += 1;
            span.bytes += bytes as u64;
            if let Some(latency) = latency {
                let us = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
                span.latencies_us.saturating_record(us.max(1));
            }
        }
    }

    pub(super) fn records(&self) -> u64 {
        self.all.records
    }

    /// Prints the interval if it is over.
    pub(super) fn print_interval(&mut self, now: Instant) {
        if now.duration_since(self.interval.since) >= PRINT_INTERVAL {
            let at = now.duration_since(self.all.since).as_secs_f64();
            message!("{at:.0} s: {}", self.interval.text(now));
            self.interval = StatsWindow::new(now);
        }
    }

    /// Prints the totals on standard output.
    pub(super) fn print(&self, as_json: bool, now: Instant) -> Result<(), CommandError> {
        let mut output = Output::new();
        if as_json {
            output.json(&self.all.to_json(now))?;
        } else {
            output.line(&self.all.text(now))?;
        }
        Ok(output.finish()?)
    }
}

impl StatsWindow {
    fn new(now: Instant) -> Self {
        let latencies_us = Histogram::new_with_bounds(1, LATENCY_US_MAX, DIGITS);
        StatsWindow {
            since: now,
            records: 0,
            bytes: 0,
            latencies_us: latencies_us.expect("these bounds make sense"),
        }
    }

    /// Seconds, records a second and MiB a second.
    fn rates(&self, now: Instant) -> (f64, f64, f64) {
        let seconds = now.duration_since(self.since).as_secs_f64().max(0.000_001);
        let mib = self.bytes as f64 / (1024.0 * 1024.0);
        (seconds, self.records as f64 / seconds, mib / seconds)
    }

    fn text(&self, now: Instant) -> String {
        let (_, records_s, mib_s) = self.rates(now);
        let rates = format!(
            "{}, {records_s:.0} records/s, {mib_s:.2} MiB/s",
            counted(self.records, "record")
        );
        if self.latencies_us.is_empty() {
            return rates;
        }
        let ms = |us: u64| us as f64 / 1000.0;
        let percentiles = PERCENTILES.map(|(name, percentile)| {
            format!(
                "{name} {:.2}",
                ms(self.latencies_us.value_at_percentile(percentile))
            )
        });
        let max = ms(self.latencies_us.max());
        format!(
            "{rates}, latency in ms: {}, max {max:.2}",
            percentiles.join(", ")
        )
    }

    fn to_json(&self, now: Instant) -> Value {
        let (seconds, records_s, mib_s) = self.rates(now);
        let ms = |us: u64| us as f64 / 1000.0;
        let latency = (!self.latencies_us.is_empty()).then(|| {
            let mut object = serde_json::Map::new();
            for (name, percentile) in PERCENTILES {
                let us = self.latencies_us.value_at_percentile(percentile);
                object.insert(name.to_owned(), ms(us).into());
            }
            object.insert("max".to_owned(), ms(self.latencies_us.max()).into());
            object.insert(
                "mean".to_owned(),
                (self.latencies_us.mean() / 1000.0).into(),
            );
            object
        });
        json!({
            "records": self.records,
            "bytes": self.bytes,
            "seconds": seconds,
            "records_per_second": records_s,
            "mib_per_second": mib_s,
            "latency_ms": latency,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_and_percentiles_are_those_of_the_records() {
        let start = Instant::now();
        let mut measure = PerfStats::start(start);
        for ms in 1..=1000 {
            measure.arrived(1024, Some(Duration::from_millis(ms)));
        }
        let json = measure.all.to_json(start + Duration::from_secs(2));
        assert_eq!(
            (&json["records"], &json["records_per_second"]),
            (&1000.into(), &500.0.into())
        );
        let near = |name: &str, ms: f64| {
            let measured = json["latency_ms"][name].as_f64().unwrap();
            assert!((measured - ms).abs() <= ms / 500.0, "{name} {measured}");
        };
        near("p50", 500.0);
        near("p99", 990.0);
        near("max", 1000.0);
        assert_eq!(measure.records(), 1000);
    }

    #[test]
    fn without_latencies_only_rates_are_printed() {
        let start = Instant::now();
        let mut measure = PerfStats::start(start);
        measure.arrived(1 << 20, None);
        let text = measure.all.text(start + Duration::from_secs(1));
        assert_eq!(text, "1 record, 1 records/s, 1.00 MiB/s");
    }
}
