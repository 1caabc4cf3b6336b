//! AddRaftVoter and RemoveRaftVoter (KIP-853): an administrator chooses voters of the metadata quorum. The choice is
//! recorded in the metadata, and the controller applies it.

use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::limits::{QUORUM_CHANGE_TIMEOUT, VOTERS_POLL_INTERVAL};
use ottla_metadata::operations::{MetadataError, SetRaftVoter};
use ottla_metadata::record::VoterPolicy;
use ottla_protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
    StrBytes, add_raft_voter_response,
};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::{Instant, sleep, timeout_at};
use uuid::Uuid;

pub(crate) fn add(call: RequestContext<'_>, request: AddRaftVoterRequest) -> Reply {
    let change = VoterChange {
        cluster_id: request.cluster_id,
        node: NodeId(request.voter_id),
        directory: request.voter_directory_id,
        votes: true,
        waits: request.ack_when_committed,
        wait_max: Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0)),
    };
    let broker = Arc::clone(call.broker);
    let (access, may_alter) = call.authorize(Operation::Alter, AclResource::Cluster);
    let allowed = change.check(call, may_alter);
    access.later(async move {
        let (code, message) = parts(change.apply(&broker, allowed).await);
        AddRaftVoterResponse::from(
            add_raft_voter_response::AddRaftVoterResponse::default()
                .with_error_code(code)
                .with_error_message(message),
        )
    })
}

pub(crate) fn remove(call: RequestContext<'_>, request: RemoveRaftVoterRequest) -> Reply {
    let change = VoterChange {
        cluster_id: request.cluster_id,
        node: NodeId(request.voter_id),
        directory: request.voter_directory_id,
        votes: false,
        waits: true,
        wait_max: QUORUM_CHANGE_TIMEOUT,
    };
    let broker = Arc::clone(call.broker);
    let (access, may_alter) = call.authorize(Operation::Alter, AclResource::Cluster);
    let allowed = change.check(call, may_alter);
    access.later(async move {
        let (code, message) = parts(change.apply(&broker, allowed).await);
        RemoveRaftVoterResponse::default()
            .with_error_code(code)
            .with_error_message(message)
    })
}

/// A request to add or remove a voter.
struct VoterChange {
    cluster_id: Option<StrBytes>,
    node: NodeId,
    directory: Uuid,
    votes: bool,
    /// Whether to respond when the voters have changed, or as soon as the choice is recorded.
    waits: bool,
    wait_max: Duration,
}

impl VoterChange {
    /// Checks that need no change of the metadata, in Kafka's order.
    fn check(&self, call: RequestContext<'_>, may_alter: bool) -> Result<(), MetadataError> {
        if !may_alter {
            return Err(MetadataError::from_code(
                ErrorCode::ClusterAuthorizationFailed,
            ));
        }
        let image = call.metadata_image();
        let is_this_cluster = |id: &StrBytes| image.cluster_id() == Some(&**id);
        if !self.cluster_id.as_ref().is_none_or(is_this_cluster) {
            return Err(MetadataError::from_code(ErrorCode::InconsistentClusterId));
        }
        if self.node.0 < 0 || self.directory.is_nil() {
            let message = "the request must specify the voter's broker ID and directory ID";
            return Err(MetadataError::new(ErrorCode::InvalidRequest, message));
        }
        let known = image.broker(self.node);
        let choice = known.map_or(VoterPolicy::AsNeeded, |broker| broker.voter_policy);
        let is_here = known.is_some_and(|broker| broker.directories.contains(&self.directory));
        let votes = call.broker.metadata.voters().contains(&self.node);
        let node = self.node;
        if self.votes && votes && choice != VoterPolicy::Never {
            let message = format!("broker {node} is already a metadata voter");
            return Err(MetadataError::new(ErrorCode::DuplicateVoter, message));
        }
        // A broker that was added but does not vote yet can be removed too.
        if !self.votes && !(is_here && (votes || choice == VoterPolicy::Always)) {
            let message = format!(
                "broker {node} with directory ID {} is not a metadata voter",
                self.directory
            );
            return Err(MetadataError::new(ErrorCode::VoterNotFound, message));
        }
        if !is_here {
            let message = format!(
                "broker {node} with directory ID {} is not registered",
                self.directory
            );
            return Err(MetadataError::new(ErrorCode::InvalidRequest, message));
        }
        Ok(())
    }

    async fn apply(
        &self,
        broker: &BrokerContext,
        allowed: Result<(), MetadataError>,
    ) -> Result<(), MetadataError> {
        allowed?;
        let deadline = Instant::now() + self.wait_max;
        let metadata = broker.metadata.for_request_within(self.wait_max);
        let recorded = metadata.set_raft_voter(SetRaftVoter {
            broker: self.node,
            directory: self.directory,
            is_voter: self.votes,
        });
        match timeout_at(deadline, recorded).await {
            Ok(decided) => decided.map_err(MetadataError::from_code)??,
            Err(_elapsed) => return Err(MetadataError::from_code(ErrorCode::RequestTimedOut)),
        }
        while self.waits && broker.metadata.voters().contains(&self.node) != self.votes {
            if Instant::now() >= deadline {
                return Err(MetadataError::from_code(ErrorCode::RequestTimedOut));
            }
            sleep(VOTERS_POLL_INTERVAL).await;
        }
        Ok(())
    }
}

fn parts(result: Result<(), MetadataError>) -> (i16, Option<StrBytes>) {
    match result {
        Ok(()) => (ErrorCode::None.code(), None),
        Err(rejected) => {
            let message = StrBytes::from_string(rejected.message);
            (rejected.code.code(), Some(message))
        }
    }
}
