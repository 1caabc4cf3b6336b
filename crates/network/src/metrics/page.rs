//! Writes the Prometheus text format, version 0.0.4.
//!
//! | line | form |
//! |---|---|
//! | help | `# HELP name text` |
//! | type | `# TYPE name counter`, `gauge` or `histogram` |
//! | sample | `name{label="value"} 1` |
//! | histogram | `name_bucket{le="0.1"} 2` with cumulative counts, `le="+Inf"`, then `name_sum`, `name_count` |
//!
//! Invariant: the samples of a family directly follow its help and type, since a [`MetricFamily`] borrows the page. Two
//! families with the same name are a bug.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt::{self, Display, Write};

use super::catalog::{MetricDefinition, definition};
use super::histogram::HistogramSnapshot;
use super::history::is_recorded;

/// The labels that name something that a tenant can own.
const OWNED_LABELS: [&str; 4] = ["topic", "group", "job_name", "tenant"];

/// Chooses the series that a member of a tenant may see. It gets each label that names a topic, a group, a job or a tenant, with
/// its value. Series without such a label are left out.
pub struct SeriesFilter(pub Box<IsVisible>);

type IsVisible = dyn Fn(&str, &str) -> bool + Send;

impl fmt::Debug for SeriesFilter {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("SeriesFilter")
    }
}

/// A page under construction.
#[derive(Debug, Default)]
pub struct MetricsPage {
    text: String,
    names: BTreeSet<&'static str>,
    /// Whether it has only the metrics that the history records.
    is_for_history: bool,
    filter: Option<SeriesFilter>,
}

/// The type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricType {
    /// Only increases; its name ends in `_total`.
    Counter,
    /// Can increase and decrease.
    Gauge,
    Histogram,
}

/// A metric family: the samples of one metric name.
#[derive(Debug)]
pub struct MetricFamily<'a> {
    page: &'a mut MetricsPage,
    metric: &'static MetricDefinition,
    is_included: bool,
}

impl MetricsPage {
    pub(super) fn for_history() -> MetricsPage {
        MetricsPage {
            is_for_history: true,
            ..MetricsPage::default()
        }
    }

    pub(super) fn filtered(filter: Option<SeriesFilter>) -> MetricsPage {
        MetricsPage {
            filter,
            ..MetricsPage::default()
        }
    }

    /// The page ignores the samples of other metrics. A collector asks this before it does expensive work.
    pub fn includes(&self, name: &str) -> bool {
        !self.is_for_history || is_recorded(name)
    }

    /// Starts the family of a metric of the catalog.
    ///
    /// # Panics
    /// The catalog has no metric with this name.
    pub fn family(&mut self, name: &str) -> MetricFamily<'_> {
        self.start_family(definition(name))
    }

    fn start_family(&mut self, metric: &'static MetricDefinition) -> MetricFamily<'_> {
        let name = metric.name;
        debug_assert!(self.names.insert(name), "{name} is on the page already");
        let is_visible =
            self.filter.is_none() || metric.labels.iter().any(|it| OWNED_LABELS.contains(it));
        if is_visible && !self.is_for_history {
            self.line(format_args!("# HELP {name} {}", escape(metric.help, false)));
            self.line(format_args!("# TYPE {name} {}", metric.kind.name()));
        }
        MetricFamily {
            is_included: is_visible && self.includes(name),
            page: self,
            metric,
        }
    }

    /// A counter or gauge without labels.
    ///
    /// # Panics
    /// The catalog has no metric with this name.
    pub fn sample(&mut self, name: &str, value: impl Display) {
        self.family(name).sample(&[], value);
    }

    /// A histogram without labels.
    ///
    /// # Panics
    /// The catalog has no metric with this name.
    pub fn histogram(&mut self, name: &str, snapshot: &HistogramSnapshot) {
        self.family(name).histogram(&[], snapshot);
    }

    /// Repeats a metric under Kafka's name, if it is on the page, perhaps with another name for the first label.
    pub(super) fn repeat(&mut self, alias: &'static str, name: &str, label: Option<(&str, &str)>) {
        // Labels cannot contain this: their line breaks are escaped.
        let Some(before) = self.text.find(&format!("\n# TYPE {name} ")) else {
            return;
        };
        debug_assert!(self.names.insert(alias), "{alias} is on the page already");
        let family = &self.text[before + 1..];
        let end = family.find("\n# HELP ").unwrap_or(family.len());
        let lines = family[..end].lines();
        let labels = label.map(|(own, other)| (format!("{{{own}="), format!("{{{other}=")));
        let rename = |line: &str| match &labels {
            Some((own, other)) => line.replacen(name, alias, 1).replacen(own, other, 1),
            None => line.replacen(name, alias, 1),
        };
        let lines: Vec<_> = lines.map(rename).collect();
        self.line(format_args!("# HELP {alias} Kafka's name of {name}."));
        lines.iter().for_each(|line| self.line(line));
    }

    /// The finished text.
    pub fn into_text(self) -> String {
        self.text
    }

    fn line(&mut self, line: impl Display) {
        // Writing to a String cannot fail.
        let _ = writeln!(self.text, "{line}");
    }
}

