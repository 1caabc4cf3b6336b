//! Whether this broker may write to the store. Every broker checks that in each round.
//!
//! A process writes only after the store has had a proof that was committed after the process registered. The controller
//! provides one for each broker that starts, and renews it regularly. A controller that has itself just started cannot
//! know whether it is a copy of a running cluster, so it first waits until `v1/alive` has expired.

use std::io;
use std::time::Duration;

use ottla_metadata::operations::newest_broker_epoch;
use ottla_metadata::record::StoreState;
use ottla_protocol::BrokerEpoch;
use ottla_tiering::owner::{self, Alive};
use tokio::time::Instant;

use super::LOGGER;
use super::ownership::{FoundOwner, claim_if_empty};
use super::proof::{AliveWatch, OwnerVerdict, Predecessor};
use super::service::TieredStorage;
use crate::context::BrokerContext;

/// The cluster counts as running for so many rounds after the controller's last one.
const ALIVE_ROUNDS: u32 = 4;
const ROUNDS_BETWEEN_PROOFS: u32 = 20;
/// Each proof is a metadata record, so very short rounds must not flood the log.
const PROOF_INTERVAL_MIN: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum StoreAccess {
    Writable,
    /// The store has not been claimed yet, or its proof is older than this process.
    Waiting,
    Paused,
    /// The cluster does not own the store, for this reason.
    Denied(String),
}

pub(super) struct AccessRound {
    pub(super) access: io::Result<StoreAccess>,
    /// The result of the controller's regular writes, whose failure does not stop other writes.
    pub(super) renewal: io::Result<()>,
}

/// When one of these changes, a round is due at once.
pub(super) fn triggers(broker: &BrokerContext) -> (bool, bool, BrokerEpoch) {
    let image = broker.metadata_cache.current();
    (
        broker.metadata.is_controller(),
        image.store_ownership().is_paused,
        newest_broker_epoch(&image),
    )
}

pub(super) struct AccessKeeper<'a> {
    broker: &'a BrokerContext,
    tiering: &'a TieredStorage,
    /// Whether this process is known to be part of the cluster that owns the store.
    is_confirmed: bool,
    /// Whether this process has seen the store reject a conditional write.
    is_probed: bool,
    /// Exists while this broker is the controller and waits for `v1/alive`.
    watch: Option<AliveWatch>,
    started_at: Instant,
    advanced_at: Instant,
}

