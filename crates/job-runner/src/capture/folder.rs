//! The folder of a table in the object store.
//!
//! | path | contents |
//! |---|---|
//! | `metadata/vN.metadata.json` | the table after N commits; the conditional creation of this file is the commit |
//! | `metadata/version-hint.text` | N, for readers; a writer finds the newest version by listing |
//! | `manifests/TIME-RANDOM.avro` | a manifest or a manifest list |
//! | `data/TIME-RANDOM.parquet` | rows |

use std::io::ErrorKind;

use bytes::Bytes;
use ottla_iceberg::metadata::METADATA_BYTES_MAX;
use ottla_tiering::Store;

use super::error::CaptureError;

pub(super) const DATA: &str = "data";
pub(super) const MANIFESTS: &str = "manifests";
const METADATA: &str = "metadata";
const HINT: &str = "metadata/version-hint.text";
const PROBE: &str = "metadata/conditional-write.test";

#[derive(Clone)]
pub(super) struct TableFolder {
    pub(super) store: Store,
    /// As the table names the store, and as the settings do. Tables of release 0.2.0 have the second also for Azure.
    urls: [String; 2],
    /// The name of the table and a slash. It is empty if the table is the whole store.
    prefix: String,
}

/// The time in the name of a file that a capture has written.
pub(super) fn time_in(name: &str) -> Option<i64> {
    let (time, rest) = name.split_once('-')?;
    let (random, extension) = rest.split_once('.')?;
    (random.len() == 32 && ["avro", "parquet"].contains(&extension.split('#').next()?))
        .then(|| time.parse().ok())?
}

/// Programs differ in the scheme that they write for a store, and in the number of slashes after it.
fn without_scheme(location: &str) -> &str {
    location
        .split_once(':')
        .map_or(location, |it| it.1)
        .trim_start_matches('/')
}

fn version_path(version: u64) -> String {
    format!("{METADATA}/v{version}.metadata.json")
}

impl TableFolder {
    pub(super) fn new(store: Store, urls: [&str; 2], name: &str) -> TableFolder {
        TableFolder {
            store,
            urls: urls.map(str::to_owned),
            prefix: if name.is_empty() {
                String::new()
            } else {
                format!("{name}/")
            },
        }
    }

    pub(super) fn location(&self) -> String {
        let location = format!("{}/{}", self.urls[0], self.prefix);
        location.trim_end_matches('/').to_owned()
    }

    pub(super) fn is_at(&self, location: &str) -> bool {
        without_scheme(location) == without_scheme(&self.location())
    }

    /// The folder at another location in the same store.
    pub(super) fn beside(&self, location: &str) -> Option<TableFolder> {
        let [for_readers, own] = &self.urls;
        let name = self.key_of(location).ok()?;
        Some(TableFolder::new(
            self.store.clone(),
            [for_readers, own],
            name,
        ))
    }

    pub(super) fn location_of(&self, path: &str) -> String {
        format!("{}/{path}", self.location())
    }

    pub(super) fn metadata_location(&self, version: u64) -> String {
        self.location_of(&version_path(version))
    }

    pub(super) fn key(&self, path: &str) -> String {
        format!("{}{path}", self.prefix)
    }

