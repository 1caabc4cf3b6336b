//! Raft between brokers: openraft's requests to a peer, over the transport, and their handling.
//!
//! - [`wire`]: the encoding of requests and responses;
//! - [`network`]: the client that openraft calls;
//! - [`commit_delay`]: when a request that only carries a commit index is sent;
//! - [`service`]: the handling of requests from other brokers.

mod commit_delay;
mod network;
mod retry;
mod service;
mod wire;

pub(crate) use network::RaftPeerClient;
pub(crate) use retry::{RetryDelays, WaitingGroups};
pub(crate) use service::handle_raft_request;
pub(crate) use wire::{PeerVoteRequest, decode_frames, encode_frames};
