//! Whom a request to AWS is signed as.

use std::path::Path;
use std::time::Duration;

use ottla_platform::work::blocking;
use ottla_platform::{clock, files};
use ottla_security::aws_signature::{AwsCredentials, AwsRegion, AwsSigner};
use ottla_security::secret::Secret;
use ottla_security::tls::{FILE_BYTES_MAX, web_client_config};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::aws_environment::{AwsEnvironment, variable};
use crate::request::{parse_url, post_with_headers};

/// The session of a role lasts for an hour, and a token that is signed with it for 15 minutes.
const ROLE_RENEWAL: Duration = Duration::from_mins(40);

#[derive(Clone, Debug)]
pub enum AwsSource {
    /// The usual sources of the process, or else a profile in its files.
    Environment {
        profile: Option<String>,
    },
    Given(AwsCredentials),
}

#[derive(Clone, Debug)]
pub struct AwsRole {
    pub arn: String,
    pub session_name: String,
    pub external_id: Option<Secret>,
    /// Of the STS endpoint. The default is the region of the request that is signed.
    pub region: Option<AwsRegion>,
}

#[derive(Debug)]
pub struct AwsIdentity {
    source: AwsSource,
    role: Option<AwsRole>,
    environment: AwsEnvironment,
    /// With the time of their renewal.
    assumed: Mutex<Option<(AwsCredentials, Instant)>>,
}

/// No text has a credential.
#[derive(Debug, thiserror::Error)]
pub enum AwsError {
    #[error(
        "there are no AWS credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, name a profile in AWS_PROFILE, or \
         give the machine a role ({0})"
    )]
    Missing(String),
    #[error(
        "the AWS profile {0:?} does not exist, has no access key, or names a role: set the variables that \
         `aws configure export-credentials --format env` prints"
    )]
    Profile(String),
    #[error("the AWS region of {0} is unknown: set AWS_REGION")]
    Region(String),
    #[error("the AWS credentials of {origin} cannot assume the role {arn}: {reason}")]
    Role {
        origin: String,
        arn: String,
        reason: String,
    },
}

impl AwsIdentity {
    pub fn new(source: AwsSource, role: Option<AwsRole>) -> AwsIdentity {
        AwsIdentity {
            source,
            role,
            environment: AwsEnvironment::default(),
            assumed: Mutex::default(),
        }
    }

    /// Whether it uses the credentials of this process.
    pub fn is_own(&self) -> bool {
        !matches!(self.source, AwsSource::Given(_))
    }

    /// Calls `sign` with the current credentials.
    ///
    /// # Errors
    /// There are none.
    pub async fn sign<T>(
        &self,
        region: &AwsRegion,
        sign: impl FnOnce(AwsSigner<'_>) -> T,
    ) -> Result<T, AwsError> {
        let credentials = match &self.role {
            None => self.of_source().await?,
            Some(role) => {
                let mut assumed = self.assumed.lock().await;
                if let Some((known, _)) = assumed.as_ref().filter(|it| Instant::now() < it.1) {
                    known.clone()
                } else {
                    let new = role.assume(&self.of_source().await?, region).await?;
                    assumed
                        .insert((new, Instant::now() + ROLE_RENEWAL))
                        .0
                        .clone()
                }
            }
        };
        Ok(sign(signer(&credentials, region)))
    }

    async fn of_source(&self) -> Result<AwsCredentials, AwsError> {
        match &self.source {
            AwsSource::Given(credentials) => Ok(credentials.clone()),
            AwsSource::Environment { profile } => {
                self.environment.credentials(profile.clone()).await
            }
        }
    }
}

fn signer<'a>(credentials: &'a AwsCredentials, region: &'a AwsRegion) -> AwsSigner<'a> {
    AwsSigner {
        credentials,
        region,
        now_ms: clock::system().now_ms(),
    }
}

impl AwsRole {
    async fn assume(
        &self,
        caller: &AwsCredentials,
        region: &AwsRegion,
    ) -> Result<AwsCredentials, AwsError> {
        let failed = |reason: &dyn std::fmt::Display| AwsError::Role {
            origin: caller.origin.clone(),
            arn: self.arn.clone(),
            reason: reason.to_string(),
        };
        let region = self.region.as_ref().unwrap_or(region);
        let endpoint = variable("AWS_ENDPOINT_URL_STS").unwrap_or_else(|| region.endpoint("sts"));
        let signed = url::Url::parse(&endpoint).map_err(|it| failed(&it))?;
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("Action", "AssumeRole"), ("Version", "2011-06-15")])
            .extend_pairs([
                ("RoleArn", &self.arn),
                ("RoleSessionName", &self.session_name),
            ])
            .extend_pairs(
                self.external_id
                    .iter()
                    .map(|it| ("ExternalId", it.expose())),
            )
            .finish();
        let mut headers = signer(caller, region).headers("sts", ("POST", &signed), form.as_bytes());
        headers.push((
            "content-type".to_owned(),
            "application/x-www-form-urlencoded".to_owned(),
        ));
        let read = |path: &Path| files::read_limited(path, FILE_BYTES_MAX);
        // Without it, a request that needs TLS says so.
        let tls = blocking(move || web_client_config(None, read).ok())
            .await
            .ok()
            .flatten();
        let url = parse_url(&endpoint).map_err(|it| failed(&it))?;
        let response = post_with_headers(&url, (headers, form.into()), tls.as_ref()).await;
        let response = response.map_err(|it| failed(&it))?;
        let xml = String::from_utf8_lossy(&response.body);
        // None of these elements has characters that XML escapes.
        let element = |name: &str| {
            Some(
                xml.split_once(&format!("<{name}>"))?
                    .1
                    .split_once('<')?
                    .0
                    .trim(),
            )
        };
        let [Some(key_id), Some(secret_key), session_token] =
            ["AccessKeyId", "SecretAccessKey", "SessionToken"]
                .map(|it| element(it).map(Secret::new))
        else {
            // The message of a wrong signature would repeat the session token.
            let code = element("Code").unwrap_or("no credentials");
            return Err(failed(&format!(
                "STS returned HTTP status {} ({code:.60})",
                response.status
            )));
        };
        Ok(AwsCredentials {
            key_id,
            secret_key,
            session_token,
            origin: format!("the role {}", self.arn),
        })
    }
}