impl MetricType {
    pub fn name(self) -> &'static str {
        match self {
            MetricType::Counter => "counter",
            MetricType::Gauge => "gauge",
            MetricType::Histogram => "histogram",
        }
    }
}

impl MetricFamily<'_> {
    /// Adds a sample. The value has to be finite: leave out the sample of one that is not.
    pub fn sample(&mut self, labels: &[(&str, &str)], value: impl Display) -> &mut Self {
        self.check_labels(labels);
        if self.includes(labels) {
            self.write(self.metric.name, labels, value);
        }
        self
    }

    /// Adds all samples of a histogram.
    pub fn histogram(
        &mut self,
        labels: &[(&str, &str)],
        snapshot: &HistogramSnapshot,
    ) -> &mut Self {
        self.check_labels(labels);
        if !self.includes(labels) {
            return self;
        }
        let name = self.metric.name;
        let bounds = snapshot.bounds_seconds.iter().map(f64::to_string);
        let bounds = bounds.chain(["+Inf".to_owned()]);
        let bucket = format!("{name}_bucket");
        let mut count = 0_u64;
        for (bound, here) in bounds.zip(&snapshot.counts) {
            count = count.saturating_add(*here);
            let labels = [labels, &[("le", bound.as_str())]].concat();
            self.write(&bucket, &labels, count);
        }
        self.write(&format!("{name}_sum"), labels, snapshot.sum_seconds);
        self.write(&format!("{name}_count"), labels, count);
        self
    }

    fn includes(&self, labels: &[(&str, &str)]) -> bool {
        let mut owned = labels.iter().filter(|it| OWNED_LABELS.contains(&it.0));
        self.is_included
            && self
                .page
                .filter
                .as_ref()
                .is_none_or(|filter| owned.all(|it| filter.0(it.0, it.1)))
    }

    fn check_labels(&self, labels: &[(&str, &str)]) {
        let expected = self.metric.labels.iter().copied();
        debug_assert!(
            labels.iter().map(|(label, _)| *label).eq(expected),
            "{} has the labels {:?}",
            self.metric.name,
            self.metric.labels
        );
    }

    fn write(&mut self, name: &str, labels: &[(&str, &str)], value: impl Display) {
        if labels.is_empty() {
            return self.page.line(format_args!("{name} {value}"));
        }
        let labels: Vec<_> = labels
            .iter()
            .map(|(label, value)| format!("{label}=\"{}\"", escape(value, true)))
            .collect();
        self.page
            .line(format_args!("{name}{{{}}} {value}", labels.join(",")));
    }
}

