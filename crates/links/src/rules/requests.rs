//! Which round the controller runs for the request of a command, and what the report of that round names.
//!
//! A report names the round that has really run. An ordinary round copies no offsets in the middle of a switchover, so a command
//! must never take its report for that of the final round.

use ottla_protocol::extensions::links::{RoundKind, RoundRequest};

#[derive(Debug)]
pub(crate) struct PlannedRound {
    /// It is the default for an ordinary round.
    pub(crate) request: RoundRequest,
    /// A command has asked for this round since the last one.
    pub(crate) is_requested: bool,
    /// The request that the report names.
    pub(crate) reported: String,
}

/// `config` is the link's config `request`, and `previous` is its value in the last round of this controller.
pub(crate) fn plan_round(config: &str, previous: Option<&str>) -> PlannedRound {
    let request = RoundRequest::parse(config);
    let is_requested = previous.is_some_and(|it| it != config);
    // A new controller cannot tell whether anybody still waits for the request, so it does nothing that is hard to undo.
    // But a failover must not have to wait for a source that is gone.
    let may_fail_over = previous.is_none() && request.kind == RoundKind::Failover;
    let (request, reported) = if is_requested || may_fail_over {
        (request, config.to_owned())
    } else {
        (RoundRequest::default(), as_ordinary(config))
    };
    PlannedRound {
        request,
        is_requested,
        reported,
    }
}

/// What the report of an ordinary round names while the link has this request.
pub(crate) fn as_ordinary(config: &str) -> String {
    let mut request = RoundRequest::parse(config);
    match std::mem::take(&mut request.kind) {
        RoundKind::Check => config.to_owned(),
        _ => request.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::RoundKind::{Check, Failover, Final};
    use super::*;

    #[test]
    fn a_report_names_the_round_that_has_run() {
        for (config, previous, kind, reported) in [
            ("promote 7 a,b", Some("check 6"), Final, "promote 7 a,b"),
            ("promote 7 a,b", None, Check, "check 7 a,b"),
            ("promote 7", Some("promote 7"), Check, "check 7"),
            ("failover 7", None, Failover, "failover 7"),
            ("failover 7", Some("failover 7"), Check, "check 7"),
            ("other words", None, Check, "other words"),
        ] {
            let round = plan_round(config, previous);
            assert_eq!((round.request.kind, &*round.reported), (kind, reported));
        }
    }
}
