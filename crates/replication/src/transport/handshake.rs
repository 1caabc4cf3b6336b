//! The handshake: the first frame in each direction.
//!
//! Both are frames of [`ottla_protocol::frame`], big-endian:
//!
//! | bytes | request | | bytes | response |
//! |---|---|---|---|---|
//! | 8 | `OTTLAPR2` | | 8 | `OTTLAPR2` |
//! | 1 | channel: 0 data, 1 control, 2 client | | 1 | 0 accepted; else the reason, see [`HandshakeStatus`] |
//! | 4 | expected node id of the receiver | | 4 | node id |
//! | 4 | node id | | 16 | id of its log directory |
//! | 16 | id of its log directory | | 8 | start count of that directory, including this start |
//! | 8 | start count of that directory | | 16 | incarnation: differs at each start of the process |
//! | 16 | incarnation | | rest | cluster id, UTF-8 |
//! | rest | cluster id, UTF-8 | | | |
//!
//! If the response says that the caller has reached the right broker, each side then sends one more frame, in the same order:
//! its [`HandshakeDetails`] as JSON. The status in the second one is final.
//!
//! A broker of a release before 0.3.0 is rejected. It either has an incarnation that is not a UUID of version 8, and sends no
//! details, or its details lack `accepts_bundles`.

use std::io;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::frame::SIZE_BYTES;
use ottla_protocol::generation::GenerationHistory;
use ottla_protocol::types::NodeId;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use uuid::{Builder, Uuid, Version};

const MAGIC: [u8; 8] = *b"OTTLAPR2";

/// Why a broker of a release before 0.3.0 is rejected, and what to do.
pub(super) const TOO_OLD: &str = "the other broker runs a release before 0.3.0. Upgrade all brokers to 0.3.0 first, or stop all \
     brokers and upgrade them together";

/// The identity of a running broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerIdentity {
    pub cluster_id: Arc<str>,
    pub node: NodeId,
    /// Its log directory; a different one under the same node id is an emptied or swapped disk.
    pub directory: Uuid,
    /// How often a broker was started on this log directory, including this start.
    pub starts: u64,
    /// Differs at each start of the process.
    pub incarnation: Uuid,
}

impl BrokerIdentity {
    /// A new incarnation. Its version tells peers that [`HandshakeDetails`] follow.
    pub fn new_incarnation(random: [u8; 16]) -> Uuid {
        Builder::from_custom_bytes(random).into_uuid()
    }

    pub(super) fn sends_details(&self) -> bool {
        self.incarnation.get_version() == Some(Version::Custom)
    }
}

/// The second frame of each side. The names of the fields are part of the protocol.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct HandshakeDetails {
    /// The receiver's decision about the caller.
    pub(super) status: HandshakeStatus,
    /// The advertised address of the sender's inter-broker listener.
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) generations: GenerationHistory,
    /// The sender understands [`PeerRequestKind::AppendBundle`](super::PeerRequestKind::AppendBundle).
    pub(super) accepts_bundles: bool,
    /// The sender understands [`PeerRequestKind::Piece`](super::PeerRequestKind::Piece).
    pub(super) accepts_pieces: bool,
    /// The largest body of a request that the sender accepts. Release 0.3.0 does not tell.
    pub(super) frame_bytes_max: Option<usize>,
    /// The caller wants the receiver as its [relay](super::relay) to this broker.
    pub(super) relay_to: Option<NodeId>,
}

impl HandshakeDetails {
    pub(super) fn encode(&self) -> Bytes {
        sized(&serde_json::to_vec(self).expect("texts and numbers can be written"))
    }

    pub(super) fn decode(from: &[u8]) -> Option<HandshakeDetails> {
        serde_json::from_slice(from).ok()
    }
}

/// The peer of an established connection, as it identified itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RemoteBroker {
    pub node: NodeId,
    pub directory: Uuid,
    pub incarnation: Uuid,
    /// The broker that an outgoing connection passes through, if it is not direct.
    pub relay: Option<NodeId>,
    pub(super) accepts_pieces: bool,
    pub(super) frame_bytes_max: Option<usize>,
}

