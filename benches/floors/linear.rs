//! How much longer five times as much work takes, if it keeps all cores busy and has no fixed part.
//!
//! A failover is such work. The spread of this ratio shows how precisely the machine can compare the failovers of 5,000 and 1,000
//! partitions.

use std::hint::black_box;
use std::thread;
use std::time::{Duration, Instant};

/// About as long as the failover of 1,000 partitions.
const SHORT_WORK: Duration = Duration::from_millis(400);
const FACTOR: u64 = 5;
/// A cluster is idle before its failover, too.
const IDLE: Duration = Duration::from_secs(3);

pub(crate) fn measure() -> (String, f64) {
    let (began, mut units) = (Instant::now(), 0);
    while began.elapsed() < SHORT_WORK {
        work(1);
        units += 1;
    }
    let [short, long] = [units, FACTOR * units].map(seconds_on_all_cores);
    (
        format!("{FACTOR} times the work on all cores, times as long"),
        long / short,
    )
}

fn seconds_on_all_cores(units: u64) -> f64 {
    thread::sleep(IDLE);
    let began = Instant::now();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| work(units));
        }
    });
    began.elapsed().as_secs_f64()
}

fn work(units: u64) {
    (0..units * 10_000).fold(1_u64, |state, it| black_box(state.rotate_left(7) ^ it));
}
