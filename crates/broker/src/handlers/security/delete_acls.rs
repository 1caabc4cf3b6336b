//! DeleteAcls: deletes what fits the filters, and tells what that was.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_metadata::acl::{AclEntry, AclFilter};
use ottla_metadata::operations::{DeleteAcls, MetadataError};
use ottla_protocol::messages::delete_acls_request::DeleteAclsFilter;
use ottla_protocol::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl,
};
use ottla_protocol::messages::{DeleteAclsRequest, DeleteAclsResponse, StrBytes};

use super::acl_filter::{FilterFields, check_change};

type DeletedAcls = Result<Vec<AclEntry>, MetadataError>;

pub(crate) fn handle(call: RequestContext<'_>, request: DeleteAclsRequest) -> Reply {
    let count = request.filters.len();
    let (access, reach) = call.authorize_administration(Operation::Alter);
    let reach = match check_change(call, reach) {
        Ok(reach) => reach,
        Err(error) => return access.now(response(vec![Err(error); count])),
    };
    let read: Vec<_> = request.filters.into_iter().map(read).collect();
    let valid = read.iter().filter_map(|filter| filter.as_ref().ok());
    let filters = valid.cloned().collect();
    let deleted = call.broker.metadata.for_request().delete_acls(DeleteAcls {
        filters,
        scope: reach.scope().cloned(),
    });
    access.later(async move {
        let deleted = deleted.await.map_err(MetadataError::from_code);
        let mut deleted = match deleted.and_then(|outcome| outcome) {
            Ok(deleted) => deleted.into_iter().map(Ok).collect::<Vec<_>>().into_iter(),
            Err(error) => vec![Err(error); count].into_iter(),
        };
        let next = |filter: Result<AclFilter, MetadataError>| {
            filter.and_then(|_| deleted.next().expect("each valid filter has an outcome"))
        };
        response(read.into_iter().map(next).collect())
    })
}

fn read(filter: DeleteAclsFilter) -> Result<AclFilter, MetadataError> {
    let fields = FilterFields {
        resource_type: filter.resource_type_filter,
        resource_name: filter.resource_name_filter,
        pattern_type: filter.pattern_type_filter,
        principal: filter.principal_filter,
        host: filter.host_filter,
        operation: filter.operation,
        permission: filter.permission_type,
    };
    fields.read()
}

fn response(outcomes: Vec<DeletedAcls>) -> DeleteAclsResponse {
    let results = outcomes.into_iter().map(|outcome| {
        let result = DeleteAclsFilterResult::default().with_error_message(None);
        match outcome {
            Ok(deleted) => result.with_matching_acls(deleted.into_iter().map(matching).collect()),
            Err(error) => result
                .with_error_code(error.code.code())
                .with_error_message(Some(StrBytes::from_string(error.message))),
        }
    });
    DeleteAclsResponse::default().with_filter_results(results.collect())
}

fn matching(acl: AclEntry) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(acl.resource_type.code())
        .with_resource_name(StrBytes::from_string(acl.resource_name))
        .with_pattern_type(acl.pattern_type.code())
        .with_principal(StrBytes::from_string(acl.principal))
        .with_host(StrBytes::from_string(acl.host.to_string()))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}
