//! Whether the object store is this cluster's. The controller claims an empty one, once, and from then on keeps a
//! [proof](super::proof) in it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::{AlterStore, DescribeObjectUse, ObjectUse};
use ottla_metadata::record::StoreState;
use ottla_protocol::TopicId;
use ottla_protocol::extensions::store_command::StoreRelation;
use ottla_tiering::Store;
use ottla_tiering::layout::{OWNERS, ROOT};
use ottla_tiering::owner::{self, Owner};
use tokio::time::timeout;

use super::LOGGER;
use super::proof::{OwnerVerdict, denial};
use crate::context::BrokerContext;

/// A store that is down does not keep a broker from starting.
const START_TIMEOUT: Duration = Duration::from_secs(3);
const READ_ATTEMPTS_MAX: usize = 3;

fn foreign(Owner { cluster_id, .. }: &Owner) -> io::Error {
    io::Error::other(format!(
        "the object store belongs to cluster {cluster_id}. Use a different prefix in this cluster's \
         ottla.remote.url. If the other cluster is lost, you can restore it with \
         ottla.remote.restore.cluster.id={cluster_id}"
    ))
}

/// The owner of a store that this cluster has not claimed; `None` if the store is empty.
///
/// # Errors
/// `DirectoryNotEmpty` if the store has objects but no owner.
async fn owner_of_unclaimed(store: &Store) -> io::Result<Option<Owner>> {
    // In this order, because a cluster writes nothing else before it is the owner.
    let names = store.list(ROOT).await?;
    let found = owner::read(store).await?;
    if found.is_none() && names.iter().any(|name| format!("{ROOT}/{name}") != OWNERS) {
        let text = "the object store is not empty, but does not name the cluster that owns it. For a new \
            cluster, set ottla.remote.url to a location that contains no objects. To restore the cluster that \
            wrote these objects, set ottla.remote.restore.cluster.id to the ID that `ottla dump URL` prints";
        return Err(io::Error::new(io::ErrorKind::DirectoryNotEmpty, text));
    }
    Ok(found)
}

/// Rejects the store of another cluster, unless this one has used a store before: then its records stay readable.
pub async fn check_at_start(broker: &BrokerContext) -> io::Result<()> {
    let image = broker.metadata_cache.current();
    let Some(tiering) = broker
        .storage
        .tiering
        .as_ref()
        // A broker that has not received any metadata yet would take its own cluster for another one.
        .filter(|_| image.cluster_id().is_some() && image.store_state() == StoreState::Unclaimed)
    else {
        return Ok(());
    };
    match timeout(
        START_TIMEOUT,
        tiering.run(|store| async move { owner_of_unclaimed(&store).await }),
    )
    .await
    {
        Ok(Ok(Some(owner))) if Some(&*owner.cluster_id) != image.cluster_id() => {
            Err(foreign(&owner))
        }
        Ok(Err(error)) if error.kind() == io::ErrorKind::DirectoryNotEmpty => Err(error),
        _ => Ok(()),
    }
}

/// Claims an empty store for a cluster that has not used one.
pub(super) async fn claim_if_empty(broker: &BrokerContext, store: &Store) -> io::Result<()> {
    let image = broker.metadata_cache.current();
    let ours = image.cluster_id().unwrap_or_default();
    let mut found = owner_of_unclaimed(store).await?;
    if found.is_none() {
        owner::claim(store, None, ours).await?;
        found = owner::read(store).await?;
    }
    match found {
        Some(owner) if owner.cluster_id != ours => Err(foreign(&owner)),
        Some(owner) if owner.proof_id.is_nil() => {
            alter(broker, AlterStore::SetState(StoreState::Claimed)).await
        }
        Some(_) | None => Ok(()),
    }
}

/// The owner in the store, and the metadata that was current while it was read.
pub(super) struct FoundOwner {
    pub(super) image: Arc<MetadataImage>,
    pub(super) owner: Option<Owner>,
    pub(super) verdict: OwnerVerdict,
}

