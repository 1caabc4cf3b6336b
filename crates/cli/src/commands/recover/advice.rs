//! What is unavailable, and what each way back would lose. Pure.

use std::collections::BTreeSet;

use ottla_client::TopicPartition;
use ottla_client::admin::LinkDescription;
use ottla_client::health::link_checks::is_overdue;
use ottla_client::health::{ClusterSurvey, Unanswered};
use ottla_client::text::durations::format_seconds;
use ottla_client::text::escape::shell_word;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::recovery::PartitionPlan;
use serde::Serialize;

use super::majority::brokers;
use super::plan;
use super::stuck::StuckRestore;
use crate::escape::escaped;
use crate::findings::some_of;

const FAILOVER_LOSS: &str =
    "the records that the standby has not copied yet, which the dry run shows";

/// What the brokers that respond have said.
pub(super) struct Incident {
    pub(super) survey: ClusterSurvey,
    pub(super) plans: Result<Vec<PartitionPlan>, Unanswered>,
    pub(super) stuck: Vec<StuckRestore>,
    pub(super) links: Result<Vec<LinkDescription>, Unanswered>,
    pub(super) store_url: Option<String>,
}

#[derive(Serialize)]
pub(super) struct Advice {
    /// Sentences.
    situation: Vec<String>,
    /// The names of partitions.
    unavailable: Vec<String>,
    ways: Vec<WayBack>,
}

#[derive(Serialize)]
struct WayBack {
    way: Way,
    /// `None` if this way is not open.
    loses: Option<String>,
    details: Vec<String>,
    commands: Vec<String>,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum Way {
    Switchover,
    Wait,
    Survivors,
    Store,
    Standby,
}

impl Way {
    fn title(self) -> &'static str {
        match self {
            Way::Switchover => "End the switchover",
            Way::Wait => "Wait",
            Way::Survivors => "Continue with what has survived",
            Way::Store => "Restore from the object store",
            Way::Standby => "Fail over to a standby",
        }
    }

    fn loses(
        self,
        loss: impl Into<String>,
        details: Vec<String>,
        commands: Vec<String>,
    ) -> WayBack {
        WayBack {
            way: self,
            loses: Some(loss.into()),
            details,
            commands,
        }
    }

    fn is_closed(self, reason: impl Into<String>) -> WayBack {
        WayBack {
            way: self,
            loses: None,
            details: vec![reason.into()],
            commands: Vec::new(),
        }
    }
}

impl Advice {
    pub(super) fn without_cluster(reason: &str) -> Advice {
        let one = |text: &str| vec![text.to_owned()];
        Advice {
            situation: vec![format!("No broker responds ({reason}), so the losses below cannot be measured.")],
            unavailable: Vec::new(),
            ways: vec![
                Way::Wait.loses("nothing", one("Check --bootstrap-server, and start the brokers with their disks."), Vec::new()),
                Way::Survivors.loses(
                    "the records that neither a surviving broker nor a backup has",
                    one("Start each broker whose disk has survived. If they are no majority, they accept no clients, so run this on the machine of one."),
one("ottla recover majority --config FILE --lost IDS --dry-run"),
                ),
                Way::Store.loses(
                    "the records since the last round of backups",
                    one("Start an empty cluster, and restore into it."),
                    ["ottla restore URL --list", "ottla restore URL -b NEW_CLUSTER"].map(str::to_owned).into(),
                ),
                Way::Standby.loses(FAILOVER_LOSS, Vec::new(), one("ottla recover -b STANDBY")),
            ],
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = self.situation.clone();
        for way in &self.ways {
            let title = way.way.title();
            lines.push(String::new());
            lines.push(
                way.loses
                    .as_ref()
                    .map_or(format!("{title}: not possible."), |it| {
                        format!("{title}: loses {it}.")
                    }),
            );
            lines.extend(way.details.iter().map(|it| format!("  {it}")));
            lines.extend(way.commands.iter().map(|it| format!("  $ {it}")));
        }
        lines.iter().map(|it| escaped(it)).collect()
    }
}

impl Incident {
    pub(super) fn advice(&self) -> Advice {
        let mut unavailable = Vec::from_iter(self.leaderless().map(|it| it.to_string()));
        let loading = Vec::from_iter(
            self.survey
                .stores
                .values()
                .flat_map(|it| it.restores.keys().cloned()),
        );
        let down = Vec::from_iter(
            self.survey
                .down()
                .union(&self.survey.missing_voters())
                .copied(),
        );
        let mut situation = Vec::new();
        if !down.is_empty() {
            situation.push(format!("Out of service: {}.", brokers(&down)));
        }
        if self.lacks_quorum() {
            situation.push("The metadata quorum has lost its majority.".to_owned());
        }
        for (names, state) in [
            (&unavailable, "have no leader"),
            (&loading, "are loading their backups"),
        ] {
            situation.extend(
                (!names.is_empty())
                    .then(|| format!("These partitions {state}: {}.", some_of(names))),
            );
        }
        unavailable.extend(loading);
        let mut ways = Vec::new();
        if let Some(link) = self
            .links
            .iter()
            .flatten()
            .find(|it| it.is_switching_over())
        {
            situation.push(
                "A switchover has not ended, so it may be that neither cluster accepts writes."
                    .to_owned(),
            );
            ways.push(Way::Switchover.loses(
                "nothing",
                vec!["Unless the command is still running, run it again on the cluster that is to be the primary.".to_owned()],
                vec![format!("ottla link switchover {}", shell_word(&link.name))],
            ));
        }
        if !unavailable.is_empty() || self.lacks_quorum() {
            ways.extend([self.waiting(&down), self.survivors(&down)]);
        } else if ways.is_empty() {
            situation.push("All partitions are available. To undo a mistake, restore a topic as it was before.".to_owned());
        }
        ways.push(self.store());
        ways.extend(self.standbys());
        Advice {
            situation,
            unavailable,
            ways,
        }
    }

