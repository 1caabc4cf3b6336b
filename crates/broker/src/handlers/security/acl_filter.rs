//! What the requests for ACLs have in common: filters with Kafka's codes, and checks.

use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::tenants::AdminReach;
use ottla_metadata::acl::{AclFilter, PatternFilter, Permission, ResourceType};
use ottla_metadata::operations::MetadataError;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::StrBytes;

/// The code that fits everything.
const ANY: i8 = 1;

/// The fields that DescribeAcls and DeleteAcls have in common.
pub(super) struct FilterFields {
    pub(super) resource_type: i8,
    pub(super) resource_name: Option<StrBytes>,
    pub(super) pattern_type: i8,
    pub(super) principal: Option<StrBytes>,
    pub(super) host: Option<StrBytes>,
    pub(super) operation: i8,
    pub(super) permission: i8,
}

impl FilterFields {
    /// Rejects unknown codes, with Kafka's messages.
    pub(super) fn read(self) -> Result<AclFilter, MetadataError> {
        let invalid = |message: &str| MetadataError::new(ErrorCode::InvalidRequest, message);
        let pattern = || invalid("Unknown patternFilter.");
        let entry = || invalid("Unknown entryFilter.");
        let text = |text: Option<StrBytes>| text.map(|text| text.to_string());
        Ok(AclFilter {
            resource_type: known(ResourceType::from_code, self.resource_type)
                .ok_or_else(pattern)?,
            resource_name: text(self.resource_name),
            pattern: PatternFilter::from_code(self.pattern_type).ok_or_else(pattern)?,
            principal: text(self.principal),
            host: text(self.host),
            operation: known(Operation::from_code, self.operation).ok_or_else(entry)?,
            permission: known(Permission::from_code, self.permission).ok_or_else(entry)?,
        })
    }
}

/// `Some(None)` fits everything, `None` is an unknown code.
fn known<T>(from_code: fn(i8) -> Option<T>, code: i8) -> Option<Option<T>> {
    match code {
        ANY => Some(None),
        code => from_code(code).map(Some),
    }
}

/// The answer where there is no authorizer.
pub(super) fn security_disabled(message: &str) -> MetadataError {
    MetadataError::new(ErrorCode::SecurityDisabled, message)
}

/// Whether the client may change ACLs, and the cluster can.
pub(super) fn check_change(
    call: RequestContext<'_>,
    reach: Result<AdminReach, MetadataError>,
) -> Result<AdminReach, MetadataError> {
    let reach = reach?;
    if !call.broker.security.authorizer.is_enabled() {
        return Err(security_disabled("No Authorizer is configured."));
    }
    Ok(reach)
}
