//! AlterUserScramCredentials (KIP-554): sets and deletes passwords of users.
//!
//! Clients send salted passwords. The keys are derived here, so that neither the controller nor the
//! metadata log gets anything that could be used to sign in.

use std::collections::{BTreeMap, BTreeSet};

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::ScramCredential;
use ottla_metadata::operations::{
    AlterScramUsers, MetadataError, ScramDeletion, ScramUpsertion, ScramUserOutcome,
};
use ottla_metadata::record::ClusterSecret;
use ottla_platform::seed::secret_bytes;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use ottla_protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use ottla_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, StrBytes,
};
use ottla_security::sasl::{Credential, ScramMechanism};

/// The limit of changes in a request: deriving keys takes time. Kafka's limit of records that a request may write.
const CHANGES_MAX: usize = 10_000;

pub(crate) fn handle(
    call: RequestContext<'_>,
    mut request: AlterUserScramCredentialsRequest,
) -> Reply {
    let users = users(&request);
    let image = call.broker.metadata_cache.current();
    // Users may replace their own password. One who authenticates in another way must not get a password in addition.
    let replaces_own = |user: &StrBytes| {
        let mut upsertions = request.upsertions.iter().filter(|it| it.name == *user);
        let credentials = image.scram_user(user).filter(|_| call.is_own_user(user));
        request.deletions.iter().all(|it| it.name != *user)
            && credentials.is_some_and(|all| upsertions.all(|it| all.contains_key(&it.mechanism)))
    };
    let is_own = users.len() == 1 && users.iter().all(replaces_own);
    let (access, reach) = call.authorize_passwords(Operation::Alter, is_own);
    let reach = match reach {
        Ok(reach) => reach,
        Err(denied) => return access.now(rejection(users, &denied)),
    };
    if request.deletions.len() + request.upsertions.len() > CHANGES_MAX {
        let text = format!(
            "the request exceeds the limit of {CHANGES_MAX} credential changes: split it into smaller \
             requests"
        );
        let rejected = MetadataError::new(ErrorCode::PolicyViolation, text);
        return access.now(rejection(users, &rejected));
    }
    let managed = reach.scope().map(|it| it.in_image(&image));
    let denial = |user: &StrBytes| {
        Some((
            user.to_string(),
            call.check_managed_user(managed.as_ref()?, user).err()?,
        ))
    };
    let denied = BTreeMap::from_iter(
        users
            .iter()
            .filter(|it| !replaces_own(it))
            .filter_map(denial),
    );
    request
        .deletions
        .retain(|it| !denied.contains_key(&*it.name));
    request
        .upsertions
        .retain(|it| !denied.contains_key(&*it.name));
    let denied = denied.into_iter().map(|(user, error)| ScramUserOutcome {
        user,
        result: Err(error),
    });
    let deletions = request.deletions.into_iter().map(|deletion| ScramDeletion {
        user: deletion.name.to_string(),
        mechanism: deletion.mechanism,
    });
    let upsertions = request.upsertions.into_iter().map(upsertion);
    let altered = call
        .broker
        .metadata
        .for_request()
        .alter_scram_users(AlterScramUsers {
            deletions: deletions.collect(),
            upsertions: upsertions.collect(),
            secret: ClusterSecret(secret_bytes()),
        });
    access.later(async move {
        match altered.await {
            Ok(outcomes) => AlterUserScramCredentialsResponse::default()
                .with_results(outcomes.into_iter().chain(denied).map(result).collect()),
            Err(code) => rejection(users, &MetadataError::from_code(code)),
        }
    })
}

/// The users in the request, without duplicates.
fn users(request: &AlterUserScramCredentialsRequest) -> BTreeSet<StrBytes> {
    let deleted = request.deletions.iter().map(|one| one.name.clone());
    let upserted = request.upsertions.iter().map(|one| one.name.clone());
    deleted.chain(upserted).collect()
}

fn upsertion(asked: ScramCredentialUpsertion) -> ScramUpsertion {
    let (stored_key, server_key) = derive_keys(&asked).unwrap_or_default();
    ScramUpsertion {
        user: asked.name.to_string(),
        mechanism: asked.mechanism,
        credential: ScramCredential {
            salt: asked.salt.to_vec(),
            stored_key,
            server_key,
            iterations: asked.iterations,
        },
    }
}

/// `None` for what the controller rejects.
fn derive_keys(asked: &ScramCredentialUpsertion) -> Option<(Vec<u8>, Vec<u8>)> {
    if asked.salted_password.is_empty() {
        return None;
    }
    let mechanism = ScramMechanism::from_code(asked.mechanism)?;
    let iterations = asked.iterations.into();
    let credential =
        Credential::from_salted_password(mechanism, &asked.salted_password, Vec::new(), iterations);
    let credential = credential.ok()?;
    Some((credential.stored_key, credential.server_key))
}

fn result(outcome: ScramUserOutcome) -> AlterUserScramCredentialsResult {
    let result = AlterUserScramCredentialsResult::default()
        .with_user(StrBytes::from_string(outcome.user))
        .with_error_message(None);
    match outcome.result {
        Ok(()) => result,
        Err(rejected) => result
            .with_error_code(rejected.code.code())
            .with_error_message(Some(StrBytes::from_string(rejected.message))),
    }
}

/// The same error for all users.
fn rejection(
    users: BTreeSet<StrBytes>,
    rejected: &MetadataError,
) -> AlterUserScramCredentialsResponse {
    let message = StrBytes::from_string(rejected.message.clone());
    let results = users.into_iter().map(|user| {
        AlterUserScramCredentialsResult::default()
            .with_user(user)
            .with_error_code(rejected.code.code())
            .with_error_message(Some(message.clone()))
    });
    AlterUserScramCredentialsResponse::default().with_results(results.collect())
}
