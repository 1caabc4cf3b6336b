//! Requests to the registry of a broker.

use clap::Args;
use clap::builder::StringValueParser;
use ottla_client::{Address, HttpSecurity};
use ottla_http_client::{parse_url, transfer};
use serde_json::Value;

use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::sourced::{Sourced, SourcedParser};

const DEFAULT_PORT: u16 = 9680;
/// Of a response that is not the document.
const REJECTION_BYTES_MAX: usize = 64 << 10;

#[derive(Args, Debug)]
pub(super) struct RegistryArgs {
    /// The URL of any broker's HTTP port [default: port 9680 of the first bootstrap server]
    #[arg(long, value_name = "URL", env = "OTTLA_REGISTRY_URL", value_parser = SourcedParser(StringValueParser::new()))]
    registry: Option<Sourced<String>>,

    #[command(flatten)]
    connect: ConnectArgs,
}

pub(in crate::commands) struct RegistryConnection {
    /// Without a slash at its end.
    pub(in crate::commands) url: String,
    pub(in crate::commands) security: HttpSecurity,
}

impl RegistryArgs {
    pub(super) async fn open(&self) -> Result<RegistryConnection, CommandError> {
        let (settings, cluster_option) = self.connect.settings_and_cluster_option()?;
        if let Some(option) = cluster_option
            && self.registry.as_ref().is_some_and(|it| !it.is_flag)
        {
            return Err(CommandError::Usage(format!(
                "cannot tell which cluster to use, because both OTTLA_REGISTRY_URL and {option} \
                 specify one: unset the variable, or choose the registry with --registry"
            )));
        }
        let of_broker = settings
            .bootstrap
            .first()
            .map(|it| Address::new(&it.host, DEFAULT_PORT).to_string());
        let given = self.registry.as_ref().map(|it| it.value.clone());
        let url = given.or(of_broker).unwrap_or_default();
        let url = if url.contains("://") {
            url.trim_end_matches('/').to_owned()
        } else {
            format!("http://{url}")
        };
        if url.contains('@') {
            let why = "the --registry URL must not contain credentials: \
                       set sasl.username and sasl.password instead";
            return Err(CommandError::Usage(why.to_owned()));
        }
        let parsed =
            parse_url(&url).map_err(|error| CommandError::Usage(format!("--registry: {error}")))?;
        let security = HttpSecurity::open(&settings.security, &parsed).await;
        Ok(RegistryConnection {
            url,
            security: security.map_err(CommandError::Usage)?,
        })
    }
}

impl RegistryConnection {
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