/// Escapes a help text, or with `quotes` a label's value.
fn escape(text: &str, quotes: bool) -> Cow<'_, str> {
    if !text.contains(['\\', '\n', '"']) {
        return Cow::Borrowed(text);
    }
    let text = text.replace('\\', "\\\\").replace('\n', "\\n");
    Cow::Owned(if quotes {
        text.replace('"', "\\\"")
    } else {
        text
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const THINGS: MetricDefinition =
        MetricDefinition::new("a_total", MetricType::Counter, "Things.");
    const PARTS: MetricDefinition =
        MetricDefinition::new("b", MetricType::Gauge, "Parts\nand \"more\".").by(&["x", "y"]);
    const TIME: MetricDefinition =
        MetricDefinition::new("c_seconds", MetricType::Histogram, "Time.").by(&["api"]);

    #[test]
    fn samples_follow_their_help_and_type() {
        let mut page = MetricsPage::default();
        page.start_family(&THINGS).sample(&[], 3);
        page.start_family(&PARTS)
            .sample(&[("x", "1"), ("y", "q\"\\\n")], -2)
            .sample(&[("x", "2"), ("y", "")], 0.5);
        assert_eq!(
            page.into_text(),
            "# HELP a_total Things.\n\
             # TYPE a_total counter\n\
             a_total 3\n\
             # HELP b Parts\\nand \"more\".\n\
             # TYPE b gauge\n\
             b{x=\"1\",y=\"q\\\"\\\\\\n\"} -2\n\
             b{x=\"2\",y=\"\"} 0.5\n"
        );
    }

    #[test]
    fn a_filtered_page_has_only_the_series_whose_owned_labels_are_all_visible() {
        const LAG: MetricDefinition =
            MetricDefinition::new("d", MetricType::Gauge, "Lag.").by(&["group", "topic", "x"]);
        let mut page =
            MetricsPage::filtered(Some(SeriesFilter(Box::new(|_, value| value == "own"))));
        page.start_family(&THINGS).sample(&[], 3);
        let mut family = page.start_family(&LAG);
        for (group, topic) in [("own", "own"), ("own", "other"), ("other", "own")] {
            family.sample(&[("group", group), ("topic", topic), ("x", "1")], 1);
        }
        assert_eq!(
            page.into_text(),
            "# HELP d Lag.\n# TYPE d gauge\nd{group=\"own\",topic=\"own\",x=\"1\"} 1\n"
        );
    }

    #[test]
    fn buckets_of_a_histogram_add_up() {
        let snapshot = HistogramSnapshot {
            bounds_seconds: vec![0.0001, 1.0],
            counts: vec![2, 3, 4],
            sum_seconds: 12.5,
        };
        let mut page = MetricsPage::default();
        page.start_family(&TIME)
            .histogram(&[("api", "Fetch")], &snapshot);
        assert_eq!(
            page.into_text(),
            "# HELP c_seconds Time.\n\
             # TYPE c_seconds histogram\n\
             c_seconds_bucket{api=\"Fetch\",le=\"0.0001\"} 2\n\
             c_seconds_bucket{api=\"Fetch\",le=\"1\"} 5\n\
             c_seconds_bucket{api=\"Fetch\",le=\"+Inf\"} 9\n\
             c_seconds_sum{api=\"Fetch\"} 12.5\n\
             c_seconds_count{api=\"Fetch\"} 9\n"
        );
    }

    #[test]
    fn an_alias_has_the_same_type_and_samples() {
        let mut page = MetricsPage::default();
        page.start_family(&PARTS)
            .sample(&[("x", "\n# TYPE a_total "), ("y", "")], 1)
            .sample(&[("x", "b"), ("y", "")], 2);
        page.start_family(&THINGS).sample(&[], 3);
        page.repeat("d", "b", None);
        page.repeat("e_total", "a_total", None);
        page.repeat("f_total", "no_total", None);
        let text = page.into_text();
        let (_, aliases) = text.split_once("a_total 3\n").unwrap();
        assert_eq!(
            aliases,
            "# HELP d Kafka's name of b.\n\
             # TYPE d gauge\n\
             d{x=\"\\n# TYPE a_total \",y=\"\"} 1\n\
             d{x=\"b\",y=\"\"} 2\n\
             # HELP e_total Kafka's name of a_total.\n\
             # TYPE e_total counter\n\
             e_total 3\n"
        );
    }

    #[test]
    #[should_panic(expected = "a_total is on the page already")]
    fn a_metric_name_is_used_only_once() {
        let mut page = MetricsPage::default();
        page.start_family(&THINGS);
        page.start_family(&THINGS);
    }
}
