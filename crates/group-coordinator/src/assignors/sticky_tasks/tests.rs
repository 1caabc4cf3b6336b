//! Examples and properties of the task assignor.

use std::collections::BTreeSet;

use proptest::collection::{btree_map, btree_set, vec};
use proptest::prelude::*;

use super::*;
use crate::common::assignment::TaskSet;

#[derive(Clone, Debug)]
struct TestApplication {
    subtopologies: Vec<SubtopologyTasks>,
    members: Vec<TestThread>,
    standbys: usize,
}

#[derive(Clone, Debug, Default)]
struct TestThread {
    process: String,
    previous: TasksByRole,
    offsets: BTreeMap<TaskId, i64>,
}

impl TestApplication {
    /// One stateful subtopology; each letter is the process of a member.
    fn new(task_count: i32, processes: &str, standbys: usize) -> Self {
        let member = |process: char| TestThread {
            process: process.into(),
            ..TestThread::default()
        };
        Self {
            subtopologies: vec![subtopology((0, (task_count, true)))],
            members: processes.chars().map(member).collect(),
            standbys,
        }
    }

    fn assign(&self) -> Vec<TasksByRole> {
        let members = self.members.iter().map(|member| AssigneeStreamsMember {
            member_id: "",
            process_id: &member.process,
            previous: &member.previous,
            task_offsets: &member.offsets,
        });
        assign_tasks(
            &self.subtopologies,
            &members.collect::<Vec<_>>(),
            self.standbys,
        )
    }

    fn adopt(&mut self, targets: &[TasksByRole]) {
        for (member, target) in self.members.iter_mut().zip(targets) {
            member.previous = target.clone();
        }
    }
}

fn subtopology((id, (task_count, is_stateful)): (usize, (i32, bool))) -> SubtopologyTasks {
    SubtopologyTasks {
        id: id.to_string().into(),
        task_count,
        is_stateful,
    }
}

fn task(partition: i32) -> TaskId {
    ("0".into(), partition)
}

fn tasks(partitions: &[i32]) -> TaskSet {
    partitions.iter().copied().map(task).collect()
}

fn is_balanced(counts: impl Iterator<Item = usize> + Clone) -> bool {
    counts.clone().max().unwrap() - counts.min().unwrap() <= 1
}

/// Previous tasks overlap, and some do not exist.
fn applications() -> impl Strategy<Value = TestApplication> {
    let id = || (0..4u8, -1..9).prop_map(|(id, at)| (Arc::<str>::from(id.to_string()), at));
    let set = || btree_set(id(), 0..6);
    let previous = (set(), set(), set()).prop_map(|(active, standby, warmup)| TasksByRole {
        active,
        standby,
        warmup,
    });
    let member = ("[a-e]", previous, btree_map(id(), any::<i64>(), 0..6));
    let member = member.prop_map(|(process, previous, offsets)| TestThread {
        process,
        previous,
        offsets,
    });
    let parts = (
        vec((0..9, any::<bool>()), 0..4),
        vec(member, 1..8),
        0..3usize,
    );
    parts.prop_map(|(subtopologies, members, standbys)| TestApplication {
        subtopologies: subtopologies
            .into_iter()
            .enumerate()
            .map(subtopology)
            .collect(),
        members,
        standbys,
    })
}

