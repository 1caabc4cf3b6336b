//! Requests to the registry of a broker.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::Args;
use clap::builder::StringValueParser;
use ottla_client::{Client, ClientConfig, HttpSecurity};
use ottla_http_client::{HeaderValue, Method, StatusCode, parse_url, transfer, transfer_json};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::commands::backup::registry::{find_own, named_url};
use crate::connect::{ConnectArgs, open_client};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::sourced::{Sourced, SourcedParser};

/// Of a response that is not the document.
const REJECTION_BYTES_MAX: usize = 64 << 10;
const JSON_BYTES_MAX: usize = 64 << 20;

/// The options of a command that needs only the registry.
#[derive(Args, Debug)]
pub(super) struct RegistryArgs {
    #[command(flatten)]
    url: RegistryUrlArg,

    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Args, Clone, Debug, Default)]
pub(in crate::commands) struct RegistryUrlArg {
    /// The URL of the schema registry, which is any broker's HTTP port [default: the setting schema.registry.url, or
    /// else the cluster's own registry]
    #[arg(long, value_name = "URL", env = "OTTLA_REGISTRY_URL", value_parser = SourcedParser(StringValueParser::new()))]
    registry: Option<Sourced<String>>,
}

pub(in crate::commands) struct RegistryConnection {
    /// Without a slash at its end.
    pub(in crate::commands) url: String,
    pub(in crate::commands) security: HttpSecurity,
}

/// A subject as a segment of a path.
pub(in crate::commands) fn segment(subject: &str) -> String {
    match subject {
        // URLs would take dots alone for steps in the path, so they get their context before them.
        "" | "." | ".." => format!(":.:{subject}"),
        _ => utf8_percent_encode(subject, NON_ALPHANUMERIC).to_string(),
    }
}

impl RegistryArgs {
    pub(super) async fn open(&self) -> Result<RegistryConnection, CommandError> {
        let settings = self.connect.settings()?;
        if let Some(url) = self.url.named(&self.connect, &settings)? {
            return RegistryConnection::at(&url, &settings).await;
        }
        Box::pin(registry_of(&open_client(settings).await?)).await
    }
}

impl RegistryUrlArg {
    /// Without a URL from the user, it looks for the registry of the client's cluster and checks that it is that one.
    pub(in crate::commands) async fn open(
        &self,
        connect: &ConnectArgs,
        client: &Client,
    ) -> Result<RegistryConnection, CommandError> {
        if let Some(url) = self.named(connect, client.config())? {
            return RegistryConnection::at(&url, client.config()).await;
        }
        registry_of(client).await
    }

    pub(super) fn named(
        &self,
        connect: &ConnectArgs,
        settings: &ClientConfig,
    ) -> Result<Option<String>, CommandError> {
        if self.registry.as_ref().is_some_and(|it| !it.is_flag)
            && let Some(option) = connect.cluster_option()?
        {
            return Err(CommandError::Usage(format!(
                "cannot tell which cluster to use, because both OTTLA_REGISTRY_URL and {option} \
                 specify one: unset the variable, or choose the registry with --registry"
            )));
        }
        if self.registry.is_none() && settings.registry_url.is_some() {
            connect.check_registry_setting(&settings.bootstrap)?;
        }
        let first_of_setting = settings
            .registry_url
            .as_deref()
            .and_then(|it| it.split(',').next());
        let given = self
            .registry
            .as_ref()
            .map(|it| &*it.value)
            .or(first_of_setting);
        Ok(given.map(|it| it.trim().to_owned()))
    }
}

async fn registry_of(client: &Client) -> Result<RegistryConnection, CommandError> {
    Box::pin(find_own(client)).await.map_err(|why| {
        CommandError::Failed(format!(
            "cannot find the schema registry: {why}; name it with --registry"
        ))
    })
}

impl RegistryConnection {
    /// Sends nothing yet.
    pub(in crate::commands) async fn at(
        url: &str,
        settings: &ClientConfig,
    ) -> Result<RegistryConnection, CommandError> {
        let url = named_url(url)?;
        let parsed = parse_url(&url).map_err(CommandError::failed)?;
        let mut security = HttpSecurity::open(&settings.security, &parsed)
            .await
            .map_err(CommandError::Usage)?;
        if let Some(user_info) = &settings.registry_user_info {
            let header = HeaderValue::try_from(format!(
                "Basic {}",
                BASE64_STANDARD.encode(user_info.expose())
            ));
            security
                .authorization
                .insert(header.expect("base64 is valid in a header"))
                .set_sensitive(true);
        }
        Ok(RegistryConnection { url, security })
    }

