//! Routes the requests of other brokers to their handlers.

use std::sync::Arc;

use ottla_broker_state::metadata_runner;
use ottla_broker_state::share::ShareService;
use ottla_broker_state::transactions;
use ottla_replication::transport::{
    IncomingRequest, PeerRequestHandler, PeerRequestKind, RemoteBroker, ResponseFuture,
};

pub(super) struct PeerRequestRouter {
    pub(super) metadata: metadata_runner::ControllerService,
    pub(super) transactions: Arc<transactions::TransactionService>,
    pub(super) share: Arc<ShareService>,
}

impl PeerRequestHandler for PeerRequestRouter {
    fn handle(&self, from: &RemoteBroker, call: IncomingRequest) -> ResponseFuture {
        match call.kind {
            PeerRequestKind::Transactions => self.transactions.handle(from, call),
            PeerRequestKind::Share => self.share.handle(from, call),
            _ => self.metadata.handle(from, call),
        }
    }
}
