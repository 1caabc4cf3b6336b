//! Users with passwords, against a scripted broker.

use std::num::NonZeroU32;
use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use ottla_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
};
use ottla_security::sasl::{Credential, ScramMechanism};
use ottla_security::secret::Secret;
use parking_lot::Mutex;

use super::connected;
use crate::admin::{PasswordChange, ScramAlteration};
use crate::fake::fake_response::FakeResponse;
use crate::wire::str_bytes;

const APIS: &[(i16, i16, i16)] = &[(3, 0, 12), (18, 0, 4), (50, 0, 0), (51, 0, 0)];

fn alteration(user: &str, mechanism: ScramMechanism, password: &Secret) -> ScramAlteration {
    ScramAlteration {
        user: user.to_owned(),
        mechanism,
        password: PasswordChange::Set {
            password: password.clone(),
            iterations: NonZeroU32::new(4096).unwrap(),
        },
    }
}

#[tokio::test]
async fn brokers_get_a_salted_password_in_a_request_for_each_mechanism() {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let kept = seen.clone();
    let (_broker, client) = connected(APIS, move |request| {
        let (_, body) = request.body::<AlterUserScramCredentialsRequest>();
        let results = body
            .upsertions
            .iter()
            .map(|one| AlterUserScramCredentialsResult::default().with_user(one.name.clone()));
        let response = AlterUserScramCredentialsResponse::default().with_results(results.collect());
        kept.lock().push(body);
        FakeResponse::Frame(request.encode_response::<AlterUserScramCredentialsRequest>(&response))
    })
    .await;
    let password = Secret::new("secret-of-ann");
    let alterations = ScramMechanism::ALL.map(|it| alteration("ann", it, &password));
    let admin = client.admin();
    let outcomes = admin.alter_scram_users(&alterations).await.unwrap();
    assert!(outcomes["ann"].is_ok());
    let seen = seen.lock();
    assert_eq!(seen.len(), 2);
    for (request, mechanism) in seen.iter().zip(ScramMechanism::ALL) {
        let [sent] = &request.upsertions[..] else {
            panic!("{request:?}");
        };
        assert_eq!((sent.mechanism, sent.iterations), (mechanism.code(), 4096));
        let salt = sent.salt.to_vec();
        let stored =
            Credential::from_salted_password(mechanism, &sent.salted_password, salt, 4096).unwrap();
        assert!(stored.matches(mechanism, &password));
    }
    assert_ne!(seen[0].upsertions[0].salt, seen[1].upsertions[0].salt);
}

#[tokio::test]
async fn a_missing_right_is_named() {
    let (_broker, client) = connected(APIS, |request| {
        let code = ErrorCode::ClusterAuthorizationFailed.code();
        if request.is::<DescribeUserScramCredentialsRequest>() {
            let response = DescribeUserScramCredentialsResponse::default()
                .with_error_code(code)
                .with_error_message(Some(str_bytes("Cluster authorization failed.")));
            return FakeResponse::Frame(
                request.encode_response::<DescribeUserScramCredentialsRequest>(&response),
            );
        }
        let result = AlterUserScramCredentialsResult::default()
            .with_user(str_bytes("ann"))
            .with_error_code(code);
        let response = AlterUserScramCredentialsResponse::default().with_results(vec![result]);
        FakeResponse::Frame(request.encode_response::<AlterUserScramCredentialsRequest>(&response))
    })
    .await;
    let admin = client.admin();
    let rejected = admin.describe_scram_users().await.unwrap_err();
    assert_eq!(
        rejected.to_string(),
        "users: permission denied: you need DESCRIBE on the cluster (CLUSTER_AUTHORIZATION_FAILED)"
    );
    let deletion = ScramAlteration {
        user: "ann".to_owned(),
        mechanism: ScramMechanism::Sha256,
        password: PasswordChange::Delete,
    };
    let outcomes = admin.alter_scram_users(&[deletion]).await.unwrap();
    assert_eq!(
        outcomes["ann"].as_ref().unwrap_err().to_string(),
        "user ann: permission denied: you need ALTER on the cluster (CLUSTER_AUTHORIZATION_FAILED)"
    );
}
