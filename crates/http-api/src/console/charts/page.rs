//! The pages with charts. Each broker keeps the history of its own metrics, and is asked for it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use hyper::StatusCode;
use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_network::metrics::{HistoryPoints, HistoryQuery, HistorySpan};

use super::drawing::{ChartLines, ChartUnit, chart};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::pages::group::{group_page, offsets_in_use, visible_group};
use crate::console::pages::topic::{topic_page, visible_topic};
use crate::console::visit::PageRequest;
use crate::console::widgets::{time_zone_button, warning};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// A title, a unit, and a metric, perhaps with one that it is divided by.
type ChartDefinition = (&'static str, ChartUnit, &'static [&'static str]);

#[rustfmt::skip]
const OF_TOPICS: [ChartDefinition; 3] = [
    ("Produced", ChartUnit::BytesPerSecond, &["ottla_topic_produced_bytes_total"]),
    ("Fetched", ChartUnit::BytesPerSecond, &["ottla_topic_fetched_bytes_total"]),
    ("Produced records", ChartUnit::PerSecond, &["ottla_topic_produced_records_total"]),
];

/// Which broker coordinates a group is of no interest, so these have one line for all brokers.
#[rustfmt::skip]
const OF_GROUPS: [ChartDefinition; 3] = [
    ("Lag in records", ChartUnit::Count, &["ottla_group_lag_records"]),
    ("Records in partitions without a committed offset", ChartUnit::Count, &["ottla_group_uncommitted_partition_records"]),
    ("Maximum time lag", ChartUnit::Seconds, &["ottla_group_lag_seconds"]),
];

#[rustfmt::skip]
const OF_BROKERS: [ChartDefinition; 10] = [
    ("Requests", ChartUnit::PerSecond, &["ottla_requests_total"]),
    ("Errors in responses", ChartUnit::PerSecond, &["ottla_request_errors_total"]),
    ("Received from clients", ChartUnit::BytesPerSecond, &["ottla_request_bytes_total"]),
    ("Sent to clients", ChartUnit::BytesPerSecond, &["ottla_response_bytes_total"]),
    ("Average flush time", ChartUnit::Seconds, &["ottla_log_flush_seconds_sum", "ottla_log_flush_seconds_count"]),
    ("Under-replicated partitions", ChartUnit::Count, &["ottla_under_replicated_partitions"]),
    ("CPU (% of one core)", ChartUnit::Cores, &["process_cpu_seconds_total"]),
    ("Memory", ChartUnit::Bytes, &["process_resident_memory_bytes"]),
    ("Log size on disk", ChartUnit::Bytes, &["ottla_log_bytes"]),
    ("Connections", ChartUnit::Count, &["ottla_connections"]),
];

/// With its parameter, its name, and a divisor: 4 shows the last quarter of the span.
const SPANS: [(HistorySpan, &str, &str, i64); 4] = [
    (HistorySpan::Hour, "quarter", "15 minutes", 4),
    (HistorySpan::Hour, "", "Hour", 1),
    (HistorySpan::Day, "day", "Day", 1),
    (HistorySpan::Week, "week", "Week", 1),
];

pub(in crate::console) async fn of_cluster(visit: &PageRequest) -> PageResult {
    if !visit.may(Operation::Describe, AclResource::Cluster) {
        let message = "Cluster charts require DESCRIBE permission on the cluster. Charts for a \
             topic or group are on that topic's or group's page.";
        return Err(PageError::new(StatusCode::FORBIDDEN, message));
    }
    let body = charts(
        visit,
        &[&OF_TOPICS[..], &OF_GROUPS, &OF_BROKERS].concat(),
        None,
        None,
    )
    .await;
    respond(
        visit,
        ConsolePage::new(ConsoleSection::Charts, "Charts", body),
    )
}

pub(in crate::console) async fn of_topic(visit: &PageRequest) -> PageResult {
    let topic = visible_topic(visit, visit.segment("topic")?)?;
    let body = charts(visit, &OF_TOPICS, Some(&topic.name), None).await;
    respond(visit, topic_page(visit, topic, body))
}

pub(in crate::console) async fn of_group(visit: &PageRequest) -> PageResult {
    let group = visible_group(visit, visit.segment("group")?).await?;
    let topics = BTreeSet::from_iter(
        offsets_in_use(visit, &group)
            .await?
            .into_keys()
            .map(|it| it.topic.to_string()),
    );
    let body = charts(
        visit,
        &OF_GROUPS,
        Some(&group.id),
        Some(Vec::from_iter(topics)),
    )
    .await;
    respond(visit, group_page(visit, &group, body))
}

fn respond(visit: &PageRequest, page: ConsolePage) -> PageResult {
    Ok(ConsolePage {
        is_live: true,
        assets: &["charts.css"],
        ..page
    }
    .respond(visit))
}

async fn charts(
    visit: &PageRequest,
    definitions: &[ChartDefinition],
    name: Option<&str>,
    topics: Option<Vec<String>>,
) -> Html {
    let asked = SPANS.into_iter().find(|it| it.1 == visit.query.get("span"));
    let (span, chosen, _, divisor) = asked.unwrap_or(SPANS[1]);
    let points = span.points() / divisor;
    let query = &HistoryQuery {
        metrics: definitions
            .iter()
            .flat_map(|it| it.2)
            .map(ToString::to_string)
            .collect(),
        name: name.map(str::to_owned),
        topics,
        span,
        end_ms: visit.broker().clock.now_ms(),
    };
    let span_ms = query.end_ms - points * span.step_ms()..query.end_ms;
    let (broker, nodes) = (visit.broker(), visit.image.brokers().map(|it| it.id));
    let asked = nodes.map(|node| async move {
        let response = if broker.is_alive(node) {
            broker.history_of(node, query, ANSWER_TIMEOUT).await
        } else {
            None
        };
        (node, response.map(Vec::into_iter))
    });
    let mut responses = join_all(asked.collect::<Vec<_>>()).await;
    let silent: Vec<_> = responses
        .iter()
        .filter(|it| it.1.is_none())
        .map(|it| it.0.to_string())
        .collect();
    html! {
        nav.versions aria-label="Time range" {
            @for (_, parameter, label, _) in SPANS {
                a href=(visit.link_with(&[("span", parameter)])) aria-current=[(parameter == chosen).then_some("page")] { (label) }
            }
            (time_zone_button())
        }
        @if !silent.is_empty() { (warning(&format!("These brokers did not respond and are \
             missing from the charts: {}.", silent.join(", ")))) }
        .charts {
            @for definition in definitions {
                @let lines = responses.iter_mut().map(|(node, response)| {
                    let mut line = next_line(response, definition.2.len() > 1);
                    (node.to_string(), line.split_off(line.len().saturating_sub(points as usize)))
                });
                (chart(definition.0, definition.1, &span_ms, &chart_lines(definition, lines.collect(), name.is_some())))
            }
        }
        p.footnote { "Each broker samples its metrics every 10 seconds. The history is lost when \
             the broker stops. Charts for a topic or group are empty until it has had traffic or \
             lag." }
    }
}

fn chart_lines(
    definition: &ChartDefinition,
    lines: Vec<(String, HistoryPoints)>,
    is_of_one: bool,
) -> ChartLines {
    let is_time = definition.1 == ChartUnit::Seconds;
    let length = lines.iter().map(|it| it.1.len()).max().unwrap_or(0);
    let combined = (0..length).map(|at| {
        let values = lines.iter().filter_map(|it| *it.1.get(at)?);
        values.reduce(|one, other| if is_time { one.max(other) } else { one + other })
    });
    let combined = combined.collect();
    if OF_GROUPS.contains(definition) {
        let name = if is_of_one {
            "This group"
        } else {
            "All groups"
        };
        return ChartLines {
            heading: "Group",
            lines: vec![(name.to_owned(), combined)],
            total: None,
        };
    }
    let total = (lines.len() > 1 && !is_time).then_some(combined);
    ChartLines {
        heading: "Broker",
        lines,
        total,
    }
}

fn next_line(
    response: &mut Option<impl Iterator<Item = HistoryPoints>>,
    is_ratio: bool,
) -> HistoryPoints {
    let mut next = || {
        response
            .as_mut()
            .and_then(Iterator::next)
            .unwrap_or_default()
    };
    let points = next();
    if !is_ratio {
        return points;
    }
    let ratio = |(a, b): (Option<f32>, Option<f32>)| Some(a? / b.filter(|it| *it > 0.0)?);
    points.into_iter().zip(next()).map(ratio).collect()
}

#[cfg(test)]
mod tests {
    use ottla_network::metrics::{MetricHistory, SAMPLE_INTERVAL_MS};

    use super::*;

    const DAY_MS: i64 = 86_400_000;

    #[test]
    fn a_week_keeps_a_short_peak_and_a_gap_and_forgets_what_is_older() {
        let (mut history, end_ms) = (MetricHistory::default(), 8 * DAY_MS);
        for now_ms in (0..=end_ms).step_by(SAMPLE_INTERVAL_MS as usize) {
            let lag = match now_ms {
                60_000 => 90_000,
                _ if now_ms == 3 * DAY_MS + 60_000 => 12_000,
                _ if now_ms / DAY_MS == 5 => continue,
                _ => 100,
            };
            let page = format!("ottla_group_lag_records{{group=\"g\",topic=\"t\"}} {lag}\n");
            history.record(&page, now_ms);
        }
        let drawn = |span: HistorySpan| {
            let definition = &OF_GROUPS[0];
            let query = HistoryQuery {
                metrics: vec![definition.2[0].to_owned()],
                name: Some("g".to_owned()),
                topics: None,
                span,
                end_ms,
            };
            let line = ("1".to_owned(), history.query(&query).remove(0));
            let span_ms = end_ms - span.points() * span.step_ms()..end_ms;
            let lines = chart_lines(definition, vec![line], true);
            chart(definition.0, definition.1, &span_ms, &lines).into_string()
        };
        let week = drawn(HistorySpan::Week);
        assert!(week.contains(">12,000</td></tr>"), "{week}");
        assert!(week.contains(">01-02 00:00 UTC<"), "{week}");
        assert_eq!(week.matches("h0").count(), 2, "the line has two parts");
        assert!(drawn(HistorySpan::Day).contains(">100</td></tr>"));
    }
}
