//! The object store. Every call has a deadline; a write that fails may still take effect, also later.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use ottla_storage::codec::ENVELOPE_LEN;
use tokio::time::timeout;

const CALL_TIMEOUT: Duration = Duration::from_secs(60);
const MESSAGE_CHARS_MAX: usize = 600;

pub type StoreResult<'a, T> = BoxFuture<'a, io::Result<T>>;

/// What is needed of a store. Keys are paths with `/`. An object is there completely or not at all.
pub trait StoreProvider: Send + Sync {
    fn put<'a>(&'a self, key: &'a str, content: Vec<Bytes>) -> StoreResult<'a, ()>;
    /// Fails with `AlreadyExists` instead of replacing.
    fn create<'a>(&'a self, key: &'a str, content: Bytes) -> StoreResult<'a, ()>;
    fn begin_upload<'a>(&'a self, key: &'a str) -> StoreResult<'a, Box<dyn MultipartUpload>>;
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> StoreResult<'a, Bytes>;
    fn size<'a>(&'a self, key: &'a str) -> StoreResult<'a, u64>;
    /// The names of the objects and directories directly in a directory.
    fn list<'a>(&'a self, directory: &'a str) -> StoreResult<'a, Vec<String>>;
    fn delete<'a>(&'a self, key: &'a str) -> StoreResult<'a, ()>;
}

pub trait MultipartUpload: Send {
    /// Parts are in the order of the calls.
    fn put_part(&mut self, content: Vec<Bytes>) -> StoreResult<'static, ()>;
    fn complete(&mut self) -> StoreResult<'_, ()>;
    fn abort(&mut self) -> StoreResult<'_, ()>;
}

#[derive(Debug, Default)]
pub struct StoreStats {
    pub requests: AtomicU64,
    /// Also answers whose bytes are wrong.
    pub errors: AtomicU64,
    pub copied_bytes: AtomicU64,
    pub fetched_bytes: AtomicU64,
    /// The full copies among the backups of partitions.
    pub full_copies: AtomicU64,
    pub deleted_objects: AtomicU64,
}

/// Cheap to clone. Errors name the object.
#[derive(Clone)]
pub struct Store {
    provider: Arc<dyn StoreProvider>,
    stats: Arc<StoreStats>,
}

impl Store {
    pub fn new(provider: Arc<dyn StoreProvider>) -> Store {
        Store {
            provider,
            stats: Arc::default(),
        }
    }

    /// Sends nothing yet. Credentials come from the environment.
    pub fn open(url: &str) -> io::Result<Store> {
        #[cfg(ottla_sim)]
        return Err(io::Error::other(format!("{url} is not simulated")));
        #[cfg(not(ottla_sim))]
        crate::providers::open(url).map(Store::new)
    }

    /// The directory of a store with a `file://` URL.
    pub fn directory_of(url: &str) -> Option<&std::path::Path> {
        let (scheme, path) = url.split_once("://")?;
        scheme.eq_ignore_ascii_case("file").then(|| path.as_ref())
    }

    /// The URL by which other programs find the objects of the store with this URL.
    pub fn url_for_readers(url: &str) -> String {
        #[cfg(not(ottla_sim))]
        if let Some(rest) = url.strip_prefix("az://") {
            let (container, prefix) = rest.split_once('/').unwrap_or((rest, ""));
            return crate::providers::azure_url(container, prefix)
                .unwrap_or_else(|| url.to_owned());
        }
        url.to_owned()
    }

    pub fn stats(&self) -> &StoreStats {
        &self.stats
    }

    pub async fn put(&self, key: &str, content: Vec<Bytes>) -> io::Result<()> {
        self.call("written", key, self.provider.put(key, content))
            .await
    }

    /// Writes an envelope unless the object has its checksum. The store is asked: a former leader's write may land late.
    pub async fn put_if_changed(&self, key: &str, envelope: Bytes) -> io::Result<()> {
        match self
            .call(
                "read",
                key,
                self.provider.get(key, Some(0..ENVELOPE_LEN as u64)),
            )
            .await
        {
            Ok(head) if head == envelope[..ENVELOPE_LEN] => Ok(()),
            _ => self.put(key, vec![envelope]).await,
        }
    }

