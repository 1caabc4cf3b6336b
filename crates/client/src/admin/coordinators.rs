//! Finding a group's coordinator and sending requests to it, with retries when the coordinator has moved.

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::FindCoordinatorRequest;
use ottla_protocol::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};

use super::Admin;
use crate::cluster::BrokerNode;
use crate::error::ClientError;
use crate::wire::{Request, str_bytes};

const KEY_TYPE_GROUP: i8 = 0;
const KEY_TYPE_TRANSACTION: i8 = 1;
/// The first version of FindCoordinator that takes several keys.
const FIRST_WITH_KEYS: i16 = 4;
/// The newest version that both sides support.
pub(super) const ANY_VERSION: i16 = i16::MAX;

impl Admin<'_> {
    pub async fn find_coordinator(&self, group: &str) -> Result<BrokerNode, ClientError> {
        let attempt = |_| self.find_coordinator_once(group);
        self.client.retry(attempt).await
    }

    async fn find_coordinator_once(&self, group: &str) -> Result<BrokerNode, ClientError> {
        self.coordinator_of(KEY_TYPE_GROUP, group, subject(group))
            .await
    }

    /// Asks once.
    pub(crate) async fn find_transaction_coordinator(
        &self,
        id: &str,
    ) -> Result<BrokerNode, ClientError> {
        self.coordinator_of(KEY_TYPE_TRANSACTION, id, format!("transactional ID {id}"))
            .await
    }

    async fn coordinator_of(
        &self,
        key_type: i8,
        key: &str,
        subject: String,
    ) -> Result<BrokerNode, ClientError> {
        let build = |version| {
            let request = FindCoordinatorRequest::default().with_key_type(key_type);
            if version < FIRST_WITH_KEYS {
                request.with_key(str_bytes(key))
            } else {
                request.with_coordinator_keys(vec![str_bytes(key)])
            }
        };
        let response = self.client.send_to_any_node(build).await?;
        let found = one_coordinator(response, &subject)?;
        match ErrorCode::from_code(found.error_code) {
            ErrorCode::None => Ok(BrokerNode::new(
                found.node_id,
                &found.host,
                found.port,
                None,
            )),
            code => Err(ClientError::rejected(
                subject,
                code,
                found.error_message.as_ref().map(|text| text.as_str()),
            )),
        }
    }

    /// Sends a request about a group to its coordinator, in a version of at most `newest`. If the error that `code`
    /// takes from the response is retriable (the coordinator has moved or is loading), finds the coordinator again
    /// and retries.
    pub(crate) async fn send_to_coordinator<R: Request>(
        &self,
        group: &str,
        newest: i16,
        build: impl Fn(i16) -> R,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<(BrokerNode, R::Response), ClientError> {
        let (build, code) = (&build, &code);
        let attempt = |_| async move {
            let coordinator = self.find_coordinator_once(group).await?;
            let response = self
                .client
                .send_to_address(&coordinator.address, newest, build)
                .await?;
            match ErrorCode::from_code(code(&response)) {
                moved if moved.retriable() => Err(rejected(group, moved, None)),
                // Other errors are for the caller to handle.
                _ => Ok((coordinator, response)),
            }
        };
        self.client.retry(attempt).await
    }
}

/// The coordinator from a response about one group, in the form of the newer versions.
fn one_coordinator(
    response: FindCoordinatorResponse,
    subject: &str,
) -> Result<Coordinator, ClientError> {
    if response.coordinators.is_empty() && response.host.is_empty() && response.error_code == 0 {
        return Err(ClientError::Incomplete {
            api: "FindCoordinator",
            subject: subject.to_owned(),
        });
    }
    let legacy = Coordinator::default()
        .with_node_id(response.node_id)
        .with_host(response.host)
        .with_port(response.port)
        .with_error_code(response.error_code)
        .with_error_message(response.error_message);
    Ok(response.coordinators.into_iter().next().unwrap_or(legacy))
}

pub(super) fn subject(group: &str) -> String {
    format!("group {group}")
}

/// An error code that was returned for a group.
pub(super) fn rejected(group: &str, code: ErrorCode, detail: Option<&str>) -> ClientError {
    let is_of_job = code == ErrorCode::GroupAuthorizationFailed
        && group.starts_with(ottla_protocol::extensions::jobs::ID_PREFIX);
    let advice = is_of_job.then_some("permission denied, or the group's job is running: to change its offsets, run `ottla job pause` first");
    ClientError::rejected(subject(group), code, detail.or(advice))
}

/// Returns an error unless the error code is 0.
pub(super) fn check(group: &str, error_code: i16, detail: Option<&str>) -> Result<(), ClientError> {
    match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(()),
        code => Err(rejected(group, code, detail)),
    }
}
