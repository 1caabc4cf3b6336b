//! The simulated object store. While it is faulty it is slow or down, fails before or after the effect, carries out writes
//! long after they have failed, lists what is gone, and returns flipped or too few bytes.
//!
//! Some moments are too short for random faults to hit, so it also asks the nemesis to cut a caller off: right after an
//! upload, and during a slow listing.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_storage::SegmentSnapshot;
use ottla_tiering::layout::{parse_marker, segment_key};
use ottla_tiering::{MultipartUpload, Store, StoreProvider, StoreResult};
use parking_lot::Mutex;
use tokio::time::sleep;

use super::backup_watch::{note_deletion, note_write};
use super::workload::{chance, now, random_below, random_duration};
use crate::backup_history::BackupHistory;

const SLOW_LISTING: Duration = Duration::from_secs(3);
/// A segment of a topic that the cluster does not know. It appears once the cluster has claimed the store.
pub(super) const UNKNOWN_OBJECT: &str =
    "v1/topics/00000000000000000000000000000007/1/0-1-0.segment";

#[derive(Default)]
pub(super) struct StoreState {
    pub(super) objects: BTreeMap<String, Bytes>,
    /// One of so many calls has each kind of fault; `None` while there are no faults.
    pub(super) fault_rarity: Option<u64>,
    is_claimed: bool,
    late_writes: Vec<(Duration, String, Bytes)>,
    /// A broker that is to be cut off from the others, and when.
    pub(super) to_isolate: Option<(Duration, i32)>,
    pub(super) deleted_too_early: Vec<String>,
    /// The workload moves it into the history when it ends.
    pub(super) backups: BackupHistory,
    /// The cluster whose disks are all lost.
    pub(super) lost_cluster: Option<String>,
    deleted: BTreeSet<String>,
    down_until: Duration,
    slow_until: Duration,
    last_written: String,
}

pub(super) type SharedStore = Arc<Mutex<StoreState>>;

#[derive(Clone)]
struct SimStore {
    state: SharedStore,
    broker: i32,
}

pub(super) fn store_for(state: &SharedStore, broker: i32) -> Store {
    Store::new(Arc::new(SimStore {
        state: Arc::clone(state),
        broker,
    }))
}

impl SimStore {
    fn has_fault(&self, rarer: u64) -> bool {
        self.state
            .lock()
            .fault_rarity
            .is_some_and(|rarity| chance(rarity * rarer))
    }

    async fn call<T>(
        &self,
        effect: impl FnOnce(&mut StoreState) -> io::Result<T>,
    ) -> io::Result<T> {
        sleep(random_duration(if self.has_fault(2) { 900 } else { 10 })).await;
        if self.has_fault(10) {
            self.state.lock().down_until = now() + random_duration(1_500);
        }
        if now() < self.state.lock().down_until || self.has_fault(1) {
            return Err(io::Error::other("503 Slow Down"));
        }
        let outcome = {
            let state = &mut *self.state.lock();
            let landed = state.late_writes.extract_if(.., |it| it.0 <= now());
            state
                .objects
                .extend(landed.map(|(_, key, bytes)| (key, bytes)));
            effect(state)
        };
        if self.has_fault(1) {
            Err(ErrorKind::ConnectionReset.into())
        } else {
            outcome
        }
    }

    fn asks_to_isolate(&self, once_in: u64) -> bool {
        let mut state = self.state.lock();
        let does = state.fault_rarity.is_some() && state.lost_cluster.is_none() && chance(once_in);
        if does {
            state.to_isolate = Some((now() + random_duration(12), self.broker));
        }
        does
    }
}

impl StoreState {
    /// Whether the effects of its faults are over.
    pub(super) fn has_recovered(&self) -> bool {
        self.late_writes.is_empty() && self.down_until.max(self.slow_until) < now()
    }

    fn is_in_newest_manifest(&self, key: &str) -> bool {
        let directory = key.rsplit_once('/').unwrap_or_default().0;
        let newest = self
            .objects
            .iter()
            .rfind(|(name, _)| name.starts_with(directory) && name.ends_with(".manifest"));
        let manifest = newest
            .and_then(|(_, bytes)| SegmentSnapshot::decode(bytes).ok())
            .unwrap_or_default();
        manifest
            .remote
            .segments
            .iter()
            .any(|it| segment_key(it.object, 0) == key)
    }
}

impl StoreProvider for SimStore {
    fn put<'a>(&'a self, key: &'a str, content: Vec<Bytes>) -> StoreResult<'a, ()> {
        let (is_late, bytes) = (self.has_fault(1), Bytes::from(content.concat()));
        Box::pin(self.call(move |state| {
            tracing::debug!(key, is_late, "An object is written");
            if is_late {
                state
                    .late_writes
                    .push((now() + random_duration(2_000), key.to_owned(), bytes));
                return Err(ErrorKind::TimedOut.into());
            }
            state.last_written = key.to_owned();
            state.objects.insert(key.to_owned(), bytes);
            note_write(&state.objects, key, &mut state.backups);
            Ok(())
        }))
    }

