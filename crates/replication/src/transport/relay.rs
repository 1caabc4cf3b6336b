//! Connections through a third broker, the *relay*, for as long as two brokers cannot connect directly.
//!
//! The caller connects to the relay as usual, but names its real target in the handshake. The relay connects to that target
//! and copies bytes in both directions. The caller then starts over on the same socket, so TLS and the handshake are end to
//! end. A relay only connects to its own peers, and only directly, so no connection has more than one.
//!
//! Any two brokers that each reach a majority of the cluster have a relay. For the rest of the program, a single broken link
//! is therefore a short interruption.

use std::io;
use std::pin::pin;
use std::time::Duration;

use ottla_platform::net::{Socket, connect};
use ottla_platform::planted::PlantedBug;
use ottla_protocol::types::NodeId;
use tokio::io::{BufReader, copy_buf, split};
use tokio::time::{sleep, timeout};

use super::connect_error::PeerConnectError;
use super::dial::{ConnectionTarget, OpenConnection};
use super::endpoint::Endpoint;
use super::handshake::Channel;
use super::limits::{HANDSHAKE_TIMEOUT, READ_BUFFER_BYTES};

/// A connection leaves its relay after this many direct attempts in a row have succeeded, so that a flapping link is not used.
const STEADY_ATTEMPTS: u32 = 5;
const ATTEMPT_INTERVAL: Duration = Duration::from_secs(2);

impl ConnectionTarget {
    /// Connects directly, or through a relay if that fails or takes longer than the peer's timeout.
    pub(super) async fn connect(&self) -> Result<OpenConnection, PeerConnectError> {
        let relayed = async {
            loop {
                sleep(self.delays.timeout_of(self.to)).await;
                if let Some(connection) = self.connect_through_relay().await {
                    return connection;
                }
            }
        };
        let direct = tokio::select! {
            biased;
            direct = Box::pin(self.connect_through(None)) => direct,
            connection = relayed => return Ok(connection),
        };
        match direct {
            Ok(connection) => Ok(connection),
            Err(error) => self.connect_through_relay().await.ok_or(error),
        }
    }

    async fn connect_through_relay(&self) -> Option<OpenConnection> {
        let relay = self.endpoint.upgrade()?.relay_to(self.to, self.channel)?;
        Box::pin(self.connect_through(Some(&relay))).await.ok()
    }

    /// Returns a direct connection once the link has worked for a while.
    pub(super) async fn wait_for_steady_link(&self) -> OpenConnection {
        let mut successes = 0;
        loop {
            sleep(ATTEMPT_INTERVAL).await;
            let connection = Box::pin(self.connect_through(None)).await.ok();
            successes = connection.as_ref().map_or(0, |_| successes + 1);
            if let Some(connection) = connection.filter(|_| successes == STEADY_ATTEMPTS) {
                return connection;
            }
        }
    }
}

impl Endpoint {
    /// Records which brokers a peer can be a relay to.
    pub(crate) fn set_relay_targets(&self, relay: NodeId, targets: Vec<NodeId>) {
        self.relay_targets.lock().insert(relay, targets);
    }

    /// Whether all connections to a peer are open, and have no relay.
    pub(crate) fn reaches_directly(&self, node: NodeId) -> bool {
        self.channels().all(|channel| {
            let remote = self.connection(node, channel).and_then(|it| it.remote());
            remote.is_some_and(|it| it.relay.is_none())
        })
    }

    /// Whether a peer's host can be reached, and says that the peer is not running.
    pub(crate) fn is_refused_by(&self, node: NodeId) -> bool {
        self.refusals.lock().get(&node) == Some(&true)
    }

    fn can_relay(&self, relay: NodeId, target: NodeId) -> bool {
        let has_target = |targets: &Vec<NodeId>| targets.contains(&target);
        let reaches_target = self
            .relay_targets
            .lock()
            .get(&relay)
            .is_some_and(has_target);
        reaches_target && self.reaches_directly(relay)
    }

    /// Closes a data connection to a peer if one of its relay's links is broken. Heartbeats may take another way.
    pub(crate) fn check_relay(&self, node: NodeId) {
        for channel in self.data_channels() {
            if let Some(data) = self.connection(node, channel)
                && let Some(relay) = data.remote().and_then(|it| it.relay)
                && !self.can_relay(relay, node)
            {
                data.reset();
            }
        }
    }

    /// One of the peers that reach this broker and `target`. It is chosen at random, because any of them may fail.
    fn relay_to(&self, target: NodeId, channel: Channel) -> Option<ConnectionTarget> {
        let mut relays = self.peers();
        relays.retain(|node, _| self.can_relay(*node, target));
        let count = relays.len() as u64;
        if count == 0 || PlantedBug::NoRelay.is_active() {
            return None;
        }
        let chosen = usize::try_from(self.random.lock().below(count)).ok()?;
        Some(ConnectionTarget {
            relay_to: Some(target),
            ..self.target(relays.values().nth(chosen)?, channel)
        })
    }

    /// Acts as the relay between a caller and `target`, until one of them closes its connection.
    pub(super) async fn relay(&self, caller: Socket, target: NodeId) -> io::Result<()> {
        let peer = self.peers().remove(&target);
        let peer = peer.ok_or_else(|| io::Error::other("the target of a relay is not known"))?;
        let time_limit = self.options.delays.at_least(HANDSHAKE_TIMEOUT);
        let target = timeout(time_limit, connect(&peer.host, peer.port)).await??;
        let (from_caller, mut to_caller) = split(caller);
        let (from_target, mut to_target) = split(target);
        let mut requests = pin!(BufReader::with_capacity(READ_BUFFER_BYTES, from_caller));
        let mut responses = pin!(BufReader::with_capacity(READ_BUFFER_BYTES, from_target));
        tokio::select! {
            copied = copy_buf(&mut requests, &mut to_target) => copied.map(drop),
            copied = copy_buf(&mut responses, &mut to_caller) => copied.map(drop),
        }
    }
}
