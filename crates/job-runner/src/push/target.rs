//! The endpoint of a push subscription with its secrets.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_broker_state::context::BrokerContext;
use ottla_http_client::{AccessTokens, Endpoint, HttpError, OAuthClient};
use ottla_job_rules::push::request::{PushOutcome, RequestHeaders, parse_headers};
use ottla_metadata::image::Configs;
use ottla_protocol::extensions::job_definition::{
    PUSH_CLIENT_SECRET, PUSH_HEADERS, PUSH_PREVIOUS_SECRET, PUSH_SECRET, PushDefinition,
    dead_letter_topic,
};
use ottla_security::destinations::parse_web_url;
use ottla_security::oauth::parameters::{PARAMETERS_RULE, are_further_parameters};
use ottla_security::webhooks::SigningKey;

use super::prepare::parse_filter;
use crate::service::JobRunner;
use crate::trust::load_trust;

pub(super) struct PushTarget {
    pub(super) definition: PushDefinition,
    endpoint: Endpoint,
    keys: Vec<SigningKey>,
    headers: RequestHeaders,
    tokens: Option<AccessTokens>,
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
    let token_url = definition
        .oauth
        .as_ref()
        .map(|it| parse_web_url(&it.token_url));
    let token_url = token_url.transpose().map_err(about_token_url)?;
    let (_, headers) = secrets(configs)?;
    parse_filter(definition)?;
    let parameters = definition
        .oauth
        .as_ref()
        .and_then(|it| it.parameters.as_deref());
    if !parameters.is_none_or(are_further_parameters) {
        return Err(format!("the OAuth parameters must be {PARAMETERS_RULE}"));
    } else if token_url.is_some() && headers.iter().any(|it| it.0 == "authorization") {
        return Err(
            "a subscription with OAuth cannot have an Authorization header of its own".to_owned(),
        );
    } else if is_paused {
        return Ok(());
    }
    let allowed = &broker.config.jobs.allowed_urls;
    allowed.check(url)?;
    token_url
        .map(|it| allowed.check(it))
        .transpose()
        .map_err(about_token_url)?;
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

fn about_token_url(reason: String) -> String {
    format!("the OAuth token endpoint cannot be used: {reason}")
}

async fn open_endpoint(
    runner: &JobRunner,
    url: &str,
    timeout: Duration,
) -> Result<Endpoint, String> {
    let limits = &runner.broker.config.jobs;
    let destination = limits.allowed_urls.check(parse_web_url(url)?)?;
    let mut tls = None;
    if destination.url.scheme() == "https" {
        let setting = "ottla.push.ssl.ca.location";
        tls = Some(load_trust(limits.push_trust_store.clone(), setting).await?);
    }
    let endpoint = runner.host.endpoint(destination, timeout, tls.as_deref());
    endpoint.map_err(|it| it.to_string())
}

impl PushTarget {
    /// The error says why the job has to wait.
    pub(super) async fn open(
        runner: &JobRunner,
        definition: &PushDefinition,
        configs: &Configs,
    ) -> Result<PushTarget, String> {
        let timeout = Duration::from_millis(definition.timeout_ms);
        let endpoint = open_endpoint(runner, &definition.url, timeout).await?;
        if !configs.contains_key(PUSH_SECRET) {
            return Err(
                "the job has no signing secret: set one with `ottla push rotate-secret`".to_owned(),
            );
        }
        let mut tokens = None;
        if let Some(client) = &definition.oauth {
            let secret = configs.get(PUSH_CLIENT_SECRET).ok_or(
                "the job has no OAuth client secret: set one with `ottla push update --oauth-secret-file`",
            )?;
            let endpoint = open_endpoint(runner, &client.token_url, timeout).await;
            let client = OAuthClient {
                id: &client.client_id,
                secret,
                scope: client.scope.as_deref(),
                parameters: client.parameters.as_deref(),
            };
            tokens = Some(AccessTokens::new(
                endpoint.map_err(about_token_url)?,
                &client,
            ));
        }
        let (keys, headers) = secrets(configs)?;
        Ok(PushTarget {
            definition: definition.clone(),
            endpoint,
            tokens,
            keys,
            headers,
        })
    }

    /// Also returns what has happened, for people. That text has nothing of the record or of the response's body.
    pub(super) async fn send(&self, request: &PushRequest, now_ms: i64) -> (PushOutcome, String) {
        let authorization = match &self.tokens {
            Some(tokens) => match tokens.authorization().await {
                Ok(value) => Some(value),
                Err(error) => return (PushOutcome::Unreachable, error.to_string()),
            },
            None => None,
        };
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
            .chain(signed.map(|it| (it.0.to_owned(), it.1)))
            .chain(
                authorization
                    .clone()
                    .map(|it| ("authorization".to_owned(), it)),
            );
        match (self.endpoint)(headers.collect(), request.body.clone()).await {
            Ok(response) => {
                if let (401, Some(tokens), Some(used)) =
                    (response.status, &self.tokens, &authorization)
                {
                    tokens.note_refused(used);
                }
                (
                    PushOutcome::of_status(response.status, response.retry_after_ms),
                    format!("the server returned HTTP status {}", response.status),
                )
            }
            Err(error @ (HttpError::Connect(_) | HttpError::Tls(_))) => {
                (PushOutcome::Unreachable, error.to_string())
            }
            Err(error) => (PushOutcome::Unanswered, error.to_string()),
        }
    }
}
