//! DescribeUserScramCredentials (KIP-554): which users have passwords, for which mechanisms and with
//! how many iterations. Salts and keys are never returned.

use std::collections::BTreeMap;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::{MetadataImage, ScramCredentials};
use ottla_metadata::operations::MetadataError;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use ottla_protocol::messages::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, StrBytes,
};

pub(crate) fn handle(
    call: RequestContext<'_>,
    request: DescribeUserScramCredentialsRequest,
) -> Reply {
    let asked = request.users.unwrap_or_default();
    let (access, reach) = call.authorize_passwords(
        Operation::Describe,
        matches!(&asked[..], [user] if call.is_own_user(&user.name)),
    );
    let Ok(reach) = reach else {
        let error = MetadataError::from_code(ErrorCode::ClusterAuthorizationFailed);
        let message = Some(StrBytes::from_string(error.message));
        // Like Kafka, a result for each user that does not name it.
        let rejected = DescribeUserScramCredentialsResult::default()
            .with_error_code(error.code.code())
            .with_error_message(message.clone());
        return access.now(
            DescribeUserScramCredentialsResponse::default()
                .with_error_code(error.code.code())
                .with_error_message(message)
                .with_results(vec![rejected; asked.len()]),
        );
    };
    let image = call.broker.metadata_cache.current();
    // To the admin of a tenant, the users of others do not exist.
    let is_shown = |user: &str| {
        reach.covers(|it| it.owns_user(image.tenants(), user) || call.is_own_user(user))
    };
    let results = if asked.is_empty() {
        all(&image, is_shown)
    } else {
        named(&image, is_shown, asked.into_iter().map(|user| user.name))
    };
    access.now(
        // Without an error, Kafka's messages are empty and not null; so are the defaults.
        DescribeUserScramCredentialsResponse::default().with_results(results),
    )
}

fn all(
    image: &MetadataImage,
    is_shown: impl Fn(&str) -> bool,
) -> Vec<DescribeUserScramCredentialsResult> {
    let users = image.scram_users().filter(|(name, _)| is_shown(name));
    users
        .map(|(name, user)| found(StrBytes::from_string(name.to_owned()), user))
        .collect()
}

fn named(
    image: &MetadataImage,
    is_shown: impl Fn(&str) -> bool,
    names: impl Iterator<Item = StrBytes>,
) -> Vec<DescribeUserScramCredentialsResult> {
    let mut counts = BTreeMap::new();
    names.for_each(|name| *counts.entry(name).or_insert(0) += 1);
    let described = counts.into_iter().map(|(name, count)| {
        if count > 1 {
            let text = format!(
                "Cannot describe SCRAM credentials for the same user twice in a single request: {name}"
            );
            return missing(name, ErrorCode::DuplicateResource, text);
        }
        match image.scram_user(&name).filter(|_| is_shown(&name)) {
            Some(user) => found(name, user),
            None => {
                let text =
                    format!("Attempt to describe a user credential that does not exist: {name}");
                missing(name, ErrorCode::ResourceNotFound, text)
            }
        }
    });
    described.collect()
}

fn found(name: StrBytes, user: &ScramCredentials) -> DescribeUserScramCredentialsResult {
    let credentials = user.iter().map(|(mechanism, credential)| {
        CredentialInfo::default()
            .with_mechanism(*mechanism)
            .with_iterations(credential.iterations)
    });
    DescribeUserScramCredentialsResult::default()
        .with_user(name)
        .with_credential_infos(credentials.collect())
}

fn missing(name: StrBytes, code: ErrorCode, text: String) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult::default()
        .with_user(name)
        .with_error_code(code.code())
        .with_error_message(Some(StrBytes::from_string(text)))
}
