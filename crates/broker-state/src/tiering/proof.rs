//! Decides whether the cluster's metadata proves that it owns the store, and whether another copy of the cluster is
//! running. Pure.
//!
//! The controller commits a new proof, and then creates the next owner object with it. So the store has either the
//! current proof or the one before it, and a copy of the cluster that was made before both knows neither.

use std::time::Duration;

use ottla_metadata::record::StoreProof;
use ottla_protocol::extensions::store_command::StoreRelation;
use ottla_tiering::owner::{Alive, Owner};

/// One change can be a late write of this cluster's previous controller.
const RENEWALS_OF_RIVAL: u32 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OwnerVerdict {
    /// The store names this cluster, which has not committed a proof yet.
    Unproven,
    /// The proof is committed, but not written yet.
    Pending,
    Current,
    NotOwned(StoreRelation),
}

impl OwnerVerdict {
    pub(super) fn of(
        cluster_id: &str,
        proof: Option<StoreProof>,
        owner: Option<&Owner>,
    ) -> OwnerVerdict {
        let Some(owner) = owner else {
            return OwnerVerdict::NotOwned(StoreRelation::NoOwner);
        };
        match proof {
            _ if owner.cluster_id != cluster_id => {
                OwnerVerdict::NotOwned(StoreRelation::OtherCluster)
            }
            None if owner.proof_id.is_nil() => OwnerVerdict::Unproven,
            Some(proof) if (proof.generation, proof.id) == (owner.generation, owner.proof_id) => {
                OwnerVerdict::Current
            }
            Some(proof)
                if proof.previous == Some(owner.proof_id)
                    && owner.generation.checked_add(1) == Some(proof.generation) =>
            {
                OwnerVerdict::Pending
            }
            Some(proof) if owner.generation < proof.generation => {
                OwnerVerdict::NotOwned(StoreRelation::StoreBehind)
            }
            Some(_) | None => OwnerVerdict::NotOwned(StoreRelation::ClusterBehind),
        }
    }

    pub(super) fn relation(self) -> StoreRelation {
        match self {
            OwnerVerdict::Unproven | OwnerVerdict::Pending | OwnerVerdict::Current => {
                StoreRelation::Owned
            }
            OwnerVerdict::NotOwned(relation) => relation,
        }
    }
}

/// Why a cluster that has used a store may not write to this one, and what to do. `None` if it owns the store.
pub(super) fn denial(relation: StoreRelation, owner: Option<&Owner>) -> Option<String> {
    let owner_id = owner.map_or("", |owner| &owner.cluster_id);
    Some(match relation {
        StoreRelation::Owned => return None,
        StoreRelation::NoOwner => "this is not the object store that the cluster has been using: set the same \
            ottla.remote.url on all brokers and, for a file:// URL, mount the same shared directory on each. To use \
            this location from now on, run `ottla store adopt`"
            .to_owned(),
        StoreRelation::OtherCluster => format!(
            "the object store belongs to cluster {owner_id}, so this cluster only reads from it. If that cluster is \
             still needed, copy the store, set ottla.remote.url to the copy, and run `ottla store adopt`. \
             Otherwise, `ottla store adopt` takes over this store"
        ),
        StoreRelation::ClusterBehind => "the object store has been used by a newer state of this cluster, so these \
            brokers only read from it. They were probably started from an old copy of their log directories. Stop \
            them, or run `ottla store adopt` if the newer state is lost"
            .to_owned(),
        StoreRelation::StoreBehind => "the object store is an outdated copy of the one that the cluster has been \
            using: set ottla.remote.url to the current store on all brokers. To use this copy from now on, run \
            `ottla store adopt`"
            .to_owned(),
    })
}

/// What a newly started controller concludes from `v1/alive`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Predecessor {
    Gone,
    MayBeRunning,
    /// It keeps renewing the object, so it is another copy of the cluster.
    Running,
}

/// Follows `v1/alive` until it expires.
#[derive(Debug, Default)]
pub(super) struct AliveWatch {
    /// The last value, and the monotonic time at which it was first seen.
    last: Option<(Alive, Duration)>,
    renewals: u32,
}