/// The purpose of a connection. Large frames on one channel do not delay the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Channel {
    /// The entries of the groups in this lane. The receiver does not learn the lane.
    Data(usize),
    /// Snapshots, and the entries for replicas that are far behind. The receiver takes it for a data connection.
    Bulk,
    /// Votes, heartbeats, and requests about metadata.
    Control,
    /// The Kafka requests of one client that the other broker acts for.
    Client,
}

/// The result of the handshake, as sent by the broker that accepted the connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum HandshakeStatus {
    #[default]
    Accepted,
    OtherCluster,
    OtherNode,
    SameNode,
    OtherDirectory,
    OlderDirectory,
    /// The receiver has an empty log directory, and wants the caller's address.
    NoCluster,
    /// An operator has declared the caller's log directory lost.
    Revoked,
    /// Another process with the caller's node ID and log directory is responding to heartbeats.
    AlreadyRunning,
    /// The caller does not know this status, and reports that the receiver may run an incompatible version.
    TooOld,
}

impl HandshakeStatus {
    /// Those that the first response can have.
    const ALL: [HandshakeStatus; 5] = [
        HandshakeStatus::Accepted,
        HandshakeStatus::OtherCluster,
        HandshakeStatus::OtherNode,
        HandshakeStatus::SameNode,
        HandshakeStatus::NoCluster,
    ];
}

/// Sent by the broker that opens the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HandshakeRequest {
    pub(super) channel: Channel,
    pub(super) to: NodeId,
    pub(super) from: BrokerIdentity,
}

/// Sent by the broker that accepts the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HandshakeResponse {
    pub(super) status: HandshakeStatus,
    pub(super) from: BrokerIdentity,
}

impl RemoteBroker {
    pub(super) fn new(identity: &BrokerIdentity, details: &HandshakeDetails) -> RemoteBroker {
        RemoteBroker {
            node: identity.node,
            directory: identity.directory,
            incarnation: identity.incarnation,
            relay: None,
            accepts_pieces: details.accepts_pieces,
            frame_bytes_max: details.frame_bytes_max,
        }
    }
}

impl HandshakeRequest {
    pub(super) fn encode(&self) -> Bytes {
        let mut body = BytesMut::new();
        body.put_slice(&MAGIC);
        body.put_u8(match self.channel {
            Channel::Data(_) | Channel::Bulk => 0,
            Channel::Control => 1,
            Channel::Client => 2,
        });
        body.put_i32(self.to.0);
        put_identity(&mut body, &self.from);
        sized(&body)
    }

    /// `None` if it is no handshake of this version.
    pub(super) fn decode(mut from: &[u8]) -> Option<HandshakeRequest> {
        check_magic(&mut from)?;
        let channel = match from.try_get_u8().ok()? {
            0 => Channel::Data(0),
            1 => Channel::Control,
            2 => Channel::Client,
            _ => return None,
        };
        let to = NodeId(from.try_get_i32().ok()?);
        let from = get_identity(from)?;
        Some(HandshakeRequest { channel, to, from })
    }

    /// Checks that the caller has reached the broker that it wants.
    pub(super) fn check_receiver(&self, me: &BrokerIdentity) -> HandshakeStatus {
        if self.from.cluster_id != me.cluster_id {
            HandshakeStatus::OtherCluster
        } else if self.to != me.node {
            HandshakeStatus::OtherNode
        } else if self.from.node == me.node {
            HandshakeStatus::SameNode
        } else if !self.from.sends_details() {
            HandshakeStatus::TooOld
        } else {
            HandshakeStatus::Accepted
        }
    }
}

impl HandshakeResponse {
    pub(super) fn encode(&self) -> Bytes {
        let mut body = BytesMut::new();
        body.put_slice(&MAGIC);
        body.put_u8(self.status as u8);
        put_identity(&mut body, &self.from);
        sized(&body)
    }

