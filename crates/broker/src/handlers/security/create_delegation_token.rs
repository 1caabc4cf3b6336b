//! CreateDelegationToken (KIP-48): a password with which others can sign in as the owner for a while.

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::DelegationToken;
use ottla_metadata::operations::CreateDelegationToken;
use ottla_metadata::record::ClusterSecret;
use ottla_platform::seed::secret_bytes;
use ottla_protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, StrBytes,
};
use ottla_protocol::types::uuid_from_random_bytes;
use ottla_protocol::{ErrorCode, TopicId};
use ottla_security::principal::Principal;
use ottla_security::sasl::delegation_token_hmac;

use super::delegation_tokens::{NO_TIME, REQUESTER_VERSION, settings};

const USER: &str = "User";

pub(crate) fn handle(call: RequestContext<'_>, request: CreateDelegationTokenRequest) -> Reply {
    let requester = &call.peer.principal;
    let owner = owner(&request).unwrap_or_else(|| requester.clone());
    let rejection = response(call.version(), &owner, requester)
        .with_issue_timestamp_ms(NO_TIME)
        .with_expiry_timestamp_ms(NO_TIME)
        .with_max_timestamp_ms(NO_TIME);
    let reject = |code: ErrorCode| rejection.clone().with_error_code(code.code());
    let settings = match settings(&call) {
        Ok(settings) => settings,
        Err(code) => return Access::open(Open::Rejection).now(reject(code)),
    };
    let owner_name = owner.to_string();
    let (access, allowed) = if owner == *requester {
        // Everybody may have tokens of his own.
        (Access::open(Open::ToEverybody), true)
    } else {
        call.authorize(Operation::CreateTokens, AclResource::User(&owner_name))
    };
    if !allowed {
        return access.now(reject(ErrorCode::DelegationTokenAuthorizationFailed));
    }
    let renewers = request.renewers.iter();
    let is_user = |kind: &str| kind == USER;
    // A token for a role would make its holder a member.
    if !is_user(&owner.kind) || !renewers.clone().all(|it| is_user(&it.principal_type)) {
        return access.now(reject(ErrorCode::InvalidPrincipalType));
    }
    let now_ms = call.broker.clock.now_ms();
    let lifetime_ms = match request.max_lifetime_ms {
        ..=0 => settings.max_lifetime_ms,
        wanted => wanted.min(settings.max_lifetime_ms),
    };
    let token = DelegationToken {
        owner: owner_name,
        requester: requester.to_string(),
        renewers: renewers
            .map(|it| format!("{}:{}", it.principal_type, it.principal_name))
            .collect(),
        issued_ms: now_ms,
        max_ms: now_ms.saturating_add(lifetime_ms),
        expires_ms: now_ms.saturating_add(lifetime_ms.min(settings.renewal_ms)),
    };
    let id = TopicId(uuid_from_random_bytes(secret_bytes())).to_string();
    let created = response(call.version(), &owner, requester)
        .with_issue_timestamp_ms(token.issued_ms)
        .with_expiry_timestamp_ms(token.expires_ms)
        .with_max_timestamp_ms(token.max_ms)
        .with_token_id(StrBytes::from_string(id.clone()))
        .with_hmac(delegation_token_hmac(&settings.secret, &id).into());
    let creating =
        call.broker
            .metadata
            .for_request()
            .create_delegation_token(CreateDelegationToken {
                id,
                token,
                secret: ClusterSecret(secret_bytes()),
            });
    access.later(async move {
        let rejected = match creating.await {
            Ok(Ok(())) => return created,
            Ok(Err(error)) => error.code,
            Err(code) => code,
        };
        rejection.with_error_code(rejected.code())
    })
}

/// Whom the token is for, if that is not the client itself.
fn owner(request: &CreateDelegationTokenRequest) -> Option<Principal> {
    let name = request.owner_principal_name.as_ref()?;
    let kind = request.owner_principal_type.as_deref();
    (!name.is_empty()).then(|| Principal {
        kind: kind.unwrap_or_default().to_owned(),
        name: name.to_string(),
    })
}

fn response(
    version: i16,
    owner: &Principal,
    requester: &Principal,
) -> CreateDelegationTokenResponse {
    let text = |text: &str| StrBytes::from_string(text.to_owned());
    let response = CreateDelegationTokenResponse::default()
        .with_principal_type(text(&owner.kind))
        .with_principal_name(text(&owner.name));
    if version >= REQUESTER_VERSION {
        response
            .with_token_requester_principal_type(text(&requester.kind))
            .with_token_requester_principal_name(text(&requester.name))
    } else {
        response
    }
}
