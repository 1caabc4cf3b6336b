//! Which cluster may write to a store: another one would take its objects for leftovers.
//!
//! An owner is an envelope `OTOW` with the cluster id, `alive` one `OTAL` with a time in ms; both have version 1.

use std::io::{self, ErrorKind};

use bytes::Buf;
use ottla_storage::codec::{MalformedData, decode_envelope, encode_envelope};

use crate::layout::{ALIVE, OWNERS};
use crate::store::{Store, printable};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    /// Rises with each restore.
    pub generation: u64,
    pub cluster_id: String,
}

fn key(generation: u64) -> String {
    format!("{OWNERS}/{generation:020}")
}

pub async fn read(store: &Store) -> io::Result<Option<Owner>> {
    let names = store.list(OWNERS).await?;
    let Some(generation) = names.iter().filter_map(|it| it.parse().ok()).max() else {
        return Ok(None);
    };
    let decode = |bytes: &[u8]| {
        decode_envelope(*b"OTOW", 1, bytes).map(|id| printable(&String::from_utf8_lossy(id)))
    };
    let found = store.get(&key(generation), decode).await?;
    Ok(found.map(|cluster_id| Owner {
        generation,
        cluster_id,
    }))
}

/// Tries to follow an owner, or to be the first. Of two that try, one succeeds; [`read`] tells which.
pub async fn claim(store: &Store, previous: Option<&Owner>, cluster_id: &str) -> io::Result<()> {
    let key = key(previous.map_or(0, |it| it.generation.saturating_add(1)));
    match store
        .create(&key, encode_envelope(*b"OTOW", 1, cluster_id.as_bytes()))
        .await
    {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

pub async fn write_alive(store: &Store, until_ms: i64) -> io::Result<()> {
    store
        .put(
            ALIVE,
            vec![encode_envelope(*b"OTAL", 1, &until_ms.to_be_bytes())],
        )
        .await
}

/// The time until which the owner counts as running.
pub async fn read_alive(store: &Store) -> io::Result<i64> {
    let decode =
        |bytes: &[u8]| Ok::<_, MalformedData>(decode_envelope(*b"OTAL", 1, bytes)?.try_get_i64()?);
    Ok(store.get(ALIVE, decode).await?.unwrap_or_default())
}
