//! Admin requests wait for a controller until their own timeout, because some clients do not retry NOT_CONTROLLER. A broker
//! that is cut off from the others does not wait, so that the client can ask one of them. The broker's own tasks give up sooner, and try again in their next round.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use ottla_metadata::machine::{MetadataInput, MetadataReply};
use ottla_metadata::operations::CreatedTopicDescription;
use ottla_protocol::ErrorCode;
use ottla_replication::transport::{PeerConnectionError, PeerRequestKind};
use tokio::time::{Instant, sleep, timeout_at};

use super::METADATA_GROUP_ID;
use super::controller_service::{ControllerRequest, encode_request};
use super::handle::{ControllerRoute, MetadataHandle, MetadataResult};
use crate::limits::{ADMIN_REQUEST_TIMEOUT, LEADER_POLL_INTERVAL};

/// The pause doubles up to this, because a controller that cannot write reloads its state after each attempt.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(1);

impl MetadataHandle {
    /// A handle for an admin request with this timeout. Its changes wait for a controller, and then fail with
    /// REQUEST_TIMED_OUT. As in Kafka, a change is sent again if its controller was lost before it responded.
    #[must_use]
    pub fn for_request_within(&self, wait_max: Duration) -> MetadataHandle {
        let mut handle = self.clone();
        handle.deadline = Some(Instant::now() + wait_max);
        handle
    }

    /// The same for an admin request that has no timeout of its own.
    #[must_use]
    pub fn for_request(&self) -> MetadataHandle {
        self.for_request_within(ADMIN_REQUEST_TIMEOUT)
    }
}

impl ControllerRoute {
    /// Repeats a change until a controller decides on it. Boxed, because few changes need it.
    pub(super) fn change_until(
        &self,
        input: MetadataInput,
        deadline: Instant,
    ) -> BoxFuture<'_, MetadataResult<MetadataReply>> {
        let decided = async move {
            let mut pause = LEADER_POLL_INTERVAL;
            loop {
                if !self.is_controller_silent().await
                    && let Ok(mut reply) = self.change(&input).await
                {
                    recognize_own_topics(&input, &mut reply, &self.metadata_cache.current());
                    return Ok(reply);
                }
                // This is checked twice, because brokers that are starting accept connections before they send heartbeats.
                let is_isolated = || self.peers.is_cut_off() || self.peers.is_out_of_touch();
                let was_isolated = is_isolated();
                sleep(pause).await;
                if was_isolated && is_isolated() {
                    return Err(ErrorCode::NotController);
                }
                pause = RETRY_PAUSE_MAX.min(pause * 2);
            }
        };
        let decided = timeout_at(deadline, decided);
        Box::pin(async { decided.await.unwrap_or(Err(ErrorCode::RequestTimedOut)) })
    }

    /// Whether the controller is another broker that does not respond. If it is only paused, a change that was sent to it
    /// would take effect later, and make its own repetition fail.
    async fn is_controller_silent(&self) -> bool {
        let leader = self.peers.leader(METADATA_GROUP_ID);
        let Some(leader) = leader.filter(|it| it.node != self.peers.me()) else {
            return false;
        };
        let (kind, request) = (
            PeerRequestKind::Metadata,
            encode_request(&ControllerRequest::DescribeQuorum),
        );
        let response = self
            .peers
            .request(leader.node, kind, METADATA_GROUP_ID, request);
        response.await == Err(PeerConnectionError::Disconnected)
    }
}

/// Reports a topic as created if it exists with the random ID that this request chose: an earlier attempt has created it.
fn recognize_own_topics(input: &MetadataInput, reply: &mut MetadataReply, image: &MetadataImage) {
    let (MetadataInput::CreateTopics(request), MetadataReply::CreateTopics(outcomes)) =
        (input, reply)
    else {
        return;
    };
    let ids = BTreeSet::from_iter(request.topics.iter().map(|it| it.id));
    for outcome in outcomes {
        if matches!(&outcome.result, Err(error) if error.code == ErrorCode::TopicAlreadyExists)
            && let Some(topic) = image.topic(&outcome.name).filter(|it| ids.contains(&it.id))
        {
            let (kind, name) = (ResourceType::Topic, outcome.name.clone());
            let configs = image.config(&ConfigResourceId { kind, name });
            let replicas = topic.partition(0).map_or(0, |it| it.replicas.len());
            outcome.result = Ok(CreatedTopicDescription {
                id: topic.id,
                num_partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
                replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
                configs: configs.map(|it| Configs::clone(it)).unwrap_or_default(),
            });
        }
    }
}
