//! The value of a link's config `request`, with which a command has the controller run a round at once.
//!
//! It is `KIND NUMBER`, followed by the command's patterns of topics if it has any.

use std::fmt;

use super::fits;

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum RoundKind {
    /// Copies and compares.
    #[default]
    Check,
    /// The same, before a promotion: it also copies from topics that a switchover has made read-only.
    Final,
    /// The same, and it moves back the offsets that are ahead of the source's.
    Rewind,
    /// Gives offsets to the groups that have none here, without asking the source.
    Failover,
    /// Sets aside the records that keep topics from following the source.
    SetAside,
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RoundRequest {
    pub kind: RoundKind,
    /// It makes each request differ from the one before.
    pub number: u64,
    /// All topics if it is empty.
    pub topics: Vec<String>,
}

impl RoundRequest {
    /// Any text is a request, because released commands send other words.
    pub fn parse(text: &str) -> RoundRequest {
        let mut words = text.splitn(3, ' ');
        let kind = match words.next() {
            Some("promote") => RoundKind::Final,
            Some("rewind") => RoundKind::Rewind,
            Some("failover") => RoundKind::Failover,
            Some("set-aside") => RoundKind::SetAside,
            _ => RoundKind::Check,
        };
        let number = words.next().and_then(|it| it.parse().ok());
        let topics = words.flat_map(|it| it.split(',')).map(str::to_owned);
        RoundRequest {
            kind,
            number: number.unwrap_or_default(),
            topics: topics.collect(),
        }
    }

    pub fn is_final(&self) -> bool {
        matches!(self.kind, RoundKind::Final | RoundKind::Rewind)
    }

    pub fn selects(&self, topic: &str) -> bool {
        selects(&self.topics, topic)
    }
}

/// Whether a topic fits one of a command's patterns. Without patterns, all do.
pub fn selects(patterns: &[String], topic: &str) -> bool {
    patterns.is_empty() || patterns.iter().any(|it| fits(it, topic))
}

impl fmt::Display for RoundRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            RoundKind::Check => "check",
            RoundKind::Final => "promote",
            RoundKind::Rewind => "rewind",
            RoundKind::Failover => "failover",
            RoundKind::SetAside => "set-aside",
        };
        write!(formatter, "{kind} {}", self.number)?;
        if !self.topics.is_empty() {
            write!(formatter, " {}", self.topics.join(","))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::RoundKind::*;
    use super::*;

    #[test]
    fn a_request_is_read_as_it_was_written() {
        for kind in [Check, Final, Rewind, Failover, SetAside] {
            for topics in [vec![], vec!["a".to_owned(), "b*".to_owned()]] {
                let request = RoundRequest {
                    kind,
                    number: 7,
                    topics,
                };
                assert_eq!(RoundRequest::parse(&request.to_string()), request);
            }
        }
    }

    #[test]
    fn the_rejoin_of_a_released_command_sets_nothing_aside() {
        assert_eq!(RoundRequest::parse("rejoin 17").kind, Check);
    }
}