impl FoundOwner {
    pub(super) async fn read(broker: &BrokerContext, store: &Store) -> io::Result<FoundOwner> {
        for _ in 0..READ_ATTEMPTS_MAX {
            let image = broker.metadata_cache.current();
            let (owner, proof) = (owner::read(store).await?, image.store_ownership().proof);
            let verdict = OwnerVerdict::of(
                image.cluster_id().unwrap_or_default(),
                proof,
                owner.as_ref(),
            );
            // The proofs also differ if the controller has just advanced them.
            let may_be_late = matches!(
                verdict.relation(),
                StoreRelation::ClusterBehind | StoreRelation::StoreBehind
            );
            if !may_be_late || latest_image(broker).await?.store_ownership().proof == proof {
                return Ok(FoundOwner {
                    image,
                    owner,
                    verdict,
                });
            }
        }
        Err(io::Error::other(
            "the owner of the object store changed while it was being read",
        ))
    }

    /// Why this cluster may not write to the store; `None` if it owns the store, or if nobody has claimed it yet.
    pub(super) fn denial(&self) -> Option<String> {
        let relation = self.verdict.relation();
        match (&self.owner, self.image.store_state()) {
            (None, StoreState::Unclaimed) => None,
            (Some(owner), StoreState::Unclaimed) if relation == StoreRelation::OtherCluster => {
                Some(foreign(owner).to_string())
            }
            (owner, _) => denial(relation, owner.as_ref()),
        }
    }

    /// Replaces the proof of a store that the cluster owns. Of two copies of a cluster that try, one succeeds.
    pub(super) async fn advance(
        mut self,
        broker: &BrokerContext,
        store: &Store,
    ) -> io::Result<FoundOwner> {
        // The write of a pending proof may still take effect, so that proof cannot be withdrawn.
        if self.verdict == OwnerVerdict::Pending {
            self = write_proof(broker, store).await?;
        }
        let (OwnerVerdict::Unproven | OwnerVerdict::Current, Some(owner)) =
            (self.verdict, &self.owner)
        else {
            return Ok(self);
        };
        let advance = AlterStore::AdvanceProof {
            generation: owner.generation.saturating_add(1),
            id: broker.random_uuid(),
            previous: owner.proof_id,
        };
        alter(broker, advance).await?;
        let found = write_proof(broker, store).await?;
        if found.verdict == OwnerVerdict::Current
            && let Err(error) = owner::delete_old(store).await
        {
            tracing::debug!(target: LOGGER, %error, "Could not delete old owner objects; trying again later");
        }
        Ok(found)
    }
}

/// Writes the proof that the metadata has, and reads the owner back.
pub(super) async fn write_proof(broker: &BrokerContext, store: &Store) -> io::Result<FoundOwner> {
    let image = broker.metadata_cache.current();
    if let Some(proof) = image.store_ownership().proof {
        let owner = Owner {
            generation: proof.generation,
            cluster_id: image.cluster_id().unwrap_or_default().to_owned(),
            proof_id: proof.id,
        };
        owner::create(store, &owner).await?;
    }
    FoundOwner::read(broker, store).await
}

/// The metadata, once it has all that the controller had committed when this was called.
pub(super) async fn latest_image(broker: &BrokerContext) -> io::Result<Arc<MetadataImage>> {
    object_use(broker, TopicId::ZERO, 0).await?;
    Ok(broker.metadata_cache.current())
}

pub(super) async fn object_use(
    broker: &BrokerContext,
    topic_id: TopicId,
    partition: i32,
) -> io::Result<ObjectUse> {
    let reply = broker
        .metadata
        .describe_object_use(DescribeObjectUse {
            topic_id,
            partition,
        })
        .await;
    reply.map_err(|_| io::Error::other("the controller did not respond"))
}

pub(super) async fn alter(broker: &BrokerContext, change: AlterStore) -> io::Result<()> {
    let decided = broker.metadata.alter_store(change).await;
    decided
        .map_err(|code| io::Error::other(code.message()))?
        .map_err(io::Error::other)
}
