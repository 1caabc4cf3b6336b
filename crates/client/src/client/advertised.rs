//! Notices advertised addresses that do not lead to the cluster, which is the usual mistake with a container's ports.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::select_ok;
use tokio::time::{Instant, timeout, timeout_at};

use super::Client;
use crate::Address;
use crate::connection::{BrokerConnection, ExpectedBroker};
use crate::error::{ClientError, ConnectionError};
use crate::wire::messages::MetadataRequest;

/// A broker has this long to respond at its advertised address, or three times as long as the bootstrap server took.
const PATIENCE_MIN: Duration = Duration::from_secs(3);

/// The brokers that have not accepted a connection since the last attempt began. It holds only addresses of the metadata.
#[derive(Default)]
pub(super) struct Outages {
    warn: Option<fn(&str)>,
    /// When to warn of each, or `None` after the warning.
    deadlines: BTreeMap<Address, Option<Instant>>,
}

impl Client {
    /// Calls `warn` once for each broker that a request has waited a few seconds to connect to.
    pub fn warn_of_unreachable_brokers(&self, warn: fn(&str)) {
        self.outages().lock().warn = Some(warn);
    }

    async fn watch_opening(
        &self,
        address: &Address,
        opening: impl Future<Output = Result<BrokerConnection, ConnectionError>>,
    ) -> Result<BrokerConnection, ConnectionError> {
        let mut opening = std::pin::pin!(opening);
        let opened = match self.warning_deadline(address) {
            None => opening.await,
            Some(deadline) => match timeout_at(deadline, &mut opening).await {
                Ok(opened) => opened,
                Err(_) => {
                    self.warn_of(address);
                    opening.await
                }
            },
        };
        if opened.is_ok() {
            self.outages().lock().deadlines.remove(address);
        }
        opened
    }

    fn warning_deadline(&self, address: &Address) -> Option<Instant> {
        let mut outages = self.outages().lock();
        outages.warn?;
        let view = self.view();
        let is_listed = |address: &Address| view.brokers.values().any(|it| it.address == *address);
        outages.deadlines.retain(|it, _| is_listed(it));
        // If no advertised address works, the user has been told.
        if !is_listed(address) || self.only_reachable().lock().is_some() {
            return None;
        }
        let entry = outages.deadlines.entry(address.clone());
        let deadline = (*entry.or_insert(Some(Instant::now() + PATIENCE_MIN)))?;
        drop(outages);
        if deadline <= Instant::now() {
            self.warn_of(address);
            return None;
        }
        Some(deadline)
    }

    fn warn_of(&self, address: &Address) {
        let mut outages = self.outages().lock();
        let is_due = outages.deadlines.get_mut(address).and_then(Option::take);
        if let Some((warn, _)) = outages.warn.zip(is_due) {
            warn(&format!(
                "waiting for a connection to the broker at {address}: if that broker is running, check that its \
                 advertised.listeners can be reached from this machine"
            ));
        }
    }

    /// Connects, and checks that further connections lead to the same cluster. With brokers before Kafka 4.4, it notices another
    /// cluster only in a Metadata response.
    ///
    /// If no broker can be reached at its advertised address, it also returns why. Requests that the bootstrap server can answer
    /// still work then, and the others fail without a retry.
    pub async fn connect_to_named(
        config: crate::ClientConfig,
    ) -> Result<(Client, Option<ClientError>), ClientError> {
        let begun = Instant::now();
        let client = Client::connect_with(config, true).await?;
        let patience = PATIENCE_MIN.max(begun.elapsed() * 3);
        let problem = Box::pin(client.check_advertised(patience)).await?;
        Ok((client, problem))
    }

    async fn check_advertised(
        &self,
        patience: Duration,
    ) -> Result<Option<ClientError>, ClientError> {
        let (view, connected) = (self.view(), self.pool().connected());
        let advertised = Vec::from_iter(view.brokers.values().map(|it| &it.address));
        let (Some(&first), Some(answered)) = (advertised.first(), connected.first()) else {
            return Ok(None);
        };
        if advertised.iter().any(|it| connected.contains(it)) {
            return Ok(None);
        }
        let probes = advertised.iter().map(|&address| {
            Box::pin(async move { self.probe(address).await.map_err(|error| (address, error)) })
        });
        let (address, cause) = match timeout(patience, select_ok(probes)).await {
            Ok(Ok(_)) => return Ok(None),
            Ok(Err(failure)) => failure,
            Err(_) => (first, ConnectionError::ConnectTimedOut(patience)),
        };
        let is_other_cluster = matches!(cause, ConnectionError::OtherCluster(_));
        *self.only_reachable().lock() = Some(answered.clone());
        let error = ClientError::Connection {
            broker: address.clone(),
            error: self.explained(cause),
        };
        if is_other_cluster {
            Err(error)
        } else {
            Ok(Some(error))
        }
    }

    /// Brokers before Kafka 4.4 do not check the cluster ID themselves.
    async fn probe(&self, address: &Address) -> Result<(), ConnectionError> {
        let no_topics = |_| MetadataRequest::default().with_topics(Some(Vec::new()));
        let response = self.open(address).await?.call_with(no_topics).await?;
        self.check_cluster(response.cluster_id.as_deref())
    }

    /// Fails if a broker has named another cluster than the one that the client has to stay in.
    pub(super) fn check_cluster(&self, named: Option<&str>) -> Result<(), ConnectionError> {
        match (self.own_cluster(), named) {
            (Some(own), Some(named)) if own != named => Err(ConnectionError::OtherCluster(own)),
            _ => Ok(()),
        }
    }

    fn own_cluster(&self) -> Option<String> {
        self.stays_in_cluster()
            .then(|| self.view().cluster_id.clone())?
    }

    /// The connection to this address.
    pub(super) async fn open(
        &self,
        address: &Address,
    ) -> Result<BrokerConnection, ConnectionError> {
        let expected = || {
            let (cluster_id, view) = (self.own_cluster()?, self.view());
            let node = view.brokers.values().find(|it| it.address == *address)?.id;
            Some(ExpectedBroker { cluster_id, node })
        };
        let opening = self.pool().connection(address, expected);
        let opened = self.watch_opening(address, opening).await;
        // An advertised address works after all if it was only slow.
        (self.only_reachable().lock()).take_if(|it| opened.is_ok() && it != address);
        opened.map_err(|error| self.explained(error))
    }

    fn explained(&self, cause: ConnectionError) -> ConnectionError {
        match self.only_reachable().lock().clone() {
            Some(answered) => ConnectionError::WronglyAdvertised {
                answered,
                cause: Box::new(cause),
            },
            None => cause,
        }
    }
}