    fn leaderless(&self) -> impl Iterator<Item = TopicPartition> {
        self.survey
            .partitions()
            .filter(|(_, it)| it.leader.is_none())
            .map(|(name, _)| name)
    }

    pub(super) fn lacks_quorum(&self) -> bool {
        let networks = &self.survey.networks;
        match &self.survey.quorum {
            _ if !networks.is_empty() && networks.values().all(|it| !it.has_controller) => true,
            Ok(quorum) => 2 * self.survey.missing_voters().len() >= quorum.voters.len(),
            Err(unanswered) => matches!(unanswered, Unanswered::Failed(_)),
        }
    }

    fn waiting(&self, down: &[NodeId]) -> WayBack {
        let step = if !down.is_empty() {
            format!(
                "Start {} without emptying a disk, or repair the network. A disk that `ottla recover majority` has declared lost cannot return.",
                brokers(down)
            )
        } else if !self.stuck.is_empty() {
            "Repair the object store, or copy the missing objects back into it.".to_owned()
        } else if self.plans.as_ref().is_ok_and(|it| !it.is_empty()) {
            return Way::Wait.is_closed("All brokers are running, so the missing replicas are on disks that were replaced or have failed.");
        } else {
            "The cluster is recovering by itself, unless the following command reports a fault of a disk or the network.".to_owned()
        };
        Way::Wait.loses(
            "nothing",
            vec![step],
            vec!["ottla cluster health".to_owned()],
        )
    }

    fn survivors(&self, down: &[NodeId]) -> WayBack {
        let plans = self.plans.as_deref().unwrap_or_default();
        let mut details = plan::lines(plans);
        details.extend(self.stuck.iter().map(StuckRestore::line));
        details.extend(
            self.plans
                .as_ref()
                .err()
                .map(|it| format!("The replicas cannot be compared now ({}).", it.reason())),
        );
        if self.lacks_quorum() && !down.is_empty() {
            let lost = Vec::from_iter(down.iter().map(ToString::to_string)).join(",");
            details.push("Do this only if those disks are lost for good. Run it on the machine of a surviving broker.".to_owned());
            let command = format!("ottla recover majority --config FILE --lost {lost}");
            return Way::Survivors.loses(
                "the latest changes of the metadata, and the records that the plan shows",
                details,
                vec![command],
            );
        }
        let can_continue = plans.iter().any(|it| !plan::stays_offline(it))
            || self.stuck.iter().any(|it| it.rest.is_ok());
        if can_continue || self.plans.is_err() {
            return Way::Survivors.loses(
                "the records that the plan shows",
                details,
                vec!["ottla recover partition --all".to_owned()],
            );
        } else if details.is_empty() {
            return Way::Survivors.is_closed("No partition has lost its majority. A broker counts as lost only after it is fenced.");
        }
        WayBack {
            way: Way::Survivors,
            loses: None,
            details,
            commands: Vec::new(),
        }
    }

