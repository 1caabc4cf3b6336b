//! The values of `share.auto.offset.reset`.

/// Where a share group begins in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShareOffsetReset {
    Earliest,
    Latest,
    /// At the first record that is at most this old.
    ByDuration {
        age_ms: i64,
    },
}

impl ShareOffsetReset {
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "earliest" => Some(Self::Earliest),
            "latest" => Some(Self::Latest),
            _ => {
                let age_ms = duration_ms(text.strip_prefix("by_duration:")?)?;
                Some(Self::ByDuration { age_ms })
            }
        }
    }
}

/// ISO 8601 as Java's `Duration.parse` reads it, without signs: `PnDTnHnMn.nS`.
fn duration_ms(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase().replace(',', ".");
    let text = text
        .strip_prefix('P')
        .filter(|it| !it.is_empty() && !it.ends_with('T'))?;
    let (mut date, mut time) = text.split_once('T').unwrap_or((text, ""));
    let days_ms = take(&mut date, 'D', 86_400_000)?;
    let parts_ms = [
        take(&mut time, 'H', 3_600_000)?,
        take(&mut time, 'M', 60_000)?,
        take(&mut time, 'S', 1_000)?,
    ];
    let total_ms = parts_ms.into_iter().try_fold(days_ms, i64::checked_add);
    total_ms.filter(|_| date.is_empty() && time.is_empty())
}

/// Removes the number of a unit from the front, if the unit is there. Only seconds have fractions.
fn take(text: &mut &str, unit: char, unit_ms: i64) -> Option<i64> {
    let Some((number, rest)) = text.split_once(unit) else {
        return Some(0);
    };
    *text = rest;
    let (whole, fraction) = number
        .split_once('.')
        .filter(|_| unit == 'S')
        .unwrap_or((number, ""));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit()).then_some(());
    digits(whole).and(digits(fraction))?;
    let fraction_ms: i64 = format!("{fraction:0<3.3}").parse().ok()?;
    whole
        .parse::<i64>()
        .ok()?
        .checked_mul(unit_ms)?
        .checked_add(fraction_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_java_reads_them() {
        for (text, expected) in [
            ("P2D", 172_800_000),
            ("pt1h30m", 5_400_000),
            ("P1DT0.5S", 86_400_500),
            ("PT1,23456S", 1_234),
        ] {
            assert_eq!(duration_ms(text), Some(expected), "{text}");
        }
        for text in [
            "",
            "P",
            "PT",
            "P1DT",
            "1H",
            "P1H",
            "PT1M1H",
            "PT-1S",
            "PT1.5H",
            "P1W",
            "P9999999999999999D",
        ] {
            assert_eq!(duration_ms(text), None, "{text}");
        }
    }
}
