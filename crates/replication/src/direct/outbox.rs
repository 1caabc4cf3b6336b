//! The groups that have something to send directly to one other broker in one lane, and the task that sends it in bundles.
//!
//! An outbox holds groups and no frames, and each group at most twice. The frames are read from the log when a bundle is
//! made, so a slow follower costs no memory.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::NodeId;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use uuid::Uuid;

use super::bundle::BundleBuilder;
use super::leader::{QueuedGroup, SentGroup};
use super::rules::Urgency;
use crate::cluster::Cluster;
use crate::transport::{Channel, PeerConnection, PeerRequestKind, PeerResponseFuture};

/// A new commit index goes with the next bundle, or alone if there has been none for this long.
const COMMIT_DELAY: Duration = Duration::from_millis(5);
/// The same after a period with bundles, so that the timer rarely wakes a broker that has a steady load.
const BUSY_COMMIT_DELAY: Duration = Duration::from_millis(25);
/// One group with a stalled disk delays the response for all. After this time, openraft sends their requests one by one.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const BUNDLES_IN_FLIGHT_MAX: usize = 64;

/// The outboxes of a broker, by the other broker, the log directory that its groups know it by, and the lane.
#[derive(Default)]
pub(crate) struct Outboxes(Mutex<OutboxTasks>);

#[derive(Default)]
struct OutboxTasks {
    outboxes: BTreeMap<(NodeId, Uuid, Channel), Arc<Outbox>>,
    tasks: JoinSet<()>,
    is_stopped: bool,
}

pub(super) struct Outbox {
    pub(super) node: NodeId,
    directory: Uuid,
    channel: Channel,
    /// Lock order: nothing else is locked while it is held.
    queues: Mutex<Queues>,
    wake: Notify,
}

#[derive(Default)]
struct Queues {
    with_entries: VecDeque<QueuedGroup>,
    with_commit: VecDeque<QueuedGroup>,
    /// The task looks at the commit indexes by itself soon.
    has_timer: bool,
    /// The task has ended.
    is_closed: bool,
}

struct SentBundle {
    groups: Vec<SentGroup>,
    response: Option<PeerResponseFuture>,
    /// On the clock of the lease.
    sent_at: Duration,
    deadline: Instant,
}

impl Outboxes {
    /// Returns `None` if the broker is not connected.
    pub(super) fn of(
        &self,
        cluster: &Arc<Cluster>,
        node: NodeId,
        directory: Uuid,
        group: u64,
    ) -> Option<Arc<Outbox>> {
        let channel = cluster.endpoint().channel_of(group);
        connection(cluster, node, directory, channel)?;
        let all = &mut *self.0.lock();
        if all.is_stopped {
            return None;
        }
        let outbox = all
            .outboxes
            .entry((node, directory, channel))
            .or_insert_with(|| {
                let outbox = Arc::new(Outbox {
                    node,
                    directory,
                    channel,
                    queues: Mutex::default(),
                    wake: Notify::new(),
                });
                let sending = Arc::clone(&outbox).run(Arc::downgrade(cluster));
                all.tasks.spawn_on(sending, cluster.main_runtime());
                outbox
            });
        Some(Arc::clone(outbox))
    }

    /// How many groups wait to send entries or a commit index.
    pub(crate) fn queued(&self) -> usize {
        let outboxes = Vec::from_iter(self.0.lock().outboxes.values().cloned());
        let queued = |it: &Arc<Outbox>| {
            let queues = it.queues.lock();
            queues.with_entries.len() + queues.with_commit.len()
        };
        outboxes.iter().map(queued).sum()
    }

    pub(crate) fn stop(&self) {
        let stopped = OutboxTasks {
            is_stopped: true,
            ..OutboxTasks::default()
        };
        let all = std::mem::replace(&mut *self.0.lock(), stopped);
        for outbox in all.outboxes.values() {
            // A group refers to its outboxes, so neither would ever be freed.
            let closed = Queues {
                is_closed: true,
                ..Queues::default()
            };
            let queued = std::mem::replace(&mut *outbox.queues.lock(), closed);
            drop(queued);
        }
    }
}

fn connection(
    cluster: &Cluster,
    node: NodeId,
    directory: Uuid,
    channel: Channel,
) -> Option<Arc<PeerConnection>> {
    let link = cluster.endpoint().connection_to(node, directory, channel);
    link.filter(|it| it.remote().is_some())
}

