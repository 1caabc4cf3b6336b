//! Which cluster may write to a store, and whether that cluster is running. Numbers are big-endian.
//!
//! | envelope | version | fields |
//! |---|---|---|
//! | `OTOW`, an owner | 1 | the cluster ID |
//! | `OTOW` | 2 | the ID of the proof 16, the cluster ID. Programs without proofs cannot read it, so they stop writing |
//! | `OTAL`, `alive` | 1 | time in ms 8; then, except from older programs, duration in ms 8, whether the cluster has stopped 1, and during a pause the checksum of its URL 4 |

use std::io::{self, ErrorKind};

use bytes::{Buf, BufMut};
use ottla_storage::codec::{MalformedData, decode_envelope, encode_envelope};
use uuid::Uuid;

use crate::layout::{ALIVE, OWNERS};
use crate::store::{Store, printable};

const OWNER_MAGIC: [u8; 4] = *b"OTOW";
const ALIVE_MAGIC: [u8; 4] = *b"OTAL";
/// More than one, because a reader lists the owners before it reads the last one.
const GENERATIONS_KEPT: usize = 3;
const DELETIONS_AT_ONCE_MAX: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    /// Rises with each restore and each proof.
    pub generation: u64,
    pub cluster_id: String,
    /// Nil until the cluster has written a proof.
    pub proof_id: Uuid,
}

/// What the owner has last said about itself.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Alive {
    /// The time until which the owner counts as running.
    pub until_ms: i64,
    /// How long before that time the owner wrote this. It lets a reader wait without trusting the owner's clock.
    pub duration_ms: Option<i64>,
    /// The owner has been stopped or paused.
    pub has_stopped: bool,
    /// If the owner is paused, the [checksum](url_checksum) of its `ottla.remote.url`. It then still runs, but does not say so.
    pub paused_url: Option<u32>,
}

/// Tells a store from a copy of it.
pub fn url_checksum(url: &str) -> u32 {
    crc32c::crc32c(url.trim_end_matches('/').as_bytes())
}

fn key(generation: u64) -> String {
    format!("{OWNERS}/{generation:020}")
}

/// In ascending order.
async fn generations(store: &Store) -> io::Result<Vec<u64>> {
    let names = store.list(OWNERS).await?;
    let mut generations: Vec<u64> = names.iter().filter_map(|it| it.parse().ok()).collect();
    generations.sort_unstable();
    Ok(generations)
}

pub async fn read(store: &Store) -> io::Result<Option<Owner>> {
    let Some(generation) = generations(store).await?.pop() else {
        return Ok(None);
    };
    store
        .get(&key(generation), |bytes| Owner::decode(generation, bytes))
        .await
}

/// Tries to follow an owner, or to be the first, without a proof.
pub async fn claim(store: &Store, previous: Option<&Owner>, cluster_id: &str) -> io::Result<()> {
    let owner = Owner {
        generation: previous.map_or(0, |it| it.generation.saturating_add(1)),
        cluster_id: cluster_id.to_owned(),
        proof_id: Uuid::nil(),
    };
    create(store, &owner).await
}

