//! What is wrong with a cluster. Pure.

use std::collections::BTreeSet;

use ottla_protocol::NodeId;
use ottla_protocol::extensions::disk_report::DISK_RESERVE_BYTES;

use super::network_checks::{REPAIR_NETWORK, broken_connections};
use crate::TopicPartition;
use crate::cluster::PartitionMetadata;
use crate::health::findings::CheckFinding;
use crate::health::findings::FindingSeverity::{Critical, Note, Warning};
use crate::health::{ClusterSurvey, Unanswered};
use crate::text::quantities::{counted, format_bytes};

pub fn summary(survey: &ClusterSurvey) -> String {
    let brokers = survey.cluster.brokers.len();
    let (internal, own): (Vec<_>, Vec<_>) = survey.topics.iter().partition(|it| it.is_internal);
    let partitions: usize = own.iter().map(|it| it.partitions.len()).sum();
    let besides = match internal.len() {
        0 => String::new(),
        count => format!(", and {}", counted(count, "internal topic")),
    };
    format!(
        "{} of {} in service, {}, {}{besides}",
        brokers - survey.down().len(),
        counted(brokers, "broker"),
        counted(own.len(), "topic"),
        counted(partitions, "partition"),
    )
}

pub fn unreachable(reason: String) -> CheckFinding {
    let next = "check --bootstrap-server and the security settings; on a broker's host, check the \
         broker log and run `ottla health --http 127.0.0.1:9680`";
    Critical.finding("unreachable", reason, next)
}

pub fn check(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    [
        super::network_checks::check(survey),
        brokers(survey),
        quorum(survey),
        Vec::from_iter(voter_racks(survey)),
        partitions(survey),
        super::backlog_checks::check(survey),
        placement(survey),
        super::disk_checks::check(survey),
        disks(survey),
        super::delay_checks::check(survey),
        super::store_checks::check(survey),
        super::recovery_checks::check(survey),
        unchecked(survey),
    ]
    .concat()
}

fn brokers(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let mut found = Vec::new();
    let running = survey.running();
    for described in &survey.cluster.brokers {
        let (node, address) = (described.broker.id, &described.broker.address);
        if described.is_fenced && running.contains(&node) {
            found.push(Warning.finding(
                "broker-fenced",
                format!("broker {node} at {address} is running, but out of service"),
                "check the broker's log, and its connections to the controller",
            ));
        } else if described.is_fenced {
            let outage = survey.placement.outages.get(&node.0);
            let outage = outage
                .map(|it| format!("; while it is down, {it}"))
                .unwrap_or_default();
            found.push(Warning.finding(
                "broker-fenced",
                format!("broker {node} at {address} is out of service"),
                format!(
                    "check the broker's log and start the broker; if it is permanently lost, run \
                     `ottla cluster decommission {node}`{outage}"
                ),
            ));
        } else if let Some(Err(Unanswered::Failed(reason))) = survey.log_dirs.get(&node) {
            found.push(Warning.finding(
                "broker-silent",
                format!("broker {node} is not responding ({reason})"),
                format!(
                    "check that the broker is running and that clients can reach {address} \
                     (advertised.listeners)"
                ),
            ));
        } else if let Some(Err(Unanswered::Unauthenticated(reason))) = survey.log_dirs.get(&node) {
            found.push(Warning.finding(
                "broker-unchecked",
                format!("broker {node} is running, but could not be checked because authentication failed ({reason})"),
                "use a user and a CA certificate that are valid for all brokers; the file admin.properties is valid \
                 only for the broker that wrote it",
            ));
        }
    }
    found
}

fn quorum(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let has_majority = survey.running().len() * 2 > survey.cluster.brokers.len();
    let no_leader = |reason: &str| {
        vec![Critical.finding(
            "metadata-no-leader",
            format!("the metadata quorum has no working leader, so topics and settings cannot be \
                 changed ({reason})"),
            if !has_majority {
                "start the brokers that are down: a majority of the metadata voters must be running. If their \
                 disks are permanently lost, `ottla recover` shows each way back"
            } else if broken_connections(survey).is_empty() {
                "a majority of the metadata voters must be running: start those that are down, and check the \
                 logs and disks of the others"
            } else {
                REPAIR_NETWORK
            },
        )]
    };
    let voters = match &survey.quorum {
        Ok(quorum) => quorum.voters.len(),
        Err(Unanswered::Rejected(_) | Unanswered::Unauthenticated(_)) => return Vec::new(),
        Err(Unanswered::Failed(reason)) => return no_leader(reason),
    };
    let missing: Vec<String> = survey
        .missing_voters()
        .iter()
        .map(ToString::to_string)
        .collect();
    // A leader that has lost its majority may still answer.
    if 2 * missing.len() >= voters {
        return no_leader(&format!("unavailable voters: {}", missing.join(", ")));
    }
    let missing = Warning
        .finding(
            "voter-missing",
            format!(
                "the metadata quorum has {}, of which the following are unavailable",
                counted(voters, "voter")
            ),
            "start the unavailable voters, or wait until the cluster replaces them; do not \
             stop any other voter",
        )
        .about(missing);
    let even = voters.is_multiple_of(2).then(|| {
        Warning.finding(
            "voters-even",
            format!(
                "the metadata quorum has an even number of voters ({voters}), so it \
                 tolerates no more failures than it would with {}",
                voters - 1
            ),
            "add a voter with `ottla cluster add-voter`; if a broker's disk was just replaced, wait and check \
             again first",
        )
    });
    missing.or(even).into_iter().collect()
}

