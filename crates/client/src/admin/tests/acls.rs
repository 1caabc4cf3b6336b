//! ACLs, against a scripted broker.

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::create_acls_response::AclCreationResult;
use ottla_protocol::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl,
};
use ottla_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use ottla_protocol::messages::{
    CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse,
    DescribeAclsRequest, DescribeAclsResponse,
};

use super::connected;
use crate::admin::{AclBinding, AclBindingFilter};
use crate::fake::fake_response::FakeResponse;
use crate::fake::peer::ReceivedRequest;
use crate::wire::str_bytes;

const APIS: &[(i16, i16, i16)] = &[(3, 0, 12), (18, 0, 4), (29, 1, 3), (30, 1, 3), (31, 1, 3)];

fn acl(name: &str) -> AclBinding {
    AclBinding {
        resource_type: 2,
        pattern_type: 4,
        resource_name: name.to_owned(),
        principal: "User:ann".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission: 2,
    }
}

/// Has the ACL for `there`, and rejects that for `rejected`.
fn broker(request: &ReceivedRequest) -> FakeResponse {
    FakeResponse::Frame(if request.is::<DescribeAclsRequest>() {
        let described = AclDescription::default()
            .with_principal(str_bytes("User:ann"))
            .with_host(str_bytes("*"))
            .with_operation(3)
            .with_permission_type(2);
        let resource = DescribeAclsResource::default()
            .with_resource_type(2)
            .with_resource_name(str_bytes("there"))
            .with_pattern_type(4)
            .with_acls(vec![described]);
        let response = DescribeAclsResponse::default().with_resources(vec![resource]);
        request.encode_response::<DescribeAclsRequest>(&response)
    } else if request.is::<CreateAclsRequest>() {
        let (_, body) = request.body::<CreateAclsRequest>();
        let results = body.creations.iter().map(|it| {
            let code = match &*it.resource_name {
                "refused" => ErrorCode::ClusterAuthorizationFailed,
                _ => ErrorCode::None,
            };
            AclCreationResult::default().with_error_code(code.code())
        });
        let response = CreateAclsResponse::default().with_results(results.collect());
        request.encode_response::<CreateAclsRequest>(&response)
    } else {
        let (_, body) = request.body::<DeleteAclsRequest>();
        let results = body.filters.iter().map(|filter| {
            let deleted = DeleteAclsMatchingAcl::default()
                .with_resource_type(filter.resource_type_filter)
                .with_resource_name(filter.resource_name_filter.clone().unwrap())
                .with_pattern_type(filter.pattern_type_filter)
                .with_principal(str_bytes("User:ann"))
                .with_host(str_bytes("*"))
                .with_operation(3)
                .with_permission_type(2);
            DeleteAclsFilterResult::default().with_matching_acls(vec![deleted])
        });
        let response = DeleteAclsResponse::default().with_filter_results(results.collect());
        request.encode_response::<DeleteAclsRequest>(&response)
    })
}

#[tokio::test]
async fn acls_keep_all_their_parts() {
    let (_broker, client) = connected(APIS, broker).await;
    let admin = client.admin();
    assert_eq!(admin.describe_acls().await.unwrap(), [acl("there")]);
    let filter = AclBindingFilter {
        resource_type: 2,
        pattern_type: 4,
        resource_name: Some("there".to_owned()),
        principal: None,
        host: None,
        operation: 1,
        permission: 1,
    };
    let deleted = admin.delete_acls(&[filter]).await.unwrap();
    assert_eq!(deleted[0].as_ref().unwrap(), &acl("there"));
}

#[tokio::test]
async fn each_acl_is_created_or_refused_alone() {
    let (_broker, client) = connected(APIS, broker).await;
    let acls = [acl("new"), acl("refused")];
    let outcomes = client.admin().create_acls(&acls).await.unwrap();
    assert!(outcomes[0].is_ok());
    assert_eq!(
        outcomes[1].as_ref().unwrap_err().to_string(),
        "ACL for User:ann: permission denied: you need ALTER on the cluster (CLUSTER_AUTHORIZATION_FAILED)"
    );
}
