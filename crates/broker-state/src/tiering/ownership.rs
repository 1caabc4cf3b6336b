//! Whether the object store is this cluster's. The controller claims an empty one, once; every broker checks before
//! each round of writes.

use std::io;
use std::time::Duration;

use ottla_metadata::operations::{AlterStore, check_brokers_read_tiering};
use ottla_metadata::record::StoreState;
use ottla_tiering::Store;
use ottla_tiering::layout::{OWNERS, ROOT};
use ottla_tiering::owner::{self, Owner};
use tokio::time::timeout;

use crate::context::BrokerContext;

/// A store that is down does not keep a broker from starting.
const START_TIMEOUT: Duration = Duration::from_secs(3);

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
        .tiering
        .as_ref()
        .filter(|_| image.store_state() == StoreState::Unclaimed)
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

/// Whether brokers may write; `false` until the controller has claimed the store.
pub(super) async fn check(broker: &BrokerContext, store: &Store) -> io::Result<bool> {
    let image = broker.metadata_cache.current();
    let (state, ours) = (image.store_state(), image.cluster_id().unwrap_or_default());
    let claims = state == StoreState::Unclaimed && broker.metadata.is_controller();
    let mut found = if claims {
        owner_of_unclaimed(store).await?
    } else {
        owner::read(store).await?
    };
    if claims && found.is_none() {
        check_brokers_read_tiering(&image).map_err(io::Error::other)?;
        owner::claim(store, None, ours).await?;
        found = owner::read(store).await?;
    }
    match found {
        Some(owner) if owner.cluster_id != ours => Err(foreign(&owner)),
        Some(_) if claims => alter(broker, AlterStore::SetState(StoreState::Claimed))
            .await
            .map(|()| true),
        None if state == StoreState::Claimed => Err(io::Error::other(
            "this is not the object store that the cluster has been using: set the same ottla.remote.url on \
             all brokers and, for a file:// URL, mount the same shared directory on each",
        )),
        Some(_) | None => Ok(state == StoreState::Claimed),
    }
}

pub(super) async fn alter(broker: &BrokerContext, change: AlterStore) -> io::Result<()> {
    let decided = broker.metadata.alter_store(change).await;
    decided
        .map_err(|code| io::Error::other(code.message()))?
        .map_err(io::Error::other)
}