/// With three racks or more, the cluster spreads the voters by itself, unless an administrator has chosen them.
fn voter_racks(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let voters = &survey.quorum.as_ref().ok()?.voters;
    let brokers = || survey.cluster.brokers.iter().map(|it| &it.broker);
    let racks = BTreeSet::from_iter(brokers().filter_map(|it| it.rack.as_ref()));
    let has_majority = |rack: &&&String| {
        let in_rack = brokers().filter(|it| it.rack.as_ref() == Some(**rack));
        let voting = in_rack.filter(|it| voters.iter().any(|voter| voter.node == it.id));
        voting.count() * 2 > voters.len()
    };
    let rack = racks
        .iter()
        .find(has_majority)
        .filter(|_| racks.len() >= 3)?;
    Some(Warning.finding(
        "voters-in-one-rack",
        format!("most voters of the metadata quorum are in rack {rack}, so it would not survive the loss of that rack"),
        "start the brokers of the other racks; if you have chosen the voters, replace one with `ottla cluster \
         add-voter` and `ottla cluster remove-voter`",
    ))
}

fn partitions(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let (mut offline, mut unwritable, mut lacking) = (Vec::new(), Vec::new(), Vec::new());
    let forced = survey.forced();
    let running = survey.running();
    let is_network_broken = !broken_connections(survey).is_empty();
    let mut may_have_lost_replicas = false;
    for (name, partition) in survey.partitions() {
        let (in_sync, replicas) = (partition.in_sync.len(), partition.replicas.len());
        let is_moving = survey.reassigning.contains(&name);
        let mut limits = survey.limits_with_witness(&name, &BTreeSet::new());
        // The new replicas do not vote yet.
        limits.needs_majority &= !is_moving && !forced.contains(&name);
        if partition.leader.is_none() {
            offline.push(name.to_string());
            let has_log = |it: &NodeId| !partition.offline.contains(it);
            let present = partition.replicas.iter();
            let present = present.filter(|it| running.contains(it) && has_log(it));
            may_have_lost_replicas |= present.count() * 2 <= replicas;
        } else if in_sync < limits.needed_to_write(replicas) {
            unwritable.push(name.to_string());
        } else if in_sync < replicas && !is_moving {
            lacking.push(name.to_string());
        }
    }
    let count = |names: &[String]| counted(names.len(), "partition");
    let restart = "start the brokers that `ottla topic describe --internal` lists under REPLICAS but not IN SYNC; if \
         they are running, check their disks";
    let moving: Vec<String> = survey.reassigning.iter().map(ToString::to_string).collect();
    let found = [
        Critical
            .finding(
                "offline-partitions",
                format!(
                    "reads and writes fail because there is no leader for {}",
                    count(&offline)
                ),
                if is_network_broken {
                    REPAIR_NETWORK.to_owned()
                } else if may_have_lost_replicas {
                    format!(
                        "{restart}. If replicas are permanently lost, `ottla recover` shows each way back, and what \
                         it would lose"
                    )
                } else {
                    restart.to_owned()
                },
            )
            .about(offline),
        Critical
            .finding(
                "under-min-isr",
                format!(
                    "writes with acks=all fail because too few replicas are in sync in {}",
                    count(&unwritable)
                ),
                restart,
            )
            .about(unwritable),
        Warning
            .finding(
                "under-replicated",
                format!("at least one replica is out of sync in {}", count(&lacking)),
                "do not stop any other broker; a broker that has just started catches up automatically",
            )
            .about(lacking),
        Note.finding(
            "reassigning",
            format!("a replica reassignment is in progress for {}", count(&moving)),
            "`ottla partition moves` shows the progress; wait for the end before you stop any of the brokers involved",
        )
        .about(moving),
    ];
    found.into_iter().flatten().collect()
}

