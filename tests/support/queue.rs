//! Runs the cases of all suites from one queue, so that a case that waits does not leave the
//! processors idle.
//!
//! libtest-mimic reads the command line and prints the results, as `cargo test` does. It gets a
//! thread for each case, and each thread waits for its turn: `schedule` decides which case is next,
//! and `load` how many run at once. `timings` reports where the time went. After the time in `OTTLA_DEADLINE`,
//! no further case starts, and the remaining ones are reported as ignored.

mod load;
mod schedule;
mod timings;

use std::process::ExitCode;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use libtest_mimic::{Arguments, Completion, Trial};
use load::CaseLimit;
use schedule::Schedule;
use timings::Timings;

use crate::suite::{Case, Suite};

/// How often the number of cases that run at once is adjusted.
const ADJUST_INTERVAL: Duration = Duration::from_millis(500);

/// The name of a suite, and the function that lists its cases.
pub type NamedSuite = (&'static str, fn() -> Suite);

/// Runs the cases that the command line selects. Suites that come first in the list start first.
pub fn run(suites: &[NamedSuite]) -> ExitCode {
    let mut arguments = Arguments::from_args();
    let (ended, ends) = mpsc::channel();
    let mut queue = Queue::new(CaseLimit::new(arguments.test_threads));
    let (mut trials, deadline) = (Vec::new(), deadline());
    for (suite_name, list_cases) in suites {
        let suite = list_cases();
        let number = queue.schedule.add_suite(suite.cases_at_once_max());
        for case in suite.into_cases() {
            let name = format!("{suite_name}::{}", case.name);
            let (start, started) = mpsc::channel();
            let turn = Turn {
                case: queue.cases.len(),
                started,
                ended: ended.clone(),
            };
            let trial = trial(&name, case, turn, deadline);
            if !arguments.is_filtered_out(&trial) && !arguments.is_ignored(&trial) {
                queue.schedule.add_case(number, queue.cases.len());
            }
            queue.cases.push(QueuedCase {
                name,
                suite: number,
                start,
                started_at: None,
            });
            trials.push(trial);
        }
    }
    if arguments.list {
        return libtest_mimic::run(&arguments, trials).exit_code();
    }
    arguments.test_threads = Some(queue.schedule.waiting_count().max(1));
    let dispatcher = std::thread::spawn(move || queue.dispatch(&ends));
    let conclusion = libtest_mimic::run(&arguments, trials);
    let timings = dispatcher.join().expect("the queue does not panic");
    eprint!("{timings}");
    conclusion.exit_code()
}

fn deadline() -> Option<SystemTime> {
    let seconds = std::env::var("OTTLA_DEADLINE").ok()?.parse();
    let seconds = seconds.expect("OTTLA_DEADLINE must be a number of seconds since 1970");
    Some(UNIX_EPOCH + Duration::from_secs(seconds))
}

fn trial(name: &str, case: Case, turn: Turn, deadline: Option<SystemTime>) -> Trial {
    Trial::ignorable_test(name, move || {
        let turn = turn;
        turn.started.recv().expect("the queue starts every case");
        let _running = Running(&turn);
        if deadline.is_some_and(|it| SystemTime::now() > it) {
            return Ok(Completion::ignored_with("not run: the deadline has passed"));
        }
        (case.body)()
    })
}

/// Connects the thread of a case with the queue.
struct Turn {
    case: usize,
    started: Receiver<()>,
    ended: Sender<usize>,
}

/// Reports the end of a case, even if the case panics.
struct Running<'a>(&'a Turn);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let Turn { case, ended, .. } = self.0;
        ended.send(*case).expect("the queue waits for every case");
    }
}

struct QueuedCase {
    name: String,
    suite: usize,
    start: Sender<()>,
    started_at: Option<Instant>,
}

struct Queue {
    cases: Vec<QueuedCase>,
    schedule: Schedule,
    limit: CaseLimit,
}

impl Queue {
    fn new(limit: CaseLimit) -> Queue {
        Queue {
            cases: Vec::new(),
            schedule: Schedule::default(),
            limit,
        }
    }

    /// Starts cases until all of them have ended.
    fn dispatch(mut self, ends: &Receiver<usize>) -> Timings {
        let mut timings = Timings::default();
        let mut adjusted_at = Instant::now();
        while !self.schedule.is_finished() {
            if adjusted_at.elapsed() >= ADJUST_INTERVAL {
                self.limit.adjust();
                adjusted_at = Instant::now();
            }
            while let Some(next) = self.schedule.start_next(self.limit.get()) {
                let case = &mut self.cases[next];
                case.started_at = Some(Instant::now());
                case.start.send(()).expect("the case waits for its turn");
            }
            match ends.recv_timeout(ADJUST_INTERVAL) {
                Ok(ended) => {
                    let case = &self.cases[ended];
                    self.schedule.finish(case.suite);
                    let started_at = case.started_at.expect("only a started case ends");
                    timings.add(&case.name, started_at.elapsed());
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        timings
    }
}
