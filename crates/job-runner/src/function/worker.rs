//! Talks to one worker process, and replaces it when it ends. Nothing that the process sends is trusted.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use ottla_job_rules::function::frames::{
    RESPONSE_BYTES_MAX, RecordOutcome, WorkerBatch, WorkerStart, decode_outcomes, shortened,
};
use ottla_job_rules::function::state::{PreviousState, StateChain, previous_format};
use ottla_platform::child::{ChildEnd, ChildPipes};
use ottla_protocol::extensions::job_definition::{FunctionDefinition, FunctionProgram};
use ottla_protocol::records::Record;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use crate::host::JobHost;

/// A record fails when it has ended this many workers that had run no other record.
const CRASHES_MAX: usize = 2;
/// How long records are sent one at a time before the outcomes so far are returned.
const SINGLY_TIME_MAX: Duration = Duration::from_secs(5);
/// A worker limits its own CPU time. This is for one that the operating system does not run.
const SILENCE_MAX: Duration = Duration::from_secs(60);
const EXIT_WAIT_MAX: Duration = Duration::from_secs(5);
const OUTPUT_PIECE_BYTES: usize = 32 << 10;
/// A program that prints without end is slowed down, instead of the broker.
const OUTPUT_PAUSE: Duration = Duration::from_millis(2);

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum WorkerError {
    /// The program does not compile or start.
    Invalid(String),
    /// Neither the program nor a record is the cause.
    Unavailable(String),
}

/// What the owner of a worker learns besides the outcomes of records.
pub trait WorkerEvents: Send + Sync {
    fn printed(&self, output: &[u8]);

    fn ended(&self, _: ChildEnd) {}
}

pub struct FunctionWorker {
    host: Arc<dyn JobHost>,
    name: String,
    start: WorkerStart,
    events: Arc<dyn WorkerEvents>,
    /// It is away during an exchange, so a canceled exchange ends the process.
    process: Option<WorkerProcess>,
}

struct WorkerProcess {
    input: Box<dyn AsyncWrite + Send + Unpin>,
    output: Box<dyn AsyncRead + Send + Unpin>,
    ended: BoxFuture<'static, ChildEnd>,
    printing: tokio::task::JoinHandle<()>,
    is_fresh: bool,
}

/// `module` is the code of a function that names a module.
pub fn worker_start(
    function: &FunctionDefinition,
    module: Option<Bytes>,
    memory_bytes: u64,
    record_cpu: Duration,
) -> WorkerStart {
    WorkerStart {
        is_module: module.is_some(),
        code: match &function.program {
            FunctionProgram::Jq(text) => text.clone().into(),
            FunctionProgram::Wasm(_) => module.unwrap_or_default(),
        },
        env: function.env.clone(),
        key_format: function.key_format,
        value_format: function.value_format,
        runs_on_tombstones: function.runs_on_tombstones,
        previous_format: previous_format(function),
        is_stored: false,
        key_objection: None,
        memory_bytes,
        record_cpu_ms: record_cpu.as_millis() as u64,
    }
}

impl fmt::Display for WorkerError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WorkerError::Invalid(reason) => write!(formatter, "the program is invalid: {reason}"),
            WorkerError::Unavailable(reason) => formatter.write_str(reason),
        }
    }
}

impl FunctionWorker {
    /// The process starts when it is first needed.
    pub fn new(
        host: Arc<dyn JobHost>,
        name: &str,
        start: WorkerStart,
        events: Arc<dyn WorkerEvents>,
    ) -> FunctionWorker {
        FunctionWorker {
            host,
            name: name.to_owned(),
            start,
            events,
            process: None,
        }
    }

    /// Starts the process unless it is running.
    ///
    /// # Errors
    /// See [`WorkerError`].
    pub async fn start(&mut self) -> Result<(), WorkerError> {
        self.process = Some(self.take_process().await?);
        Ok(())
    }

    /// Ends the process, and waits for the rest of what it has printed.
    pub async fn finish(mut self) {
        if let Some(WorkerProcess {
            input,
            printing,
            ended: _ended,
            ..
        }) = self.process.take()
        {
            drop(input);
            let _ = timeout(EXIT_WAIT_MAX, printing).await;
        }
    }

    /// Returns the outcomes of the first records, and at least one if there is a record. Only a stateful function has `previous`.
    ///
    /// # Errors
    /// See [`WorkerError`].
    pub async fn run(
        &mut self,
        source: (&str, i32),
        records: &[Record],
        previous: &[PreviousState],
    ) -> Result<Vec<RecordOutcome>, WorkerError> {
        if records.len() > 1
            && let Ok(outcomes) = self.attempt(source, records, previous).await?
        {
            return Ok(outcomes);
        }
        // The process does not say which record has ended it.
        let (mut outcomes, mut bytes, begun) = (Vec::new(), 0, Instant::now());
        let mut states = StateChain::default();
        for (at, record) in records.chunks(1).enumerate() {
            let given = previous
                .get(at)
                .map(|it| PreviousState::Given(states.resolve(it)));
            let outcome = self.run_one(source, record, given.as_slice()).await?;
            given
                .iter()
                .for_each(|it| states.push(it, &record[0], &outcome));
            bytes += outcome
                .iter()
                .flatten()
                .map(|it| it.size_bytes())
                .sum::<usize>();
            outcomes.push(outcome);
            if self.process.is_none()
                || bytes >= RESPONSE_BYTES_MAX
                || begun.elapsed() >= SINGLY_TIME_MAX
            {
                break;
            }
        }
        Ok(outcomes)
    }

