//! Stores one data file while it is written. A large one is uploaded in parts.

use bytes::Bytes;
use ottla_iceberg::data_file::DataFileWriter;
use ottla_iceberg::manifest::DataFile;
use ottla_tiering::MultipartUpload;

use super::error::CaptureError;
use super::folder::DATA;
use super::table::Table;

/// S3 needs at least 5 MiB, and some stores need parts of equal size.
pub(super) const PART_BYTES: usize = 5 << 20;

pub(super) struct Upload {
    path: String,
    parts: Option<Box<dyn MultipartUpload>>,
}

impl Upload {
    pub(super) fn new(table: &Table<'_>, begun_ms: i64) -> Upload {
        Upload {
            path: table.new_path(DATA, "parquet", begun_ms),
            parts: None,
        }
    }

    /// Takes the complete parts from the file.
    pub(super) async fn add_parts(
        &mut self,
        table: &Table<'_>,
        file: &mut DataFileWriter,
    ) -> Result<(), CaptureError> {
        while let Some(part) = file.take(PART_BYTES) {
            self.add_part(table, part).await?;
        }
        Ok(())
    }

    /// Returns `None` for a file without rows, which is not stored.
    pub(super) async fn finish(
        &mut self,
        table: &Table<'_>,
        file: DataFileWriter,
        partition: Option<i32>,
    ) -> Result<Option<DataFile>, CaptureError> {
        let location = table.folder.location_of(&self.path);
        let finishing = table
            .runner
            .captures
            .threads
            .run(move || Ok(file.finish(location, partition)?));
        let (mut rest, described) = finishing.await?;
        if described.record_count == 0 {
            return Ok(None);
        } else if self.parts.is_none() {
            table.folder.put(&self.path, rest).await?;
            return Ok(Some(described));
        }
        while !rest.is_empty() {
            self.add_part(table, rest.split_to(rest.len().min(PART_BYTES)))
                .await?;
        }
        let parts = self.parts.as_mut().expect("the file has parts");
        table
            .folder
            .store
            .call("written", &self.path, parts.complete())
            .await?;
        self.parts = None;
        Ok(Some(described))
    }

    /// Removes the parts, as far as the store allows.
    pub(super) async fn abandon(self, table: &Table<'_>) {
        if let Some(mut parts) = self.parts {
            let _ = table
                .folder
                .store
                .call("aborted", &self.path, parts.abort())
                .await;
        }
    }

    async fn add_part(&mut self, table: &Table<'_>, part: Bytes) -> Result<(), CaptureError> {
        let (store, key) = (&table.folder.store, table.folder.key(&self.path));
        let parts = match &mut self.parts {
            Some(parts) => parts,
            none => none.insert(store.begin_upload(&key).await?),
        };
        Ok(store
            .call("written", &self.path, parts.put_part(vec![part]))
            .await?)
    }
}
