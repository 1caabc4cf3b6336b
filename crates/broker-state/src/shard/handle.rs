//! How requests reach a state machine: a request is queued in the call itself, so that requests of one connection keep
//! their order; its reply comes when its effect is committed.

use std::future::Future;
use std::sync::{Arc, OnceLock};

use ottla_protocol::LeaderEpoch;
use ottla_replication::{Moment, Partition};
use tokio::sync::{mpsc, oneshot};

use super::machine::LoggedStateMachine;

/// Where the reply goes. Dropping it reports that nothing was decided.
pub(super) type ReplySender<M> = oneshot::Sender<<M as ottla_statemachine::StateMachine>::Reply>;

/// A request, and where its reply goes.
pub(super) struct ShardRequest<M: LoggedStateMachine> {
    pub(super) input: M::Input,
    /// The epoch in which this broker led when the request was made, and when that was. It must not be processed in another
    /// epoch: the requester may have turned to another leader in between, and sent more requests after that.
    pub(super) made: Option<(LeaderEpoch, Moment)>,
    pub(super) reply_to: ReplySender<M>,
}

/// Sends requests to one state machine. Cheap to clone.
pub struct ShardHandle<M: LoggedStateMachine> {
    queue: mpsc::Sender<ShardRequest<M>>,
    partition: Arc<OnceLock<Partition>>,
}

/// The receiving end, for the task that owns the machine.
pub struct ShardRequestQueue<M: LoggedStateMachine> {
    queue: mpsc::Receiver<ShardRequest<M>>,
    partition: Arc<OnceLock<Partition>>,
}

/// Not decided: the queue is full, or the machine does not lead (any more). The requester has to retry, perhaps on
/// another broker.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ShardUnavailable;

/// A queue of at most this many requests, and its two ends.
pub fn request_queue<M: LoggedStateMachine>(
    queued_max: usize,
) -> (ShardHandle<M>, ShardRequestQueue<M>) {
    let (sender, receiver) = mpsc::channel(queued_max);
    let partition = Arc::default();
    let handle = ShardHandle {
        queue: sender,
        partition: Arc::clone(&partition),
    };
    let requests = ShardRequestQueue {
        queue: receiver,
        partition,
    };
    (handle, requests)
}

impl<M: LoggedStateMachine> ShardHandle<M> {
    /// Queues a request now; the future only waits.
    pub fn submit(
        &self,
        input: M::Input,
    ) -> impl Future<Output = Result<M::Reply, ShardUnavailable>> + Send + use<M> {
        let (requester, reply) = oneshot::channel();
        let partition = self.partition.get();
        let queued = self.queue.try_send(ShardRequest {
            input,
            made: partition.and_then(|it| Some((it.leading_epoch()?, it.now()))),
            reply_to: requester,
        });
        let queued = queued.map_err(|_full_or_ended| ShardUnavailable);
        async move {
            queued?;
            reply.await.map_err(|_discarded| ShardUnavailable)
        }
    }
}

impl<M: LoggedStateMachine> ShardRequestQueue<M> {
    /// The queue, now that the partition of the machine's log is known.
    pub(super) fn bind(self, partition: &Partition) -> mpsc::Receiver<ShardRequest<M>> {
        // The two ends are created together, and this one is consumed here.
        let _ = self.partition.set(partition.clone());
        self.queue
    }
}

impl<M: LoggedStateMachine> Clone for ShardHandle<M> {
    fn clone(&self) -> Self {
        ShardHandle {
            queue: self.queue.clone(),
            partition: Arc::clone(&self.partition),
        }
    }
}
