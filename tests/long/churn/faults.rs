//! Members that are killed, paused, or leave: one or two at a time, and the next ones when the group
//! is at work again.

use std::thread::sleep;
use std::time::Duration;

use ottla_platform::seed::Random;
use ottla_tests::group_member::{MemberKind, SESSION};
use rustix::process::Signal;

use crate::churn::group::{Group, Member, now};
use crate::churn::judge::judge;
use crate::churn::stage::Outcome;

/// A pause that a session has to survive.
const SHORT_PAUSE: Duration = Duration::from_secs(3);
/// The longest time before a fault, from the moment when the group is stable.
const DELAY_MS_MAX: u64 = 3_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    LongPause,
    Kill,
    ShortPause,
    Leave,
}

const FAULTS: [Fault; 4] = [
    Fault::LongPause,
    Fault::Kill,
    Fault::ShortPause,
    Fault::Leave,
];

pub(crate) fn run(
    group: &mut Group,
    kind: MemberKind,
    time: Duration,
    seed: u64,
) -> Result<Outcome, String> {
    let mut random = Random::new(seed.wrapping_add(kind as u64));
    let mut done = Vec::new();
    group.fill(kind, kind.group_type())?;
    let began = now();
    // The first fault of each round is taken in turn, so that a short run has all kinds.
    for &first in FAULTS.iter().cycle().take_while(|_| now() < began + time) {
        let mut faults = vec![first];
        if random.chance(1, 2) {
            faults.push(FAULTS[index(&mut random, FAULTS.len())]);
        }
        round(group, &faults, &mut random)?;
        done.extend(faults);
        group.fill(kind, kind.group_type())?;
    }
    let history = group.finish(began)?;
    let verdict = judge(&history);
    let [expired, killed, paused, left] =
        FAULTS.map(|fault| done.iter().filter(|&&one| one == fault).count());
    let summary = format!(
        "type={} joined={} left={left} killed={killed} paused_briefly={paused} paused_beyond_session={expired} {verdict}",
        kind.group_type(),
        history.lives.len()
    );
    Ok((summary, verdict.wrong))
}

/// Inflicts each fault on another member, at overlapping times.
fn round(group: &mut Group, faults: &[Fault], random: &mut Random) -> Result<(), String> {
    let mut pick = |_| group.members.remove(index(random, group.members.len()));
    let mut victims: Vec<Member> = faults.iter().map(&mut pick).collect();
    let outcome = std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for (victim, &fault) in victims.iter_mut().zip(faults) {
            let (group, delay) = (&*group, Duration::from_millis(random.below(DELAY_MS_MAX)));
            threads.push(scope.spawn(move || {
                sleep(delay);
                inflict(fault, victim, group)
            }));
        }
        threads
            .into_iter()
            .try_for_each(|one| one.join().expect("a fault does not panic"))
    });
    group.members.extend(victims);
    outcome
}

fn inflict(fault: Fault, victim: &mut Member, group: &Group) -> Result<(), String> {
    match fault {
        Fault::Kill => victim.kill(),
        Fault::Leave => victim.leave()?,
        Fault::ShortPause => {
            victim.process.signal(Signal::STOP);
            sleep(SHORT_PAUSE);
            victim.process.signal(Signal::CONT);
        }
        Fault::LongPause => {
            let began = now();
            victim.process.signal(Signal::STOP);
            sleep(SESSION + SHORT_PAUSE);
            // A classic session begins again when a join is answered. The judge limits this wait, by
            // the time for which the partitions have no owner.
            group.wait_for("the end of a session", |group| !victim.is_in(group))?;
            victim.expiries.push(began..now());
            victim.process.signal(Signal::CONT);
        }
    }
    Ok(())
}

fn index(random: &mut Random, count: usize) -> usize {
    usize::try_from(random.below(count as u64)).expect("it is below the count")
}