fn placement(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let topics = |is_meant: &dyn Fn(&TopicPartition, &PartitionMetadata) -> bool| {
        let meant = survey.partitions().filter(|(name, it)| is_meant(name, it));
        let names: BTreeSet<String> = meant.map(|(name, _)| name.topic.to_string()).collect();
        Vec::from_iter(names)
    };
    let fragile = topics(&|name, partition| {
        let replicas = partition.replicas.len();
        survey.cluster.brokers.len() > 1
            && survey
                .limits_with_witness(name, &BTreeSet::new())
                .needed_to_write(replicas)
                >= replicas
    });
    let displaced = topics(&|_, partition| is_displaced(partition));
    let found = [
        Note.finding(
            "no-spare-replica",
            "a single broker failure would stop writes to these topics",
            "use a replication factor of 3 and min.insync.replicas of at most 2; run `ottla \
             plan failure` for details",
        )
        .about(fragile),
        Note.finding(
            "leaders-displaced",
            "these topics have partitions that are not led by their preferred leader",
            "run `ottla cluster rebalance-leaders`",
        )
        .about(displaced),
    ];
    found.into_iter().flatten().collect()
}

/// Whether the preferred leader could lead, but another does.
pub fn is_displaced(partition: &PartitionMetadata) -> bool {
    let preferred = partition
        .replicas
        .first()
        .filter(|it| partition.in_sync.contains(it));
    preferred
        .zip(partition.leader)
        .is_some_and(|(preferred, leader)| *preferred != leader)
}

fn disks(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let mut found = Vec::new();
    for &node in survey.log_dirs.keys() {
        for directory in survey.log_dirs_of(node) {
            let subject = format!("the log directory {} of broker {node}", directory.path);
            if let Some((free, total)) = directory.usable_bytes.zip(directory.total_bytes) {
                found.extend(free_space(&subject, free, total));
            }
            if directory.is_cordoned {
                found.push(cordoned(&subject, node));
            }
        }
    }
    found
}

fn cordoned(subject: &str, node: NodeId) -> CheckFinding {
    Note.finding(
        "cordoned",
        format!("{subject} is cordoned, so no new replicas are assigned to it"),
        format!(
            "to uncordon the directory, run `ottla config alter broker {node} --unset \
             cordoned.log.dirs`"
        ),
    )
}

pub fn free_space(subject: &str, free: u64, total: u64) -> Option<CheckFinding> {
    let percent = free as f64 / total.max(1) as f64 * 100.0;
    let severity = match percent {
        _ if free < DISK_RESERVE_BYTES => Critical,
        _ if free < 2 * DISK_RESERVE_BYTES => Warning,
        ..5.0 => Warning,
        ..20.0 => Note,
        _ => return None,
    };
    let effect = match free / DISK_RESERVE_BYTES {
        0 => ", so it is full and is rejecting writes",
        1 => ", and will reject writes below 64 MiB",
        _ => "",
    };
    Some(severity.finding(
        "disk-space",
        format!("{subject} has {} free ({percent:.0} %){effect}", format_bytes(free as f64)),
        "enlarge the volume, add a disk or a broker, or lower the retention of the topics that `ottla plan capacity` lists first",
    ))
}

/// A verdict must not hide what it could not see.
fn unchecked(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let is_rejected = |error: Option<&Unanswered>| matches!(error, Some(Unanswered::Rejected(_)));
    let parts = [
        (
            "the metadata quorum",
            is_rejected(survey.quorum.as_ref().err()),
        ),
        (
            "disks and the object store",
            survey
                .log_dirs
                .values()
                .any(|it| is_rejected(it.as_ref().err())),
        ),
        (
            "min.insync.replicas of some topics",
            survey.limits.len() < survey.topics.len(),
        ),
    ];
    let parts = parts.into_iter().filter(|(_, is_unchecked)| *is_unchecked);
    let next = "authenticate as a user with the DESCRIBE permission on the cluster and DESCRIBE_CONFIGS \
         on all topics";
    let found = Note.finding(super::UNCHECKED, "the following could not be checked", next);
    Vec::from_iter(found.about(parts.map(|(part, _)| part.to_owned()).collect()))
}

#[cfg(test)]
mod tests {
    use ottla_protocol::ErrorCode;

    use super::*;
    use crate::health::findings::verdict;
    use crate::health::testing::{GIB, nodes, three_brokers};

