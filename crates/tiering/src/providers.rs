//! A directory, S3, Google Cloud Storage and Azure Blob Storage, by the crate `object_store`.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use futures::{FutureExt, TryFutureExt};
use object_store::aws::AmazonS3Builder;
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, GetOptions, ObjectStore, ObjectStoreExt, PutMode, RetryConfig};
use ottla_platform::disk::{Disk, RealDisk};
use ottla_platform::work::blocking;

use crate::backoff::{BackoffConnector, RETRY_TIME_MAX};
use crate::store::{MultipartUpload, StoreProvider, StoreResult, printable};

struct Provider {
    store: Box<dyn ObjectStore>,
    prefix: Path,
    /// Of a store that is a directory. The library neither lists nor deletes its unfinished uploads, `NAME#NUMBER`.
    directory: Option<PathBuf>,
}

pub(crate) fn open(url: &str) -> io::Result<Arc<dyn StoreProvider>> {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    // The callers try again, and the library's three minutes would keep them from saying what is wrong. This
    // allows one retry of a request, such as one part of an upload, that has reached the library's timeout of 30 s.
    let retry = RetryConfig {
        max_retries: 2,
        retry_timeout: RETRY_TIME_MAX,
        ..RetryConfig::default()
    };
    if !bucket.is_empty() && rest.contains(['@', '?']) {
        return Err(io::Error::other(
            "the URL must not contain credentials or a query string: use environment variables instead",
        ));
    }
    let mut directory = None;
    let built = match (scheme.to_ascii_lowercase().as_str(), bucket.is_empty()) {
        ("file", true) => {
            RealDisk
                .read_dir(directory.insert(PathBuf::from(rest)))
                .map_err(|error| {
                    io::Error::other(format!("{error}: create or mount that directory"))
                })?;
            LocalFileSystem::new_with_prefix(rest)
                .map(|it| boxed(it.with_fsync(true).with_automatic_cleanup(true)))
        }
        ("s3", false) => AmazonS3Builder::from_env()
            // Objects are deleted one by one, and some servers have no multi-object delete.
            .with_disable_bulk_delete(true)
            .with_bucket_name(bucket)
            .with_retry(retry)
            .with_http_connector(BackoffConnector)
            .build()
            .map(boxed),
        ("gs", false) => GoogleCloudStorageBuilder::from_env()
            .with_bucket_name(bucket)
            .with_retry(retry)
            .with_http_connector(BackoffConnector)
            .build()
            .map(boxed),
        ("az", false) => MicrosoftAzureBuilder::from_env()
            .with_container_name(bucket)
            .with_retry(retry)
            .with_http_connector(BackoffConnector)
            .build()
            .map(boxed),
        _ => {
            return Err(io::Error::other(
                "the URL must be s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or \
                 file:///DIRECTORY",
            ));
        }
    };
    let explained = |error| match printable(&to_io(error).to_string()) {
        text if text.contains("external_account") => io::Error::other(
            "credentials of Workload Identity Federation are not supported: use the key of a service account, or the \
             identity of the machine or the pod",
        ),
        text => io::Error::other(text),
    };
    Ok(Arc::new(Provider {
        store: built.map_err(explained)?,
        prefix: Path::parse(if directory.is_some() { "" } else { prefix })
            .map_err(io::Error::other)?,
        directory,
    }))
}

/// Other programs name an Azure container together with its account.
pub(crate) fn azure_url(container: &str, prefix: &str) -> Option<String> {
    let builder = MicrosoftAzureBuilder::from_env();
    let setting = |key| builder.get_config_value(&key);
    let is_emulated = setting(AzureConfigKey::UseEmulator).is_some_and(|it| it != "false");
    let account = setting(AzureConfigKey::AccountName)
        .or(is_emulated.then(|| "devstoreaccount1".to_owned()))?;
    let endpoint = setting(AzureConfigKey::Endpoint).unwrap_or_default();
    // Azure's national clouds have other domains.
    let domain = endpoint
        .split_once(".blob.core.")
        .and_then(|it| it.1.split(['/', ':']).next());
    let url = format!(
        "abfss://{container}@{account}.dfs.core.{}/{prefix}",
        domain.unwrap_or("windows.net")
    );
    Some(url.trim_end_matches('/').to_owned())
}

