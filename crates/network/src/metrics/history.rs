//! What some metrics were in the last hour, day and week, for charts. It is kept in memory only.
//!
//! It is read from the page of metrics, so a chart shows what Prometheus would. A series is a metric with its labels
//! summed up, or with all but its group and its topic; a counter becomes its rate.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

pub const SAMPLE_INTERVAL_MS: i64 = 10_000;
/// Series of single topics and groups: 4 KiB each.
const NAMED_SERIES_MAX: usize = 1000;
const NAME_BYTES_MAX: usize = 256;
const LARGEST_MAX: usize = 100;
const OMITTED_TOPICS: usize = 0;

#[derive(Clone, Copy, Eq, PartialEq)]
enum Combined {
    Sum,
    Largest,
}

/// Each metric with how its samples are combined, whether it is a counter, and whether each topic, or each topic of
/// each group, has a series too.
#[rustfmt::skip]
const RECORDED: &[(&str, Combined, bool, bool)] = &[
    ("ottla_topic_omitted_topics", Combined::Sum, false, false),
    ("ottla_request_bytes_total", Combined::Sum, true, false),
    ("ottla_response_bytes_total", Combined::Sum, true, false),
    ("ottla_requests_total", Combined::Sum, true, false),
    ("ottla_request_errors_total", Combined::Sum, true, false),
    ("ottla_log_flush_seconds_sum", Combined::Sum, true, false),
    ("ottla_log_flush_seconds_count", Combined::Sum, true, false),
    ("process_cpu_seconds_total", Combined::Sum, true, false),
    ("process_resident_memory_bytes", Combined::Sum, false, false),
    ("ottla_log_bytes", Combined::Sum, false, false),
    ("ottla_connections", Combined::Sum, false, false),
    ("ottla_under_replicated_partitions", Combined::Sum, false, false),
    ("ottla_topic_produced_records_total", Combined::Sum, true, true),
    ("ottla_topic_produced_bytes_total", Combined::Sum, true, true),
    ("ottla_topic_fetched_bytes_total", Combined::Sum, true, true),
    ("ottla_group_lag_records", Combined::Sum, false, true),
    ("ottla_group_lag_seconds", Combined::Largest, false, true),
    ("ottla_group_uncommitted_partition_records", Combined::Sum, false, true),
];

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum HistorySpan {
    Hour,
    Day,
    Week,
}

/// Asks for the points of a span that ends at `end_ms`.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct HistoryQuery {
    pub metrics: Vec<String>,
    /// A topic or a group; `None` for the whole broker.
    pub name: Option<String>,
    /// If it is given, the other topics of the group are left out.
    pub topics: Option<Vec<String>>,
    pub span: HistorySpan,
    pub end_ms: i64,
}

/// The oldest first; `None` where nothing was measured.
pub type HistoryPoints = Vec<Option<f32>>;

/// A topic and an empty text, or a group and one of its topics.
pub type SeriesName = (String, String);

/// The newest values of a metric, the largest first. That without a name is the total.
pub type LargestValues = Vec<(Option<SeriesName>, f64)>;

/// The index in [`RECORDED`], and the name.
type SeriesKey = (usize, Option<SeriesName>);

#[derive(Default)]
pub struct MetricHistory {
    series: BTreeMap<SeriesKey, [PointRing; 3]>,
    /// The last page's time and values.
    before: Option<(i64, BTreeMap<SeriesKey, f64>)>,
    /// By the index in [`RECORDED`].
    largest: BTreeMap<usize, LargestValues>,
}

/// Consecutive steps of time, each with the mean of a rate or the largest value of a gauge.
#[derive(Default)]
struct PointRing {
    /// NaN where nothing was measured.
    means: VecDeque<f32>,
    last_step: i64,
    samples_in_last: f32,
}

impl HistorySpan {
    pub const ALL: [HistorySpan; 3] = [HistorySpan::Hour, HistorySpan::Day, HistorySpan::Week];

    pub fn step_ms(self) -> i64 {
        match self {
            HistorySpan::Hour => SAMPLE_INTERVAL_MS,
            HistorySpan::Day => 300_000,
            HistorySpan::Week => 1_800_000,
        }
    }

    pub fn points(self) -> i64 {
        match self {
            HistorySpan::Hour => 360,
            HistorySpan::Day => 288,
            HistorySpan::Week => 336,
        }
    }
}