    /// `None` if it is no handshake of this version.
    pub(super) fn decode(mut from: &[u8]) -> Option<HandshakeResponse> {
        check_magic(&mut from)?;
        let code = from.try_get_u8().ok()?;
        let verdict = HandshakeStatus::ALL
            .into_iter()
            .find(|verdict| *verdict as u8 == code)?;
        let from = get_identity(from)?;
        Some(HandshakeResponse {
            status: verdict,
            from,
        })
    }
}

pub(super) async fn send(to: &mut (impl AsyncWrite + Unpin), frame: &[u8]) -> io::Result<()> {
    to.write_all(frame).await?;
    to.flush().await
}

pub(super) fn sized(body: &[u8]) -> Bytes {
    let mut frame = BytesMut::with_capacity(SIZE_BYTES + body.len());
    frame.put_i32(i32::try_from(body.len()).expect("these frames are short"));
    frame.put_slice(body);
    frame.freeze()
}

fn check_magic(from: &mut &[u8]) -> Option<()> {
    *from = from.strip_prefix(&MAGIC)?;
    Some(())
}

fn put_identity(to: &mut BytesMut, identity: &BrokerIdentity) {
    to.put_i32(identity.node.0);
    to.put_u128(identity.directory.as_u128());
    to.put_u64(identity.starts);
    to.put_u128(identity.incarnation.as_u128());
    to.put_slice(identity.cluster_id.as_bytes());
}

fn get_identity(mut from: &[u8]) -> Option<BrokerIdentity> {
    Some(BrokerIdentity {
        node: NodeId(from.try_get_i32().ok()?),
        directory: Uuid::from_u128(from.try_get_u128().ok()?),
        starts: from.try_get_u64().ok()?,
        incarnation: Uuid::from_u128(from.try_get_u128().ok()?),
        cluster_id: std::str::from_utf8(from).ok()?.into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity(cluster: &str, node: i32) -> BrokerIdentity {
        BrokerIdentity {
            cluster_id: cluster.into(),
            node: NodeId(node),
            directory: Uuid::from_u128(3),
            starts: 5,
            incarnation: BrokerIdentity::new_incarnation([4; 16]),
        }
    }

    #[test]
    fn handshakes_round_trip_and_truncated_ones_are_rejected() {
        let hello = HandshakeRequest {
            channel: Channel::Control,
            to: NodeId(2),
            from: identity("kraft", 1),
        };
        let bytes = hello.encode();
        assert_eq!(HandshakeRequest::decode(&bytes[SIZE_BYTES..]), Some(hello));
        let welcome = HandshakeResponse {
            status: HandshakeStatus::SameNode,
            from: identity("kraft", 1),
        };
        let response = welcome.encode();
        assert_eq!(
            HandshakeResponse::decode(&response[SIZE_BYTES..]),
            Some(welcome)
        );
        for cut in 0..response.len() - SIZE_BYTES - 5 {
            assert_eq!(
                HandshakeResponse::decode(&response[SIZE_BYTES..SIZE_BYTES + cut]),
                None
            );
        }
    }

    #[test]
    fn only_the_expected_broker_of_the_same_cluster_is_accepted() {
        let me = identity("ours", 2);
        let judge = |cluster, from, to| {
            let from = identity(cluster, from);
            let channel = Channel::Data(0);
            let to = NodeId(to);
            HandshakeRequest { channel, to, from }.check_receiver(&me)
        };
        assert_eq!(judge("ours", 1, 2), HandshakeStatus::Accepted);
        assert_eq!(judge("theirs", 1, 2), HandshakeStatus::OtherCluster);
        assert_eq!(judge("ours", 1, 3), HandshakeStatus::OtherNode);
        assert_eq!(judge("ours", 2, 2), HandshakeStatus::SameNode);
    }

    #[test]
    fn the_incarnation_tells_whether_details_follow() {
        let with = |incarnation| BrokerIdentity {
            incarnation,
            ..identity("ours", 1)
        };
        assert!(with(BrokerIdentity::new_incarnation([7; 16])).sends_details());
        assert!(!with(Uuid::new_v4()).sends_details());
    }
}
