//! Which processes this broker accepts as its peers, and what it has learned from their handshakes.
//!
//! Both sides of a connection make the same checks, so two brokers connect only if neither knows the other to be an old
//! copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::generation::{Generation, GenerationHistory};
use ottla_protocol::types::{BrokerEpoch, NodeId};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use uuid::Uuid;

use super::handshake::{BrokerIdentity, HandshakeDetails, HandshakeStatus};

/// The number of brokers whose addresses and rejections are remembered.
const NOTICES_MAX: usize = 1024;
/// How long a rejection is reported after it last happened. A rejected broker calls again every 500 ms.
const NOTICE_LIFETIME: Duration = Duration::from_secs(10);
/// How often the same rejection is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The latest start of a broker that the cluster has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RegisteredStart {
    pub directory: Uuid,
    /// The start count of that directory; 0 if starts were not counted yet.
    pub starts: u64,
    /// The incarnation of that start.
    pub incarnation: Uuid,
    /// The broker epoch of that start.
    pub epoch: BrokerEpoch,
    /// The latest generation of that directory, if it has one.
    pub generation: Option<Generation>,
}

impl RegisteredStart {
    /// Whether a broker runs on an older copy of the log directory.
    fn is_newer_than(&self, found: &BrokerIdentity, history: &GenerationHistory) -> bool {
        if self.directory != found.directory || self.incarnation == found.incarnation {
            return false;
        }
        let generation = self
            .generation
            .filter(|_| !PlantedBug::RejectedStartAdvances.is_active());
        (self.starts != 0 && self.starts >= found.starts)
            || generation.is_some_and(|known| !history.includes(known))
    }
}

/// What recent handshakes have shown about this broker and about its callers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerNotices {
    /// A peer has said that this broker's log directory was declared lost.
    pub is_revoked: bool,
    /// Why a peer takes this broker for a copy.
    pub own_rejection: Option<String>,
    /// Another cluster that expects a broker with this node ID at this address.
    pub calling_cluster: Option<Arc<str>>,
    /// The brokers whose copies have been rejected.
    pub rejected_copies: BTreeSet<NodeId>,
}

/// See the module documentation.
#[derive(Debug, Default)]
pub struct Admission {
    /// Lock order: nothing else is locked while it is held.
    state: Mutex<AdmissionState>,
    /// Changes with what is known of the peers.
    knowledge: watch::Sender<()>,
    noticed: Notify,
}

#[derive(Debug, Default)]
struct AdmissionState {
    own: HandshakeDetails,
    starts: BTreeMap<NodeId, RegisteredStart>,
    revoked: BTreeSet<Uuid>,
    /// The addresses of accepted callers, until they are taken.
    addresses: BTreeMap<NodeId, (String, u16)>,
    /// The log directory with which each broker has last called.
    directories: BTreeMap<NodeId, Uuid>,
    is_revoked: bool,
    own_rejection: Option<(String, Instant)>,
    calling_cluster: Option<(Arc<str>, Instant)>,
    rejections: BTreeMap<(NodeId, HandshakeStatus), RepeatedRejection>,
}

#[derive(Debug)]
struct RepeatedRejection {
    last_at: Instant,
    logged_at: Option<Instant>,
    unlogged: u64,
}

impl Admission {
    /// Sets the address that handshakes name for this broker.
    pub fn set_own_address(&self, host: &str, port: u16) {
        let own = &mut self.state.lock().own;
        (own.host, own.port) = (host.to_owned(), port);
    }

    /// Sets the generations that handshakes name for this broker. They must be on its disk.
    pub fn set_own_generations(&self, generations: GenerationHistory) {
        self.state.lock().own.generations = generations;
    }

    /// Sets the latest start of each broker that the cluster has seen.
    pub fn set_starts(&self, starts: BTreeMap<NodeId, RegisteredStart>) {
        self.state.lock().starts = starts;
        self.knowledge.send_replace(());
    }

    /// Rejects the brokers with these log directories from now on.
    pub fn revoke(&self, directories: impl IntoIterator<Item = Uuid>) {
        let mut state = self.state.lock();
        let count = state.revoked.len();
        state.revoked.extend(directories);
        if state.revoked.len() > count {
            self.knowledge.send_replace(());
        }
    }