    /// The key of a location anywhere in the store. Another program may keep its files of the table in another folder.
    pub(super) fn key_of<'a>(&self, location: &'a str) -> Result<&'a str, CaptureError> {
        let below = |url: &String| {
            without_scheme(location)
                .strip_prefix(without_scheme(url))?
                .strip_prefix('/')
        };
        let key = self.urls.iter().find_map(below);
        key.ok_or_else(|| CaptureError::OutsideStore(location.to_owned(), self.urls[0].clone()))
    }

    /// The opposite of [`location_of`](Self::location_of).
    pub(super) fn path_of<'a>(&self, location: &'a str) -> Option<&'a str> {
        self.key_of(location).ok()?.strip_prefix(&self.prefix)
    }

    /// When a capture has begun the file at this location. Returns `None` for the files of other programs.
    pub(super) fn time_of(&self, location: &str) -> Option<i64> {
        let (directory, name) = self.path_of(location)?.split_once('/')?;
        time_in(name).filter(|_| [DATA, MANIFESTS].contains(&directory))
    }

    pub(super) async fn list(&self, directory: &str) -> Result<Vec<String>, CaptureError> {
        Ok(self
            .store
            .list(self.key(directory).trim_end_matches('/'))
            .await?)
    }

    pub(super) async fn put(&self, path: &str, content: Bytes) -> Result<(), CaptureError> {
        Ok(self.store.put(&self.key(path), vec![content]).await?)
    }

    pub(super) async fn delete(&self, path: &str) -> Result<(), CaptureError> {
        Ok(self.store.delete(&self.key(path)).await?)
    }

    /// It reads twice, because Iceberg's files have no checksum, and the next commit would make an error permanent.
    pub(super) async fn read(&self, location: &str) -> Result<Bytes, CaptureError> {
        let (key, location) = (self.key_of(location)?, || location.to_owned());
        let size = self
            .store
            .size(key)
            .await?
            .ok_or_else(|| CaptureError::MissingFile(location()))?;
        if !(1..=METADATA_BYTES_MAX as u64).contains(&size) {
            return Err(CaptureError::FileSize(location()));
        }
        let (first, second) = futures::try_join!(
            self.store.get_range(key, 0..size),
            self.store.get_range(key, 0..size)
        )?;
        (first == second && first.len() as u64 == size)
            .then_some(first)
            .ok_or_else(|| CaptureError::UnstableFile(location()))
    }

    /// In ascending order.
    pub(super) async fn versions(&self) -> Result<Vec<u64>, CaptureError> {
        let names = self.list(METADATA).await?;
        let mut versions = Vec::from_iter(
            names
                .iter()
                .filter_map(|it| {
                    it.strip_prefix('v')?
                        .strip_suffix(".metadata.json")?
                        .parse::<u32>()
                        .ok()
                })
                .map(u64::from),
        );
        versions.sort_unstable();
        Ok(versions)
    }

    pub(super) async fn read_newest(&self) -> Result<Option<(u64, Bytes)>, CaptureError> {
        let Some(version) = self.versions().await?.pop() else {
            return Ok(None);
        };
        Ok(Some((
            version,
            self.read(&self.metadata_location(version)).await?,
        )))
    }

    /// Returns `false` if the version exists. That can be the work of this call, if the library has repeated its request.
    pub(super) async fn create_version(
        &self,
        version: u64,
        json: Bytes,
    ) -> Result<bool, CaptureError> {
        self.create(&version_path(version), json).await
    }

    pub(super) async fn delete_version(&self, version: u64) -> Result<(), CaptureError> {
        self.delete(&version_path(version)).await
    }

    async fn create(&self, path: &str, content: Bytes) -> Result<bool, CaptureError> {
        match self.store.create(&self.key(path), content).await {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
            created => Ok(created.map(|()| true)?),
        }
    }

    /// Checks that a new table can be created here.
    pub(super) async fn check_room(&self) -> Result<(), CaptureError> {
        let is_foreign = |name: &String| !name.ends_with(".test") && !name.contains('#');
        if self.list("").await?.iter().any(|it| it != METADATA)
            || self.list(METADATA).await?.iter().any(is_foreign)
        {
            return Err(CaptureError::FolderInUse(self.location()));
        }
        self.create(PROBE, Bytes::from_static(b"1")).await?;
        let is_replaced = self.create(PROBE, Bytes::from_static(b"2")).await?;
        // A probe that stays is ignored, and serves the next check.
        let _ = self.delete(PROBE).await;
        if is_replaced {
            return Err(CaptureError::NoConditionalWrites);
        }
        Ok(())
    }

    /// Makes the hint name the newest version. Readers fail if it has a line end, and show old rows if it is out of date.
    pub(super) async fn update_hint(&self) -> Result<(), CaptureError> {
        loop {
            // A writer that has just replaced a newer hint finds that version in its next listing.
            let Some(newest) = self.versions().await?.pop().map(|it| it.to_string()) else {
                return Ok(());
            };
            let is_current = self
                .store
                .get(&self.key(HINT), |it| Ok::<_, ()>(it == newest.as_bytes()))
                .await;
            if is_current? == Some(true) {
                return Ok(());
            }
            self.put(HINT, newest.into()).await?;
        }
    }
}
