//! How a group gets a leader when a majority of its voters may have lost entries with damaged write-ahead logs.
//!
//! Such a replica does not vote until a leader has confirmed its log, because it could help to elect a candidate that
//! lacks an entry which it had acknowledged. If no leader appears, it asks all other voters where their logs end. The
//! log that is furthest ahead has every committed entry that still exists anywhere. So the replica may vote for a
//! candidate whose log is not behind any answer, and it may campaign if its own log is not.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::join_all;
use ottla_platform::work::blocking;
use ottla_protocol::types::NodeId;
use tokio::time::sleep;

use crate::raft_rpc::{PeerVoteRequest, RaftPeerClient};
use crate::replica::ReplicaState;
use crate::types::{RaftLogId, Term, Vote, to_raft_log_id};

/// The pause before each attempt. A group that can elect a leader without this replica has usually done so by then.
const PAUSE: Duration = Duration::from_secs(3);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs until the replica has caught up or is closed. `planned` are the voters that the group should have. The reference
/// is weak, because a log cannot be opened again while its closed replica exists.
pub(crate) async fn compare_logs(
    state: Weak<ReplicaState>,
    planned: Vec<NodeId>,
    peers: RaftPeerClient,
) {
    loop {
        sleep(PAUSE).await;
        let is_waiting = |it: &Arc<ReplicaState>| it.catch_up.is_pending() && !it.log.is_closed();
        let Some(known) = state.upgrade().filter(is_waiting) else {
            return;
        };
        let (me, is_voter) = (known.me, known.membership.is_voter());
        let mut others =
            BTreeSet::from_iter(known.membership.voters().iter().chain(&planned).copied());
        others.remove(&NodeId(me.0));
        drop(known);
        // Nobody votes in the first term, but the response has the end of the voter's log.
        let request = PeerVoteRequest {
            vote: Vote::new(Term::default(), me),
            last_log_id: None,
            overrides_lease: true,
        };
        let ask = async |voter: NodeId| {
            Some(
                peers
                    .ask_voter(voter, &request, RESPONSE_TIMEOUT)
                    .await
                    .ok()?
                    .last_log_id,
            )
        };
        let ends: Option<Vec<Option<RaftLogId>>> = join_all(others.into_iter().map(ask))
            .await
            .into_iter()
            .collect();
        let (Some(ends), Some(known)) = (
            ends.filter(|_| is_voter),
            state.upgrade().filter(is_waiting),
        ) else {
            continue;
        };
        let furthest = ends.into_iter().max().flatten();
        if known.log.state().last.map(to_raft_log_id) < furthest {
            known.catch_up.allow_votes_from(furthest);
            continue;
        }
        tracing::warn!(
            partition = %known.log.name(), log_end_offset = known.log.state().log_end_offset.0,
            "No other replica is ahead of this one, so it takes part in elections again although its write-ahead log \
             was corrupt. If that was also the case on another broker, the newest acknowledged records may be lost"
        );
        // If the disk is full, the next attempt tries again.
        let _ = blocking(move || known.catch_up.finish()).await;
    }
}
