//! The requests behind `ottla store`.

use ottla_protocol::extensions::store_command::{STORE_COMMAND_TAG, StoreCommand};
use ottla_protocol::messages::DescribeLogDirsRequest;
use ottla_protocol::{ErrorCode, NodeId};
use serde::de::DeserializeOwned;

use super::Admin;
use super::authorization::check;
use crate::client::IfMissing;
use crate::error::ClientError;
use crate::wire::str_bytes;

impl Admin<'_> {
    /// Sends a command once to a broker. `T` is the result that the command documents, or `()`.
    pub async fn store_command<T: DeserializeOwned>(
        &self,
        node: NodeId,
        command: &StoreCommand,
    ) -> Result<T, ClientError> {
        if !self.client.view().brokers.contains_key(&node) {
            self.client.refresh_metadata(&[], IfMissing::Fail).await?;
        }
        let json =
            serde_json::to_vec(command).expect("a command is made of texts, numbers and lists");
        let build = |_| {
            let mut request = DescribeLogDirsRequest::default();
            request.0.topics = Some(Vec::new());
            request
                .0
                .unknown_tagged_fields
                .insert(STORE_COMMAND_TAG, json.clone().into());
            request
        };
        let response = self.client.send_to_node(node, build).await?;
        let (subject, field) = (
            format!("broker {node}"),
            response.unknown_tagged_fields.get(&STORE_COMMAND_TAG),
        );
        let message = field.filter(|_| response.error_code != 0);
        let message = message.map(|text| str_bytes(&String::from_utf8_lossy(text)));
        check(
            &*subject,
            response.error_code,
            message.as_ref(),
            "the ALTER permission on the cluster",
        )?;
        field
            .and_then(|json| serde_json::from_slice(json).ok())
            .ok_or_else(|| {
                let text =
                    "the `ottla store` commands need a broker with the same version of Ottla";
                ClientError::rejected(subject, ErrorCode::UnsupportedVersion, Some(text))
            })
    }
}
