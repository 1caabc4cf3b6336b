//! The worker's side of the pipes. A program takes one record at a time, and a record is finished when it takes the next.

use std::io::{self, Read, Write};
use std::time::Duration;

use bytes::Bytes;
use ottla_job_rules::function::frames::{
    FunctionResult, ITEM_BYTES, RESPONSE_BYTES, RecordOutcome, WorkerBatch, check_results, frame,
    outcomes_frame, shortened,
};
use ottla_job_rules::function::state::StateChain;
use ottla_platform::child::{CpuLimit, Stopwatch};
use ottla_protocol::records::Record;

/// A slow program responds to a part of the batch, so that its results are not held back and others get their turn.
const BATCH_TIME_MAX: Duration = Duration::from_millis(200);
/// A record gets the configured CPU time for each piece of this size. A module in Go needs up to half a second to
/// parse and print that much JSON.
const CPU_PIECE_BYTES: usize = 16 << 10;
/// The broker stops waiting for a worker after 80 times the configured time.
const CPU_PIECES_MAX: usize = 64;

pub(crate) struct Channel {
    input: Box<dyn Read + Send>,
    output: Box<dyn Write + Send>,
    record_cpu: Duration,
    /// How many times `record_cpu` the limit `cpu` allows.
    cpu_pieces: u32,
    cpu: CpuLimit,
    is_ready: bool,
    pub(crate) batch: WorkerBatch,
    begun: Stopwatch,
    /// The last is that of the current record.
    outcomes: Vec<RecordOutcome>,
    states: StateChain,
    response_bytes: usize,
    record_bytes: usize,
}

/// Returns `None` at the end of the input.
pub(crate) fn read_frame(input: &mut dyn Read) -> io::Result<Option<Bytes>> {
    let mut length = [0; 4];
    match input.read_exact(&mut length) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        read => read?,
    }
    let length = u32::from_be_bytes(length);
    let mut body = Vec::with_capacity((length as usize).min(2 * RESPONSE_BYTES));
    input.take(length.into()).read_to_end(&mut body)?;
    Ok((body.len() == length as usize).then(|| body.into()))
}

impl Channel {
    pub(crate) fn new(
        input: Box<dyn Read + Send>,
        output: Box<dyn Write + Send>,
        record_cpu: Duration,
    ) -> Channel {
        Channel {
            input,
            output,
            record_cpu,
            cpu_pieces: 1,
            cpu: CpuLimit::new(record_cpu),
            is_ready: false,
            batch: WorkerBatch::default(),
            begun: Stopwatch::start(),
            outcomes: Vec::new(),
            states: StateChain::default(),
            response_bytes: 0,
            record_bytes: 0,
        }
    }

    /// Whether the program has asked for its first record.
    pub(crate) fn is_ready(&self) -> bool {
        self.is_ready
    }

    /// Tells the broker that the program cannot start.
    pub(crate) fn reject_program(&mut self, reason: &str) -> io::Result<()> {
        self.send(&frame(0, |to| to.extend(shortened(reason).bytes())))
    }

    /// Finishes the current record and waits for the next. Returns false at the end of the input.
    pub(crate) fn advance(&mut self) -> io::Result<bool> {
        self.cpu.restart();
        self.response_bytes += std::mem::take(&mut self.record_bytes);
        if let Some(at) = self.outcomes.len().checked_sub(1)
            && let Some(previous) = self.batch.previous.get(at)
        {
            self.states
                .push(previous, &self.batch.records[at], &self.outcomes[at]);
        }
        let is_complete = self.outcomes.len() == self.batch.records.len()
            || self.response_bytes >= RESPONSE_BYTES
            || self.begun.elapsed() >= BATCH_TIME_MAX;
        if is_complete {
            let response = if self.is_ready {
                outcomes_frame(&self.outcomes)
            } else {
                frame(0, |_| {})
            };
            (
                self.is_ready,
                self.batch,
                self.outcomes,
                self.response_bytes,
            ) = (true, WorkerBatch::default(), Vec::new(), 0);
            self.send(&response)?;
            let Some(body) = read_frame(&mut self.input)? else {
                return Ok(false);
            };
            let batch = WorkerBatch::decode(body).filter(|it| !it.records.is_empty());
            self.batch = batch.ok_or_else(|| io::Error::other("the batch is malformed"))?;
            (self.begun, self.states) = (Stopwatch::start(), StateChain::default());
            crate::log::begin_batch();
        }
        self.outcomes.push(Ok(Vec::new()));
        let state_bytes = self.previous().map_or(0, |it| it.len());
        let pieces = self.record().map_or(1, |it| cpu_pieces(it, state_bytes));
        if pieces != self.cpu_pieces {
            (self.cpu_pieces, self.cpu) = (pieces, CpuLimit::new(self.record_cpu * pieces));
        }
        self.cpu.restart();
        Ok(true)
    }

    /// Returns `None` before the first record.
    pub(crate) fn record(&self) -> Option<&Record> {
        self.batch.records.get(self.outcomes.len().checked_sub(1)?)
    }

    /// The state of the current record's key, if it has one.
    pub(crate) fn previous(&self) -> Option<Bytes> {
        self.states.resolve(
            self.batch
                .previous
                .get(self.outcomes.len().checked_sub(1)?)?,
        )
    }

    /// Adds a result to the current record.
    ///
    /// # Errors
    /// The record has too many results, or too large ones.
    pub(crate) fn emit(&mut self, result: FunctionResult) -> Result<(), String> {
        let Some(Ok(results)) = self.outcomes.last_mut() else {
            return Err("the program has written a record before it has read one".to_owned());
        };
        self.record_bytes += result.size_bytes();
        check_results(results.len() + 1, self.record_bytes)?;
        results.push(result);
        Ok(())
    }

    /// Discards the results of the current record, so that the program can try again.
    pub(crate) fn discard_results(&mut self) {
        self.replace_outcome(Ok(Vec::new()), 0);
    }

    pub(crate) fn fail(&mut self, reason: &str) {
        let reason = shortened(reason);
        let bytes = ITEM_BYTES + reason.len();
        self.replace_outcome(Err(reason), bytes);
    }

    fn replace_outcome(&mut self, outcome: RecordOutcome, bytes: usize) {
        if let Some(last) = self.outcomes.last_mut() {
            (*last, self.record_bytes) = (outcome, bytes);
        }
    }

    fn send(&mut self, frame: &[u8]) -> io::Result<()> {
        self.output.write_all(frame)?;
        self.output.flush()
    }
}

fn cpu_pieces(record: &Record, state_bytes: usize) -> u32 {
    let parts = [&record.key, &record.value].into_iter().flatten();
    let bytes = state_bytes + parts.map(Bytes::len).sum::<usize>();
    bytes.div_ceil(CPU_PIECE_BYTES).clamp(1, CPU_PIECES_MAX) as u32
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;

    use super::*;

    #[test]
    fn a_large_record_gets_more_cpu_time_up_to_a_limit() {
        for (key_bytes, value_bytes, expected) in [
            (0, 0, 1),
            (0, 16 << 10, 1),
            (1, 16 << 10, 2),
            (0, 1_000_000, 62),
            (0, 8 << 20, 64),
        ] {
            let record = Record {
                offset: Offset(0),
                timestamp: 0,
                key: Some(vec![0; key_bytes].into()),
                value: Some(vec![0; value_bytes].into()),
                headers: Vec::new(),
            };
            assert_eq!(cpu_pieces(&record, 0), expected);
        }
    }
}
