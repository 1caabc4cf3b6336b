//! Decides who may change a job, and who its user is afterwards.
//!
//! A job belongs to whoever creates it. Only that user or a super user may change what it reads, runs or writes, and the job keeps
//! its user then. It gets another one only from a request that sets [`JOB_PRINCIPAL`]. A super user may name anybody there. Other
//! clients may name only themselves, and need the permissions of the job.
//!
//! This broker's metadata may be behind. So the change of a restricted client always carries the user that it was checked for.

use ottla_metadata::config::{BROKER_JOB_CONFIGS, JOB_PRINCIPAL, forwarding_targets};
use ottla_metadata::image::{Configs, ResourceType};
use ottla_metadata::operations::{ConfigAlteration, KeyChange, MetadataError};
use ottla_network::server::ClientPeer;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::function_state::state_target;
use ottla_protocol::extensions::job_definition::{
    FUNCTION_WASM, MODULES_TOPIC, dead_letter_topic, job_source, job_targets, keeps_job_user,
    redrive_topic, redrive_topic_name,
};
use ottla_protocol::extensions::jobs::{ID_PREFIX, JOB_CONFIGS, OWN_USER};
use ottla_security::principal::Principal;

use super::JobPrincipal;
use crate::audit::Rejection;
use crate::authorizer::{AclResource, Operation};
use crate::context::{BrokerContext, RequestContext};

/// A client that changes configs.
#[derive(Clone, Copy)]
pub struct JobClient<'a> {
    pub broker: &'a BrokerContext,
    pub peer: &'a ClientPeer,
    /// For the audit log.
    pub api: &'a str,
}

/// A topic or a group, by name. Its configs may define a job.
#[derive(Clone, Copy)]
pub enum JobResource<'a> {
    Topic(&'a str),
    Group(&'a str),
}

struct JobTopics<'a> {
    sources: Vec<&'a str>,
    targets: Vec<&'a str>,
}

impl<'a> RequestContext<'a> {
    pub fn job_client(self) -> JobClient<'a> {
        JobClient {
            broker: self.broker,
            peer: self.peer,
            api: self.header.api.name,
        }
    }
}

