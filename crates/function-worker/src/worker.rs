//! The life of the process.

use std::io::{self, BufWriter};
use std::time::Duration;

use ottla_job_rules::function::frames::WorkerStart;
use ottla_platform::child::{CpuLimit, confine};
use ottla_platform::seed;

use crate::channel::{Channel, read_frame};
use crate::{jq, wasm};

/// Compiling and starting a program may take as much CPU time as this many records.
const START_RECORDS: u32 = 10;
/// The interpreters are much slower in the unoptimized build, where ordinary records would otherwise exceed the limit.
const CPU_LIMIT_FACTOR: u32 = if cfg!(debug_assertions) { 10 } else { 1 };

/// Returns when the standard input ends, or after it has reported that the program is invalid.
///
/// # Errors
/// The process cannot be confined, or its standard streams are not those of a broker.
pub fn run() -> io::Result<()> {
    let start = read_frame(&mut io::stdin())?.and_then(WorkerStart::decode);
    let start = start.ok_or_else(|| io::Error::other("only a broker can run this command"))?;
    // A statically linked program opens its source of random numbers at the first use, which a confined process cannot do.
    seed::secret_bytes::<1>();
    confine(start.memory_bytes)?;
    let record_cpu = Duration::from_millis(start.record_cpu_ms) * CPU_LIMIT_FACTOR;
    CpuLimit::new(record_cpu * START_RECORDS).restart();
    let channel = Channel::new(
        Box::new(io::stdin()),
        Box::new(BufWriter::new(io::stdout())),
        record_cpu,
    );
    if start.is_module {
        wasm::run(&start, channel)
    } else {
        jq::run(&start, channel)
    }
}
