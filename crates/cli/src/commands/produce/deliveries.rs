//! The results of the records, in the order in which they were sent.

use std::collections::VecDeque;

use ottla_client::producer::{Delivery, ProducerError, RecordMetadata};
use serde_json::json;

use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

/// Deliveries held before the oldest ones are waited for.
const PENDING_MAX: usize = 100_000;

/// Pending deliveries, and the number of records that were delivered.
pub(super) struct PendingDeliveries {
    pending: VecDeque<Delivery>,
    delivered: u64,
    output: Option<Output>,
}

impl PendingDeliveries {
    /// Prints the partition and offset of each record if there is an `output`.
    pub(super) fn new(output: Option<Output>) -> Self {
        PendingDeliveries {
            pending: VecDeque::new(),
            delivered: 0,
            output,
        }
    }

    /// Adds a delivery. Waits for the oldest ones if there are too many.
    pub(super) async fn push(&mut self, delivery: Delivery) -> Result<(), CommandError> {
        self.pending.push_back(delivery);
        if self.pending.len() <= PENDING_MAX {
            return Ok(());
        }
        self.wait_until(PENDING_MAX / 2).await
    }

    /// Waits until at most `left` deliveries are pending.
    pub(super) async fn wait_until(&mut self, left: usize) -> Result<(), CommandError> {
        while self.pending.len() > left {
            let Some(delivery) = self.pending.pop_front() else {
                break;
            };
            match delivery.wait().await {
                Ok(delivered) => self.print(&delivered)?,
                Err(error) => return Err(self.failed(&error)),
            }
        }
        Ok(self.output.as_mut().map_or(Ok(()), Output::flush)?)
    }

    pub(super) fn delivered(&self) -> u64 {
        self.delivered
    }

    fn print(&mut self, delivered: &RecordMetadata) -> Result<(), CommandError> {
        self.delivered += 1;
        if let Some(output) = &mut self.output {
            output.json(&json!({
                "topic": delivered.partition.topic.as_ref(),
                "partition": delivered.partition.partition,
                "offset": delivered.offset,
                "timestamp": delivered.timestamp,
            }))?;
        }
        Ok(())
    }

    /// Results are reported in order: all records before this one were delivered.
    fn failed(&self, error: &ProducerError) -> CommandError {
        if error.to_string().contains("has no schema ID") {
            message!(
                "hint: the topic validates schemas; add --encode to encode JSON input with its schema"
            );
        }
        CommandError::Failed(format!(
            "record {}: {error}; delivered {} before it",
            self.delivered + 1,
            counted(self.delivered, "record")
        ))
    }
}
