//! Requests about share groups between brokers. A request is a line of JSON, which a record batch may follow; its
//! response is a `Result` as JSON.

use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use futures::FutureExt;
use ottla_protocol::{ErrorCode, NodeId};
use ottla_replication::transport::{
    IncomingRequest, PeerError, PeerRequestHandler, PeerRequestKind, RemoteBroker, ResponseFuture,
};
use ottla_share::key::SharePartitionKey;
use ottla_share::state::ShareStateOperation;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::coordinator::{ShareFailure, end_offset_here, operate_here};
use super::dead_letters::append_here;
use crate::context::BrokerContext;
use crate::partitions::PartitionId;

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ShareRequest {
    /// To the share coordinator.
    Operate(SharePartitionKey, ShareStateOperation),
    /// To the leader of the partition, as is the next.
    EndOffset(PartitionId),
    AppendDeadLetters(PartitionId),
}

/// Processes the requests of other brokers, once the broker has started.
#[derive(Default)]
pub struct ShareService {
    broker: OnceLock<Weak<BrokerContext>>,
}

impl ShareService {
    /// Requests are processed from now on.
    pub fn start(&self, broker: &Arc<BrokerContext>) {
        // A node is started once.
        let _ = self.broker.set(Arc::downgrade(broker));
    }
}

impl PeerRequestHandler for ShareService {
    fn handle(&self, _from: &RemoteBroker, call: IncomingRequest) -> ResponseFuture {
        let broker = self.broker.get().and_then(Weak::upgrade);
        async move {
            let broker = broker.ok_or(PeerError::Unavailable)?;
            // A request that waits takes one of the connection's places.
            let at_most = broker.config.share_groups.write_timeout;
            let response = timeout(at_most, respond(&broker, call.body)).await;
            let response = response.map_err(|_| PeerError::Unavailable)?;
            response.map(Bytes::from).map_err(|_| PeerError::Malformed)
        }
        .boxed()
    }
}

async fn respond(broker: &Arc<BrokerContext>, body: Bytes) -> serde_json::Result<Vec<u8>> {
    let line = body
        .split_inclusive(|byte| *byte == b'\n')
        .next()
        .unwrap_or_default();
    match serde_json::from_slice(line)? {
        ShareRequest::Operate(key, operation) => {
            serde_json::to_vec(&operate_here(broker, key, operation).await)
        }
        ShareRequest::EndOffset(id) => serde_json::to_vec(&end_offset_here(broker, id)),
        ShareRequest::AppendDeadLetters(id) => {
            serde_json::to_vec(&append_here(broker, id, body.slice(line.len()..)).await)
        }
    }
}

/// Sends a request to another broker.
pub(super) async fn ask<T: DeserializeOwned>(
    broker: &BrokerContext,
    node: NodeId,
    request: &ShareRequest,
    batch: &[u8],
) -> Result<T, ShareFailure> {
    let mut body =
        serde_json::to_vec(request).expect("a request is made of texts, numbers and lists");
    body.push(b'\n');
    body.extend_from_slice(batch);
    let response = async {
        let _place = broker.share.manager.peer_requests.acquire().await.ok()?;
        let response = broker
            .peers
            .request(node, PeerRequestKind::Share, 0, body.into());
        serde_json::from_slice(&response.await.ok()?).ok()
    };
    let response = timeout(broker.config.share_groups.write_timeout, response).await;
    response
        .ok()
        .flatten()
        .unwrap_or(Err(ErrorCode::NetworkException.into()))
}