impl Outbox {
    pub(super) fn push(&self, group: QueuedGroup, urgency: Urgency) {
        let mut queues = self.queues.lock();
        let must_wake = match urgency {
            _ if queues.is_closed => false,
            Urgency::Entries => {
                queues.with_entries.push_back(group);
                queues.with_entries.len() == 1
            }
            Urgency::Commit => {
                queues.with_commit.push_back(group);
                !std::mem::replace(&mut queues.has_timer, true)
            }
        };
        drop(queues);
        if must_wake {
            self.wake.notify_one();
        }
    }

    async fn run(self: Arc<Self>, cluster: Weak<Cluster>) {
        let (sent, in_flight) = mpsc::channel(BUNDLES_IN_FLIGHT_MAX);
        tokio::join!(self.send_all(&cluster, sent), self.receive_all(in_flight));
    }

    async fn send_all(&self, cluster: &Weak<Cluster>, sent: mpsc::Sender<SentBundle>) {
        let mut timer = std::pin::pin!(sleep(Duration::ZERO));
        let (mut is_timer_set, mut has_sent_since, mut delay) = (false, false, COMMIT_DELAY);
        loop {
            let (has_entries, wants_timer) = {
                let queues = self.queues.lock();
                (!queues.with_entries.is_empty(), queues.has_timer)
            };
            if wants_timer && !is_timer_set {
                timer.as_mut().reset(Instant::now() + delay);
                (is_timer_set, has_sent_since) = (true, false);
            }
            if !has_entries {
                tokio::select! {
                    biased;
                    () = self.wake.notified() => continue,
                    () = &mut timer, if is_timer_set => is_timer_set = false,
                }
                let mut queues = self.queues.lock();
                delay = if has_sent_since {
                    BUSY_COMMIT_DELAY
                } else {
                    COMMIT_DELAY
                };
                queues.has_timer = has_sent_since || !queues.with_commit.is_empty();
                if has_sent_since || queues.with_commit.is_empty() {
                    continue;
                }
            }
            let (Ok(place), Some(cluster)) = (sent.reserve().await, cluster.upgrade()) else {
                return;
            };
            if let Some(bundle) = self.send_bundle(cluster).await {
                place.send(bundle);
                has_sent_since = true;
            }
        }
    }

    async fn send_bundle(&self, cluster: Arc<Cluster>) -> Option<SentBundle> {
        let (mut bundle, mut groups) = (BundleBuilder::default(), Vec::new());
        while !bundle.is_full()
            && let Some(group) = self.pop()
        {
            groups.extend(group.add_to(&mut bundle, self));
        }
        groups.first()?;
        let link = connection(&cluster, self.node, self.directory, self.channel);
        let (sent_at, timeout) = (
            cluster.clock().boottime(),
            cluster.delays().at_least(RESPONSE_TIMEOUT),
        );
        drop(cluster);
        let response = match link {
            Some(link) => link
                .send(PeerRequestKind::AppendBundle, 0, bundle.finish())
                .await
                .ok(),
            None => None,
        };
        Some(SentBundle {
            groups,
            response,
            sent_at,
            deadline: Instant::now() + timeout,
        })
    }

    /// Commit indexes come first, because they are small and a steady load would otherwise leave no room for them.
    fn pop(&self) -> Option<QueuedGroup> {
        let queues = &mut *self.queues.lock();
        (queues.with_commit.pop_front()).or_else(|| queues.with_entries.pop_front())
    }

    async fn receive_all(&self, mut in_flight: mpsc::Receiver<SentBundle>) {
        while let Some(bundle) = in_flight.recv().await {
            let response = match bundle.response {
                Some(response) => timeout_at(bundle.deadline, response).await.ok(),
                None => None,
            };
            let results = response
                .and_then(Result::ok)
                .filter(|it| it.len() == bundle.groups.len());
            for (position, sent) in bundle.groups.into_iter().enumerate() {
                if results.as_ref().is_some_and(|it| {
                    it[position] == 1 || PlantedBug::DeclinedRequestCounts.is_active()
                }) {
                    sent.succeed(self.node, bundle.sent_at);
                } else {
                    sent.group.fail();
                }
            }
        }
    }
}
