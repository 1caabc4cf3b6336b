//! What the handlers of consumer, share and streams groups do alike.

use std::future::Future;

use std::collections::BTreeSet;

use ottla_broker_state::access::{Access, VisibleResources};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::machine::{GroupInput, GroupReply};
use ottla_group_coordinator::operations::{GroupRejection, HeartbeatSender};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{GroupId, StrBytes};

use crate::features::{GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION, SUPPORTED_FEATURES};

#[derive(Clone, Copy)]
pub(crate) enum ServedProtocol {
    Consumer,
    Share,
    Streams,
}

impl ServedProtocol {
    /// Rejects unless the protocol is served, and the client may do this to the group.
    pub(crate) fn admit(
        self,
        call: RequestContext<'_>,
        operation: Operation,
        group_id: &str,
    ) -> (Access, Result<(), GroupRejection>) {
        let (access, allowed) = call.authorize(operation, AclResource::Group(group_id));
        let denied = || ErrorCode::GroupAuthorizationFailed.into();
        let admitted = self.check_served(call);
        (
            access,
            admitted.and_then(|()| allowed.then_some(()).ok_or_else(denied)),
        )
    }

    fn check_served(self, call: RequestContext<'_>) -> Result<(), GroupRejection> {
        let config = &call.broker.config.groups;
        let (name, feature, is_enabled) = match self {
            Self::Consumer => ("consumer", GROUP_VERSION, config.serves_consumer_groups),
            Self::Share => ("share", SHARE_VERSION, true),
            Self::Streams => ("streams", STREAMS_VERSION, config.serves_streams_groups),
        };
        let message = if !is_enabled {
            format!(
                "The {name} protocol is not enabled in this broker's group.coordinator.rebalance.protocols."
            )
        } else if call.metadata_image().feature_level(feature) < 1 {
            let supported = SUPPORTED_FEATURES.iter().find(|it| it.name == feature);
            let level = supported.map_or(1, |it| it.max);
            format!(
                "The {name} protocol is disabled in this cluster. When all brokers are upgraded, run: ottla \
                 cluster set-feature {feature} {level}"
            )
        } else {
            return Ok(());
        };
        Err(GroupRejection::new(ErrorCode::UnsupportedVersion, message))
    }

    /// Asks about a group for one of the describe APIs. Returns the client's operations too, if it wants them.
    pub(crate) fn describe<T>(
        self,
        call: RequestContext<'_>,
        (group_id, with_operations): (&GroupId, bool),
        input: GroupInput,
        of: fn(GroupReply) -> Option<Result<T, GroupRejection>>,
    ) -> impl Future<Output = Result<(T, i32), GroupRejection>> + Send + use<T> {
        let (_, admitted) = self.admit(call, Operation::Describe, group_id);
        let asked = admitted.and_then(|()| {
            if group_id.is_empty() {
                Err(ErrorCode::InvalidGroupId.into())
            } else {
                Ok(call.broker.groups.coordinators.submit(group_id, input, of))
            }
        });
        let operations = if with_operations {
            call.allowed_operations(AclResource::Group(group_id))
        } else {
            i32::MIN
        };
        async move { Ok((asked?.await??, operations)) }
    }
}

/// Rejects unless the client may describe all of these topics.
pub(crate) fn authorize_topics<'a>(
    call: RequestContext<'_>,
    mut topics: impl Iterator<Item = &'a str>,
) -> Result<(), GroupRejection> {
    if topics.all(|name| call.is_authorized(Operation::Describe, AclResource::Topic(name))) {
        Ok(())
    } else {
        Err(ErrorCode::TopicAuthorizationFailed.into())
    }
}

/// Rejects unless the client may see all topics of a group's description.
pub(crate) fn check_described_topics<'a>(
    names: impl Iterator<Item = &'a str>,
    visible: &VisibleResources,
) -> Result<(), GroupRejection> {
    let names: BTreeSet<&str> = names.collect();
    if names
        .iter()
        .all(|name| visible.contain(AclResource::Topic(name)))
    {
        return Ok(());
    }
    let message = "The group has described topic(s) that the client is not authorized to describe.";
    Err(GroupRejection::new(
        ErrorCode::TopicAuthorizationFailed,
        message,
    ))
}

/// The sender of a heartbeat, as far as the connection and the header tell.
pub(crate) fn client_of(call: RequestContext<'_>) -> HeartbeatSender {
    HeartbeatSender {
        client_id: call
            .header
            .client_id
            .as_deref()
            .unwrap_or_default()
            .to_owned(),
        client_host: format!("/{}", call.peer.address.ip()),
        ..HeartbeatSender::default()
    }
}

pub(crate) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