    /// The addresses of the brokers that have called since the last call.
    pub fn take_addresses(&self) -> BTreeMap<NodeId, (String, u16)> {
        std::mem::take(&mut self.state.lock().addresses)
    }

    pub fn notices(&self) -> PeerNotices {
        fn recent<T: Clone>(notice: Option<&(T, Instant)>) -> Option<T> {
            let (value, _) = notice.filter(|(_, at)| at.elapsed() < NOTICE_LIFETIME)?;
            Some(value.clone())
        }
        let state = self.state.lock();
        let copies = state.rejections.iter().filter(|((_, status), rejection)| {
            status.rejects_copy() && rejection.last_at.elapsed() < NOTICE_LIFETIME
        });
        PeerNotices {
            is_revoked: state.is_revoked,
            own_rejection: recent(state.own_rejection.as_ref()),
            calling_cluster: recent(state.calling_cluster.as_ref()),
            rejected_copies: copies.map(|((node, _), _)| *node).collect(),
        }
    }

    /// Waits for an address or a notice that needs prompt action. Only one task may wait.
    pub async fn noticed(&self) {
        self.noticed.notified().await;
    }

    pub(super) fn own_details(&self) -> HandshakeDetails {
        HandshakeDetails {
            accepts_bundles: true,
            accepts_pieces: true,
            ..self.state.lock().own.clone()
        }
    }

    pub(super) fn latest_start(&self, node: NodeId) -> Option<RegisteredStart> {
        self.state.lock().starts.get(&node).copied()
    }

    /// Checks that a peer is recent enough, and that its log directory is neither revoked nor an old copy.
    pub(super) fn check(
        &self,
        peer: &BrokerIdentity,
        details: &HandshakeDetails,
    ) -> HandshakeStatus {
        let state = self.state.lock();
        let latest = state.starts.get(&peer.node);
        if !details.accepts_bundles {
            HandshakeStatus::TooOld
        } else if state.revoked.contains(&peer.directory) {
            HandshakeStatus::Revoked
        } else if latest.is_some_and(|it| it.is_newer_than(peer, &details.generations)) {
            HandshakeStatus::OlderDirectory
        } else {
            HandshakeStatus::Accepted
        }
    }

    /// Resolves when this broker learns that it should not have accepted a connected peer.
    pub(super) async fn until_rejected(&self, peer: &BrokerIdentity, details: &HandshakeDetails) {
        let mut knowledge = self.knowledge.subscribe();
        while self.check(peer, details) == HandshakeStatus::Accepted {
            // The sender lives as long as this call.
            let _ = knowledge.changed().await;
        }
    }

    /// The log directory of a running peer. The metadata has it only after the peer has registered.
    pub(crate) fn directory_of(&self, node: NodeId) -> Option<Uuid> {
        self.state.lock().directories.get(&node).copied()
    }

    pub(super) fn note_directory(&self, caller: &BrokerIdentity) {
        let directories = &mut self.state.lock().directories;
        if directories.len() < NOTICES_MAX || directories.contains_key(&caller.node) {
            directories.insert(caller.node, caller.directory);
        }
    }

    pub(super) fn note_address(&self, node: NodeId, details: &HandshakeDetails) {
        let addresses = &mut self.state.lock().addresses;
        if addresses.len() < NOTICES_MAX && !details.host.is_empty() {
            addresses.insert(node, (details.host.clone(), details.port));
            self.noticed.notify_one();
        }
    }

    pub(super) fn note_calling_cluster(&self, cluster_id: &Arc<str>) {
        self.state.lock().calling_cluster = Some((Arc::clone(cluster_id), Instant::now()));
        self.noticed.notify_one();
    }

    /// A peer has rejected this broker as a copy, for this reason.
    pub(super) fn note_own_rejection(&self, status: HandshakeStatus, reason: String) {
        let mut state = self.state.lock();
        state.is_revoked |= status == HandshakeStatus::Revoked;
        state.own_rejection = Some((reason, Instant::now()));
        self.noticed.notify_one();
    }

