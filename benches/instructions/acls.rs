//! ACLs that the broker asks before it handles the counted requests.

use ottla_client::Client;
use ottla_protocol::messages::CreateAclsRequest;
use ottla_protocol::messages::StrBytes;
use ottla_protocol::messages::create_acls_request::AclCreation;
use ottla_tests::BrokerProcess;
use ottla_tests::client::connect;

use crate::requests::{TOPIC, WARM_UP_TOPIC};

const EVERYBODY: &str = "User:*";
/// Kafka's codes.
const TOPICS: i8 = 2;
const LITERAL: i8 = 3;
const ALL: i8 = 2;
const ALLOW: i8 = 3;

/// The ACLs in a request.
const AT_ONCE: usize = 1_000;

/// Creates ACLs that concern the client: one for the topic that it uses, and others. The topic of the warm-up gets one more.
pub(crate) async fn create(broker: &BrokerProcess, count: usize) {
    let others = (1..count).map(|number| format!("topic-{number}"));
    let names: Vec<String> = others
        .chain(
            [TOPIC, WARM_UP_TOPIC]
                .into_iter()
                .filter(|_| count > 0)
                .map(str::to_owned),
        )
        .collect();
    let client = connect(broker).await;
    let address = client.config().bootstrap[0].clone();
    let connection = client.connection_at(&address).await;
    let connection = connection.expect("the broker answers");
    for some in names.chunks(AT_ONCE) {
        let request = CreateAclsRequest::default()
            .with_creations(some.iter().map(|topic| acl(topic)).collect());
        let response = connection.call(&request).await.expect("the broker answers");
        for result in response.results {
            assert_eq!(result.error_code, 0, "{:?}", result.error_message);
        }
    }
    Client::close(&client);
}

fn acl(topic: &str) -> AclCreation {
    AclCreation::default()
        .with_resource_type(TOPICS)
        .with_resource_name(StrBytes::from_string(topic.to_owned()))
        .with_resource_pattern_type(LITERAL)
        .with_principal(StrBytes::from_static_str(EVERYBODY))
        .with_host(StrBytes::from_static_str("*"))
        .with_operation(ALL)
        .with_permission_type(ALLOW)
}
