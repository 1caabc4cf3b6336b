//! Delegation tokens (KIP-48): passwords with which others are their owner for a while.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use ottla_protocol::messages::create_delegation_token_request::CreatableRenewers;
use ottla_protocol::messages::describe_delegation_token_response::DescribedDelegationToken;
use ottla_protocol::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};
use ottla_security::principal::Principal;
use ottla_security::sasl::delegation_token_password;
use ottla_security::secret::Secret;

use super::Admin;
use super::authorization::check;
use crate::error::ClientError;
use crate::wire::str_bytes;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TokenDescription {
    /// The user's name when a client signs in with the token.
    pub id: String,
    pub password: Secret,
    pub owner: Principal,
    pub renewers: Vec<Principal>,
    pub issued_ms: i64,
    pub expires_ms: i64,
    /// It cannot be renewed beyond this time.
    pub max_ms: i64,
}

impl Admin<'_> {
    /// Creates a token for this client, or for another owner. Without a lifetime it has the longest one that brokers allow.
    pub async fn create_delegation_token(
        &self,
        owner: Option<&Principal>,
        renewers: &[Principal],
        max_lifetime_ms: Option<i64>,
    ) -> Result<TokenDescription, ClientError> {
        let creatable = |renewer: &Principal| {
            CreatableRenewers::default()
                .with_principal_type(str_bytes(&renewer.kind))
                .with_principal_name(str_bytes(&renewer.name))
        };
        let build = |_| {
            CreateDelegationTokenRequest::default()
                .with_owner_principal_type(owner.map(|it| str_bytes(&it.kind)))
                .with_owner_principal_name(owner.map(|it| str_bytes(&it.name)))
                .with_renewers(renewers.iter().map(creatable).collect())
                .with_max_lifetime_ms(max_lifetime_ms.unwrap_or(-1))
        };
        let response = self
            .client
            .retry(|_| self.client.send_to_any_node(build))
            .await?;
        let of_owner = owner.map_or("to be the token's owner".to_owned(), Principal::to_string);
        let needed = format!("CREATE_TOKENS on the user {of_owner}");
        check("delegation token", response.error_code, None, &needed)?;
        Ok(TokenDescription {
            id: response.token_id.to_string(),
            password: delegation_token_password(&response.hmac),
            owner: principal(&response.principal_type, &response.principal_name),
            renewers: renewers.to_vec(),
            issued_ms: response.issue_timestamp_ms,
            expires_ms: response.expiry_timestamp_ms,
            max_ms: response.max_timestamp_ms,
        })
    }

    /// The tokens that this client may see, sorted by owner and time.
    pub async fn describe_delegation_tokens(&self) -> Result<Vec<TokenDescription>, ClientError> {
        let build = |_| DescribeDelegationTokenRequest::default().with_owners(None);
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            let needed = "DESCRIBE on the token";
            check("delegation tokens", response.error_code, None, needed)?;
            let mut tokens: Vec<_> = response.tokens.iter().map(described).collect();
            tokens.sort_by(|left, right| {
                (&left.owner, left.issued_ms).cmp(&(&right.owner, right.issued_ms))
            });
            Ok(tokens)
        };
        self.client.retry(attempt).await
    }

    /// Lets a token expire later, and returns when. Without a period it is the brokers' default.
    pub async fn renew_delegation_token(
        &self,
        token: &TokenDescription,
        period_ms: Option<i64>,
    ) -> Result<i64, ClientError> {
        let build = |_| {
            RenewDelegationTokenRequest::default()
                .with_hmac(hmac(token))
                .with_renew_period_ms(period_ms.unwrap_or(-1))
        };
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            check_change(token, response.error_code)?;
            Ok(response.expiry_timestamp_ms)
        };
        self.client.retry(attempt).await
    }

    /// Lets a token expire after a period, or deletes it at once.
    pub async fn expire_delegation_token(
        &self,
        token: &TokenDescription,
        period_ms: Option<i64>,
    ) -> Result<i64, ClientError> {
        let build = |_| {
            ExpireDelegationTokenRequest::default()
                .with_hmac(hmac(token))
                .with_expiry_time_period_ms(period_ms.unwrap_or(-1))
        };
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            check_change(token, response.error_code)?;
            Ok(response.expiry_timestamp_ms)
        };
        self.client.retry(attempt).await
    }
}

fn check_change(token: &TokenDescription, code: i16) -> Result<(), ClientError> {
    let needed = "to be the token's owner or one of its renewers";
    check(format!("token {}", token.id), code, None, needed)
}

fn hmac(token: &TokenDescription) -> Bytes {
    let decoded = BASE64_STANDARD.decode(token.password.expose());
    decoded.expect("it was encoded here").into()
}

fn principal(kind: &str, name: &str) -> Principal {
    Principal {
        kind: kind.to_owned(),
        name: name.to_owned(),
    }
}

fn described(token: &DescribedDelegationToken) -> TokenDescription {
    let renewers = token.renewers.iter();
    TokenDescription {
        id: token.token_id.to_string(),
        password: delegation_token_password(&token.hmac),
        owner: principal(&token.principal_type, &token.principal_name),
        renewers: renewers
            .map(|it| principal(&it.principal_type, &it.principal_name))
            .collect(),
        issued_ms: token.issue_timestamp,
        expires_ms: token.expiry_timestamp,
        max_ms: token.max_timestamp,
    }
}