    pub async fn create(&self, key: &str, content: Bytes) -> io::Result<()> {
        self.call("created", key, self.provider.create(key, content))
            .await
    }

    pub async fn begin_upload(&self, key: &str) -> io::Result<Box<dyn MultipartUpload>> {
        self.call("written", key, self.provider.begin_upload(key))
            .await
    }

    /// Reads and decodes a whole object; `None` if there is none.
    pub async fn get<T, E>(
        &self,
        key: &str,
        decode: impl FnOnce(&[u8]) -> Result<T, E>,
    ) -> io::Result<Option<T>> {
        match self.call("read", key, self.provider.get(key, None)).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => decode(&read?).map(Some).map_err(|_| self.corrupt(key)),
        }
    }

    pub async fn get_range(&self, key: &str, range: Range<u64>) -> io::Result<Bytes> {
        let read = self
            .call("read", key, self.provider.get(key, Some(range)))
            .await;
        match &read {
            Ok(bytes) => count(&self.stats.fetched_bytes, bytes.len() as u64),
            Err(error) if error.kind() == ErrorKind::NotFound => count(&self.stats.errors, 1),
            Err(_) => {}
        }
        read
    }

    /// The size of an object; `None` if there is none.
    pub async fn size(&self, key: &str) -> io::Result<Option<u64>> {
        match self.call("read", key, self.provider.size(key)).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            size => size.map(Some),
        }
    }

    /// Sorted. It may name what is gone.
    pub async fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        let mut names = self
            .call("listed", directory, self.provider.list(directory))
            .await?;
        names.sort();
        Ok(names)
    }

    pub async fn delete(&self, key: &str) -> io::Result<()> {
        match self.call("deleted", key, self.provider.delete(key)).await {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            deleted => deleted.map(|()| count(&self.stats.deleted_objects, 1)),
        }
    }

    /// A failure does not count: most stores have no directories, and an empty one loses nothing.
    pub(crate) async fn delete_directory(&self, directory: &str) {
        count(&self.stats.requests, 1);
        let _ = timeout(CALL_TIMEOUT, self.provider.delete(directory)).await;
    }

    pub(crate) fn corrupt(&self, key: &str) -> io::Error {
        count(&self.stats.errors, 1);
        io::Error::new(
            ErrorKind::InvalidData,
            format!("{key} was read from the object store with a wrong checksum or length"),
        )
    }

    /// Gives a call of a [`MultipartUpload`] the deadline and the error text of other calls.
    pub async fn call<T>(&self, done: &str, key: &str, call: StoreResult<'_, T>) -> io::Result<T> {
        count(&self.stats.requests, 1);
        let result = timeout(CALL_TIMEOUT, call)
            .await
            .unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()));
        result.map_err(|error| {
            if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::AlreadyExists) {
                count(&self.stats.errors, 1);
            }
            io::Error::new(
                error.kind(),
                format!("{key} cannot be {done}: {}", printable(&error.to_string())),
            )
        })
    }
}

pub(crate) fn count(counter: &AtomicU64, more: u64) {
    counter.fetch_add(more, Ordering::Relaxed);
}

/// One short line of a store's error. Queries of URLs may be signatures, and what follows S3's message repeats the request.
pub(crate) fn printable(text: &str) -> String {
    let text = text.split("</Message>").next().unwrap_or_default();
    let words: Vec<&str> = text
        .split_whitespace()
        .map(|word| match word.split_once('?') {
            Some((url, _query)) if url.contains("://") => url,
            _ => word,
        })
        .collect();
    words
        .join(" ")
        .chars()
        .filter(|it| !it.is_control())
        .take(MESSAGE_CHARS_MAX)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_one_short_line_without_secrets() {
        let text = "PUT https://host/key?sig=secret\n\u{1b}failed: <Message>denied</Message><Token>secret</Token>";
        assert_eq!(
            printable(text),
            "PUT https://host/key failed: <Message>denied"
        );
        assert_eq!(printable(&"x".repeat(10_000)).len(), MESSAGE_CHARS_MAX);
    }
}