impl AliveWatch {
    pub(super) fn observe(
        &mut self,
        alive: Alive,
        now_ms: i64,
        monotonic: Duration,
    ) -> Predecessor {
        let since = match self.last {
            Some((last, since)) if last == alive => since,
            Some(_) => {
                self.renewals = self.renewals.saturating_add(1);
                monotonic
            }
            None => monotonic,
        };
        self.last = Some((alive, since));
        let unchanged_ms =
            i64::try_from(monotonic.saturating_sub(since).as_millis()).unwrap_or(i64::MAX);
        let has_expired =
            alive.until_ms <= now_ms || alive.duration_ms.is_some_and(|ms| unchanged_ms >= ms);
        // A cluster that stops while this one is waiting is not its predecessor, and may only be restarting.
        if has_expired || alive.has_stopped && self.renewals == 0 {
            Predecessor::Gone
        } else if self.renewals < RENEWALS_OF_RIVAL {
            Predecessor::MayBeRunning
        } else {
            Predecessor::Running
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::BrokerEpoch;
    use uuid::Uuid;

    use super::OwnerVerdict::{Current, NotOwned, Pending, Unproven};
    use super::Predecessor::{Gone, MayBeRunning, Running};
    use super::*;

    #[test]
    fn only_the_current_proof_and_the_one_before_it_are_accepted() {
        let proof = |generation, id, previous: Option<u128>| {
            Some(StoreProof {
                generation,
                id: Uuid::from_u128(id),
                broker_epoch: BrokerEpoch(1),
                previous: previous.map(Uuid::from_u128),
            })
        };
        let (behind, outdated) = (
            NotOwned(StoreRelation::ClusterBehind),
            NotOwned(StoreRelation::StoreBehind),
        );
        for (what, proof, (generation, id), expected) in [
            ("an older release", None, (0, 0), Unproven),
            ("the first proof", proof(1, 11, Some(0)), (0, 0), Pending),
            ("written", proof(5, 15, Some(14)), (5, 15), Current),
            ("interrupted", proof(5, 15, Some(14)), (4, 14), Pending),
            ("a copy without a proof", None, (1, 11), behind),
            ("an old copy", proof(5, 15, Some(14)), (6, 16), behind),
            ("a lost race", proof(5, 15, Some(14)), (5, 25), behind),
            ("an old bucket", proof(5, 15, Some(14)), (3, 13), outdated),
            (
                "the bucket before a move",
                proof(5, 15, None),
                (4, 14),
                outdated,
            ),
        ] {
            let owner = Owner {
                generation,
                cluster_id: "ours".to_owned(),
                proof_id: Uuid::from_u128(id),
            };
            assert_eq!(
                OwnerVerdict::of("ours", proof, Some(&owner)),
                expected,
                "{what}"
            );
            assert_eq!(
                OwnerVerdict::of("renamed copy", proof, Some(&owner)),
                NotOwned(StoreRelation::OtherCluster)
            );
            assert_eq!(
                OwnerVerdict::of("ours", proof, None),
                NotOwned(StoreRelation::NoOwner)
            );
        }
    }

    /// Each observation is the time in the object, whether its writer has stopped, and the current time.
    fn conclusions(observations: &[(i64, bool, u64)]) -> Vec<Predecessor> {
        let mut watch = AliveWatch::default();
        let observe = |&(until_ms, has_stopped, now_ms): &(i64, bool, u64)| {
            let alive = Alive {
                until_ms,
                duration_ms: Some(100),
                has_stopped,
                paused_url: None,
            };
            watch.observe(alive, now_ms.cast_signed(), Duration::from_millis(now_ms))
        };
        observations.iter().map(observe).collect()
    }

    #[test]
    fn a_controller_waits_after_a_crash_but_not_after_a_clean_stop() {
        assert_eq!(conclusions(&[(100, true, 10)]), [Gone]);
        assert_eq!(
            conclusions(&[(100, false, 10), (100, false, 100)]),
            [MayBeRunning, Gone]
        );
        // The writer's clock was far ahead.
        assert_eq!(
            conclusions(&[(9_000, false, 10), (9_000, false, 110)]),
            [MayBeRunning, Gone]
        );
    }

    #[test]
    fn a_copy_waits_while_the_original_runs_or_restarts() {
        assert_eq!(
            conclusions(&[
                (100, false, 10),
                (150, false, 60),
                (200, false, 120),
                (230, true, 140)
            ]),
            [MayBeRunning, MayBeRunning, Running, Running]
        );
    }
}
