//! The processes of one group, and what the broker tells about it.

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, SystemTime};

use ottla_client::TopicPartition;
use ottla_client::admin::GroupDescription;
use ottla_tests::group_member::MemberKind;
use ottla_tests::process::ChildProcess;
use ottla_tests::wait;

use crate::churn::history::{self, History, Life};
use crate::churn::stage::{PARTITIONS, Stage, TOPIC};

/// The number of members at a time.
pub(crate) const MEMBERS: usize = 3;
/// The time limit for each thing that is waited for. Many JVMs may be starting at once.
const PATIENCE: Duration = Duration::from_secs(120);
/// How often the broker is asked while waiting.
const ASK_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) struct Group<'stage> {
    stage: &'stage Stage,
    name: String,
    directory: &'stage Path,
    /// The oldest first.
    pub(crate) members: Vec<Member>,
    lives: Vec<Life>,
    joined: usize,
    needs_input: bool,
}

pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) process: ChildProcess,
    /// The pauses in which its session has ended.
    pub(crate) expiries: Vec<Range<Duration>>,
    pub(crate) ended: Option<Duration>,
}

pub(crate) fn now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().expect("it is after 1970")
}

impl<'stage> Group<'stage> {
    pub(crate) fn new(
        stage: &'stage Stage,
        name: String,
        directory: &'stage Path,
    ) -> Group<'stage> {
        Group {
            stage,
            name,
            directory,
            members: Vec::new(),
            lives: Vec::new(),
            joined: 0,
            needs_input: true,
        }
    }

    /// Replaces the members that have ended with members of this kind, and waits until the group is
    /// stable with them, has this type, and has caught up with the input.
    pub(crate) fn fill(&mut self, kind: MemberKind, group_type: &str) -> Result<(), String> {
        self.collect_lives()?;
        while self.members.len() < MEMBERS {
            self.joined += 1;
            let name = format!("{}-{:05}", self.name, self.joined);
            let bootstrap = self.stage.broker.bootstrap();
            let process = kind.start(&bootstrap, TOPIC, &self.name, &name, self.directory)?;
            self.members.push(Member {
                name,
                process,
                expiries: Vec::new(),
                ended: None,
            });
        }
        self.wait_for(&format!("a stable {group_type} group"), |group| {
            (&*group.state, group.group_type, group.members.len())
                == ("Stable", group_type, MEMBERS)
                && self.members.iter().all(|member| member.is_in(group))
        })?;
        // A group is stable before its clients are at work, by many seconds on a busy machine.
        self.wait_until_committed(&self.stage.ends())
    }

    fn wait_until_committed(&self, ends: &[i64]) -> Result<(), String> {
        let has_reached =
            |committed: &Vec<i64>| committed.iter().zip(ends).all(|(at, end)| at >= end);
        wait::poll_at(ASK_INTERVAL, PATIENCE, || {
            self.committed().ok().filter(has_reached)
        })
        .map(drop)
        .ok_or_else(|| format!("committed {:?} of {ends:?}", self.committed()))
    }

    pub(crate) fn wait_for(
        &self,
        what: &str,
        holds: impl Fn(&GroupDescription) -> bool,
    ) -> Result<(), String> {
        let admin = self.stage.client.admin();
        let describe = || {
            self.stage
                .runtime
                .block_on(admin.describe_group(&self.name))
        };
        wait::poll_at(ASK_INTERVAL, PATIENCE, || describe().ok().filter(&holds))
            .map(drop)
            .ok_or_else(|| format!("waited in vain for {what}: {:?}", describe()))
    }

    /// Lets the members read and commit the rest of the input, and leave.
    pub(crate) fn finish(&mut self, watched_since: Duration) -> Result<History, String> {
        let watched = watched_since..now();
        self.release_input();
        let ends = self.stage.final_ends();
        self.wait_until_committed(&ends)?;
        self.members.iter_mut().try_for_each(Member::leave)?;
        self.collect_lives()?;
        let (lives, committed) = (std::mem::take(&mut self.lives), self.committed()?);
        Ok(History {
            lives,
            watched,
            ends,
            committed,
        })
    }

    fn committed(&self) -> Result<Vec<i64>, String> {
        let admin = self.stage.client.admin();
        let offsets = self.stage.runtime.block_on(admin.group_offsets(&self.name));
        let offsets = offsets.map_err(|error| format!("no committed offsets: {error}"))?;
        let of = |partition| {
            offsets
                .get(&TopicPartition::new(TOPIC, partition))?
                .as_ref()
                .ok()
        };
        Ok((0..PARTITIONS)
            .map(|partition| of(partition).map_or(0, |one| one.offset.0))
            .collect())
    }

    fn collect_lives(&mut self) -> Result<(), String> {
        for member in std::mem::take(&mut self.members) {
            let Some(ended) = member.ended else {
                self.members.push(member);
                continue;
            };
            let reports = history::parse(&member.process.log())?;
            self.lives.push(Life {
                name: member.name,
                reports,
                expiries: member.expiries,
                ended,
            });
        }
        Ok(())
    }

    fn release_input(&mut self) {
        if std::mem::take(&mut self.needs_input) {
            self.stage.release_input();
        }
    }
}

impl Drop for Group<'_> {
    fn drop(&mut self) {
        self.release_input();
    }
}

impl Member {
    pub(crate) fn is_in(&self, group: &GroupDescription) -> bool {
        let mut members = group.members.iter();
        members.any(|one| one.client_id.starts_with(&self.name))
    }

    pub(crate) fn kill(&mut self) {
        self.process.kill();
        self.ended = Some(now());
    }

    pub(crate) fn leave(&mut self) -> Result<(), String> {
        if let Some(status) = self.process.ended() {
            return Err(format!("{} has ended by itself: {status}", self.name));
        }
        self.process.terminate();
        self.ended = self.process.wait(PATIENCE).map(|_| now());
        self.ended
            .map(drop)
            .ok_or_else(|| format!("{} does not end", self.name))
    }
}
