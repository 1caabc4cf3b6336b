//! Where reading starts, as the command line has it.

use crate::times::{TimeArg, parse_time};

/// The value of `--from`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(in crate::commands) enum ConsumeStart {
    Earliest,
    Latest,
    Moment(TimeArg),
}

/// Parses the value of `--from`.
pub(in crate::commands) fn parse_from(text: &str) -> Result<ConsumeStart, String> {
    match text {
        "earliest" | "beginning" | "start" => Ok(ConsumeStart::Earliest),
        "latest" | "end" => Ok(ConsumeStart::Latest),
        _ if text.contains('%') => {
            Err("-f is short for --from; to give an output template, use --format".to_owned())
        }
        moment => parse_time(moment)
            .map(ConsumeStart::Moment)
            .map_err(|error| format!("{error}; earliest and latest are valid too")),
    }
}

/// Parses the value of `--offset`. Other tools accept more there.
pub(super) fn parse_offset(text: &str) -> Result<i64, String> {
    text.parse().map_err(|_| {
        let advice = match text {
            "start" | "beginning" | "earliest" | "oldest" => "use --from earliest",
            "end" | "latest" | "newest" => "use --from latest",
            "stored" => "use --group",
            _ => "for a time use --from, and for an end use --until or --until-offset",
        };
        format!("an offset must be a number; {advice}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_times_are_parsed() {
        assert_eq!(parse_from("earliest"), Ok(ConsumeStart::Earliest));
        assert_eq!(parse_from("latest"), Ok(ConsumeStart::Latest));
        assert!(
            matches!(parse_from("@1970-01-01T00:00:01Z"), Ok(ConsumeStart::Moment(it)) if it.ms == 1_000)
        );
        assert!(parse_from("yesterday").is_err());
    }

    #[test]
    fn habits_from_other_tools_get_a_hint() {
        assert!(parse_from("%k %s").unwrap_err().contains("--format"));
        assert!(
            parse_offset("start")
                .unwrap_err()
                .contains("--from earliest")
        );
    }
}