    /// Sends a request of the registry's API, and returns the response.
    pub(in crate::commands) async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, CommandError> {
        self.exchange(method, path, body)
            .await?
            .map_err(CommandError::Failed)
    }

    /// The same, but returns `None` if the subject, the version or the schema does not exist.
    pub(in crate::commands) async fn find(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Option<Value>, CommandError> {
        Ok(self.exchange(method, path, body).await?.ok())
    }

    pub(super) async fn has_subject(&self, subject: &str) -> Result<bool, CommandError> {
        let path = format!("/subjects/{}/versions", segment(subject));
        Ok(self.find(Method::GET, &path, None).await?.is_some())
    }

    /// The inner error is the registry's message for something that does not exist.
    async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Result<Value, String>, CommandError> {
        let failed = |why: String| CommandError::Failed(format!("{}: {why}", self.url));
        let url =
            parse_url(&format!("{}{path}", self.url)).map_err(|error| failed(error.to_string()))?;
        let (HttpSecurity { tls, authorization }, mut bytes) = (&self.security, Vec::new());
        let header = authorization.iter().flat_map(HeaderValue::to_str);
        let sent = transfer_json(
            (method, &url),
            Vec::from_iter(header.map(|it| ("authorization".to_owned(), it.to_owned()))),
            body.map(Value::to_string),
            tls.as_ref(),
            |_, piece| {
                bytes.extend_from_slice(piece);
                bytes.len() < JSON_BYTES_MAX
            },
        );
        let status = sent.await.map_err(|error| failed(error.to_string()))?;
        let response: Option<Value> = serde_json::from_slice(&bytes).ok();
        let message = response
            .as_ref()
            .and_then(|it| it["message"].as_str())
            .map(|it| escaped(&without_old_schema(it)));
        // The registry's own codes have five digits.
        let is_specific = response
            .as_ref()
            .is_some_and(|it| it["error_code"].as_u64() > Some(999));
        match (response, message) {
            (Some(response), _) if status.is_success() => Ok(Ok(response)),
            (_, Some(message)) if status == StatusCode::NOT_FOUND && is_specific => {
                Ok(Err(message))
            }
            (_, Some(message)) if status != StatusCode::NOT_FOUND => {
                Err(CommandError::Failed(message))
            }
            _ => Err(failed(format!(
                "the server returned {status} without the expected JSON: is this a schema registry?"
            ))),
        }
    }

    /// Gets the path, or posts a text there. `take` gets the response in pieces, and says whether it wants more.
    pub(in crate::commands) async fn request(
        &self,
        path: &str,
        text: Option<String>,
        mut take: impl FnMut(&[u8]) -> bool,
    ) -> Result<(), CommandError> {
        let failed = |why: String| CommandError::Failed(format!("{}: {why}", self.url));
        let url =
            parse_url(&format!("{}{path}", self.url)).map_err(|error| failed(error.to_string()))?;
        let HttpSecurity { tls, authorization } = &self.security;
        let mut rejection = Vec::new();
        let sent = transfer(
            &url,
            authorization.as_ref(),
            text,
            tls.as_ref(),
            |status, piece| {
                if status.is_success() {
                    return take(piece);
                }
                rejection.extend_from_slice(piece);
                rejection.len() < REJECTION_BYTES_MAX
            },
        );
        let status = sent.await.map_err(|error| failed(error.to_string()))?;
        if status.is_success() {
            return Ok(());
        }
        let rejection: Value = serde_json::from_slice(&rejection).unwrap_or_default();
        Err(failed(match rejection["message"].as_str() {
            Some(message) if status.as_u16() != 404 => escaped(message),
            _ => format!(
                "the server returned {status}: is this the HTTP port of a running Ottla broker?"
            ),
        }))
    }
}

/// The reasons for an incompatibility repeat the text of the old schema, which would bury them.
fn without_old_schema(message: &str) -> String {
    let parts = message
        .split_once(" {oldSchema: '")
        .and_then(|(before, rest)| Some([before, rest.rsplit_once("'},")?.1]));
    parts.map_or_else(|| message.to_owned(), |it| it.concat())
}