impl MetricHistory {
    /// Adds the values of a page in Prometheus's text format.
    pub fn record(&mut self, page: &str, now_ms: i64) {
        let values = read_values(page);
        let before = self.before.take().filter(|(then_ms, _)| *then_ms < now_ms);
        let mut changes: BTreeMap<SeriesKey, f64> = BTreeMap::new();
        for (key, value) in &values {
            let (.., is_counter, is_named) = RECORDED[key.0];
            let value = match (is_counter, &before) {
                (false, _) => *value,
                (true, None) => continue,
                (true, Some((then_ms, earlier))) => match earlier.get(key) {
                    Some(earlier) if earlier <= value => {
                        (value - earlier) * 1000.0 / (now_ms - then_ms) as f64
                    }
                    // The topic is new, or has been created again.
                    _ if is_named
                        && earlier
                            .get(&(OMITTED_TOPICS, None))
                            .is_none_or(|it| *it == 0.0) =>
                    {
                        value * 1000.0 / (now_ms - then_ms) as f64
                    }
                    // It may have counted for long without being listed.
                    _ => continue,
                },
            };
            if is_named {
                combine(changes.entry((key.0, None)).or_default(), key.0, value);
            }
            changes.insert(key.clone(), value);
        }
        self.before = Some((now_ms, values));
        self.add(changes, now_ms);
    }

    fn add(&mut self, values: BTreeMap<SeriesKey, f64>, now_ms: i64) {
        let mut values: Vec<_> = values.into_iter().collect();
        // The busiest get the places that are left.
        values.sort_by(|a, b| b.1.total_cmp(&a.1));
        let mut named = self.named_series();
        let is_full = named >= NAMED_SERIES_MAX;
        self.largest.clear();
        for (key, value) in values {
            let (largest, is_counter) = (self.largest.entry(key.0).or_default(), RECORDED[key.0].2);
            if largest.len() < LARGEST_MAX && value > 0.0 {
                largest.push((key.1.clone(), value));
            }
            if key.1.is_some() && !self.series.contains_key(&key) {
                if value == 0.0 || named >= NAMED_SERIES_MAX {
                    continue;
                }
                named += 1;
            }
            let rings = self.series.entry(key).or_default();
            for (ring, span) in rings.iter_mut().zip(HistorySpan::ALL) {
                ring.add(span, now_ms, value as f32, is_counter);
            }
        }
        let quiet_for = if is_full {
            HistorySpan::Hour
        } else {
            HistorySpan::Week
        };
        self.series.retain(|(_, name), rings| {
            let mut points = rings[quiet_for as usize].points(quiet_for, now_ms);
            name.is_none() || points.any(|it| it.is_some_and(|it| it != 0.0))
        });
    }

    /// The number of series of single topics and groups.
    pub fn named_series(&self) -> usize {
        self.series.keys().filter(|it| it.1.is_some()).count()
    }

    /// The newest values of each metric that is asked for.
    pub fn largest(&self, metrics: &[String]) -> Vec<LargestValues> {
        let values = |metric: &String| {
            self.largest
                .get(&RECORDED.iter().position(|it| it.0 == metric)?)
                .cloned()
        };
        metrics
            .iter()
            .take(RECORDED.len())
            .map(|it| values(it).unwrap_or_default())
            .collect()
    }

    /// The points of each metric that is asked for; none for one that is not known.
    pub fn query(&self, query: &HistoryQuery) -> Vec<HistoryPoints> {
        let points = |metric: &String| {
            let index = RECORDED.iter().position(|it| it.0 == metric)?;
            let first = (index, query.name.clone().map(|it| (it, String::new())));
            let all = self
                .series
                .range(first..)
                .take_while(|((metric, name), _)| {
                    *metric == index && name.as_ref().map(|it| &it.0) == query.name.as_ref()
                });
            let wanted = all.filter(|((_, name), _)| {
                let both = name.as_ref().zip(query.topics.as_ref());
                both.is_none_or(|(name, topics)| topics.contains(&name.1))
            });
            let lines = wanted.map(|(_, rings)| {
                Vec::from_iter(rings[query.span as usize].points(query.span, query.end_ms))
            });
            lines.reduce(|total, line| {
                let both = |(a, b): (Option<f32>, Option<f32>)| {
                    a.into_iter()
                        .chain(b)
                        .reduce(|a, b| combined(index, a.into(), b.into()) as f32)
                };
                total.into_iter().zip(line).map(both).collect()
            })
        };
        let metrics = query.metrics.iter().take(RECORDED.len());
        metrics.map(|it| points(it).unwrap_or_default()).collect()
    }
}

