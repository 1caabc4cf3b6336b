//! How many tasks the members and processes of a streams group have, while they are being assigned.

use std::collections::{BTreeMap, BTreeSet};

pub(super) struct TaskLoads {
    /// By member.
    task_counts: Vec<usize>,
    /// By member.
    process_numbers: Vec<usize>,
    processes: Vec<ProcessLoad>,
    /// The load of each process's least loaded member, and that member.
    lightest: BTreeSet<(MemberLoad, usize)>,
    /// Each member may have this many tasks, and `left_over` more of them one more.
    share: usize,
    left_over: usize,
}

/// A member's tasks, then its process's tasks per member as a fixed-point number.
pub(super) type MemberLoad = (usize, u64);

#[derive(Clone, Default)]
struct ProcessLoad {
    task_count: u64,
    /// Each member after its number of tasks.
    members: BTreeSet<(usize, usize)>,
}

impl TaskLoads {
    /// Takes the process of each member. There must be at least one.
    pub(super) fn new<'a>(process_ids: impl Iterator<Item = &'a str>) -> Self {
        let mut numbers = BTreeMap::new();
        let number = |id| {
            let next = numbers.len();
            *numbers.entry(id).or_insert(next)
        };
        let process_numbers: Vec<_> = process_ids.map(number).collect();
        let mut processes = vec![ProcessLoad::default(); numbers.len()];
        for (member, &process) in process_numbers.iter().enumerate() {
            processes[process].members.insert((0, member));
        }
        Self {
            task_counts: vec![0; process_numbers.len()],
            process_numbers,
            lightest: processes.iter().map(ProcessLoad::lightest).collect(),
            processes,
            share: 0,
            left_over: 0,
        }
    }

    pub(super) fn process_count(&self) -> usize {
        self.processes.len()
    }

    /// Sets the quotas for this many tasks, which include those that members already have.
    pub(super) fn share_out(&mut self, task_count: usize) {
        self.share = task_count / self.task_counts.len();
        let above = self.task_counts.iter().filter(|&&it| it > self.share);
        self.left_over = (task_count % self.task_counts.len()).saturating_sub(above.count());
    }

    pub(super) fn has_room(&self, member: usize) -> bool {
        self.task_counts[member] < self.share + usize::from(self.left_over > 0)
    }

    /// Whether none of `holders` is in the member's process.
    pub(super) fn is_apart(&self, member: usize, holders: &[usize]) -> bool {
        let process = self.process_numbers[member];
        (holders.iter()).all(|&holder| self.process_numbers[holder] != process)
    }

    pub(super) fn load(&self, member: usize) -> MemberLoad {
        let process = &self.processes[self.process_numbers[member]];
        (self.task_counts[member], process.tasks_per_member())
    }

    /// The least loaded member outside the processes of `holders`.
    pub(super) fn least_loaded(&self, holders: &[usize]) -> Option<usize> {
        let mut members = self.lightest.iter().map(|&(_, member)| member);
        members.find(|&member| self.is_apart(member, holders))
    }

    pub(super) fn add_task(&mut self, member: usize) {
        let count = self.task_counts[member];
        self.task_counts[member] += 1;
        if count == self.share {
            self.left_over = self.left_over.saturating_sub(1);
        }
        let process = &mut self.processes[self.process_numbers[member]];
        self.lightest.remove(&process.lightest());
        process.task_count += 1;
        process.members.remove(&(count, member));
        process.members.insert((count + 1, member));
        self.lightest.insert(process.lightest());
    }
}

impl ProcessLoad {
    fn lightest(&self) -> (MemberLoad, usize) {
        let &(count, member) = self.members.first().expect("a process has a member");
        ((count, self.tasks_per_member()), member)
    }

    fn tasks_per_member(&self) -> u64 {
        (self.task_count << 24) / self.members.len() as u64
    }
}