impl JobClient<'_> {
    /// Checks a change of the `current` configs, and adds the job's user to it. Returns the next configs.
    ///
    /// # Errors
    /// The client may not make this change.
    pub fn settle(
        &self,
        resource: JobResource<'_>,
        current: &Configs,
        change: &mut ConfigAlteration,
    ) -> Result<Configs, MetadataError> {
        let named = named_user(change)?;
        let mut next = change.applied_to(current, resource.kind())?;
        // The controller rejects the configs of a job in any other group.
        if named.is_none()
            && matches!(resource, JobResource::Group(id) if !id.starts_with(ID_PREFIX))
        {
            return Ok(next);
        }
        let user = match named {
            Some(text) => Some(self.transfer(&text, resource.topics(&next))?.encode()),
            None => self.keep(resource, change, (current, &next))?,
        };
        let name = JOB_PRINCIPAL.to_owned();
        let stored = user.clone().or_else(|| current.get(&name).cloned());
        next.extend(stored.map(|it| (name.clone(), it)));
        match change {
            ConfigAlteration::Replace(configs) => configs.clone_from(&next),
            ConfigAlteration::Update(changes) => {
                changes.extend(user.map(|it| (name, KeyChange::Set(it))))
            }
        }
        Ok(next)
    }

    /// The user of a new topic's job, if it has one.
    ///
    /// # Errors
    /// As for [`JobClient::settle`].
    pub fn user_of_new_topic(
        &self,
        topic: &str,
        configs: Configs,
    ) -> Result<Option<String>, MetadataError> {
        let mut change = ConfigAlteration::Replace(configs);
        let mut next = self.settle(JobResource::Topic(topic), &Configs::new(), &mut change)?;
        Ok(next.remove(JOB_PRINCIPAL))
    }

    /// For a change that names no user. Returns the value of [`JOB_PRINCIPAL`] if the change has to set it.
    fn keep(
        &self,
        resource: JobResource<'_>,
        change: &ConfigAlteration,
        (current, next): (&Configs, &Configs),
    ) -> Result<Option<String>, MetadataError> {
        let is_group = matches!(resource, JobResource::Group(_));
        if !change.concerns(|it| resource.is_definition(it) || keeps_job_user(it)) {
            return Ok(None);
        }
        let topics = match (resource.topics(current), resource.topics(next)) {
            (None, Some(topics)) => return Ok(Some(self.claim(&topics)?.encode())),
            _ if self.is_unrestricted() => return Ok(None),
            // The controller drops the user unless it knows of a job.
            (_, None) if is_group => return Ok(Some(self.own_principal().encode())),
            (_, None) => return Ok(None),
            (Some(_), Some(topics)) => topics,
        };
        let stored = current.get(JOB_PRINCIPAL);
        if !resource.is_redefined(change, (current, next)) {
            if is_group {
                self.claim(&topics)?;
            }
            return Ok(stored.cloned());
        }
        let owner = stored.and_then(|it| JobPrincipal::of_topic(it, current));
        let owner = owner.unwrap_or_else(JobPrincipal::nobody);
        if owner.is_same_user(&self.own_principal()) {
            return Ok(Some(self.claim(&topics)?.encode()));
        }
        let text = format!(
            "the job belongs to {}, and only that user or a super user may change it: to run it with your own permissions, \
             first run `ottla job transfer`, or also set {JOB_PRINCIPAL}={OWN_USER}",
            owner.peer().principal
        );
        Err(MetadataError::new(resource.denial(), text))
    }

    /// The user need not have the job's permissions if a super user names it. The job then waits for them.
    fn transfer(
        &self,
        text: &str,
        topics: Option<JobTopics<'_>>,
    ) -> Result<JobPrincipal, MetadataError> {
        let (named, own) = (self.parse_user(text)?, self.own_principal());
        let is_nobody = named.is_same_user(&JobPrincipal::nobody());
        if !self.is_unrestricted() && !is_nobody && !named.is_same_user(&own) {
            let text = format!(
                "only a super user may make a job run as {}, but you can take it over with {JOB_PRINCIPAL}={OWN_USER}",
                named.peer().principal
            );
            return Err(MetadataError::new(
                ErrorCode::ClusterAuthorizationFailed,
                text,
            ));
        }
        // This comes second, so that a restore can find out whether it may name the user before the job exists.
        let topics = topics.ok_or_else(|| {
            let text =
                format!("{JOB_PRINCIPAL} cannot be set, because these configs define no job");
            MetadataError::new(ErrorCode::InvalidRequest, text)
        })?;
        if self.is_unrestricted() {
            return Ok(named);
        }
        let own = self.claim(&topics)?;
        Ok(if is_nobody { named } else { own })
    }

    /// Backups and links have the stored form, which includes the user's address. A name gets the address of this client.
    fn parse_user(&self, text: &str) -> Result<JobPrincipal, MetadataError> {
        let text = text.trim();
        if text == OWN_USER {
            return Ok(self.own_principal());
        } else if text.starts_with('{') {
            return JobPrincipal::decode(text).ok_or_else(invalid_user);
        }
        let parts = text
            .split_once(':')
            .filter(|it| !it.0.is_empty() && !it.1.is_empty());
        let (kind, name) = parts.ok_or_else(invalid_user)?;
        Ok(self.principal(Principal {
            kind: kind.to_owned(),
            name: name.to_owned(),
        }))
    }

    /// The client as the user of a job with these topics.
    fn claim(&self, topics: &JobTopics<'_>) -> Result<JobPrincipal, MetadataError> {
        let (own, JobTopics { sources, targets }) = (self.own_principal(), topics);
        let security = &self.broker.security;
        let reads = sources
            .iter()
            .map(|it| (Operation::Read, AclResource::Topic(it)));
        let writes = targets
            .iter()
            .map(|it| (Operation::Write, AclResource::Topic(it)));
        let denied = reads
            .chain(writes)
            .find(|it| !security.authorizer.allows(self.peer, it.0, it.1));
        if let Some((operation, resource)) = denied {
            let rejection = Rejection {
                api: self.api,
                operation,
                resource,
                is_trial: false,
            };
            security.audit.rejected(self.peer, &rejection);
        }
        let missing = own.obstacle(
            self.broker,
            sources.iter().copied(),
            targets.iter().copied(),
        );
        let why = match (missing, denied) {
            (None, None) => return Ok(own),
            (None, Some(_)) => "an ACL denies one of your groups a topic of the job".to_owned(),
            (Some(missing), Some(_)) => missing,
            (Some(missing), None) => {
                format!("{missing}, and the groups of an access token do not count for a job")
            }
        };
        let text = format!("a job runs with the permissions of its user, but {why}");
        Err(MetadataError::new(
            ErrorCode::TopicAuthorizationFailed,
            text,
        ))
    }

    /// Whoever may alter the cluster can create any ACL and set any password, and so counts as a super user.
    fn is_unrestricted(&self) -> bool {
        let authorizer = &self.broker.security.authorizer;
        authorizer.is_unrestricted(&self.peer.principal)
            || authorizer.allows(self.peer, Operation::Alter, AclResource::Cluster)
    }

    fn own_principal(&self) -> JobPrincipal {
        self.principal(self.peer.principal.clone())
    }

    fn principal(&self, user: Principal) -> JobPrincipal {
        JobPrincipal::new(
            &self.broker.metadata_cache.current(),
            user,
            self.peer.address.ip(),
        )
    }
}

