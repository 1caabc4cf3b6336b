//! Signs in to Amazon MSK with IAM.
//!
//! Users of AWS's library for Java name either its own mechanism or OAUTHBEARER. MSK offers both on the same port, so this
//! client takes both kinds of settings, and always uses OAUTHBEARER.

use std::sync::Arc;

use futures::FutureExt;
use ottla_http_client::{AwsIdentity, AwsRole, AwsSource, region_for};
use ottla_protocol::extensions::links::fits;
use ottla_security::aws_signature::{AwsCredentials, AwsRegion};
use ottla_security::jaas::LoginModule;
use ottla_security::secret::Secret;

use super::error::SecurityError;
use super::settings::SecuritySettings;
use crate::Address;
use crate::error::AuthenticationError;

pub(super) const MECHANISM: &str = "AWS_MSK_IAM";
pub(super) const HANDLERS: [&str; 2] = [
    "sasl.client.callback.handler.class",
    "sasl.login.callback.handler.class",
];
pub(super) const PACKAGE: &str = "software.amazon.msk.auth.iam.";
/// The last four only tune the library for Java.
const OPTIONS: [&str; 12] = [
    "awsProfileName",
    "awsRoleAccessKeyId",
    "awsRoleArn",
    "awsRoleExternalId",
    "awsRoleSecretAccessKey",
    "awsRoleSessionName",
    "awsRoleSessionToken",
    "awsStsRegion",
    "awsAddDefaultProviders",
    "awsDebugCreds",
    "awsMaxBackOffTimeMs",
    "awsMaxRetries",
];

#[derive(Clone, Debug)]
pub(crate) struct MskLogin {
    identity: Arc<AwsIdentity>,
    allowed_hosts: Option<Vec<String>>,
    is_encrypted: bool,
    /// The broker of a connection, whose name has the region.
    host: String,
}

impl MskLogin {
    pub(super) fn open(
        settings: &SecuritySettings,
        module: Option<&LoginModule>,
    ) -> Result<MskLogin, SecurityError> {
        // A link loses it when its address changes, and must not turn into another identity then.
        if module.is_none() && settings.aws_hosts.is_some() {
            return Err(SecurityError::AwsOption(
                "a link needs it for IAM: give it with `ottla link alter --source-config`",
            ));
        }
        // A misspelled option would sign in as another identity.
        let mut names = module.iter().flat_map(|it| it.options.keys());
        if let Some(name) = names.find(|it| !OPTIONS.contains(&it.as_str())) {
            return Err(SecurityError::UnknownAwsOption(name.clone()));
        }
        let secret = |name: &str| {
            module?
                .options
                .get(name)
                .cloned()
                .filter(|it| !it.expose().is_empty())
        };
        let text = |name| secret(name).map(|it| it.expose().to_owned());
        let source = match (
            secret("awsRoleAccessKeyId"),
            secret("awsRoleSecretAccessKey"),
        ) {
            (Some(key_id), Some(secret_key)) => AwsSource::Given(AwsCredentials {
                key_id,
                secret_key,
                session_token: secret("awsRoleSessionToken"),
                origin: "sasl.jaas.config".to_owned(),
            }),
            (None, None) => AwsSource::Environment {
                profile: text("awsProfileName"),
            },
            _ => {
                return Err(SecurityError::AwsOption(
                    "awsRoleAccessKeyId and awsRoleSecretAccessKey must be given together",
                ));
            }
        };
        let not_a_region =
            SecurityError::AwsOption("awsStsRegion must be a region such as eu-west-1");
        let region = text("awsStsRegion")
            .map(|it| AwsRegion::parse(&it).ok_or(not_a_region))
            .transpose()?;
        let role = text("awsRoleArn").map(|arn| AwsRole {
            arn,
            session_name: text("awsRoleSessionName").unwrap_or_else(|| "ottla".to_owned()),
            external_id: secret("awsRoleExternalId"),
            region,
        });
        let identity = Arc::new(AwsIdentity::new(source, role));
        Ok(MskLogin {
            allowed_hosts: settings.aws_hosts.clone().filter(|_| identity.is_own()),
            identity,
            is_encrypted: settings.protocol().uses_tls(),
            host: String::new(),
        })
    }

    /// Whoever gets a token can use it at every cluster of the region, and a source can advertise any address. So each
    /// connection is checked.
    pub(crate) fn at(&self, address: &Address) -> Result<MskLogin, AuthenticationError> {
        let (host, whole) = (
            address.host.to_ascii_lowercase(),
            address.to_string().to_ascii_lowercase(),
        );
        let is_named = |all: &Vec<String>| all.iter().any(|it| fits(it, &host) || fits(it, &whole));
        Err(AuthenticationError::AccessToken(
            if !self.allowed_hosts.as_ref().is_none_or(is_named) {
                format!(
                    "the brokers' AWS identity is not allowed at {address}: the operator must add that host to the broker setting \
                 ottla.link.aws.allowed.hosts"
                )
            } else if !self.is_encrypted && !address.is_loopback() {
                "an IAM token is sent only over TLS: set security.protocol=SASL_SSL".to_owned()
            } else {
                return Ok(MskLogin {
                    host,
                    ..self.clone()
                });
            },
        ))
    }

    /// Returns a new token, and names its credentials for messages.
    pub(crate) async fn token(&self) -> Result<(Secret, String), AuthenticationError> {
        let signing = async {
            let region = region_for(&self.host).await?;
            let name = |origin: &str| format!("with the AWS credentials of {origin}");
            self.identity
                .sign(&region, |it| (it.msk_token(), name(&it.credentials.origin)))
                .await
        };
        signing
            .boxed()
            .await
            .map_err(|why| AuthenticationError::AccessToken(why.to_string()))
    }
}
