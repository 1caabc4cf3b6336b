//! Describing, creating and deleting ACLs.
//!
//! Types, operations and permissions have Kafka's codes, so that ACLs that only newer brokers know are not lost.

use ottla_protocol::messages::create_acls_request::AclCreation;
use ottla_protocol::messages::delete_acls_request::DeleteAclsFilter;
use ottla_protocol::messages::delete_acls_response::DeleteAclsMatchingAcl;
use ottla_protocol::messages::describe_acls_response::DescribeAclsResource;
use ottla_protocol::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use super::Admin;
use super::authorization::check;
use crate::error::ClientError;
use crate::wire::str_bytes;

const DESCRIBE: &str = "DESCRIBE on the cluster";
const ALTER: &str = "ALTER on the cluster";

/// The code that fits everything in a filter.
const ANY: i8 = 1;

/// One ACL.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AclBinding {
    pub resource_type: i8,
    pub pattern_type: i8,
    pub resource_name: String,
    pub principal: String,
    pub host: String,
    pub operation: i8,
    pub permission: i8,
}

/// Which ACLs to delete. `None` fits everything, and so does the code 1.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AclBindingFilter {
    pub resource_type: i8,
    pub pattern_type: i8,
    pub resource_name: Option<String>,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: i8,
    pub permission: i8,
}

impl Admin<'_> {
    /// All ACLs of the cluster.
    pub async fn describe_acls(&self) -> Result<Vec<AclBinding>, ClientError> {
        let build = |_| {
            DescribeAclsRequest::default()
                .with_resource_type_filter(ANY)
                .with_resource_name_filter(None)
                .with_pattern_type_filter(ANY)
                .with_principal_filter(None)
                .with_host_filter(None)
                .with_operation(ANY)
                .with_permission_type(ANY)
        };
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            let message = response.error_message.as_ref();
            check("ACLs", response.error_code, message, DESCRIBE)?;
            Ok(response.resources.iter().flat_map(of_resource).collect())
        };
        self.client.retry(attempt).await
    }

    /// Creates ACLs; those that exist already stay. Results are in the order of `acls`.
    pub async fn create_acls(
        &self,
        acls: &[AclBinding],
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        let build =
            |_| CreateAclsRequest::default().with_creations(acls.iter().map(creation).collect());
        let response = self
            .client
            .retry(|_| self.client.send_to_any_node(build))
            .await?;
        let mut results = response.results.iter();
        let outcome = |acl: &AclBinding| {
            let subject = format!("ACL for {}", acl.principal);
            match results.next() {
                Some(result) => {
                    let message = result.error_message.as_ref();
                    check(subject, result.error_code, message, ALTER)
                }
                None => Err(ClientError::Incomplete {
                    api: "CreateAcls",
                    subject,
                }),
            }
        };
        Ok(acls.iter().map(outcome).collect())
    }

    /// Deletes the ACLs that fit any of the filters, and returns them.
    pub async fn delete_acls(
        &self,
        filters: &[AclBindingFilter],
    ) -> Result<Vec<Result<AclBinding, ClientError>>, ClientError> {
        let build =
            |_| DeleteAclsRequest::default().with_filters(filters.iter().map(filter).collect());
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            let mut deleted = Vec::new();
            for result in &response.filter_results {
                let message = result.error_message.as_ref();
                check("ACLs", result.error_code, message, ALTER)?;
                deleted.extend(result.matching_acls.iter().map(deletion));
            }
            Ok(deleted)
        };
        self.client.retry(attempt).await
    }
}

fn of_resource(resource: &DescribeAclsResource) -> impl Iterator<Item = AclBinding> {
    resource.acls.iter().map(|acl| AclBinding {
        resource_type: resource.resource_type,
        pattern_type: resource.pattern_type,
        resource_name: resource.resource_name.to_string(),
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: acl.operation,
        permission: acl.permission_type,
    })
}

fn creation(acl: &AclBinding) -> AclCreation {
    AclCreation::default()
        .with_resource_type(acl.resource_type)
        .with_resource_pattern_type(acl.pattern_type)
        .with_resource_name(str_bytes(&acl.resource_name))
        .with_principal(str_bytes(&acl.principal))
        .with_host(str_bytes(&acl.host))
        .with_operation(acl.operation)
        .with_permission_type(acl.permission)
}

fn filter(filter: &AclBindingFilter) -> DeleteAclsFilter {
    let text = |text: &Option<String>| text.as_deref().map(str_bytes);
    DeleteAclsFilter::default()
        .with_resource_type_filter(filter.resource_type)
        .with_pattern_type_filter(filter.pattern_type)
        .with_resource_name_filter(text(&filter.resource_name))
        .with_principal_filter(text(&filter.principal))
        .with_host_filter(text(&filter.host))
        .with_operation(filter.operation)
        .with_permission_type(filter.permission)
}

/// Each ACL has a result of its own.
fn deletion(acl: &DeleteAclsMatchingAcl) -> Result<AclBinding, ClientError> {
    let subject = format!("ACL for {}", acl.principal);
    check(subject, acl.error_code, acl.error_message.as_ref(), ALTER)?;
    Ok(AclBinding {
        resource_type: acl.resource_type,
        pattern_type: acl.pattern_type,
        resource_name: acl.resource_name.to_string(),
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: acl.operation,
        permission: acl.permission_type,
    })
}