impl PointRing {
    fn add(&mut self, span: HistorySpan, now_ms: i64, value: f32, is_rate: bool) {
        let step = now_ms.div_euclid(span.step_ms());
        let passed = step - self.last_step;
        if let (0, Some(mean)) = (passed, self.means.back_mut()) {
            self.samples_in_last += 1.0;
            *mean = if is_rate {
                *mean + (value - *mean) / self.samples_in_last
            } else {
                mean.max(value)
            };
            return;
        }
        if self.means.is_empty() || passed.abs() >= span.points() {
            self.means.clear();
        } else if passed < 0 {
            // The clock was set back.
            return;
        } else {
            (1..passed).for_each(|_| self.push(span, f32::NAN));
        }
        self.push(span, value);
        (self.last_step, self.samples_in_last) = (step, 1.0);
    }

    fn push(&mut self, span: HistorySpan, mean: f32) {
        if self.means.len() as i64 == span.points() {
            self.means.pop_front();
        }
        if self.means.len() == self.means.capacity() {
            self.means.reserve_exact(24);
        }
        self.means.push_back(mean);
    }

    fn points(&self, span: HistorySpan, end_ms: i64) -> impl Iterator<Item = Option<f32>> {
        let behind = self
            .last_step
            .saturating_sub(end_ms.div_euclid(span.step_ms()));
        (0..span.points()).rev().map(move |age| {
            let from_end = usize::try_from(behind.saturating_add(age)).ok()?;
            let mean = self.means[self.means.len().checked_sub(from_end)?.checked_sub(1)?];
            Some(mean).filter(|it| !it.is_nan())
        })
    }
}

/// Whether the history has a series of this metric, or of a part of this histogram.
pub(super) fn is_recorded(name: &str) -> bool {
    RECORDED
        .iter()
        .any(|it| matches!(it.0.strip_prefix(name), Some("" | "_sum" | "_count")))
}

fn combine(total: &mut f64, metric: usize, value: f64) {
    *total = combined(metric, *total, value);
}

fn combined(metric: usize, one: f64, other: f64) -> f64 {
    match RECORDED[metric].1 {
        Combined::Sum => one + other,
        Combined::Largest => one.max(other),
    }
}

fn read_values(page: &str) -> BTreeMap<SeriesKey, f64> {
    let mut values = BTreeMap::new();
    for (key, value) in page.lines().filter_map(read_sample) {
        let metric = key.0;
        combine(values.entry(key).or_default(), metric, value);
    }
    values
}

fn read_sample(line: &str) -> Option<(SeriesKey, f64)> {
    let (metric, labels) = line.split_at(line.find(['{', ' '])?);
    let index = RECORDED.iter().position(|it| it.0 == metric)?;
    let value = line.rsplit_once(' ')?.1.parse().ok()?;
    let name = if RECORDED[index].3 {
        let (first, rest) = first_label(labels)?;
        let topic = rest.strip_prefix(",topic=").and_then(first_label);
        Some((first, topic.map(|it| it.0).unwrap_or_default()))
    } else {
        None
    };
    Some(((index, name), value))
}