    #[track_caller]
    fn expect(change: impl FnOnce(&mut ClusterSurvey), expected_verdict: &str, expected: &[&str]) {
        let mut survey = three_brokers(&[&[1, 2, 3], &[2, 3, 1]]);
        change(&mut survey);
        let found = check(&survey);
        let names: Vec<&str> = found.iter().map(|it| it.check).collect();
        assert_eq!((verdict(&found), &names[..]), (expected_verdict, expected));
    }

    #[test]
    fn a_sound_cluster_has_no_findings() {
        expect(|_| {}, "healthy", &[]);
    }

    #[test]
    fn a_missing_replica_degrades_and_a_missing_majority_is_critical() {
        let in_sync =
            |ids: &'static [i32]| |it: &mut ClusterSurvey| it.partition_mut(0).in_sync = nodes(ids);
        expect(in_sync(&[1, 2]), "degraded", &["under-replicated"]);
        expect(in_sync(&[1]), "critical", &["under-min-isr"]);
        expect(
            |it| it.partition_mut(1).leader = None,
            "critical",
            &["offline-partitions"],
        );
        let in_kafka = |it: &mut ClusterSurvey| {
            it.limits_mut().needs_majority = false;
            in_sync(&[1])(it);
        };
        expect(in_kafka, "degraded", &["under-replicated"]);
        let strict = |it: &mut ClusterSurvey| {
            it.limits_mut().min_in_sync = 3;
            in_sync(&[1, 2])(it);
        };
        expect(strict, "critical", &["under-min-isr", "no-spare-replica"]);
    }

    #[test]
    fn a_replica_that_is_being_added_is_no_fault() {
        let moving = |it: &mut ClusterSurvey| {
            it.partition_mut(0).in_sync = nodes(&[1]);
            it.reassigning.insert(TopicPartition::new("t", 0));
        };
        expect(moving, "healthy", &["reassigning"]);
    }

    #[test]
    fn a_broker_that_rejects_the_password_is_not_taken_for_lost() {
        let rejected = |it: &mut ClusterSurvey| {
            let error = Unanswered::Unauthenticated("wrong password".to_owned());
            it.log_dirs.extend(
                nodes(&[2, 3])
                    .into_iter()
                    .map(|it| (it, Err(error.clone()))),
            );
            assert!(summary(it).starts_with("3 of 3 brokers in service"));
        };
        expect(rejected, "degraded", &["broker-unchecked"; 2]);
    }

    #[test]
    fn brokers_and_voters_that_are_away_are_named() {
        expect(
            |it| it.cluster.brokers[2].is_fenced = true,
            "degraded",
            &["broker-fenced", "voter-missing"],
        );
        let failed = || Unanswered::Failed("no answer".to_owned());
        expect(
            |it| drop(it.log_dirs.insert(NodeId(2), Err(failed()))),
            "degraded",
            &["broker-silent", "voter-missing"],
        );
        expect(
            |it| it.quorum.as_mut().unwrap().voters[1].last_fetch_ms = 1,
            "degraded",
            &["voter-missing"],
        );
        expect(
            |it| it.quorum.as_mut().unwrap().voters.truncate(2),
            "degraded",
            &["voters-even"],
        );
        expect(
            |it| it.quorum = Err(failed()),
            "critical",
            &["metadata-no-leader"],
        );
    }

    #[test]
    fn a_leader_without_a_majority_does_not_count() {
        let alone =
            |it: &mut ClusterSurvey| it.quorum.as_mut().unwrap().voters[0].last_fetch_ms += 60_000;
        expect(alone, "critical", &["metadata-no-leader"]);
    }

    #[test]
    fn what_may_not_be_asked_is_said_to_be_unchecked() {
        expect(
            |it| it.quorum = Err(Unanswered::Rejected(String::new())),
            "healthy",
            &["unchecked"],
        );
        expect(|it| it.limits.clear(), "healthy", &["unchecked"]);
    }

    #[test]
    fn disks_are_judged_by_their_free_space() {
        let free =
            |bytes| move |it: &mut ClusterSurvey| it.log_dir_mut(1).usable_bytes = Some(bytes);
        expect(free(19 * GIB), "healthy", &["disk-space"]);
        expect(free(4 * GIB), "degraded", &["disk-space"]);
        expect(free(1 << 20), "critical", &["disk-space"]);
        expect(
            |it| it.log_dir_mut(1).error = Some(ErrorCode::KafkaStorageError),
            "critical",
            &["disk-failed"],
        );
        expect(
            |it| it.log_dir_mut(1).is_cordoned = true,
            "healthy",
            &["cordoned"],
        );
    }

    #[test]
    fn a_leader_that_is_not_the_preferred_one_is_a_note() {
        expect(
            |it| it.partition_mut(0).leader = Some(NodeId(3)),
            "healthy",
            &["leaders-displaced"],
        );
    }
}
