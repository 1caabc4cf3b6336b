//! One chart: lines in SVG, and the same figures in a table. Labels are HTML, so that they keep their size on a phone.

use std::fmt::Write;
use std::ops::Range;

use maud::{Html, html};
use ottla_client::text::durations::format_seconds;
use ottla_client::text::quantities::format_bytes;
use ottla_client::text::timestamps::format_timestamp;
use ottla_network::metrics::HistoryPoints;

use crate::console::text::{DASH, number};

const HEIGHT: f32 = 100.0;
/// As many as `charts.css` has.
const COLOURS: usize = 8;

#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum ChartUnit {
    Count,
    PerSecond,
    Bytes,
    BytesPerSecond,
    Seconds,
    Cores,
}

impl ChartUnit {
    fn text(self, value: f32) -> String {
        let figure = |value: f32| match value {
            100.0.. => number(value.round() as i64),
            _ => ((value * 100.0).round() / 100.0).to_string(),
        };
        match self {
            ChartUnit::Count => figure(value),
            ChartUnit::PerSecond => figure(value) + "/s",
            ChartUnit::Bytes => format_bytes(value.into()),
            ChartUnit::BytesPerSecond => format_bytes(value.into()) + "/s",
            ChartUnit::Seconds if value < 1.0 => figure(value * 1000.0) + " ms",
            ChartUnit::Seconds if value < 120.0 => figure(value) + " s",
            ChartUnit::Seconds => format_seconds(value.into()),
            ChartUnit::Cores => figure(value * 100.0) + " %",
        }
    }

    /// A round figure that is not below `largest`.
    fn top(self, largest: f32) -> f32 {
        if largest <= 0.0 {
            return 2.0;
        }
        if matches!(self, ChartUnit::Bytes | ChartUnit::BytesPerSecond) {
            return largest.max(2.0).log2().ceil().exp2();
        }
        if self == ChartUnit::Seconds && largest > 60.0 {
            // Half of each is a whole number of minutes, hours or days too.
            let minutes = [
                2.0, 4.0, 10.0, 20.0, 60.0, 120.0, 240.0, 720.0, 1440.0, 2880.0,
            ];
            let top = minutes
                .into_iter()
                .map(|it| it * 60.0)
                .find(|it| *it >= largest);
            return top.unwrap_or_else(|| ChartUnit::Count.top(largest / 86_400.0) * 86_400.0);
        }
        let power = 10_f32.powf(largest.log10().floor());
        let mut tops = [1.0, 2.0, 4.0, 6.0].map(|it| it * power).into_iter();
        tops.find(|it| *it >= largest).unwrap_or(10.0 * power)
    }
}

/// The lines of a chart, each with its name.
pub(super) struct ChartLines {
    /// What the names are the names of.
    pub(super) heading: &'static str,
    pub(super) lines: Vec<(String, HistoryPoints)>,
    /// It is a row of the table, but not a line.
    pub(super) total: Option<HistoryPoints>,
}

/// A line's colour is that of its position.
pub(super) fn chart(title: &str, unit: ChartUnit, span_ms: &Range<i64>, all: &ChartLines) -> Html {
    let lines = &all.lines;
    let top = unit.top(
        lines
            .iter()
            .flat_map(|it| measured(&it.1))
            .fold(0.0, f32::max),
    );
    let width = lines.iter().map(|it| it.1.len()).max().unwrap_or(0).max(2) - 1;
    let text = |value: Option<f32>| value.map_or_else(|| DASH.to_owned(), |it| unit.text(it));
    let figures = |points: &HistoryPoints| {
        let count = measured(points).count();
        html! {
            // The newest step may not be measured yet.
            td.number { (text(points.iter().rev().take(2).find_map(|it| *it))) }
            td.number { (text((count > 0).then(|| measured(points).sum::<f32>() / count as f32))) }
            td.number { (text(measured(points).reduce(f32::max))) }
        }
    };
    html! {
        section.card.chart {
            h2 { (title) }
            .plot {
                .scale aria-hidden="true" { span { (unit.text(top)) } span { (unit.text(top / 2.0)) } span { "0" } }
                svg viewBox={ "0 0 " (width) " " (HEIGHT) } preserveAspectRatio="none" role="img" aria-label={ (title) ": see the table below for values" } {
                    path.grid d={ "M0 0H" (width) "M0 50H" (width) "M0 100H" (width) } {}
                    @for (at, (_, points)) in lines.iter().enumerate() {
                        path class={ "line colour-" (at % COLOURS) } d=(path(points, top)) {}
                    }
                }
                .times aria-hidden="true" {
                    @for ms in [span_ms.start, span_ms.start.midpoint(span_ms.end), span_ms.end] { (axis_time(ms, span_ms)) }
                }
            }
            table {
                thead { tr { th { (all.heading) } th.number { "Last" } th.number { "Mean" } th.number { "Highest" } } }
                tbody {
                    @for (at, (name, points)) in lines.iter().enumerate() {
                        tr { td.whole { span class={ "swatch colour-" (at % COLOURS) } {} (name) } (figures(points)) }
                    }
                }
                @if let Some(total) = &all.total { tfoot { tr { th scope="row" { "Total" } (figures(total)) } } }
            }
        }
    }
}

/// In UTC. The script changes it to the visitor's time zone.
fn axis_time(ms: i64, span_ms: &Range<i64>) -> Html {
    const DAY_MS: i64 = 86_400_000;
    let (text, has_day) = (format_timestamp(ms), span_ms.end - span_ms.start >= DAY_MS);
    let shown = text
        .get(if has_day { 5..16 } else { 11..16 })
        .unwrap_or_default()
        .replace('T', " ");
    html! { time datetime=(text) data-precision=(if has_day { "day" } else { "minute" }) { (shown) " UTC" } }
}

fn measured(points: &HistoryPoints) -> impl Iterator<Item = f32> {
    points.iter().flatten().copied()
}

/// The line breaks where nothing was measured; a point alone is a dot.
fn path(points: &HistoryPoints, top: f32) -> String {
    let (mut text, mut is_drawing) = (String::new(), false);
    for (x, point) in points.iter().enumerate() {
        if let Some(value) = point {
            let y = HEIGHT - value / top * HEIGHT;
            let written = if is_drawing {
                write!(text, "L{x} {y:.1}")
            } else {
                write!(text, "M{x} {y:.1}h0")
            };
            written.expect("a string takes all");
        }
        is_drawing = point.is_some();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_breaks_where_nothing_was_measured() {
        let points = vec![None, Some(0.0), Some(1.0), None, Some(2.0)];
        assert_eq!(path(&points, 2.0), "M1 100.0h0L2 50.0M4 0.0h0");
    }

    #[test]
    fn the_scale_ends_at_a_round_figure() {
        assert_eq!(
            [0.0, 1.0, 13.0, 700.0].map(|it| ChartUnit::Count.top(it)),
            [2.0, 1.0, 20.0, 1000.0]
        );
        assert_eq!(
            ChartUnit::Seconds.text(ChartUnit::Seconds.top(20_072.0)),
            "12.0 h"
        );
        assert_eq!(ChartUnit::Bytes.top(1500.0), 2048.0);
    }
}
