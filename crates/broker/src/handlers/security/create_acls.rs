//! CreateAcls: each ACL is created or rejected alone.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{CLUSTER_NAME, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::acl::{AclEntry, AclHost, PatternType, Permission, ResourceType};
use ottla_metadata::operations::{CreateAcls, MetadataError};
use ottla_metadata::record::ClusterSecret;
use ottla_platform::seed::secret_bytes;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::create_acls_request::AclCreation;
use ottla_protocol::messages::create_acls_response::AclCreationResult;
use ottla_protocol::messages::{CreateAclsRequest, CreateAclsResponse, StrBytes};
use uuid::Uuid;

use super::acl_filter::check_change;

pub(crate) fn handle(call: RequestContext<'_>, request: CreateAclsRequest) -> Reply {
    let count = request.creations.len();
    let (access, reach) = call.authorize_administration(Operation::Alter);
    let reach = match check_change(call, reach) {
        Ok(reach) => reach,
        Err(error) => return access.now(response(vec![Err(error); count])),
    };
    let image = call.metadata_image();
    let managed = reach.scope().map(|it| it.in_image(&image));
    let check = |acl: AclEntry| {
        managed
            .as_ref()
            .map_or(Ok(()), |it| it.check_acl(&acl))
            .map(|()| acl)
    };
    let read: Vec<_> = request
        .creations
        .into_iter()
        .map(|it| read(it).and_then(check))
        .collect();
    let valid = read.iter().filter_map(|acl| acl.as_ref().ok());
    let created = call.broker.metadata.for_request().create_acls(CreateAcls {
        acls: valid.map(|acl| (new_id(), acl.clone())).collect(),
        secret: ClusterSecret(secret_bytes()),
    });
    access.later(async move {
        let created = created.await;
        let mut outcomes = match created {
            Ok(outcomes) => outcomes.into_iter(),
            Err(code) => vec![Err(MetadataError::from_code(code)); count].into_iter(),
        };
        let next = |acl: Result<AclEntry, MetadataError>| {
            acl.and_then(|_| outcomes.next().expect("each valid ACL has an outcome"))
        };
        response(read.into_iter().map(next).collect())
    })
}

fn new_id() -> Uuid {
    uuid::Builder::from_random_bytes(secret_bytes()).into_uuid()
}

/// Rejects unknown codes, with Kafka's messages.
fn read(creation: AclCreation) -> Result<AclEntry, MetadataError> {
    let invalid = |message: String| MetadataError::new(ErrorCode::InvalidRequest, message);
    let resource_type = ResourceType::from_code(creation.resource_type);
    let pattern_type = PatternType::from_code(creation.resource_pattern_type);
    let operation = Operation::from_code(creation.operation);
    let permission = Permission::from_code(creation.permission_type);
    let acl = AclEntry {
        resource_type: resource_type.ok_or_else(|| invalid("Invalid resourceType".to_owned()))?,
        pattern_type: pattern_type.ok_or_else(|| invalid("Invalid patternType".to_owned()))?,
        resource_name: creation.resource_name.to_string(),
        principal: creation.principal.to_string(),
        host: AclHost::new(creation.host.to_string()),
        operation: operation.ok_or_else(|| invalid("Invalid operation".to_owned()))?,
        permission: permission.ok_or_else(|| invalid("Invalid permissionType".to_owned()))?,
    };
    if acl.resource_type == ResourceType::Cluster && acl.resource_name != CLUSTER_NAME {
        let text = format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}");
        return Err(invalid(text));
    }
    Ok(acl)
}

fn response(outcomes: Vec<Result<(), MetadataError>>) -> CreateAclsResponse {
    let results = outcomes.into_iter().map(|outcome| {
        let result = AclCreationResult::default();
        match outcome {
            Ok(()) => result,
            Err(error) => result
                .with_error_code(error.code.code())
                .with_error_message(Some(StrBytes::from_string(error.message))),
        }
    });
    CreateAclsResponse::default().with_results(results.collect())
}
