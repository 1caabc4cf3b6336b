//! What an event of the audit log is about, and what has happened to it.

use ottla_protocol::ErrorCode;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditedResource {
    /// For example `topic`.
    pub kind: &'static str,
    pub name: String,
    /// What the name and the API do not say, such as the source of a clone.
    pub detail: Option<String>,
    /// `None` if it has the outcome of the whole request.
    pub outcome: Option<ResourceOutcome>,
}

/// The result of a change for one resource. Each string is the name of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResourceOutcome {
    Applied,
    /// The change has failed for some of the partitions.
    PartlyApplied(&'static str),
    /// The change may or may not have been applied.
    Unknown(&'static str),
    Failed(&'static str),
}

impl AuditedResource {
    pub fn new(kind: &'static str, name: impl Into<String>) -> AuditedResource {
        AuditedResource {
            kind,
            name: name.into(),
            detail: None,
            outcome: None,
        }
    }

    /// Whether its own outcome says that it may have changed.
    pub(super) fn may_have_changed(&self) -> bool {
        self.outcome
            .is_some_and(|it| !matches!(it, ResourceOutcome::Failed(_)))
    }
}

impl ResourceOutcome {
    pub fn of(code: ErrorCode) -> ResourceOutcome {
        match code {
            ErrorCode::None => ResourceOutcome::Applied,
            ErrorCode::RequestTimedOut => ResourceOutcome::Unknown(code.name()),
            _ => ResourceOutcome::Failed(code.name()),
        }
    }

    /// The outcome of two parts of a resource together.
    #[must_use]
    pub fn and(self, other: ResourceOutcome) -> ResourceOutcome {
        use ResourceOutcome::{Applied, Failed, PartlyApplied, Unknown};
        match (self, other) {
            (Applied, Applied) => Applied,
            (Failed(error), Failed(_)) => Failed(error),
            (PartlyApplied(error), _)
            | (_, PartlyApplied(error))
            | (Applied, Failed(error) | Unknown(error))
            | (Failed(error) | Unknown(error), Applied) => PartlyApplied(error),
            (Unknown(error), _) | (_, Unknown(error)) => Unknown(error),
        }
    }

    /// The result and the error, as the log has them.
    pub(super) fn parts(self) -> (&'static str, Option<&'static str>) {
        match self {
            ResourceOutcome::Applied => ("applied", None),
            ResourceOutcome::PartlyApplied(error) => ("partly applied", Some(error)),
            ResourceOutcome::Unknown(error) => ("unknown", Some(error)),
            ResourceOutcome::Failed(error) => ("failed", Some(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ResourceOutcome::{Applied, Failed, PartlyApplied, Unknown};

    #[test]
    fn a_resource_counts_as_failed_only_if_all_its_parts_have() {
        assert_eq!(Failed("a").and(Failed("b")), Failed("a"));
        assert_eq!(Failed("a").and(Applied), PartlyApplied("a"));
        assert_eq!(Applied.and(Failed("a")).and(Applied), PartlyApplied("a"));
        assert_eq!(Failed("a").and(Unknown("b")), Unknown("b"));
        assert_eq!(Applied.and(Applied), Applied);
    }
}
