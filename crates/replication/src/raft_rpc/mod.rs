//! Raft between brokers: openraft's requests to a peer, over the transport, and their handling.
//!
//! - [`wire`]: the encoding of requests and responses;
//! - [`network`]: the client that openraft calls;
//! - [`commit_delay`]: when a request that only carries a commit index is sent;
//! - [`route`]: which connection a request takes;
//! - [`shorten`]: append requests that cannot be sent whole;
//! - [`detached`]: heartbeats to a slow follower;
//! - [`service`]: the handling of requests from other brokers.

mod commit_delay;
mod detached;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod network;
mod retry;
mod route;
mod service;
mod shorten;
mod wire;

#[cfg(test)]
mod gap_tests;

pub(crate) use network::RaftPeerClient;
pub(crate) use retry::{RetryDelays, WaitingGroups};
pub(crate) use service::{handle_raft_request, term_before_pre_vote};
pub(crate) use wire::{
    APPEND_HEAD_BYTES, PeerVoteRequest, RequestBody, decode_append_request, decode_frames,
    encode_frames,
};
