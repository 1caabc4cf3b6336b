//! The usual sources of AWS credentials, in the order of AWS's own libraries. `object_store` reads all but the profiles.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ottla_platform::files::read_limited;
use ottla_platform::work::blocking;
use ottla_security::aws_signature::{AwsCredentials, AwsRegion};
use ottla_security::secret::Secret;

use crate::aws::AwsError;

const FILE_BYTES_MAX: u64 = 1 << 20;
/// The sources that come before the profiles.
const FIRST: [&str; 3] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
];
const CONTAINER: [&str; 2] = [
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
];
const TOKEN_FILE: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
#[cfg(not(ottla_sim))]
const DETAILS: [&str; 8] = [
    TOKEN_FILE,
    "AWS_SESSION_TOKEN",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_DEFAULT_REGION",
    "AWS_REGION",
    "AWS_ENDPOINT_URL_STS",
    "AWS_METADATA_ENDPOINT",
];

type Profile = BTreeMap<String, String>;

#[derive(Debug, Default)]
pub(crate) struct AwsEnvironment {
    /// It renews temporary credentials.
    #[cfg(not(ottla_sim))]
    provider: tokio::sync::OnceCell<object_store::aws::AwsCredentialProvider>,
}

pub(crate) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|it| !it.is_empty())
}

/// The region in the name of a host, or else that of the environment.
///
/// # Errors
/// Neither has one.
pub async fn region_for(host: &str) -> Result<AwsRegion, AwsError> {
    let named = ["AWS_REGION", "AWS_DEFAULT_REGION"]
        .into_iter()
        .find_map(variable);
    let region = match AwsRegion::of_host(host).or_else(|| AwsRegion::parse(&named?)) {
        None => read_profile(variable("AWS_PROFILE"))
            .await
            .get("region")
            .and_then(|it| AwsRegion::parse(it)),
        known => known,
    };
    region.ok_or_else(|| AwsError::Region(host.to_owned()))
}

impl AwsEnvironment {
    /// The files are read each time, because other programs renew the keys in them.
    pub(crate) async fn credentials(
        &self,
        profile: Option<String>,
    ) -> Result<AwsCredentials, AwsError> {
        let set = |names: &[&str]| {
            names
                .iter()
                .find(|it| variable(it).is_some())
                .map(|it| format!("the variable {it}"))
        };
        if let Some(origin) = set(&FIRST).filter(|_| profile.is_none()) {
            return self.of_library(origin).await;
        }
        let name = profile.or_else(|| variable("AWS_PROFILE"));
        let mut found = read_profile(name.clone()).await;
        let has_role = found.contains_key("role_arn");
        let has_other_source = has_role
            || found
                .keys()
                .any(|it| it.starts_with("sso_") || it == "credential_process");
        let [key_id, secret_key, session_token] = [
            "aws_access_key_id",
            "aws_secret_access_key",
            "aws_session_token",
        ]
        .map(|it| found.remove(it).map(Secret::new));
        let shown = name.as_deref().unwrap_or("default");
        match (key_id.zip(secret_key), set(&CONTAINER)) {
            (Some((key_id, secret_key)), _) if !has_role => Ok(AwsCredentials {
                key_id,
                secret_key,
                session_token,
                origin: format!("the profile {shown}"),
            }),
            // The next source would be another identity than the user means.
            _ if name.is_some() || has_other_source => Err(AwsError::Profile(shown.to_owned())),
            // The library would use the instance's role instead.
            (_, Some(origin)) if set(&[CONTAINER[0], TOKEN_FILE]).is_none() => {
                Err(AwsError::Missing(format!("{origin} needs {TOKEN_FILE}")))
            }
            (_, Some(origin)) => self.of_library(origin).await,
            _ if variable("AWS_EC2_METADATA_DISABLED")
                .is_some_and(|it| it.eq_ignore_ascii_case("true")) =>
            {
                Err(AwsError::Missing(
                    "AWS_EC2_METADATA_DISABLED is set".to_owned(),
                ))
            }
            (_, None) => self.of_library("the instance's role".to_owned()).await,
        }
    }