    fn create<'a>(&'a self, key: &'a str, content: Bytes) -> StoreResult<'a, ()> {
        Box::pin(self.call(move |state| {
            if state.objects.contains_key(key) {
                return Err(ErrorKind::AlreadyExists.into());
            }
            state.objects.insert(key.to_owned(), content);
            note_write(&state.objects, key, &mut state.backups);
            if !std::mem::replace(&mut state.is_claimed, true) {
                state
                    .objects
                    .insert(UNKNOWN_OBJECT.to_owned(), Bytes::from_static(b"records"));
            }
            Ok(())
        }))
    }

    fn begin_upload<'a>(&'a self, key: &'a str) -> StoreResult<'a, Box<dyn MultipartUpload>> {
        let upload: Box<dyn MultipartUpload> = Box::new(Upload {
            store: self.clone(),
            key: key.to_owned(),
            content: Vec::new(),
        });
        Box::pin(self.call(move |_| Ok(upload)))
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> StoreResult<'a, Bytes> {
        Box::pin(async move {
            let whole = self
                .call(|state| Ok(state.objects.get(key).ok_or(ErrorKind::NotFound)?.clone()))
                .await?;
            let mut bytes = range
                .map_or(&whole[..], |it| &whole[it.start as usize..it.end as usize])
                .to_vec();
            let at = random_below(bytes.len() as u64) as usize;
            if self.has_fault(1) {
                bytes[at] ^= 1 << random_below(8);
            } else if self.has_fault(1) {
                bytes.truncate(at);
            } else if self.state.lock().last_written == key {
                self.asks_to_isolate(8);
            }
            Ok(bytes.into())
        })
    }

    fn size<'a>(&'a self, key: &'a str) -> StoreResult<'a, u64> {
        Box::pin(
            self.call(move |state| {
                Ok(state.objects.get(key).ok_or(ErrorKind::NotFound)?.len() as u64)
            }),
        )
    }

    fn list<'a>(&'a self, directory: &'a str) -> StoreResult<'a, Vec<String>> {
        Box::pin(async move {
            if directory.ends_with("/0") && self.asks_to_isolate(15) {
                self.state.lock().slow_until = now() + SLOW_LISTING;
                sleep(SLOW_LISTING).await;
            }
            let is_stale = self.has_fault(1);
            self.call(|state| {
                let keys = state
                    .objects
                    .keys()
                    .chain(state.deleted.iter().filter(|_| is_stale));
                let names: BTreeSet<&str> = keys
                    .filter_map(|key| {
                        key.strip_prefix(directory)?
                            .strip_prefix('/')?
                            .split('/')
                            .next()
                    })
                    .collect();
                Ok(names.into_iter().map(str::to_owned).collect())
            })
            .await
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> StoreResult<'a, ()> {
        Box::pin(self.call(move |state| {
            tracing::debug!(key, "An object is deleted");
            state.objects.remove(key).ok_or(ErrorKind::NotFound)?;
            note_deletion(&state.objects, key, &mut state.backups);
            if state.is_in_newest_manifest(key) {
                state.deleted_too_early.push(key.to_owned());
            }
            state.deleted.insert(key.to_owned());
            Ok(())
        }))
    }
}

struct Upload {
    store: SimStore,
    key: String,
    content: Vec<Bytes>,
}

impl MultipartUpload for Upload {
    fn put_part(&mut self, content: Vec<Bytes>) -> StoreResult<'static, ()> {
        self.content.extend(content);
        let store = self.store.clone();
        Box::pin(async move { store.call(|_| Ok(())).await })
    }

    fn complete(&mut self) -> StoreResult<'_, ()> {
        self.store.put(&self.key, std::mem::take(&mut self.content))
    }

    fn abort(&mut self) -> StoreResult<'_, ()> {
        Box::pin(self.store.call(|_| Ok(())))
    }
}

/// Leaves out the objects that a broker whose clock was ahead has marked with a time that is still to come, and their markers.
pub(super) fn without_postponed(mut keys: Vec<String>) -> Vec<String> {
    let now_ms = turmoil::since_epoch().unwrap_or_default().as_millis() as i64;
    let markers = keys.iter().filter_map(|it| parse_marker(it));
    let postponed = Vec::from_iter(markers.filter(|it| it.1 > now_ms).map(|it| it.0.to_owned()));
    // The marker of a manifest also covers the earlier ones in its directory.
    let covers = |marked: &str, key: &str| {
        let directory = marked.rsplit_once('/').map_or(marked, |it| it.0);
        let are_manifests = marked.ends_with(".manifest") && key.ends_with(".manifest");
        key.starts_with(marked) || are_manifests && key.starts_with(directory) && key < marked
    };
    keys.retain(|key| !postponed.iter().any(|it| covers(it, key)));
    keys
}
