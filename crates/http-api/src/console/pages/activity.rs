//! What is busy, and what is behind, on the first page. The figures are the last samples of the brokers' metrics.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::text::quantities::format_bytes;
use ottla_network::metrics::{LargestValues, SeriesName};
use ottla_protocol::NodeId;

use crate::console::dead_letters::counts::{dead_letter_topics, open_letters};
use crate::console::paths;
use crate::console::text::number;
use crate::console::visit::PageRequest;
use crate::console::widgets::{fact, link};

const METRICS: [&str; 4] = [
    "ottla_topic_produced_bytes_total",
    "ottla_topic_fetched_bytes_total",
    "ottla_group_lag_records",
    "ottla_group_uncommitted_partition_records",
];
const WAIT_MAX: Duration = Duration::from_secs(2);
const ROWS_MAX: usize = 5;

pub(super) struct ClusterActivity {
    /// Of all brokers, in the order of [`METRICS`].
    values: [LargestValues; 4],
    is_complete: bool,
    /// The groups that have open dead letters, or may have some, with their number.
    letters: Vec<(String, String)>,
}

impl ClusterActivity {
    pub(super) async fn of(visit: &PageRequest, brokers: &[NodeId]) -> ClusterActivity {
        let metrics = METRICS.map(str::to_owned);
        let asked = Vec::from_iter(
            brokers
                .iter()
                .map(|it| visit.broker().largest_of(*it, &metrics, WAIT_MAX)),
        );
        let groups = Vec::from_iter(dead_letter_topics(visit).into_iter().map(|it| it.0));
        let (responses, letters) = tokio::join!(join_all(asked), open_letters(visit, &groups));
        let mut letters = Vec::from_iter(
            letters
                .into_iter()
                .filter(|it| it.1.count > 0 || !it.1.is_complete),
        );
        letters.sort_by_key(|it| std::cmp::Reverse(it.1.count));
        let mut activity = ClusterActivity {
            values: Default::default(),
            is_complete: responses.iter().all(Option::is_some),
            letters: letters
                .into_iter()
                .take(ROWS_MAX)
                .map(|(group, it)| (group, it.text()))
                .collect(),
        };
        for response in responses.into_iter().flatten() {
            activity
                .values
                .iter_mut()
                .zip(response)
                .for_each(|(all, own)| all.extend(own));
        }
        activity
    }

    /// The totals include all topics, so they need a permission on the cluster.
    pub(super) fn facts(&self, visit: &PageRequest) -> Html {
        let total = |values: &LargestValues| {
            rate(
                values
                    .iter()
                    .filter(|it| it.0.is_none())
                    .fold(0.0, |sum, it| sum + it.1),
            )
        };
        html! {
            @if visit.may(Operation::Describe, AclResource::Cluster) {
                (fact("Produced", html! { a href=(paths::CHARTS) { (total(&self.values[0])) } }))
                (fact("Fetched", html! { a href=(paths::CHARTS) { (total(&self.values[1])) } }))
            }
        }
    }

    pub(super) fn tables(&self, visit: &PageRequest) -> Html {
        let sees_topic = |name: &str| {
            visit.image.topic(name).is_some()
                && visit.may(Operation::Describe, AclResource::Topic(name))
        };
        let topics = largest(&self.values[..1], |(topic, _)| sees_topic(topic));
        let groups = largest(&self.values[2..], |(group, topic)| {
            sees_topic(topic) && visit.may(Operation::Describe, AclResource::Group(group))
        });
        html! {
            .panels {
                (panel(["Busiest topics", "Produced", "No writes have been measured."], paths::topic, topics.map(|(name, it)| (name, rate(it)))))
                (panel(["Groups that lag most", "Records", "No lag has been measured."], paths::group, groups.map(|(name, it)| (name, number(it as i64)))))
                @if !self.letters.is_empty() {
                    (panel(["Dead letters", "Open", ""], paths::dead_letters, self.letters.iter().map(|it| (&*it.0, it.1.clone()))))
                }
            }
            @if !self.is_complete { p.footnote { "Traffic and lag leave out the brokers that did not respond." } }
        }
    }
}

fn rate(bytes: f64) -> String {
    format_bytes(bytes) + "/s"
}

/// The sums by topic, or by group.
fn largest(
    values: &[LargestValues],
    is_visible: impl Fn(&SeriesName) -> bool,
) -> impl Iterator<Item = (&str, f64)> {
    let mut sums = BTreeMap::<&str, f64>::new();
    for (name, value) in values.iter().flatten() {
        if let Some((name, _)) = name.as_ref().filter(|it| is_visible(it)) {
            *sums.entry(name).or_default() += value;
        }
    }
    let mut sums = Vec::from_iter(sums);
    sums.sort_by(|a, b| b.1.total_cmp(&a.1));
    sums.into_iter().take(ROWS_MAX)
}

fn panel<'a>(
    [title, heading, without_rows]: [&str; 3],
    path: fn(&str) -> String,
    rows: impl Iterator<Item = (&'a str, String)>,
) -> Html {
    let rows = Vec::from_iter(rows);
    html! {
        section.card { table {
            thead { tr { th scope="col" { (title) } th.number scope="col" { (heading) } } }
            tbody {
                @for (name, figure) in &rows { tr { td { (link(&path(name), name)) } td.number { (figure) } } }
                @if rows.is_empty() { tr { td.muted colspan="2" { (without_rows) } } }
            }
        } }
    }
}
