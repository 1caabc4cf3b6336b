//! Draws the p99 latency of the scenario `rates` against the rate as an SVG chart. Both axes are logarithmic.

use super::chart::{KAFKA_COLOR, OTTLA_COLOR};
use super::figures::{BenchResults, KAFKA, OTTLA};
use crate::shell::CommandResult;

const LEFT: f64 = 70.0;
const BOTTOM: f64 = 300.0;
/// The rate and the latency at the origin.
const ORIGIN: (f64, f64) = (800.0, 3.0);
const PIXELS_FOR_TENFOLD: (f64, f64) = (400.0, 125.0);
const LATENCY_MARKS: [u32; 5] = [3, 10, 30, 100, 300];

struct RatePoint {
    rate: f64,
    millis: f64,
    repeats: bool,
}

fn x(rate: f64) -> f64 {
    LEFT + (rate / ORIGIN.0).log10() * PIXELS_FOR_TENFOLD.0
}

fn y(millis: f64) -> f64 {
    BOTTOM - (millis / ORIGIN.1).log10() * PIXELS_FOR_TENFOLD.1
}

pub(super) fn draw(results: &BenchResults) -> CommandResult<String> {
    let rows = results.rows("rates")?.iter();
    let rows = Vec::from_iter(
        rows.filter_map(|it| Some((it.label.split(' ').nth(2)?.parse::<f64>().ok()?, it))),
    );
    let mut parts = Vec::from_iter(LATENCY_MARKS.map(|millis| {
        let y = y(millis.into());
        format!(r##"<path d="M{LEFT} {y:.1}H840" stroke="#ddd"/><text x="62" y="{y:.1}" dy="4" text-anchor="end">{millis} ms</text>"##)
    }));
    parts.extend(rows.iter().map(|(rate, _)| {
        format!(
            r#"<text x="{:.1}" y="322" text-anchor="middle">{rate}</text>"#,
            x(*rate)
        )
    }));
    for (contender, name, color) in [(KAFKA, "Kafka", KAFKA_COLOR), (OTTLA, "Ottla", OTTLA_COLOR)] {
        let points = rows.iter().filter_map(|&(rate, row)| {
            let cell = row.cells.get(contender)?;
            Some(RatePoint {
                rate,
                millis: cell.median().parse().ok()?,
                repeats: cell.repeats(),
            })
        });
        parts.push(line(&Vec::from_iter(points), name, color));
    }
    Ok(format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 860 350" font-family="sans-serif" font-size="13" fill="#222">
<title>The p99 of the time from producer to consumer, against the rate</title>
<rect width="860" height="350" fill="#fff"/>
<text x="12" y="24" fill="#666">p99 from producer to consumer; lower is better. A hollow point varied by more than 50% between rounds.</text>
<text x="455" y="342" text-anchor="middle" fill="#666">Records of 1 KiB per second</text>
{}
</svg>
"##,
        parts.join("\n")
    ))
}

/// It ends at the last rate at which the brokers have kept up.
fn line(points: &[RatePoint], name: &str, color: &str) -> String {
    let places = Vec::from_iter(
        points
            .iter()
            .map(|it| format!("{:.1},{:.1}", x(it.rate), y(it.millis))),
    );
    let mut parts = vec![format!(
        r#"<polyline points="{}" fill="none" stroke="{color}" stroke-width="2"/>"#,
        places.join(" ")
    )];
    parts.extend(points.iter().map(|it| {
        let (x, y, fill) = (x(it.rate), y(it.millis), if it.repeats { color } else { "#fff" });
        format!(r#"<circle cx="{x:.1}" cy="{y:.1}" r="4" fill="{fill}" stroke="{color}" stroke-width="2"/>"#)
    }));
    parts.extend(points.last().map(|it| {
        format!(
            r#"<text x="{:.1}" y="{:.1}" font-weight="bold" fill="{color}">{name}</text>"#,
            x(it.rate) + 10.0,
            y(it.millis) + 4.0
        )
    }));
    parts.join("\n")
}
