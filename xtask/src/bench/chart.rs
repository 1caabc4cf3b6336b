//! Draws the headlines as an SVG chart. Each bar shows, on a logarithmic scale, by which factor Kafka or Ottla is better.

use super::figures::Headline;

const WIDTH: usize = 860;
const ROW_HEIGHT: usize = 38;
const TOP: usize = 44;
/// Where the two are equal.
const AXIS: f64 = 470.0;
const PIXELS_FOR_TENFOLD: f64 = 130.0;
/// Longer bars would leave the chart, or cover the titles.
const BAR_LIMITS: (f64, f64) = (-110.0, 330.0);
pub(super) const KAFKA_COLOR: &str = "#b35806";
pub(super) const OTTLA_COLOR: &str = "#2166ac";

pub(super) fn draw(headlines: &[Headline]) -> String {
    let height = TOP + ROW_HEIGHT * headlines.len() + 8;
    let rows = String::from_iter(
        headlines
            .iter()
            .enumerate()
            .map(|(number, it)| row(TOP + ROW_HEIGHT * number, it)),
    );
    let (left, right) = (AXIS - 8.0, AXIS + 8.0);
    format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="13" fill="#222">
<title>Ottla compared with Kafka, both with their default settings</title>
<rect width="{WIDTH}" height="{height}" fill="#fff"/>
<text x="12" y="26" fill="#666">Default settings, logarithmic scale</text>
<text x="{left}" y="26" text-anchor="end" font-weight="bold" fill="{KAFKA_COLOR}">Kafka is better</text>
<text x="{right}" y="26" font-weight="bold" fill="{OTTLA_COLOR}">Ottla is better</text>
{rows}<path d="M{AXIS} 12V{height}" stroke="#222"/>
</svg>
"##
    )
}

fn row(top: usize, headline: &Headline) -> String {
    let Headline {
        title,
        kafka,
        ottla,
        times_better,
    } = headline;
    let ratio = times_better.unwrap_or(1.0);
    let length = (ratio.log10() * PIXELS_FOR_TENFOLD).clamp(BAR_LIMITS.0, BAR_LIMITS.1);
    let (color, factor, anchor, gap) = if ratio >= 1.0 {
        (OTTLA_COLOR, ratio, "start", 6.0)
    } else {
        (KAFKA_COLOR, ratio.recip(), "end", -6.0)
    };
    let digits = usize::from(factor < 10.0);
    let label = times_better.map_or("level".to_owned(), |_| format!("{factor:.digits$}×"));
    format!(
        r##"<text x="12" y="{}">{title}</text>
<text x="12" y="{}" font-size="11" fill="#666">Kafka {kafka}, Ottla {ottla}</text>
<rect x="{:.1}" y="{}" width="{:.1}" height="20" fill="{color}"/>
<text x="{:.1}" y="{}" text-anchor="{anchor}">{label}</text>
"##,
        top + 13,
        top + 28,
        AXIS + length.min(0.0),
        top + 6,
        length.abs(),
        AXIS + length + gap,
        top + 21,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_points_to_the_better_broker_and_shows_its_factor() {
        let drawn = |times_better| {
            let (kafka, ottla) = (String::new(), String::new());
            row(
                0,
                &Headline {
                    title: "",
                    kafka,
                    ottla,
                    times_better,
                },
            )
        };
        let (ottla, kafka, level) = (drawn(Some(10.0)), drawn(Some(0.5)), drawn(None));
        assert!(
            level.contains(r#"width="0.0""#) && level.contains(">level<"),
            "{level}"
        );
        assert!(
            ottla.contains(r#"x="470.0" y="6" width="130.0""#) && ottla.contains(">10×<"),
            "{ottla}"
        );
        assert!(
            kafka.contains(r#"x="430.9" y="6" width="39.1""#) && kafka.contains(">2.0×<"),
            "{kafka}"
        );
    }
}