    fn store(&self) -> WayBack {
        let survey = &self.survey;
        if survey
            .log_dirs
            .values()
            .any(|it| matches!(it, Err(Unanswered::Rejected(_))))
        {
            return Way::Store
                .is_closed("You need DESCRIBE permission on the cluster to see its object store.");
        } else if survey.stores.is_empty() {
            return Way::Store.is_closed("No broker reports an object store (ottla.remote.url). If you have a file, use `ottla restore FILE`.");
        }
        let ages = survey
            .stores
            .values()
            .filter_map(|it| it.backup.as_ref()?.age_ms);
        let loss = ages.min().map_or(
            "the records that have not reached the store".to_owned(),
            |age_ms| {
                format!(
                    "the records since the last complete round of backups, which began {} ago",
                    format_seconds(age_ms as f64 / 1000.0)
                )
            },
        );
        let affected = BTreeSet::from_iter(self.leaderless().map(|it| it.topic));
        let topics = survey
            .topics
            .iter()
            .filter(|it| !it.is_internal && (affected.is_empty() || affected.contains(&it.name)));
        let (stored, lacking): (Vec<_>, Vec<_>) =
            topics.map(|it| it.name.to_string()).partition(|it| {
                survey
                    .limits
                    .get(it.as_str())
                    .is_none_or(|it| it.is_in_store)
            });
        let mut details = Vec::from_iter((!lacking.is_empty()).then(|| {
            format!(
                "The store has no records of these topics: {}.",
                some_of(&lacking)
            )
        }));
        let unusable = survey.stores.values().find_map(|it| it.unusable.as_ref());
        details.extend(unusable.map(|it| format!("The brokers cannot use the store now: {it}.")));
        if !affected.is_empty() && !stored.is_empty() && !self.lacks_quorum() {
            details.push(
                "No round of backups is complete while a partition has no leader. If it cannot return, delete its topic after \
                 the restore. To keep the name and the groups' offsets, delete it first, and restore it without --as."
                    .to_owned(),
            );
        }
        let commands = if self.lacks_quorum() {
            let url = self
                .store_url
                .as_deref()
                .map_or("URL".to_owned(), shell_word);
            vec![
                format!("ottla restore {url} --list"),
                format!("ottla restore {url} -b NEW_CLUSTER"),
            ]
        } else if affected.is_empty() {
            vec![
                "ottla restore --list".to_owned(),
                "ottla restore --topic TOPIC --time TIME --as NAME".to_owned(),
            ]
        } else {
            Vec::from_iter(
                stored
                    .iter()
                    .map(|it| format!("ottla restore --topic {it} --as {it}-restored")),
            )
        };
        let loses = (!commands.is_empty()).then_some(loss);
        WayBack {
            way: Way::Store,
            loses,
            details,
            commands,
        }
    }

    fn standbys(&self) -> Vec<WayBack> {
        let links = match &self.links {
            Ok(links) => links,
            Err(unanswered) => {
                let unknown = format!(
                    "The links cannot be listed now ({}). Ask the standby, if there is one.",
                    unanswered.reason()
                );
                return vec![Way::Standby.loses(
                    FAILOVER_LOSS,
                    vec![unknown],
                    vec!["ottla recover -b STANDBY".to_owned()],
                )];
            }
        };
        let ways = Vec::from_iter(links.iter().filter_map(|link| {
            let (name, servers) = (shell_word(&link.name), &link.settings.servers);
            let (detail, command) = if link.settings.is_primary {
                (
                    format!("The standby is at {servers}."),
                    format!("ottla link failover {name} -b {}", shell_word(servers)),
                )
            } else {
                link.mirrors().next()?;
                let state = if is_overdue(link) {
                    "cannot copy from"
                } else {
                    "follows"
                };
                (
                    format!(
                        "This cluster {state} {servers}. Fail over only if that cluster is lost."
                    ),
                    format!("ottla link failover {name}"),
                )
            };
            Some(Way::Standby.loses(
                FAILOVER_LOSS,
                vec![detail],
                vec![format!("{command} --dry-run"), command],
            ))
        }));
        if ways.is_empty() {
            return vec![Way::Standby.is_closed("This cluster has no link to a standby.")];
        }
        ways
    }
}
