//! Errors of requests that manage security. Brokers do not say which right is missing, so this client does.

use ottla_protocol::ErrorCode;

use crate::error::ClientError;
use crate::wire::StrBytes;

/// Returns an error unless the code is 0. `needed` is the right for the request, for example `ALTER on the cluster`.
pub(super) fn check(
    subject: impl Into<String>,
    code: i16,
    message: Option<&StrBytes>,
    needed: &str,
) -> Result<(), ClientError> {
    let code = ErrorCode::from_code(code);
    let explained = match code {
        ErrorCode::None => return Ok(()),
        // Ottla tells the admin of a tenant which rule the request breaks.
        ErrorCode::ClusterAuthorizationFailed if let Some(rule) = message.filter(|it| it.contains("tenant")) => Some(format!("permission denied: {rule}")),
        ErrorCode::ClusterAuthorizationFailed | ErrorCode::DelegationTokenAuthorizationFailed => {
            Some(format!("permission denied: you need {needed}"))
        }
        ErrorCode::SecurityDisabled => {
            Some("ACLs are not enabled: set authorizer.class.name to org.apache.kafka.metadata.authorizer.StandardAuthorizer on the brokers".to_owned())
        }
        ErrorCode::DelegationTokenAuthDisabled => {
            Some("delegation tokens are not enabled: set delegation.token.secret.key on the brokers".to_owned())
        }
        ErrorCode::DelegationTokenRequestNotAllowed => Some(
            "anonymous clients and clients that use a delegation token cannot manage delegation tokens: \
             authenticate with a password or a certificate"
                .to_owned(),
        ),
        _ => message.map(|text| text.to_string()),
    };
    Err(ClientError::rejected(subject, code, explained.as_deref()))
}