proptest! {
    #[test]
    fn each_task_is_active_once_with_standbys_in_other_processes(application in applications()) {
        let targets = application.assign();
        prop_assert_eq!(&targets, &application.assign());
        let processes: BTreeSet<_> = application.members.iter().map(|it| &it.process).collect();
        let standbys = application.standbys.min(processes.len() - 1);
        let mut total = 0;
        for subtopology in &application.subtopologies {
            let copies = 1 + standbys * usize::from(subtopology.is_stateful);
            for id in (0..subtopology.task_count).map(|at| (subtopology.id.clone(), at)) {
                prop_assert_eq!(targets.iter().filter(|it| it.active.contains(&id)).count(), 1);
                let members = targets.iter().zip(&application.members);
                let holders = members.filter(|(it, _)| it.active.contains(&id) || it.standby.contains(&id));
                let processes: BTreeSet<_> = holders.map(|(_, it)| &it.process).collect();
                prop_assert_eq!(processes.len(), copies);
                total += copies;
            }
        }
        let counts = targets.iter().map(|it| it.active.len() + it.standby.len() + it.warmup.len());
        prop_assert_eq!(counts.sum::<usize>(), total);
        prop_assert!(is_balanced(targets.iter().map(|it| it.active.len())));
    }

    #[test]
    fn active_tasks_stay_and_so_do_balanced_standbys(mut application in applications()) {
        let first = application.assign();
        application.adopt(&first);
        let second = application.assign();
        prop_assert!(first.iter().zip(&second).all(|(a, b)| a.active == b.active));
        if is_balanced(first.iter().map(|it| it.active.len() + it.standby.len())) {
            prop_assert_eq!(first, second);
        }
    }

    #[test]
    fn only_the_share_of_a_joiner_moves(mut application in applications()) {
        application.adopt(&application.assign());
        application.members.push(TestThread::default());
        let targets = application.assign();
        let members = targets.iter().zip(&application.members);
        let moves = members.map(|(it, member)| it.active.difference(&member.previous.active).count());
        let total: usize = targets.iter().map(|it| it.active.len()).sum();
        prop_assert_eq!(moves.sum::<usize>(), total / targets.len());
    }
}

#[test]
fn a_group_without_members_has_no_targets() {
    assert_eq!(TestApplication::new(3, "", 1).assign(), []);
}

#[test]
fn few_tasks_go_to_different_processes() {
    let targets = TestApplication::new(2, "aaabbb", 0).assign();
    let counts: Vec<_> = targets.iter().map(|it| it.active.len()).collect();
    assert_eq!(counts, [1, 0, 0, 1, 0, 0]);
}

#[test]
fn a_standby_takes_over_before_a_member_that_only_has_files() {
    let mut application = TestApplication::new(1, "abc", 0);
    application.members[1].offsets.insert(task(0), 900);
    application.members[2].previous.standby = tasks(&[0]);
    assert_eq!(application.assign()[2].active, tasks(&[0]));
}

#[test]
fn a_member_that_gives_up_a_task_becomes_its_standby() {
    let mut application = TestApplication::new(3, "abc", 1);
    application.members[0].previous.active = tasks(&[0]);
    application.members[2].previous.active = tasks(&[1, 2]);
    let targets = application.assign();
    assert_eq!(targets[1].active, tasks(&[2]));
    assert_eq!(targets[2].standby, tasks(&[2]));
}

/// KAFKA-20899
#[test]
fn a_standby_finds_any_eligible_process_not_only_the_first() {
    let mut application = TestApplication::new(1, "aabc", 1);
    application.members[0].previous.active = tasks(&[0]);
    application.members[1].offsets.insert(task(0), 900);
    application.members[3].offsets.insert(task(0), 5);
    assert_eq!(application.assign()[3].standby, tasks(&[0]));
    application.standbys = usize::MAX;
    assert_eq!(application.assign()[2].standby, tasks(&[0]));
}

/// KAFKA-20719
#[test]
fn after_a_full_restart_tasks_return_to_their_local_state() {
    let mut application = TestApplication::new(6, "abc", 1);
    let layout = [([4, 5], [0, 2]), ([0, 1], [3, 4]), ([2, 3], [1, 5])];
    for (member, (active, standby)) in application.members.iter_mut().zip(layout) {
        member.offsets.extend(active.map(|at| (task(at), 100)));
        member.offsets.extend(standby.map(|at| (task(at), 90)));
    }
    for (target, (active, standby)) in application.assign().into_iter().zip(layout) {
        assert_eq!(
            (target.active, target.standby),
            (tasks(&active), tasks(&standby))
        );
    }
}

/// KAFKA-21001. As in Kafka 4.4, the warm-up itself ends.
#[test]
fn the_state_of_a_warm_up_is_used_where_it_is() {
    let mut application = TestApplication::new(1, "abc", 1);
    application.members[0].previous.active = tasks(&[0]);
    application.members[2].previous.warmup = tasks(&[0]);
    let targets = application.assign();
    assert_eq!(targets[2].standby, tasks(&[0]));
    assert_eq!(targets[2].warmup, tasks(&[]));
    application.members.remove(0);
    assert_eq!(application.assign()[1].active, tasks(&[0]));
}
