//! An ACL and a quota, which data directories of format 3 and later have.

use ottla_client::Client;
use ottla_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use ottla_protocol::messages::create_acls_request::AclCreation;
use ottla_protocol::messages::{
    AlterClientQuotasRequest, CreateAclsRequest, DescribeAclsRequest, DescribeClientQuotasRequest,
    StrBytes,
};

use crate::product::upgrade::users::connection;

const TOPIC: i8 = 2;
const LITERAL: i8 = 3;
const READ: i8 = 3;
const ALLOW: i8 = 3;
/// Kafka's code for any, in filters.
const ANY: i8 = 1;
const RATE: f64 = 12_345.0;

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

pub(crate) async fn fill(client: &Client) {
    let connection = connection(client).await;
    let acl = AclCreation::default()
        .with_resource_type(TOPIC)
        .with_resource_name(text("guarded"))
        .with_resource_pattern_type(LITERAL)
        .with_principal(text("User:stored"))
        .with_host(text("*"))
        .with_operation(READ)
        .with_permission_type(ALLOW);
    let request = CreateAclsRequest::default().with_creations(vec![acl]);
    let created = connection.call_with_version(&request, 3).await;
    let results = created.expect("a response").results;
    assert!(results.iter().all(|it| it.error_code == 0), "{results:?}");

    let user = EntityData::default()
        .with_entity_type(text("user"))
        .with_entity_name(Some(text("stored")));
    let rate = OpData::default()
        .with_key(text("producer_byte_rate"))
        .with_value(RATE);
    let entry = EntryData::default()
        .with_entity(vec![user])
        .with_ops(vec![rate]);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    let altered = connection.call_with_version(&request, 1).await;
    let entries = altered.expect("a response").entries;
    assert!(entries.iter().all(|it| it.error_code == 0), "{entries:?}");
}

pub(crate) async fn check(client: &Client) {
    let connection = connection(client).await;
    let any = DescribeAclsRequest::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(None)
        .with_pattern_type_filter(ANY)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(ANY)
        .with_permission_type(ANY);
    let described = connection.call_with_version(&any, 3).await;
    let resources = described.expect("a response").resources;
    assert_eq!(resources.len(), 1, "{resources:?}");
    assert_eq!(&*resources[0].acls[0].principal, "User:stored");

    let all = DescribeClientQuotasRequest::default();
    let described = connection.call_with_version(&all, 1).await;
    let entries = described.expect("a response").entries.expect("quotas");
    assert_eq!(entries.len(), 1, "{entries:?}");
    assert_eq!(entries[0].values[0].value, RATE);
}