    async fn run_one(
        &mut self,
        source: (&str, i32),
        record: &[Record],
        previous: &[PreviousState],
    ) -> Result<RecordOutcome, WorkerError> {
        let mut crashes = 0;
        loop {
            let is_fresh = self.process.as_ref().is_none_or(|it| it.is_fresh);
            match self.attempt(source, record, previous).await? {
                Ok(mut outcomes) => return Ok(outcomes.swap_remove(0)),
                Err(reason) if is_fresh && crashes + 1 == CRASHES_MAX => return Ok(Err(reason)),
                Err(_) => crashes += usize::from(is_fresh),
            }
        }
    }

    /// The inner error says how the program has ended the process.
    async fn attempt(
        &mut self,
        source: (&str, i32),
        records: &[Record],
        previous: &[PreviousState],
    ) -> Result<Result<Vec<RecordOutcome>, String>, WorkerError> {
        let mut process = self.take_process().await?;
        let response = self
            .exchange(&mut process, &WorkerBatch::frame(source, records, previous))
            .await?;
        let outcomes = response
            .and_then(|it| decode_outcomes(it, records.len()).ok_or_else(|| self.malformed()));
        self.process = outcomes.is_ok().then_some(WorkerProcess {
            is_fresh: false,
            ..process
        });
        Ok(outcomes)
    }

    async fn take_process(&mut self) -> Result<WorkerProcess, WorkerError> {
        if let Some(process) = self.process.take() {
            return Ok(process);
        }
        let started = self.host.start_worker(&self.name);
        let ChildPipes {
            input,
            output,
            errors,
            ended,
        } = started.map_err(|error| {
            WorkerError::Unavailable(format!("a worker process cannot start: {error}"))
        })?;
        let printing = tokio::spawn(forward_output(errors, Arc::clone(&self.events)));
        let mut process = WorkerProcess {
            input,
            output,
            ended,
            printing,
            is_fresh: true,
        };
        match self.exchange(&mut process, &self.start.frame()).await? {
            Ok(response) if response.is_empty() => Ok(process),
            Ok(reason) => Err(WorkerError::Invalid(shortened(&String::from_utf8_lossy(
                &reason,
            )))),
            Err(reason) => Err(WorkerError::Invalid(format!(
                "while it was starting, {reason}"
            ))),
        }
    }

    // It takes `&mut self` because a process cannot be shared between threads.
    async fn exchange(
        &mut self,
        process: &mut WorkerProcess,
        request: &[u8],
    ) -> Result<Result<Bytes, String>, WorkerError> {
        let exchanging = async {
            process.input.write_all(request).await?;
            process.input.flush().await?;
            let length = process.output.read_u32().await? as usize;
            let mut body = vec![
                0;
                if length <= RESPONSE_BYTES_MAX {
                    length
                } else {
                    return Ok(None);
                }
            ];
            process
                .output
                .read_exact(&mut body)
                .await
                .map(|_| Some(body))
        };
        let unavailable = |reason: &str| Err(WorkerError::Unavailable(reason.to_owned()));
        let end = match timeout(
            SILENCE_MAX + Duration::from_millis(self.start.record_cpu_ms) * 80,
            exchanging,
        )
        .await
        {
            Ok(Ok(Some(body))) => return Ok(Ok(body.into())),
            Ok(Ok(None)) => return Ok(Err(self.malformed())),
            Ok(Err(_)) => timeout(EXIT_WAIT_MAX, &mut process.ended)
                .await
                .unwrap_or(ChildEnd::Crashed),
            Err(_) => {
                return unavailable(
                    "the worker process does not respond: the machine may be overloaded",
                );
            }
        };
        self.events.ended(end);
        match end {
            ChildEnd::Killed => {
                unavailable("the worker process was killed: the machine may be out of memory")
            }
            ChildEnd::OutOfTime => Ok(Err(format!(
                "the program has exceeded its limit of CPU time (ottla.functions.record.cpu.ms is {})",
                self.start.record_cpu_ms
            ))),
            ChildEnd::Crashed => Ok(Err(format!(
                "the program has recursed too deeply or exceeded its limit of memory (ottla.functions.memory.bytes is {})",
                self.start.memory_bytes
            ))),
        }
    }

    fn malformed(&self) -> String {
        self.events.ended(ChildEnd::Crashed);
        "the worker process has sent a malformed response".to_owned()
    }
}

/// Ends with the process.
async fn forward_output(
    mut errors: Box<dyn AsyncRead + Send + Unpin>,
    events: Arc<dyn WorkerEvents>,
) {
    let mut piece = vec![0; OUTPUT_PIECE_BYTES];
    while let Ok(length @ 1..) = errors.read(&mut piece).await {
        events.printed(&piece[..length]);
        sleep(OUTPUT_PAUSE).await;
    }
}
