//! A job has the permissions of whoever has last chosen its targets, and the sole use of its group and transactional IDs.

use std::net::IpAddr;

use ottla_metadata::config::{JOB_PRINCIPAL, forwarding_targets};
use ottla_metadata::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use ottla_metadata::operations::{MetadataError, check_brokers_run_jobs};
use ottla_network::http_port::http_peer;
use ottla_network::server::ClientPeer;
use ottla_protocol::ErrorCode;
use ottla_protocol::jobs::{ID_PREFIX, PAUSED, forwarded_topic};
use ottla_security::principal::Principal;
use serde::{Deserialize, Serialize};

use crate::authorizer::{AclResource, Operation};
use crate::context::{BrokerContext, RequestContext};

/// It is stored as JSON in the topic config [`JOB_PRINCIPAL`]. The groups of an access token expire, so they do not count.
#[derive(Clone, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct JobPrincipal {
    kind: String,
    name: String,
    /// ACLs can depend on it.
    host: IpAddr,
    /// The user had a password in the metadata, so its deletion can be noticed.
    is_stored: bool,
}

impl JobPrincipal {
    /// For the work of a job that involves no records.
    pub fn administrator() -> JobPrincipal {
        let Principal { kind, name } = Principal::local_administrator();
        JobPrincipal {
            kind,
            name,
            host: [127, 0, 0, 1].into(),
            is_stored: false,
        }
    }

    pub fn decode(text: &str) -> Option<JobPrincipal> {
        serde_json::from_str(text).ok()
    }

    /// The client that the job appears as.
    pub fn peer(&self) -> ClientPeer {
        let principal = Principal {
            kind: self.kind.clone(),
            name: self.name.clone(),
        };
        ClientPeer {
            is_job: true,
            ..http_peer((self.host, 0).into(), principal)
        }
    }

    /// Why a job of this user cannot forward the records of a topic to these others now.
    pub fn obstacle<'a>(
        &self,
        broker: &BrokerContext,
        topic: &'a str,
        targets: impl Iterator<Item = &'a str>,
    ) -> Option<String> {
        let (peer, image) = (self.peer(), broker.metadata_cache.current());
        let user = &peer.principal;
        if self.is_stored && image.scram_user(&self.name).is_none() {
            return Some(format!(
                "the user {user} has been deleted: set ottla.forward.to again as another user"
            ));
        }
        let mut needed = [(Operation::Read, "READ", topic)]
            .into_iter()
            .chain(targets.map(|it| (Operation::Write, "WRITE", it)));
        let is_allowed = |operation, topic| {
            broker.authorizer.is_trial()
                || broker
                    .authorizer
                    .allows(&peer, operation, AclResource::Topic(topic))
        };
        let (_, operation, topic) = needed.find(|it| !is_allowed(it.0, it.2))?;
        Some(format!(
            "{user} does not have the {operation} permission on topic {topic}"
        ))
    }
}

impl RequestContext<'_> {
    /// Checks a client's request to give a topic these configs. If it `sets_targets`, the client becomes the principal of
    /// the topic's job, and the result is the value for [`JOB_PRINCIPAL`].
    ///
    /// # Errors
    /// The client lacks a permission that the job needs, or a broker is too old.
    pub fn claim_job(
        &self,
        topic: &str,
        next: &Configs,
        sets_targets: bool,
    ) -> Result<Option<String>, MetadataError> {
        let image = self.metadata_image();
        // An older controller would only report an unknown config.
        check_brokers_run_jobs(&image, next)?;
        if !sets_targets || forwarding_targets(next).next().is_none() {
            return Ok(None);
        }
        let (Principal { kind, name }, host) =
            (self.peer.principal.clone(), self.peer.address.ip());
        let principal = JobPrincipal {
            is_stored: kind == "User" && image.scram_user(&name).is_some(),
            kind,
            name,
            host,
        };
        let is_allowed = self.is_authorized(Operation::Read, AclResource::Topic(topic))
            && forwarding_targets(next)
                .all(|it| self.is_authorized(Operation::Write, AclResource::Topic(it)));
        match principal.obstacle(self.broker, topic, forwarding_targets(next)) {
            None => Ok(Some(
                serde_json::to_string(&principal).expect("it has only text"),
            )),
            Some(missing) => {
                let note = if is_allowed {
                    ", and the groups of an access token do not count for a job"
                } else {
                    ""
                };
                let text = format!(
                    "records are forwarded with the permissions of whoever configures it, but {missing}{note}"
                );
                Err(MetadataError::new(
                    ErrorCode::TopicAuthorizationFailed,
                    text,
                ))
            }
        }
    }

    /// # Errors
    /// A client has named the config that only brokers set.
    pub fn check_config_names<'k>(
        &self,
        mut names: impl Iterator<Item = &'k String>,
    ) -> Result<(), MetadataError> {
        if names.any(|it| it == JOB_PRINCIPAL) {
            let text = format!(
                "{JOB_PRINCIPAL} cannot be set: a job has the permissions of whoever sets ottla.forward.to"
            );
            return Err(MetadataError::new(ErrorCode::InvalidConfig, text));
        }
        Ok(())
    }

    /// Whether the client may use an ID of a job, or `None` if the ACLs decide.
    fn may_use_job_id(
        &self,
        operation: Operation,
        resource: AclResource<'_>,
        id: &str,
    ) -> Option<bool> {
        let is_running = || {
            let image = self.metadata_image();
            let topic = forwarded_topic(id).and_then(|it| image.topic(it));
            topic.is_some_and(|it| forwarding_targets(&it.configs).next().is_some())
                && !is_paused(&image, id)
        };
        match (resource, operation) {
            _ if self.peer.is_job => Some(true),
            (AclResource::TransactionalId(_), Operation::Write) => Some(false),
            (AclResource::Group(_), Operation::Read | Operation::Delete) if is_running() => {
                Some(false)
            }
            _ => None,
        }
    }
}

/// The decision about a group or transactional ID of a job, which comes before all ACLs. `None` leaves it to them.
pub(crate) fn reserved_verdict(
    call: &RequestContext<'_>,
    operation: Operation,
    resource: AclResource<'_>,
) -> Option<bool> {
    match resource {
        AclResource::Group(id) | AclResource::TransactionalId(id) if id.starts_with(ID_PREFIX) => {
            call.may_use_job_id(operation, resource, id)
        }
        _ => None,
    }
}

/// The configs of a job's group.
pub fn job_configs<'a>(image: &'a MetadataImage, group: &str) -> Option<&'a Configs> {
    image
        .config(&ConfigResourceId {
            kind: ResourceType::Group,
            name: group.to_owned(),
        })
        .map(|it| &**it)
}

pub fn is_paused(image: &MetadataImage, group: &str) -> bool {
    job_configs(image, group)
        .and_then(|it| it.get(PAUSED))
        .is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
}