/// Returns it with what follows, or `None` if it is too long.
fn first_label(labels: &str) -> Option<(String, &str)> {
    let (mut characters, mut name) = (labels.split_once('"')?.1.chars(), String::new());
    while name.len() <= NAME_BYTES_MAX {
        name.push(match characters.next()? {
            '"' => return Some((name, characters.as_str())),
            '\\' => characters
                .next()
                .map(|it| if it == 'n' { '\n' } else { it })?,
            other => other,
        });
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const START_MS: i64 = 1_800_000 * 1000;

    fn last(
        history: &MetricHistory,
        metric: &str,
        name: Option<&str>,
        span: HistorySpan,
        end_ms: i64,
    ) -> HistoryPoints {
        let (metrics, name) = (vec![metric.to_owned()], name.map(str::to_owned));
        let points = history
            .query(&HistoryQuery {
                metrics,
                name,
                topics: None,
                span,
                end_ms,
            })
            .remove(0);
        points[points.len().saturating_sub(4)..].to_vec()
    }

    #[test]
    fn counters_become_rates_with_gaps_where_nothing_was_measured() {
        let mut history = MetricHistory::default();
        for (seconds, fetches) in [(0, 0), (10, 100), (30, 700), (40, 5)] {
            let page = format!(
                "ottla_requests_total{{api=\"Fetch\"}} {fetches}\nottla_requests_total{{api=\"x\"}} {seconds}\n"
            );
            history.record(&page, START_MS + seconds * 1000);
        }
        let points = |span| {
            last(
                &history,
                "ottla_requests_total",
                None,
                span,
                START_MS + 40_000,
            )
        };
        assert_eq!(
            points(HistorySpan::Hour),
            [Some(11.0), None, Some(31.0), None]
        );
        assert_eq!(points(HistorySpan::Week), [None, None, None, Some(21.0)]);
    }

    #[test]
    fn a_group_has_its_own_series_whatever_its_name() {
        let page = "ottla_group_lag_seconds{group=\"a\\\" \\n\",topic=\"t\"} 3\nottla_group_lag_seconds{group=\"a\\\" \\n\",topic=\"u\"} 2\nottla_group_lag_seconds{group=\"b\"} 9\n";
        let mut history = MetricHistory::default();
        history.record(page, START_MS);
        let now = |name| {
            last(
                &history,
                "ottla_group_lag_seconds",
                name,
                HistorySpan::Hour,
                START_MS,
            )[3]
        };
        assert_eq!(
            [now(Some("a\" \n")), now(Some("b")), now(None)],
            [Some(3.0), Some(9.0), Some(9.0)]
        );
    }

    #[test]
    fn a_new_topic_counts_from_zero_and_a_step_keeps_the_peak_of_the_wanted_topics() {
        let mut history = MetricHistory::default();
        let lag = |topic, lag| {
            format!("ottla_group_lag_records{{group=\"g\",topic=\"{topic}\"}} {lag}\n")
        };
        history.record(&(lag("a", 9) + &lag("b", 5)), START_MS);
        let (produced, end_ms) = ("ottla_topic_produced_records_total", START_MS + 10_000);
        history.record(
            &format!("{}{produced}{{topic=\"t\"}} 300\n", lag("a", 1)),
            end_ms,
        );
        assert_eq!(
            last(&history, produced, Some("t"), HistorySpan::Hour, end_ms)[3],
            Some(30.0)
        );
        let query = HistoryQuery {
            metrics: vec!["ottla_group_lag_records".to_owned()],
            name: Some("g".to_owned()),
            topics: Some(vec!["a".to_owned()]),
            span: HistorySpan::Week,
            end_ms,
        };
        assert_eq!(history.query(&query)[0].last(), Some(&Some(9.0)));
        assert_eq!(
            history.largest(&query.metrics)[0][1],
            (Some(("g".to_owned(), "a".to_owned())), 1.0)
        );
    }

    #[test]
    fn the_busiest_get_the_places_and_quiet_ones_give_them_up() {
        let line = |group: usize| format!("ottla_group_lag_records{{group=\"{group}\"}} {group}\n");
        let mut history = MetricHistory::default();
        history.record(&(0..=1500).map(line).collect::<String>(), START_MS);
        let has = |history: &MetricHistory, name| {
            !last(
                history,
                "ottla_group_lag_records",
                Some(name),
                HistorySpan::Week,
                START_MS,
            )
            .is_empty()
        };
        assert_eq!(history.named_series(), NAMED_SERIES_MAX);
        assert!(has(&history, "501") && !has(&history, "500"));
        history.record(&line(1), START_MS + 3_700_000);
        history.record(&line(1), START_MS + 3_710_000);
        assert!(has(&history, "1") && history.named_series() == 1);
    }

    #[test]
    fn a_ring_stays_bounded_whatever_the_clock_does() {
        let mut ring = PointRing::default();
        for step in (0..1000).chain([990, 1300, 0, 1 << 40]) {
            ring.add(HistorySpan::Hour, step * SAMPLE_INTERVAL_MS, 1.0, true);
            assert!(ring.means.len() <= 360 && ring.means.capacity() <= 384);
            assert_eq!(ring.points(HistorySpan::Hour, i64::MIN).count(), 360);
        }
    }
}
