//! A job has the permissions of its user, and the sole use of its group and transactional IDs.

use std::net::IpAddr;

use ottla_metadata::config::{MirrorConfig, forwarding_targets, is_true};
use ottla_metadata::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use ottla_network::http_port::http_peer;
use ottla_network::server::ClientPeer;
use ottla_protocol::extensions::function_state::state_target;
use ottla_protocol::extensions::job_definition::{
    FUNCTION_WASM, MODULES_TOPIC, PUSH_SECRET, job_source, job_targets,
};
use ottla_protocol::extensions::jobs::{ID_PREFIX, NO_USER, PAUSED, forwarded_topic};
use ottla_security::principal::Principal;
use ottla_security::webhooks::fingerprint_of_secret;
use serde::{Deserialize, Serialize};

use crate::authorizer::{AclResource, Operation};
use crate::context::{BrokerContext, RequestContext};

/// It is stored as JSON in the config [`JOB_PRINCIPAL`](ottla_metadata::config::JOB_PRINCIPAL). The groups of an access token expire, so they do not count.
#[derive(Clone, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct JobPrincipal {
    kind: String,
    name: String,
    /// ACLs can depend on it.
    host: IpAddr,
    /// The user had a password in the metadata, so its deletion can be noticed.
    is_stored: bool,
    /// The local administrator is really the job's user, and does not merely stand for a link.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_chosen: bool,
}

impl JobPrincipal {
    /// For the work of a job that copies no records.
    pub fn administrator() -> JobPrincipal {
        let Principal { kind, name } = Principal::local_administrator();
        JobPrincipal {
            kind,
            name,
            host: [127, 0, 0, 1].into(),
            is_stored: false,
            is_chosen: false,
        }
    }

    /// For a job whose user is unknown.
    pub fn nobody() -> JobPrincipal {
        let (kind, name) = NO_USER.split_once(':').expect("it is a principal");
        JobPrincipal {
            kind: kind.to_owned(),
            name: name.to_owned(),
            ..JobPrincipal::administrator()
        }
    }

    pub(super) fn new(image: &MetadataImage, user: Principal, host: IpAddr) -> JobPrincipal {
        let Principal { kind, name } = user;
        JobPrincipal {
            is_stored: kind == "User" && image.scram_user(&name).is_some(),
            kind,
            name,
            host,
            is_chosen: false,
        }
    }

    /// Like [`JobPrincipal::decode`], for the job of a topic with these configs. The links of release 0.3.0 have stored the local
    /// administrator in place of the user that such a job had in their source.
    pub fn of_topic(text: &str, configs: &Configs) -> Option<JobPrincipal> {
        let stored = JobPrincipal::decode(text)?;
        let is_lost = stored.is_same_user(&JobPrincipal::administrator())
            && !stored.is_chosen
            && MirrorConfig::of(configs).is_some();
        Some(if is_lost {
            JobPrincipal::nobody()
        } else {
            stored
        })
    }

    pub fn encode(&self) -> String {
        let stored = JobPrincipal {
            is_chosen: self.is_same_user(&JobPrincipal::administrator()),
            ..self.clone()
        };
        serde_json::to_string(&stored).expect("it has only text")
    }

    pub(super) fn is_same_user(&self, other: &JobPrincipal) -> bool {
        (&self.kind, &self.name) == (&other.kind, &other.name)
    }

    /// Whether a job of this user waits for a real one.
    pub fn is_missing(&self, broker: &BrokerContext) -> bool {
        self.is_same_user(&JobPrincipal::nobody())
            && !broker
                .security
                .authorizer
                .is_unrestricted(&self.peer().principal)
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

    /// Why this user's function or push subscription with these configs cannot run now.
    pub fn obstacle_to(&self, broker: &BrokerContext, configs: &Configs) -> Option<String> {
        let modules = configs.contains_key(FUNCTION_WASM).then_some(MODULES_TOPIC);
        self.obstacle(
            broker,
            job_source(configs)
                .into_iter()
                .chain(modules)
                .chain(state_target(configs)),
            job_targets(configs),
        )
    }

    /// Why a job of this user cannot read and write these topics now.
    pub fn obstacle<'a>(
        &self,
        broker: &BrokerContext,
        sources: impl IntoIterator<Item = &'a str>,
        targets: impl Iterator<Item = &'a str>,
    ) -> Option<String> {
        let (peer, image) = (self.peer(), broker.metadata_cache.current());
        let user = &peer.principal;
        if self.is_missing(broker) {
            return Some(
                "the job has no user, because the backup or link that it came from did not name one: give it one with `ottla job transfer`"
                    .to_owned(),
            );
        } else if self.is_stored && image.scram_user(&self.name).is_none() {
            return Some(format!(
                "the user {user} has been deleted, or was never created in this cluster: create the user, or run `ottla job transfer`"
            ));
        }
        if let Some(tenant) = broker
            .security
            .authorizer
            .memberships(&peer)
            .iter()
            .find(|it| it.is_suspended)
        {
            return Some(format!("{tenant} is suspended"));
        }
        let mut needed = sources
            .into_iter()
            .map(|it| (Operation::Read, "READ", it))
            .chain(targets.map(|it| (Operation::Write, "WRITE", it)));
        let is_allowed = |operation, topic| {
            broker.security.authorizer.is_trial()
                || broker
                    .security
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
            let exists = topic.is_some_and(|it| forwarding_targets(&it.configs).next().is_some())
                || job_configs(&image, id).and_then(job_source).is_some();
            exists && !is_paused(&image, id)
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

/// Whether a job has been paused, or stands by because its topics are mirrors.
pub fn is_paused(image: &MetadataImage, group: &str) -> bool {
    is_true(job_configs(image, group).and_then(|it| it.get(PAUSED)))
        || image.link_holding_job(group).is_some()
}

/// The value of [`PUSH_SECRET_FINGERPRINT`](ottla_protocol::extensions::job_definition::PUSH_SECRET_FINGERPRINT).
pub fn secret_fingerprint(configs: &Configs) -> Option<String> {
    Some(fingerprint_of_secret(configs.get(PUSH_SECRET)?))
}