/// Of two clusters that try to create the same generation, one succeeds; [`read`] tells which.
pub async fn create(store: &Store, owner: &Owner) -> io::Result<()> {
    match store.create(&key(owner.generation), owner.encode()).await {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

/// Fails if the store replaces an object although the write's condition forbids that. The probe is the owner's own object,
/// with the bytes that it has.
pub async fn check_conditional_writes(store: &Store) -> io::Result<()> {
    let owner = read(store).await?;
    let owner =
        owner.ok_or_else(|| io::Error::other("the object store no longer names its owner"))?;
    match store.create(&key(owner.generation), owner.encode()).await {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
        Ok(()) => Err(io::Error::other(
            "the object store ignores conditional writes (If-None-Match), so two writers could overwrite each other's \
             objects: use a store that supports them, or a proxy that passes them on",
        )),
    }
}

/// Deletes some of the generations that nobody reads any more.
pub async fn delete_old(store: &Store) -> io::Result<()> {
    let mut old = generations(store).await?;
    old.truncate(
        old.len()
            .saturating_sub(GENERATIONS_KEPT)
            .min(DELETIONS_AT_ONCE_MAX),
    );
    for generation in old {
        store.delete(&key(generation)).await?;
    }
    Ok(())
}

pub async fn write_alive(store: &Store, alive: Alive) -> io::Result<()> {
    store.put(ALIVE, vec![alive.encode()]).await
}

pub async fn read_alive(store: &Store) -> io::Result<Alive> {
    Ok(store.get(ALIVE, Alive::decode).await?.unwrap_or_default())
}

impl Owner {
    fn encode(&self) -> bytes::Bytes {
        let cluster_id = self.cluster_id.as_bytes();
        if self.proof_id.is_nil() {
            encode_envelope(OWNER_MAGIC, 1, cluster_id)
        } else {
            let body = [&self.proof_id.as_bytes()[..], cluster_id].concat();
            encode_envelope(OWNER_MAGIC, 2, &body)
        }
    }

    fn decode(generation: u64, bytes: &[u8]) -> Result<Owner, MalformedData> {
        let (proof_id, cluster_id) = match decode_envelope(OWNER_MAGIC, 2, bytes) {
            Ok(mut body) => (Uuid::from_u128(body.try_get_u128()?), body),
            Err(MalformedData) => (Uuid::nil(), decode_envelope(OWNER_MAGIC, 1, bytes)?),
        };
        Ok(Owner {
            generation,
            cluster_id: printable(&String::from_utf8_lossy(cluster_id)),
            proof_id,
        })
    }
}

impl Alive {
    fn encode(self) -> bytes::Bytes {
        let mut body = self.until_ms.to_be_bytes().to_vec();
        if let Some(duration_ms) = self.duration_ms {
            body.put_i64(duration_ms);
            body.put_u8(self.has_stopped.into());
            body.extend(self.paused_url.into_iter().flat_map(u32::to_be_bytes));
        }
        encode_envelope(ALIVE_MAGIC, 1, &body)
    }

    fn decode(bytes: &[u8]) -> Result<Alive, MalformedData> {
        let mut body = decode_envelope(ALIVE_MAGIC, 1, bytes)?;
        Ok(Alive {
            until_ms: body.try_get_i64()?,
            duration_ms: body.try_get_i64().ok(),
            has_stopped: body.try_get_u8().is_ok_and(|flag| flag == 1),
            paused_url: body.try_get_u32().ok(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_owner_without_a_proof_has_the_released_format() {
        for (proof_id, is_released) in [(Uuid::nil(), true), (Uuid::from_u128(5), false)] {
            let owner = Owner {
                generation: 3,
                cluster_id: "cluster".to_owned(),
                proof_id,
            };
            let bytes = owner.encode();
            assert_eq!(decode_envelope(OWNER_MAGIC, 1, &bytes).is_ok(), is_released);
            assert_eq!(Owner::decode(3, &bytes).ok(), Some(owner));
        }
    }

    #[test]
    fn alive_extends_the_released_format() {
        let released = encode_envelope(ALIVE_MAGIC, 1, &7_i64.to_be_bytes());
        let old = Alive {
            until_ms: 7,
            ..Alive::default()
        };
        assert_eq!(Alive::decode(&released).ok(), Some(old));
        let new = Alive {
            duration_ms: Some(2),
            has_stopped: true,
            paused_url: Some(9),
            ..old
        };
        let bytes = new.encode();
        assert_eq!(Alive::decode(&bytes).ok(), Some(new));
        assert!(
            decode_envelope(ALIVE_MAGIC, 1, &bytes)
                .is_ok_and(|it| it.starts_with(&7_i64.to_be_bytes()))
        );
    }
}
