//! A job has the permissions of whoever has last changed what it reads, runs or writes, and the sole use of its group and transactional IDs.

use std::net::IpAddr;

use ottla_metadata::config::{BROKER_JOB_CONFIGS, JOB_PRINCIPAL, forwarding_targets, is_true};
use ottla_metadata::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use ottla_metadata::operations::{
    MetadataError, check_brokers_run_functions, check_brokers_run_jobs,
};
use ottla_network::http_port::http_peer;
use ottla_network::server::ClientPeer;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::{
    FUNCTION_WASM, MODULES_TOPIC, PUSH_SECRET, job_source, job_targets,
};
use ottla_protocol::extensions::jobs::{ID_PREFIX, PAUSED, forwarded_topic};
use ottla_security::principal::Principal;
use ottla_security::webhooks::fingerprint_of_secret;
use serde::{Deserialize, Serialize};

use crate::authorizer::{AclResource, Operation};
use crate::context::{BrokerContext, RequestContext};

/// It is stored as JSON in the config [`JOB_PRINCIPAL`]. The groups of an access token expire, so they do not count.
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
    /// For the work of a job that copies no records.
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

    /// Why this user's function or push subscription with these configs cannot run now.
    pub fn obstacle_to(&self, broker: &BrokerContext, configs: &Configs) -> Option<String> {
        let modules = configs.contains_key(FUNCTION_WASM).then_some(MODULES_TOPIC);
        self.obstacle(
            broker,
            job_source(configs).into_iter().chain(modules),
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
        if self.is_stored && image.scram_user(&self.name).is_none() {
            return Some(format!(
                "the user {user} has been deleted: as another user, update the job or set its target again"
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
        self.claim(&[topic], &Vec::from_iter(forwarding_targets(next)))
            .map(Some)
    }

    /// Makes the client the principal of the function or push subscription with these configs. Returns the value for
    /// [`JOB_PRINCIPAL`].
    ///
    /// # Errors
    /// The client lacks a permission that the job needs, or a broker is too old.
    pub fn claim_defined_job(&self, next: &Configs) -> Result<String, MetadataError> {
        let Some(source) = job_source(next) else {
            return self.claim(&[], &[]);
        };
        check_brokers_run_functions(&self.metadata_image())?;
        let sources = Vec::from_iter(
            [source]
                .into_iter()
                .chain(next.contains_key(FUNCTION_WASM).then_some(MODULES_TOPIC)),
        );
        self.claim(&sources, &Vec::from_iter(job_targets(next)))
    }

    fn claim(&self, sources: &[&str], targets: &[&str]) -> Result<String, MetadataError> {
        let (Principal { kind, name }, host) =
            (self.peer.principal.clone(), self.peer.address.ip());
        let principal = JobPrincipal {
            is_stored: kind == "User" && self.metadata_image().scram_user(&name).is_some(),
            kind,
            name,
            host,
        };
        let may_all = |operation, topics: &[&str]| {
            topics
                .iter()
                .all(|it| self.is_authorized(operation, AclResource::Topic(it)))
        };
        let is_allowed = may_all(Operation::Read, sources) && may_all(Operation::Write, targets);
        match principal.obstacle(
            self.broker,
            sources.iter().copied(),
            targets.iter().copied(),
        ) {
            None => Ok(serde_json::to_string(&principal).expect("it has only text")),
            Some(missing) => {
                let note = if is_allowed {
                    ", and the groups of an access token do not count for a job"
                } else {
                    ""
                };
                let text = format!(
                    "a job runs with the permissions of whoever configures it, but {missing}{note}"
                );
                Err(MetadataError::new(
                    ErrorCode::TopicAuthorizationFailed,
                    text,
                ))
            }
        }
    }

    /// # Errors
    /// A client has named a config that only brokers set.
    pub fn check_config_names<'k>(
        &self,
        mut names: impl Iterator<Item = &'k String>,
    ) -> Result<(), MetadataError> {
        if let Some(name) = names.find(|it| BROKER_JOB_CONFIGS.contains(&it.as_str())) {
            let why = if name == JOB_PRINCIPAL {
                "a job has the permissions of whoever configures it"
            } else {
                "it is read-only"
            };
            let text = format!("{name} cannot be set: {why}");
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
