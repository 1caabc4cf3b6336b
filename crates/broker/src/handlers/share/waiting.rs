//! A share fetch goes over the partitions of its session until it has enough or its time is up. What it has
//! acquired meanwhile stays locked, and is in its response.

use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::partitions::PartitionId;
use ottla_broker_state::share::{FetchBudget, FetchedRecords, ReadInterruption, ShareSessionView};
use ottla_group_coordinator::operations::GroupRejection;
use ottla_platform::work::blocking;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::ShareFetchRequest;
use ottla_replication::PartitionWaiter;
use ottla_share::partition::AcquireMode;
use tokio::time::Instant;

use super::session::{PartitionResult, check_partition};

/// The part of a lock's duration that a fetch may use up while it waits for more.
const LOCK_SHARE_OF_WAITING: u64 = 10;

pub(super) struct PendingShareFetch {
    broker: Arc<BrokerContext>,
    group_id: Arc<str>,
    partitions: Vec<(PartitionId, PartitionResult<FetchedRecords>)>,
    budget: FetchBudget,
    bytes_min: usize,
    /// From the second pass on.
    waiter: Option<Arc<PartitionWaiter>>,
    /// A result has to be returned at once.
    is_urgent: bool,
}

impl PendingShareFetch {
    pub(super) fn new(
        call: RequestContext<'_>,
        request: &ShareFetchRequest,
        group_id: Arc<str>,
        session: ShareSessionView,
        mode: AcquireMode,
    ) -> Self {
        let image = call.metadata_image();
        let partitions = session.partitions.iter().map(|partition| {
            let checked = check_partition(call, &image, partition.id).map_err(GroupRejection::from);
            let begin =
                |()| FetchedRecords::new(Arc::clone(partition), Arc::clone(&session.holder), mode);
            (partition.id, checked.map(begin))
        });
        let mut partitions: Vec<_> = partitions.collect();
        // Each has its turn to be first.
        let first =
            usize::try_from(request.share_session_epoch).unwrap_or(0) % partitions.len().max(1);
        partitions.rotate_left(first);
        let allowed = call.fetch_bytes_max();
        let bytes = usize::try_from(request.max_bytes).unwrap_or(0).min(allowed);
        Self {
            broker: Arc::clone(call.broker),
            group_id,
            is_urgent: partitions.iter().all(|(_, it)| it.is_err()),
            partitions,
            budget: FetchBudget {
                records: request.max_records.into(),
                bytes,
                bytes_taken: 0,
            },
            bytes_min: usize::try_from(request.min_bytes).unwrap_or(0).min(bytes),
            waiter: None,
        }
    }

    pub(super) async fn finish(
        mut self,
        mut deadline: Instant,
        lock_ms: i32,
    ) -> Vec<(PartitionId, PartitionResult<FetchedRecords>)> {
        loop {
            self = match self.pass().await {
                Some(fetch) => fetch,
                None => return Vec::new(),
            };
            let taken = self.budget.bytes_taken;
            if self.is_urgent || taken > 0 && (taken >= self.bytes_min || self.budget.is_spent()) {
                return self.partitions;
            }
            if taken > 0 {
                let share_ms = u64::from(lock_ms.unsigned_abs()) / LOCK_SHARE_OF_WAITING;
                deadline = deadline.min(Instant::now() + Duration::from_millis(share_ms));
            }
            // The pass that registers the waiter comes before the first wait.
            let Some(waiter) = &self.waiter else {
                self.waiter = Some(PartitionWaiter::new());
                continue;
            };
            let mut has_waited = false;
            let is_woken = || std::mem::replace(&mut has_waited, true);
            if Instant::now() >= deadline
                || !self
                    .broker
                    .fetches
                    .purgatory
                    .wait(waiter, deadline, is_woken)
                    .await
            {
                return self.partitions;
            }
        }
    }

    /// `None` if the runtime is shutting down.
    async fn pass(mut self) -> Option<Self> {
        for index in 0..self.partitions.len() {
            let (mut may_block, mut has_renewed) = (false, false);
            while !(self.budget.is_spent() && self.budget.bytes_taken > 0) {
                let result;
                (result, self) = if may_block {
                    blocking(move || (self.acquire(index, true), self))
                        .await
                        .ok()?
                } else {
                    (self.acquire(index, false), self)
                };
                let rejection = match result {
                    Ok(()) => break,
                    Err(ReadInterruption::WouldBlock) => {
                        may_block = true;
                        continue;
                    }
                    Err(ReadInterruption::NeedsLease(log)) => {
                        if !std::mem::replace(&mut has_renewed, true)
                            && log.confirm_leadership().await
                        {
                            continue;
                        }
                        ErrorCode::NotLeaderOrFollower.into()
                    }
                    Err(ReadInterruption::Failed(error, failure)) => GroupRejection {
                        error,
                        message: failure.map(|it| it.message()),
                    },
                };
                self.fail(index, rejection);
                break;
            }
        }
        Some(self)
    }

    fn acquire(&mut self, index: usize, may_block: bool) -> Result<(), ReadInterruption> {
        let Ok(fetched) = &mut self.partitions[index].1 else {
            return Ok(());
        };
        let group = (&self.broker, &*self.group_id);
        fetched.acquire(group, &mut self.budget, self.waiter.as_ref(), may_block)?;
        self.is_urgent |= fetched.is_complete() && !fetched.is_empty();
        Ok(())
    }

    /// What was acquired before a failed read is delivered. After other errors its locks are gone.
    fn fail(&mut self, index: usize, rejection: GroupRejection) {
        self.is_urgent = true;
        let result = &mut self.partitions[index].1;
        if rejection.error != ErrorCode::KafkaStorageError
            || result.as_ref().is_ok_and(FetchedRecords::is_empty)
        {
            *result = Err(rejection);
        }
    }
}