impl<'a> JobResource<'a> {
    fn kind(self) -> ResourceType {
        match self {
            JobResource::Topic(_) => ResourceType::Topic,
            JobResource::Group(_) => ResourceType::Group,
        }
    }

    fn denial(self) -> ErrorCode {
        match self {
            JobResource::Topic(_) => ErrorCode::TopicAuthorizationFailed,
            JobResource::Group(_) => ErrorCode::GroupAuthorizationFailed,
        }
    }

    /// Returns `None` if these configs define no job.
    fn topics(self, configs: &'a Configs) -> Option<JobTopics<'a>> {
        match self {
            JobResource::Topic(topic) => {
                let targets = Vec::from_iter(forwarding_targets(configs));
                (!targets.is_empty()).then(|| JobTopics {
                    sources: vec![topic],
                    targets,
                })
            }
            JobResource::Group(_) => {
                let modules = configs.contains_key(FUNCTION_WASM).then_some(MODULES_TOPIC);
                Some(JobTopics {
                    sources: [job_source(configs)?]
                        .into_iter()
                        .chain(modules)
                        .chain(state_target(configs))
                        .collect(),
                    targets: job_targets(configs).collect(),
                })
            }
        }
    }

    /// For a group, that includes Kafka's own configs, such as the isolation level of a push subscription.
    fn is_definition(self, name: &str) -> bool {
        match self {
            JobResource::Topic(_) => JOB_CONFIGS.contains(&name),
            JobResource::Group(_) => !name.starts_with(ID_PREFIX) && !keeps_job_user(name),
        }
    }

    fn is_redefined(
        self,
        change: &ConfigAlteration,
        (current, next): (&Configs, &Configs),
    ) -> bool {
        let JobResource::Group(id) = self else {
            return JOB_CONFIGS
                .iter()
                .any(|it| current.get(*it) != next.get(*it));
        };
        let job = id.strip_prefix(ID_PREFIX).unwrap_or(id);
        let own_redrives = dead_letter_topic(next).map(|it| redrive_topic_name(it, job));
        let reads_other_topic = redrive_topic(next).is_some_and(|it| {
            redrive_topic(current) != Some(it) && own_redrives.as_deref() != Some(it)
        });
        // Even with the same values, the controller chooses the schemas of the results again.
        reads_other_topic || change.concerns(|it| self.is_definition(it))
    }
}

/// The value that a change gives to [`JOB_PRINCIPAL`]. No client may set the other configs that brokers choose.
fn named_user(change: &ConfigAlteration) -> Result<Option<String>, MetadataError> {
    let has = |name: &str| match change {
        ConfigAlteration::Replace(configs) => configs.contains_key(name),
        ConfigAlteration::Update(changes) => changes.contains_key(name),
    };
    if let Some(name) = BROKER_JOB_CONFIGS
        .iter()
        .find(|it| **it != JOB_PRINCIPAL && has(it))
    {
        let text = format!("{name} cannot be set: it is read-only");
        return Err(MetadataError::new(ErrorCode::InvalidConfig, text));
    }
    match change {
        ConfigAlteration::Replace(configs) => Ok(configs.get(JOB_PRINCIPAL).cloned()),
        ConfigAlteration::Update(changes) => match changes.get(JOB_PRINCIPAL) {
            None => Ok(None),
            Some(KeyChange::Set(text)) => Ok(Some(text.clone())),
            Some(KeyChange::Delete | KeyChange::Append(_) | KeyChange::Subtract(_)) => {
                Err(invalid_user())
            }
        },
    }
}

fn invalid_user() -> MetadataError {
    let text =
        format!("{JOB_PRINCIPAL} must be set to {OWN_USER}, or to a principal such as User:ann");
    MetadataError::new(ErrorCode::InvalidConfig, text)
}
