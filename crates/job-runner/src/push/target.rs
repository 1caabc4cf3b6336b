//! The endpoint of a push subscription with its secrets.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_broker_state::context::BrokerContext;
use ottla_http_client::HttpError;
use ottla_job_rules::push::request::{PushOutcome, RequestHeaders, parse_headers};
use ottla_metadata::image::Configs;
use ottla_protocol::extensions::job_definition::{
    PUSH_HEADERS, PUSH_PREVIOUS_SECRET, PUSH_SECRET, PushDefinition, dead_letter_topic,
};
use ottla_security::destinations::parse_web_url;
use ottla_security::webhooks::SigningKey;

use crate::host::PushEndpoint;
use crate::service::JobRunner;
use crate::trust::load_trust;

pub(super) struct PushTarget {
    pub(super) definition: PushDefinition,
    endpoint: PushEndpoint,
    keys: Vec<SigningKey>,
    headers: RequestHeaders,
}

/// What is the same in each attempt to send a record while its lock is held.
pub(super) struct PushRequest {
    pub(super) id: String,
    pub(super) headers: RequestHeaders,
    pub(super) body: Bytes,
}

/// Checks a new definition. The endpoint is not contacted.
pub(crate) fn check(
    broker: &BrokerContext,
    definition: &PushDefinition,
    configs: &Configs,
    is_paused: bool,
) -> Result<(), String> {
    let url = parse_web_url(&definition.url)?;
    secrets(configs)?;
    if is_paused {
        return Ok(());
    }
    broker.config.jobs.allowed_urls.check(url)?;
    let current = Arc::clone(&broker.dynamic_config.watch_broker_config().borrow());
    let (name, prefix) = (
        dead_letter_topic(configs).unwrap_or_default(),
        &current.share_groups.dead_letter_prefix,
    );
    let resolve = |configs| {
        broker
            .dynamic_config
            .topic_defaults()
            .configs
            .resolve(configs)
    };
    let image = broker.metadata_cache.current();
    if !name.starts_with(prefix)
        || image
            .topic(name)
            .is_some_and(|it| !resolve(&it.configs).dead_letter_queue_enabled)
    {
        return Err(format!(
            "the dead-letter topic {name} needs a name that begins with {prefix} and the config errors.deadletterqueue.group.enable=true"
        ));
    }
    Ok(())
}

fn secrets(configs: &Configs) -> Result<(Vec<SigningKey>, RequestHeaders), String> {
    let keys = [PUSH_SECRET, PUSH_PREVIOUS_SECRET]
        .into_iter()
        .filter_map(|it| configs.get(it));
    let headers = parse_headers(configs.get(PUSH_HEADERS).map_or("", String::as_str))?;
    Ok((
        keys.map(|it| SigningKey::parse(it))
            .collect::<Result<_, _>>()?,
        headers,
    ))
}

impl PushTarget {
    /// The error says why the job has to wait.
    pub(super) async fn open(
        runner: &JobRunner,
        definition: &PushDefinition,
        configs: &Configs,
    ) -> Result<PushTarget, String> {
        let limits = &runner.broker.config.jobs;
        let destination = limits.allowed_urls.check(parse_web_url(&definition.url)?)?;
        if !configs.contains_key(PUSH_SECRET) {
            return Err(
                "the job has no signing secret: set one with `ottla push rotate-secret`".to_owned(),
            );
        }
        let mut tls = None;
        if destination.url.scheme() == "https" {
            let setting = "ottla.push.ssl.ca.location";
            tls = Some(load_trust(limits.push_trust_store.clone(), setting).await?);
        }
        let endpoint = runner.host.endpoint(
            destination,
            Duration::from_millis(definition.timeout_ms),
            tls.as_deref(),
        );
        let (keys, headers) = secrets(configs)?;
        Ok(PushTarget {
            definition: definition.clone(),
            endpoint: endpoint.map_err(|it| it.to_string())?,
            keys,
            headers,
        })
    }

    /// Also returns what has happened, for people. That text has nothing of the record or of the response's body.
    pub(super) async fn send(&self, request: &PushRequest, now_ms: i64) -> (PushOutcome, String) {
        let timestamp = (now_ms / 1000).to_string();
        let signatures = Vec::from_iter(
            self.keys
                .iter()
                .map(|it| it.sign(&request.id, &timestamp, &request.body)),
        );
        let signed = [
            ("webhook-id", request.id.clone()),
            ("webhook-timestamp", timestamp),
            ("webhook-signature", signatures.join(" ")),
        ];
        let headers = request
            .headers
            .iter()
            .chain(&self.headers)
            .cloned()
            .chain(signed.map(|it| (it.0.to_owned(), it.1)));
        match (self.endpoint)(headers.collect(), request.body.clone()).await {
            Ok(response) => (
                PushOutcome::of_status(response.status, response.retry_after_ms),
                format!("the server returned HTTP status {}", response.status),
            ),
            Err(error @ (HttpError::Connect(_) | HttpError::Tls(_))) => (
                PushOutcome::Unavailable {
                    retry_after_ms: None,
                },
                error.to_string(),
            ),
            Err(error) => (PushOutcome::Failed, error.to_string()),
        }
    }
}
