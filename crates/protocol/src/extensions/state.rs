//! The kinds of state that a cluster has, and which of them each kind of copy contains.
//!
//! Whatever copies a cluster matches on [`StateKind`] without a wildcard, so that a new kind does not compile until each of
//! them has decided about it. Commands and the manual say what is left out with the texts of this file.

use serde::{Deserialize, Serialize};

/// Later kinds can depend on earlier ones, so they are copied in this order.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StateKind {
    Topics,
    Records,
    Schemas,
    Tenants,
    Acls,
    Users,
    DelegationTokens,
    Quotas,
    BrokerDefaults,
    TopicRules,
    GroupConfigs,
    Jobs,
    JobSecrets,
    Offsets,
    Links,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CopyMethod {
    Backup,
    ObjectStore,
    Link,
    Export,
}

/// Each text is a sentence for the manual.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Coverage {
    Whole,
    /// With a condition or an exception.
    Partly(&'static str),
    /// With the reason, or what to do instead.
    LeftOut(&'static str),
}

use Coverage::{LeftOut, Partly, Whole};

impl StateKind {
    pub const ALL: [StateKind; 15] = [
        StateKind::Topics,
        StateKind::Records,
        StateKind::Schemas,
        StateKind::Tenants,
        StateKind::Acls,
        StateKind::Users,
        StateKind::DelegationTokens,
        StateKind::Quotas,
        StateKind::BrokerDefaults,
        StateKind::TopicRules,
        StateKind::GroupConfigs,
        StateKind::Jobs,
        StateKind::JobSecrets,
        StateKind::Offsets,
        StateKind::Links,
    ];

    pub fn name(self) -> &'static str {
        match self {
            StateKind::Topics => "topics",
            StateKind::Records => "records",
            StateKind::Schemas => "schemas",
            StateKind::Tenants => "tenants",
            StateKind::Acls => "ACLs",
            StateKind::Users => "users",
            StateKind::DelegationTokens => "delegation tokens",
            StateKind::Quotas => "quotas",
            StateKind::BrokerDefaults => "cluster-wide broker configs",
            StateKind::TopicRules => "rules for topics",
            StateKind::GroupConfigs => "group configs",
            StateKind::Jobs => "jobs",
            StateKind::JobSecrets => "secrets of jobs",
            StateKind::Offsets => "offsets of groups",
            StateKind::Links => "links",
        }
    }
}

impl CopyMethod {
    pub const ALL: [CopyMethod; 4] = [
        CopyMethod::Backup,
        CopyMethod::ObjectStore,
        CopyMethod::Link,
        CopyMethod::Export,
    ];

    pub fn coverage(self, kind: StateKind) -> Coverage {
        match self {
            CopyMethod::Backup => in_backup(kind),
            CopyMethod::ObjectStore => in_object_store(kind),
            CopyMethod::Link => in_link(kind),
            CopyMethod::Export => in_export(kind),
        }
    }

    /// The names of the kinds that such a copy never contains, separated by commas.
    pub fn left_out(self) -> String {
        let kinds = StateKind::ALL.into_iter();
        let left_out = kinds.filter(|it| matches!(self.coverage(*it), LeftOut(_)));
        Vec::from_iter(left_out.map(StateKind::name)).join(", ")
    }
}

fn in_backup(kind: StateKind) -> Coverage {
    match kind {
        StateKind::Topics
        | StateKind::Records
        | StateKind::Schemas
        | StateKind::Tenants
        | StateKind::Acls
        | StateKind::Quotas
        | StateKind::BrokerDefaults
        | StateKind::TopicRules
        | StateKind::GroupConfigs
        | StateKind::Offsets => Whole,
        StateKind::Users => Partly("Without passwords."),
        StateKind::Jobs => Partly("They are restored paused."),
        StateKind::JobSecrets => LeftOut("Set them again."),
        StateKind::DelegationTokens | StateKind::Links => LeftOut("Create them again."),
    }
}

fn in_object_store(kind: StateKind) -> Coverage {
    match kind {
        StateKind::Topics
        | StateKind::Schemas
        | StateKind::Tenants
        | StateKind::Acls
        | StateKind::Users
        | StateKind::Quotas
        | StateKind::BrokerDefaults
        | StateKind::TopicRules
        | StateKind::GroupConfigs
        | StateKind::Jobs
        | StateKind::Offsets => Whole,
        StateKind::Records => Partly("Only those of topics that are tiered or backed up."),
        StateKind::JobSecrets => LeftOut("Set them again."),
        StateKind::DelegationTokens | StateKind::Links => LeftOut("Create them again."),
    }
}

fn in_link(kind: StateKind) -> Coverage {
    match kind {
        StateKind::Topics | StateKind::Records => Whole,
        StateKind::Schemas => Partly("From Ottla. From other sources with `--schemas`."),
        StateKind::Tenants | StateKind::Acls => Partly("With `--acls`."),
        StateKind::Users => {
            Partly("With `--acls`, a standby follows deletions and names missing users.")
        }
        StateKind::Quotas => Partly("With `--quotas`."),
        StateKind::GroupConfigs | StateKind::Offsets => Partly("With `--group`."),
        StateKind::Jobs => Partly("They run only after a promotion."),
        StateKind::JobSecrets => LeftOut("Set them on both clusters. The link names missing ones."),
        StateKind::BrokerDefaults | StateKind::TopicRules => {
            LeftOut("Each cluster has its own. A standby names those that differ.")
        }
        StateKind::DelegationTokens | StateKind::Links => LeftOut("Each cluster has its own."),
    }
}

fn in_export(kind: StateKind) -> Coverage {
    match kind {
        StateKind::Topics
        | StateKind::Tenants
        | StateKind::Acls
        | StateKind::Quotas
        | StateKind::GroupConfigs => Whole,
        StateKind::Jobs => Partly("Without their positions."),
        StateKind::Schemas => LeftOut("Use `ottla schema export`."),
        StateKind::Records | StateKind::Offsets => LeftOut("They are not definitions."),
        StateKind::Users
        | StateKind::DelegationTokens
        | StateKind::JobSecrets
        | StateKind::Links => LeftOut("They contain secrets."),
        StateKind::BrokerDefaults | StateKind::TopicRules => LeftOut("Use `ottla config`."),
    }
}

/// The table "Which copy contains what" of the manual.
pub fn coverage_table() -> String {
    let mut table = "| State | Backup | Object store | Link | `ottla apply --export` |\n|---|---|---|---|---|\n".to_owned();
    for kind in StateKind::ALL {
        let cells = CopyMethod::ALL.map(|it| match it.coverage(kind) {
            Whole => "Yes".to_owned(),
            Partly(text) => text.to_owned(),
            LeftOut(text) => format!("**No.** {text}"),
        });
        let (first, rest) = kind.name().split_at(1);
        table += &format!(
            "| {}{rest} | {} |\n",
            first.to_uppercase(),
            cells.join(" | ")
        );
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_has_each_kind_once_and_in_order() {
        let numbers = StateKind::ALL.map(|it| it as usize);
        assert!(numbers.into_iter().eq(0..=StateKind::Links as usize));
    }

    #[test]
    fn the_table_in_the_manual_is_up_to_date() {
        let page = include_str!("../../../../docs/operate/copies.md");
        let table = coverage_table();
        assert!(
            page.contains(&table),
            "docs/operate/copies.md needs this table:\n{table}"
        );
    }

    #[test]
    fn a_backup_names_what_it_leaves_out() {
        let expected = "delegation tokens, secrets of jobs, links";
        assert_eq!(CopyMethod::Backup.left_out(), expected);
    }
}
