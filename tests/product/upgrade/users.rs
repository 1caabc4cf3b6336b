//! A user with a password, which data directories of format 3 and later have.

use std::path::Path;

use bytes::Bytes;
use ottla_client::{BrokerConnection, Client};
use ottla_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use ottla_protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest, StrBytes,
};

const USER: StrBytes = StrBytes::from_static_str("stored");
const SCRAM_SHA_512: i8 = 2;
const ITERATIONS: i32 = 8_192;
const FIRST_FORMAT: u32 = 3;

pub(crate) async fn fill(client: &Client) {
    let user = ScramCredentialUpsertion::default()
        .with_name(USER)
        .with_mechanism(SCRAM_SHA_512)
        .with_iterations(ITERATIONS)
        .with_salt(Bytes::from_static(b"salt"))
        .with_salted_password(Bytes::from_static(b"salted password"));
    let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![user]);
    let connection = connection(client).await;
    let response = connection.call_with_version(&request, 0);
    let results = response.await.expect("a response").results;
    assert!(results.iter().all(|it| it.error_code == 0), "{results:?}");
}

pub(crate) async fn check(client: &Client) {
    let request = DescribeUserScramCredentialsRequest::default();
    let connection = connection(client).await;
    let response = connection.call_with_version(&request, 0);
    let results = response.await.expect("a response").results;
    let users: Vec<_> = results.iter().map(|it| &it.user).collect();
    assert_eq!(users, [&USER]);
    assert_eq!(results[0].credential_infos[0].iterations, ITERATIONS);
}

/// Whether the program that wrote this data directory had users.
pub(crate) fn are_in(directory: &Path) -> bool {
    let meta =
        std::fs::read_to_string(directory.join("meta.properties")).expect("it is in each folder");
    let mut lines = meta.lines();
    let format = lines.find_map(|line| line.strip_prefix("ottla.format="));
    let format = format.and_then(|format| format.parse::<u32>().ok());
    format.expect("each folder has a format") >= FIRST_FORMAT
}

pub(crate) async fn connection(client: &Client) -> BrokerConnection {
    let view = client.view();
    let broker = view.brokers.keys().next().expect("there is a broker");
    let connection = client.with_own_connections().connection(*broker).await;
    connection.expect("the broker is there")
}