impl<'a> AccessKeeper<'a> {
    pub(super) fn new(broker: &'a BrokerContext, tiering: &'a TieredStorage) -> AccessKeeper<'a> {
        AccessKeeper {
            broker,
            tiering,
            is_confirmed: false,
            is_probed: false,
            watch: None,
            started_at: Instant::now(),
            advanced_at: Instant::now(),
        }
    }

    pub(super) async fn round(&mut self) -> AccessRound {
        let (broker, tiering) = (self.broker, self.tiering);
        let _writing = tiering.begin_write();
        let mut renewal = Ok(());
        let mut access = Box::pin(self.check(&mut renewal)).await;
        if !self.is_probed && matches!(access, Ok(StoreAccess::Writable)) {
            access = owner::check_conditional_writes(&tiering.store)
                .await
                .and(access);
            self.is_probed = access.is_ok();
        }
        let was_writable = tiering.set_writable(matches!(access, Ok(StoreAccess::Writable)));
        match access {
            Ok(StoreAccess::Writable) if broker.metadata.is_controller() => {
                renewal = renewal.and(write_alive(broker, tiering, false).await);
            }
            // If this fails, an adoption waits until the object has expired.
            Ok(StoreAccess::Paused) if was_writable && broker.metadata.is_controller() => {
                renewal = say_stopped(broker, tiering).await;
            }
            Ok(StoreAccess::Denied(_)) => tiering.raise_revision(),
            Ok(_) | Err(_) => {}
        }
        AccessRound { access, renewal }
    }

    async fn check(&mut self, renewal: &mut io::Result<()>) -> io::Result<StoreAccess> {
        let (broker, store) = (self.broker, &self.tiering.store);
        let (image, is_controller) = (
            broker.metadata_cache.current(),
            broker.metadata.is_controller(),
        );
        if image.store_ownership().is_paused {
            return Ok(StoreAccess::Paused);
        } else if !is_controller {
            self.watch = None;
        } else if image.store_state() == StoreState::Unclaimed {
            claim_if_empty(broker, store).await?;
        }
        let found = FoundOwner::read(broker, store).await?;
        let access = self.judge(&found);
        if !is_controller || found.denial().is_some() || !self.is_proof_due(&found) {
            return Ok(access);
        }
        if !self.is_confirmed
            && let Some(access) = self.wait_for_predecessor().await?
        {
            return Ok(access);
        }
        match found.advance(broker, store).await {
            Ok(found) => {
                self.advanced_at = Instant::now();
                Ok(self.judge(&found))
            }
            Err(error) if self.is_confirmed => {
                *renewal = Err(error);
                Ok(access)
            }
            Err(error) => Err(error),
        }
    }

    fn judge(&mut self, found: &FoundOwner) -> StoreAccess {
        if let Some(reason) = found.denial() {
            return StoreAccess::Denied(reason);
        } else if found.image.store_state() != StoreState::Claimed {
            return StoreAccess::Waiting;
        }
        self.is_confirmed |= match (found.verdict, found.image.store_ownership().proof) {
            (OwnerVerdict::Current, Some(proof)) => {
                self.broker.metadata.broker_epoch() <= proof.broker_epoch
            }
            _ => false,
        };
        if self.is_confirmed {
            StoreAccess::Writable
        } else {
            StoreAccess::Waiting
        }
    }

    fn is_proof_due(&self, found: &FoundOwner) -> bool {
        let image = &found.image;
        let interval = self
            .tiering
            .settings
            .interval
            .saturating_mul(ROUNDS_BETWEEN_PROOFS);
        let is_fresh = image.store_ownership().proof.is_some_and(|proof| {
            found.verdict == OwnerVerdict::Current
                && newest_broker_epoch(image) <= proof.broker_epoch
                && self.advanced_at.elapsed() < interval.max(PROOF_INTERVAL_MIN)
        });
        !is_fresh && image.store_state() == StoreState::Claimed
    }

    /// `None` once the wait is over.
    async fn wait_for_predecessor(&mut self) -> io::Result<Option<StoreAccess>> {
        let alive = owner::read_alive(&self.tiering.store).await?;
        let (now_ms, is_first) = (self.broker.clock.now_ms(), self.watch.is_none());
        let watch = self.watch.get_or_insert_default();
        Ok(match watch.observe(alive, now_ms, self.started_at.elapsed()) {
            Predecessor::Gone => None,
            Predecessor::MayBeRunning => {
                if is_first {
                    tracing::info!(
                        target: LOGGER, wait_ms = alive.until_ms.saturating_sub(now_ms),
                        "Waiting before writing to the object store, in case another copy of this cluster is running"
                    );
                }
                Some(StoreAccess::Waiting)
            }
            Predecessor::Running => Some(StoreAccess::Denied(
                "another cluster with the same ID is writing to the object store, so these brokers only read from \
                 it. They were probably started from a copy of that cluster's log directories. Stop them, or give \
                 them a copy of the store and run `ottla store adopt`"
                    .to_owned(),
            )),
        })
    }
}

/// At a clean stop of the cluster's last broker, outdates all earlier copies and says that the cluster has stopped.
pub(super) async fn leave(broker: &BrokerContext, tiering: &TieredStorage) -> io::Result<()> {
    let image = broker.metadata_cache.current();
    let mut others = image.brokers().filter(|other| other.id != broker.node_id);
    if !tiering.set_writable(false) || others.any(|other| broker.is_alive(other.id)) {
        return Ok(());
    }
    // Among several voters, the last one cannot commit anything.
    if broker.metadata.voters().len() == 1 && broker.metadata.is_controller() {
        let found = FoundOwner::read(broker, &tiering.store).await?;
        found.advance(broker, &tiering.store).await?;
    }
    say_stopped(broker, tiering).await
}

async fn say_stopped(broker: &BrokerContext, tiering: &TieredStorage) -> io::Result<()> {
    match FoundOwner::read(broker, &tiering.store).await?.verdict {
        OwnerVerdict::NotOwned(_) => Ok(()),
        OwnerVerdict::Unproven | OwnerVerdict::Pending | OwnerVerdict::Current => {
            write_alive(broker, tiering, true).await
        }
    }
}

/// The time is in the future even after a stop, so that a restore does not take over during a restart.
async fn write_alive(
    broker: &BrokerContext,
    tiering: &TieredStorage,
    has_stopped: bool,
) -> io::Result<()> {
    let duration = tiering.settings.interval.saturating_mul(ALIVE_ROUNDS);
    let duration_ms = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
    let is_paused = broker.metadata_cache.current().store_ownership().is_paused;
    let alive = Alive {
        until_ms: broker.clock.now_ms().saturating_add(duration_ms),
        duration_ms: Some(duration_ms),
        has_stopped,
        paused_url: is_paused.then(|| owner::url_checksum(&tiering.settings.url)),
    };
    owner::write_alive(&tiering.store, alive).await
}