    #[cfg(not(ottla_sim))]
    async fn of_library(&self, origin: String) -> Result<AwsCredentials, AwsError> {
        let missing = |why: object_store::Error| {
            let why = crate::transport::root_cause(&why);
            AwsError::Missing(format!("{origin} has given none: {why:.200}"))
        };
        let open = async || {
            let retry = object_store::RetryConfig {
                max_retries: 1,
                ..Default::default()
            };
            // The bucket is never used.
            let mut builder = object_store::aws::AmazonS3Builder::new()
                .with_bucket_name("none")
                .with_retry(retry);
            // Unlike the library, AWS's own ones ignore empty variables.
            for name in FIRST.into_iter().chain(CONTAINER).chain(DETAILS) {
                if let (Ok(key), Some(value)) = (name.to_ascii_lowercase().parse(), variable(name))
                {
                    builder = builder.with_config(key, value);
                }
            }
            if let Some(url) = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT") {
                builder = builder.with_metadata_endpoint(url.trim_end_matches('/'));
            }
            builder.build().map(|it| it.credentials().clone())
        };
        let provider = self.provider.get_or_try_init(open).await.map_err(missing)?;
        let found = provider.get_credential().await.map_err(missing)?;
        Ok(AwsCredentials {
            key_id: Secret::new(found.key_id.trim()),
            secret_key: Secret::new(found.secret_key.trim()),
            session_token: found
                .token
                .as_deref()
                .map(str::trim)
                .filter(|it| !it.is_empty())
                .map(Secret::new),
            origin,
        })
    }

    #[cfg(ottla_sim)]
    #[expect(clippy::unused_async, reason = "the simulator has no AWS")]
    async fn of_library(&self, origin: String) -> Result<AwsCredentials, AwsError> {
        Err(AwsError::Missing(origin))
    }
}

/// It is empty if neither file has it.
async fn read_profile(name: Option<String>) -> Profile {
    let read = move || {
        let name = name.as_deref().unwrap_or("default");
        let files = [
            ("AWS_CONFIG_FILE", "config"),
            ("AWS_SHARED_CREDENTIALS_FILE", "credentials"),
        ];
        let paths = files.into_iter().filter_map(|(path, usual)| {
            variable(path)
                .map(PathBuf::from)
                .or_else(|| Some(std::env::home_dir()?.join(".aws").join(usual)))
        });
        let texts = paths.filter_map(|it| read_limited(&it, FILE_BYTES_MAX).ok());
        Profile::from_iter(texts.flat_map(|it| profile_in(&String::from_utf8_lossy(&it), name)))
    };
    blocking(read).await.unwrap_or_default()
}

fn profile_in(text: &str, name: &str) -> Profile {
    let (mut profile, mut is_inside) = (Profile::new(), false);
    for line in text.trim_start_matches('\u{feff}').lines().map(str::trim) {
        if let Some((heading, _)) = line.strip_prefix('[').and_then(|it| it.split_once(']')) {
            is_inside = heading.trim().trim_start_matches("profile ").trim() == name;
        } else if let Some((key, value)) = line.split_once('=').filter(|_| is_inside) {
            profile.extend(
                value
                    .split_whitespace()
                    .next()
                    .map(|it| (key.trim().to_ascii_lowercase(), it.to_owned())),
            );
        }
    }
    profile
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_is_read_as_people_save_it() {
        let text = "\u{feff}[profile a] ; first\r\nRegion = x # near\r\n#region=y\r\ntoken=t==\r\n[default]\r\nregion=z";
        let found = profile_in(text, "a");
        assert_eq!([&found["region"], &found["token"]], ["x", "t=="]);
        assert_eq!(profile_in(text, "default")["region"], "z");
        assert_eq!(profile_in(text, "b"), Profile::new());
    }
}