fn boxed(store: impl ObjectStore) -> Box<dyn ObjectStore> {
    Box::new(store)
}

fn to_io(error: Error) -> io::Error {
    let kind = match error {
        Error::NotFound { .. } => ErrorKind::NotFound,
        Error::AlreadyExists { .. } => ErrorKind::AlreadyExists,
        _ => ErrorKind::Other,
    };
    // Only the innermost one says that a connection was refused or a certificate is wrong.
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |it| it.source());
    let (text, cause) = (
        error.to_string(),
        causes.last().map(ToString::to_string).unwrap_or_default(),
    );
    io::Error::new(
        kind,
        if text.contains(&cause) {
            text
        } else {
            format!("{text}: {cause}")
        },
    )
}

impl Provider {
    fn path(&self, key: &str) -> Path {
        self.prefix.parts().chain(Path::from(key).parts()).collect()
    }
}

impl StoreProvider for Provider {
    fn put<'a>(&'a self, key: &'a str, content: Vec<Bytes>) -> StoreResult<'a, ()> {
        async move {
            self.store
                .put(&self.path(key), content.into_iter().collect())
                .await
                .map(drop)
                .map_err(to_io)
        }
        .boxed()
    }

    fn create<'a>(&'a self, key: &'a str, content: Bytes) -> StoreResult<'a, ()> {
        Box::pin(async move {
            let created = self
                .store
                .put_opts(&self.path(key), content.into(), PutMode::Create.into())
                .await;
            created.map(drop).map_err(to_io)
        })
    }

    fn begin_upload<'a>(&'a self, key: &'a str) -> StoreResult<'a, Box<dyn MultipartUpload>> {
        Box::pin(async move {
            let upload = self
                .store
                .put_multipart(&self.path(key))
                .await
                .map_err(to_io)?;
            Ok(Box::new(Upload(upload)) as Box<dyn MultipartUpload>)
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> StoreResult<'a, Bytes> {
        Box::pin(async move {
            let options = GetOptions {
                range: range.map(Into::into),
                ..GetOptions::default()
            };
            let answer = self
                .store
                .get_opts(&self.path(key), options)
                .await
                .map_err(to_io)?;
            answer.bytes().await.map_err(to_io)
        })
    }

    fn size<'a>(&'a self, key: &'a str) -> StoreResult<'a, u64> {
        Box::pin(async move { Ok(self.store.head(&self.path(key)).await.map_err(to_io)?.size) })
    }

    fn list<'a>(&'a self, directory: &'a str) -> StoreResult<'a, Vec<String>> {
        Box::pin(async move {
            if let Some(path) = self.directory.as_ref().map(|it| it.join(directory)) {
                return match blocking(move || RealDisk.read_dir(&path)).await? {
                    Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
                    entries => Ok(entries?.into_iter().map(|it| it.name).collect()),
                };
            }
            let found = self
                .store
                .list_with_delimiter(Some(&self.path(directory)))
                .await
                .map_err(to_io)?;
            let paths = found
                .objects
                .iter()
                .map(|it| &it.location)
                .chain(&found.common_prefixes);
            Ok(paths
                .filter_map(Path::filename)
                .map(str::to_owned)
                .collect())
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> StoreResult<'a, ()> {
        Box::pin(async move {
            match self
                .directory
                .as_ref()
                .filter(|_| key.contains('#'))
                .map(|it| it.join(key))
            {
                Some(path) => blocking(move || RealDisk.remove_file(&path)).await?,
                None => self.store.delete(&self.path(key)).await.map_err(to_io),
            }
        })
    }
}

struct Upload(Box<dyn object_store::MultipartUpload>);

impl MultipartUpload for Upload {
    fn put_part(&mut self, content: Vec<Bytes>) -> StoreResult<'static, ()> {
        self.0
            .put_part(content.into_iter().collect())
            .map_err(to_io)
            .boxed()
    }

    fn complete(&mut self) -> StoreResult<'_, ()> {
        self.0.complete().map_ok(drop).map_err(to_io).boxed()
    }

    fn abort(&mut self) -> StoreResult<'_, ()> {
        self.0.abort().map_err(to_io).boxed()
    }
}