    /// Counts the rejection of a caller. If it is time for a log line, returns how many rejections that stands for.
    pub(super) fn count_rejection(&self, node: NodeId, status: HandshakeStatus) -> Option<u64> {
        let (rejections, now) = (&mut self.state.lock().rejections, Instant::now());
        if rejections.len() >= NOTICES_MAX {
            rejections.retain(|_, it| now - it.last_at < LOG_INTERVAL);
        }
        if rejections.len() >= NOTICES_MAX && !rejections.contains_key(&(node, status)) {
            return None;
        }
        let rejection = rejections.entry((node, status));
        let rejection = rejection.or_insert(RepeatedRejection {
            last_at: now,
            logged_at: None,
            unlogged: 0,
        });
        rejection.last_at = now;
        rejection.unlogged += 1;
        if rejection
            .logged_at
            .is_some_and(|at| now - at < LOG_INTERVAL)
        {
            return None;
        }
        rejection.logged_at = Some(now);
        Some(std::mem::take(&mut rejection.unlogged))
    }
}

impl HandshakeStatus {
    /// Whether the caller is a copy of a broker, or a broker that was given up.
    pub(super) fn rejects_copy(self) -> bool {
        matches!(
            self,
            HandshakeStatus::OlderDirectory
                | HandshakeStatus::Revoked
                | HandshakeStatus::AlreadyRunning
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The fifth start of broker 1 on directory 3.
    fn caller() -> BrokerIdentity {
        BrokerIdentity {
            cluster_id: "c".into(),
            node: NodeId(1),
            directory: Uuid::from_u128(3),
            starts: 5,
            incarnation: Uuid::from_u128(4),
        }
    }

    fn knowing(directory: u128, starts: u64, incarnation: u128, id: Option<u64>) -> Admission {
        let start = RegisteredStart {
            directory: Uuid::from_u128(directory),
            starts,
            incarnation: Uuid::from_u128(incarnation),
            epoch: BrokerEpoch(1),
            generation: id.map(|id| Generation { number: 1, id }),
        };
        let admission = Admission::default();
        admission.set_starts([(NodeId(1), start)].into());
        admission
    }

    #[test]
    fn a_directory_without_a_generation_is_checked_by_its_start_count() {
        let details = Admission::default().own_details();
        let check = |directory, starts, incarnation| {
            knowing(directory, starts, incarnation, None).check(&caller(), &details)
        };
        // It has restarted, is still running, or the latest start was on another directory.
        assert_eq!(check(3, 4, 9), HandshakeStatus::Accepted);
        assert_eq!(check(3, 5, 4), HandshakeStatus::Accepted);
        assert_eq!(check(8, 7, 9), HandshakeStatus::Accepted);
        // Starts were not counted.
        assert_eq!(check(3, 0, 9), HandshakeStatus::Accepted);
        assert_eq!(check(3, 5, 9), HandshakeStatus::OlderDirectory);
        assert_eq!(check(3, 6, 9), HandshakeStatus::OlderDirectory);
    }

    #[test]
    fn a_higher_start_count_does_not_make_a_copy_current() {
        let mut details = Admission::default().own_details();
        details.generations.propose(7);
        let check = |id| knowing(3, 4, 9, Some(id)).check(&caller(), &details);
        assert_eq!(check(7), HandshakeStatus::Accepted);
        assert_eq!(check(8), HandshakeStatus::OlderDirectory);
    }

    #[tokio::test]
    async fn a_connected_peer_is_rejected_when_its_directory_is_revoked() {
        let (admission, peer) = (knowing(3, 5, 4, None), caller());
        let details = admission.own_details();
        let rejected = admission.until_rejected(&peer, &details);
        tokio::pin!(rejected);
        assert!(futures::poll!(&mut rejected).is_pending());
        admission.revoke([peer.directory]);
        assert!(futures::poll!(&mut rejected).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn repeated_rejections_are_logged_once_a_minute_with_their_number() {
        let admission = Admission::default();
        let count = || admission.count_rejection(NodeId(1), HandshakeStatus::OlderDirectory);
        assert_eq!([count(), count(), count()], [Some(1), None, None]);
        assert_eq!(admission.notices().rejected_copies, [NodeId(1)].into());
        tokio::time::sleep(LOG_INTERVAL).await;
        assert_eq!(admission.notices(), PeerNotices::default());
        assert_eq!(count(), Some(3));
    }
}
