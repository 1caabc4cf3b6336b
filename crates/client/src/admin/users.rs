//! Users that sign in with SCRAM: describing them, setting and deleting their passwords.
//!
//! Passwords stay here: brokers get them salted (RFC 5802).

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use ottla_platform::seed::secret_bytes;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ottla_protocol::messages::describe_user_scram_credentials_request::UserName;
use ottla_protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest,
};
use ottla_security::sasl::{Nonce, ScramMechanism};
use ottla_security::secret::Secret;

use super::Admin;
use super::authorization::check;
use crate::error::ClientError;
use crate::wire::str_bytes;

const DESCRIBE: &str = "DESCRIBE on the cluster";
const ALTER: &str = "ALTER on the cluster";

/// A user with the iterations of each mechanism.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ScramUser {
    pub name: String,
    pub mechanisms: BTreeMap<ScramMechanism, i32>,
}

/// A change of a user for one mechanism.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ScramAlteration {
    pub user: String,
    pub mechanism: ScramMechanism,
    pub password: PasswordChange,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum PasswordChange {
    Set {
        password: Secret,
        iterations: NonZeroU32,
    },
    Delete,
}

impl Admin<'_> {
    /// All users, sorted by name.
    pub async fn describe_scram_users(&self) -> Result<Vec<ScramUser>, ClientError> {
        // No names mean all. With null, Apache Kafka gives no answer to whoever may not see them.
        self.describe_named_users(Vec::new()).await
    }

    /// Users may describe themselves without a permission.
    pub async fn describe_scram_user(&self, name: &str) -> Result<Option<ScramUser>, ClientError> {
        match self
            .describe_named_users(vec![UserName::default().with_name(str_bytes(name))])
            .await
        {
            Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) => Ok(None),
            users => Ok(users?.pop()),
        }
    }

    /// It sets the password for all mechanisms that the user has, because an old password for another one would stay valid.
    pub async fn change_password(
        &self,
        user: &ScramUser,
        password: &PasswordChange,
    ) -> Result<(), ClientError> {
        let alteration = |mechanism: &ScramMechanism| ScramAlteration {
            user: user.name.clone(),
            mechanism: *mechanism,
            password: password.clone(),
        };
        let alterations = Vec::from_iter(user.mechanisms.keys().map(alteration));
        self.alter_scram_users(&alterations)
            .await?
            .into_values()
            .collect()
    }

    async fn describe_named_users(
        &self,
        names: Vec<UserName>,
    ) -> Result<Vec<ScramUser>, ClientError> {
        let build =
            |_| DescribeUserScramCredentialsRequest::default().with_users(Some(names.clone()));
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            let message = response.error_message.as_ref();
            check("users", response.error_code, message, DESCRIBE)?;
            let mut users = Vec::new();
            for result in &response.results {
                let subject = format!("user {}", result.user);
                let message = result.error_message.as_ref();
                check(subject, result.error_code, message, DESCRIBE)?;
                let credentials = result.credential_infos.iter();
                // Kafka has no other mechanisms.
                let known = credentials.filter_map(|it| {
                    Some((ScramMechanism::from_code(it.mechanism)?, it.iterations))
                });
                users.push(ScramUser {
                    name: result.user.to_string(),
                    mechanisms: known.collect(),
                });
            }
            users.sort_by(|left, right| left.name.cmp(&right.name));
            Ok(users)
        };
        self.client.retry(attempt).await
    }

    /// Sets and deletes passwords. Returns a result for each user, sorted by name: its first error, if it has any.
    pub async fn alter_scram_users(
        &self,
        alterations: &[ScramAlteration],
    ) -> Result<BTreeMap<String, Result<(), ClientError>>, ClientError> {
        let mut outcomes = BTreeMap::new();
        // A request can name a user only once.
        for mechanism in ScramMechanism::ALL {
            let group = alterations.iter().filter(|it| it.mechanism == mechanism);
            let group: Vec<&ScramAlteration> = group.collect();
            if group.is_empty() {
                continue;
            }
            let request = request(&group);
            let response = self.on_controller(|_| request.clone()).await?;
            for alteration in group {
                let subject = format!("user {}", alteration.user);
                let mut results = response.results.iter();
                let outcome = match results.find(|it| *it.user == *alteration.user) {
                    Some(it) => check(subject, it.error_code, it.error_message.as_ref(), ALTER),
                    None => Err(ClientError::Incomplete {
                        api: "AlterUserScramCredentials",
                        subject,
                    }),
                };
                let known = outcomes.entry(alteration.user.clone()).or_insert(Ok(()));
                if known.is_ok() {
                    *known = outcome;
                }
            }
        }
        Ok(outcomes)
    }
}

fn request(alterations: &[&ScramAlteration]) -> AlterUserScramCredentialsRequest {
    let mut request = AlterUserScramCredentialsRequest::default();
    for alteration in alterations {
        let name = str_bytes(&alteration.user);
        let mechanism = alteration.mechanism;
        match &alteration.password {
            PasswordChange::Delete => request.deletions.push(
                ScramCredentialDeletion::default()
                    .with_name(name)
                    .with_mechanism(mechanism.code()),
            ),
            PasswordChange::Set {
                password,
                iterations,
            } => {
                let salt = Nonce::from_random(secret_bytes()).into_salt();
                let salted = mechanism.salted_password(password.expose(), &salt, *iterations);
                request.upsertions.push(
                    ScramCredentialUpsertion::default()
                        .with_name(name)
                        .with_mechanism(mechanism.code())
                        .with_iterations(i32::try_from(iterations.get()).unwrap_or(i32::MAX))
                        .with_salt(salt.into())
                        .with_salted_password(salted.into()),
                );
            }
        }
    }
    request
}
