//! What a writer does when a commit is due.
//!
//! 1. It loads the table, which has the next offset of each partition.
//! 2. It reads from there, and writes data files.
//! 3. It commits the files with the new offsets, unless the table's offsets have changed meanwhile.
//! 4. It copies the offsets of the newest table to the job's group, for the lag and for retention.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::admin::CommittedOffset;
use ottla_client::{ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_iceberg::data_file::DataFileWriter;
use ottla_iceberg::error::TableError;
use ottla_iceberg::metadata::TableMetadata;
use ottla_iceberg::position::{CaptureSource, CapturedOffsets, TablePosition, TableStanding};
use ottla_iceberg::rows::RowDecoder;
use ottla_metadata::image::Configs;
use ottla_protocol::extensions::job_definition::{
    CaptureDefinition, CaptureStart, capture_offset_metadata,
};
use ottla_protocol::extensions::jobs::TableStatus;
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::sleep;

use super::commit::ATTEMPTS_MAX;
use super::error::CaptureError;
use super::files::DataFiles;
use super::table::{LoadedTable, Table};
use crate::instance::Instance;

/// A former leader reports an old end of its log for less time than this.
const AHEAD_TIME_MIN: Duration = Duration::from_secs(10);

pub(super) struct Writer<'a> {
    pub(super) job: &'a Instance,
    pub(super) principal: &'a JobPrincipal,
    pub(super) definition: &'a CaptureDefinition,
    pub(super) configs: &'a Configs,
    /// The number of the topic's partitions.
    pub(super) partitions: usize,
    pub(super) table: Table<'a>,
}

/// What a writer remembers of the table between two rounds.
#[derive(Default)]
pub(super) struct SeenTable {
    /// Of this writer's partitions.
    pub(super) offsets: BTreeMap<i32, i64>,
    pub(super) status: TableStatus,
    /// Some records that were there when the round began are not in the table.
    pub(super) is_behind: bool,
    pub(super) needs_upkeep: bool,
    pub(super) sweep_due_ms: Option<i64>,
}

impl SeenTable {
    pub(super) fn look_at(&mut self, table: &Table<'_>, loaded: &LoadedTable) {
        let image = table.runner.broker.metadata_cache.current();
        (self.status, self.needs_upkeep) = (loaded.status(image.registry()), loaded.needs_upkeep());
        self.sweep_due_ms = table.sweep_due_ms(loaded);
    }
}

impl Writer<'_> {
    pub(super) fn own_partitions(&self) -> impl Iterator<Item = i32> + use<> {
        (self.job.name.partition..self.partitions as i32).step_by(self.definition.writers)
    }

    pub(super) async fn ends(&self) -> Result<BTreeMap<i32, i64>, CaptureError> {
        self.offsets(
            self.own_partitions(),
            OffsetSpec::Latest,
            IsolationLevel::ReadCommitted,
        )
        .await
    }

    pub(super) async fn round(&self) -> Result<SeenTable, CaptureError> {
        let _place = self.table.take_place().await;
        // A former leader would only make its successor start over.
        self.job.confirm_leadership().await?;
        let table = Box::pin(self.open()).await?;
        let (base, ends) = (table.metadata.position()?, self.ends().await?);
        if let Some((partition, end)) = self.find_lowered(&base).await? {
            return Err(Box::pin(self.halt(&base, partition, end)).await?);
        } else if ends
            .iter()
            .any(|(partition, end)| base.offset(*partition) > *end)
        {
            Box::pin(self.halt_if_ahead(&base)).await?;
        }
        let table = Box::pin(self.capture(table, &base, &ends)).await?;
        let position = table.metadata.position()?;
        let offsets =
            BTreeMap::from_iter(self.own_partitions().map(|it| (it, position.offset(it))));
        self.table.update_hint().await?;
        if position.source != base.source {
            return Err(CaptureError::OffsetsReplaced);
        }
        self.copy_to_group(&offsets, &position).await?;
        let mut seen = SeenTable {
            is_behind: ends
                .iter()
                .any(|(partition, end)| offsets[partition] < *end),
            offsets,
            ..SeenTable::default()
        };
        seen.look_at(&self.table, &table);
        Ok(seen)
    }

    pub(super) fn source(&self) -> CaptureSource {
        CaptureSource {
            cluster_id: self
                .job
                .runner
                .broker
                .metadata_cache
                .current()
                .cluster_id()
                .unwrap_or_default()
                .to_owned(),
            topic: self.job.name.topic.to_string(),
            topic_id: self.job.topic_id.to_string(),
            restart_ms: self.definition.restart.map_or(0, |it| it.0),
        }
    }

    /// Returns a table that this writer can continue.
    async fn open(&self) -> Result<LoadedTable, CaptureError> {
        let source = self.source();
        let mut table = match self.table.load().await? {
            Some(table) => table,
            None => self.create(&source).await?,
        };
        // In Nessie, a rollback also restores the position. To apply `--from latest` again would skip records.
        let is_before_start =
            |it: &LoadedTable| it.metadata.standing(&source) == Ok(TableStanding::Restarted);
        if self.definition.has_catalog && is_before_start(&table) && self.has_begun(&source).await?
        {
            // Another writer may just have applied it.
            table = self.table.reload().await?;
            if is_before_start(&table) {
                return Err(TableError::RolledBack.into());
            }
        }
        if table.metadata.is_unnumbered() {
            table = self.add_columns(table, self.first_columns().await?).await?;
        }
        for _ in 0..ATTEMPTS_MAX {
            let (standing, mut position) = (
                table.metadata.standing(&source)?,
                table.metadata.position()?,
            );
            let is_first = self.table.awaits_first_snapshot(&table);
            match (standing, self.definition.restart) {
                _ if is_first && self.job.name.partition != 0 => {
                    return Err(CaptureError::NotCreatedYet);
                }
                (TableStanding::Current, _) if is_first => {}
                (TableStanding::Current, _) => return Ok(table),
                (TableStanding::Restarted, Some((_, CaptureStart::Table))) => {
                    position.restart(&source, position.offsets.clone());
                }
                (TableStanding::Restarted, Some((_, start))) => {
                    position.restart(&source, self.start_offsets(start).await?);
                }
                _ => position.begin_new_topic(&source),
            }
            table = Box::pin(self.table.set_position(table, position)).await?;
        }
        Err(CaptureError::Contended)
    }

    /// Whether a table has already had the start that the job was last given.
    async fn has_begun(&self, source: &CaptureSource) -> Result<bool, CaptureError> {
        Ok(self.group_offsets().await?.values().any(|it| {
            let first = it.metadata.split(' ').next();
            first.and_then(|it| it.parse().ok()) >= Some(source.restart_ms)
        }))
    }

    async fn create(&self, source: &CaptureSource) -> Result<LoadedTable, CaptureError> {
        let broker = &self.job.runner.broker;
        if self.has_begun(source).await? {
            return Err(CaptureError::Dropped);
        } else if self.job.name.partition != 0 {
            return Err(CaptureError::NotCreatedYet);
        }
        let (identity, now_ms) = (
            (
                broker.random_uuid().to_string(),
                self.table.folder.location(),
            ),
            broker.clock.now_ms(),
        );
        let (mut metadata, mut position) = (
            TableMetadata::new(identity, self.definition.partition_by, now_ms),
            TablePosition::default(),
        );
        position.restart(
            source,
            self.start_offsets(
                self.definition
                    .restart
                    .map_or(self.definition.from, |it| it.1),
            )
            .await?,
        );
        metadata.set_position(&position);
        self.table.create(metadata).await?;
        self.add_columns(self.table.reload().await?, self.first_columns().await?)
            .await
    }

    async fn start_offsets(&self, start: CaptureStart) -> Result<Vec<i64>, CaptureError> {
        let list = async |spec| {
            self.offsets(
                0..self.partitions as i32,
                spec,
                IsolationLevel::ReadCommitted,
            )
            .await
        };
        let mut offsets = list(
            if matches!(start, CaptureStart::Earliest | CaptureStart::Table) {
                OffsetSpec::Earliest
            } else {
                OffsetSpec::Latest
            },
        )
        .await?;
        if let CaptureStart::Time(ms) = start {
            offsets.extend(
                list(OffsetSpec::Timestamp(ms))
                    .await?
                    .into_iter()
                    .filter(|it| it.1 >= 0),
            );
        }
        Ok(offsets.into_values().collect())
    }

    async fn group_offsets(
        &self,
    ) -> Result<BTreeMap<TopicPartition, CommittedOffset>, CaptureError> {
        self.as_administrator(async |client| {
            match client.admin().group_offsets(&self.job.group).await {
                Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {
                    Ok(BTreeMap::new())
                }
                offsets => offsets?.into_iter().map(|(at, it)| Ok((at, it?))).collect(),
            }
        })
        .await
    }

    /// A partition whose offset in the group a recovery or a restore has lowered, and its end at that time. It may have grown since.
    async fn find_lowered(&self, base: &TablePosition) -> Result<Option<(i32, i64)>, CaptureError> {
        let committed = self.group_offsets().await?;
        Ok(self.own_partitions().find_map(|partition| {
            let found = committed.get(&self.partition(partition))?;
            let (restart_ms, copied) = found.metadata.split_once(' ')?;
            let is_lowered = restart_ms.parse() == Ok(base.source.restart_ms)
                && copied.parse().is_ok_and(|it: i64| it > found.offset.0);
            (is_lowered && base.offset(partition) > found.offset.0)
                .then_some((partition, found.offset.0))
        }))
    }

    async fn halt_if_ahead(&self, base: &TablePosition) -> Result<(), CaptureError> {
        let find = async || {
            let ends = self
                .offsets(
                    self.own_partitions(),
                    OffsetSpec::Latest,
                    IsolationLevel::ReadUncommitted,
                )
                .await?;
            Ok::<_, CaptureError>(
                ends.into_iter()
                    .find(|(partition, end)| base.offset(*partition) > *end),
            )
        };
        if find().await?.is_none() {
            return Ok(());
        }
        sleep(AHEAD_TIME_MIN).await;
        let Some((partition, end)) = find().await? else {
            return Ok(());
        };
        Err(self.halt(base, partition, end).await?)
    }

    /// The log has lost records that the table has. The table records that, because the log will grow beyond them.
    /// Returns the error with which the capture waits.
    async fn halt(
        &self,
        base: &TablePosition,
        partition: i32,
        end: i64,
    ) -> Result<CaptureError, CaptureError> {
        self.job.confirm_leadership().await?;
        let table = self.table.reload().await?;
        let (mut position, offset) = (table.metadata.position()?, base.offset(partition));
        let reason = format!(
            "the table was ahead of the log: it continues {} at offset {offset}, but the log ended at {end}",
            self.partition(partition)
        );
        if position.source == base.source && table.metadata.standing(&base.source).is_ok() {
            position.halted = Some(reason.clone());
            Box::pin(self.table.set_position(table, position)).await?;
        }
        Ok(TableError::Halted(reason).into())
    }

    /// What the topic says of its doublings, which can be older than the capture. A copy of a topic does not know their time.
    fn doublings(&self, base: &TablePosition) -> Option<(usize, i64)> {
        let broker = &self.job.runner.broker;
        let image = broker.metadata_cache.current();
        let topic = image.topic_by_id(self.job.topic_id)?;
        let time_ms = topic.grown_at_ms().or(base.doubled_ms());
        let first = topic.earlier_counts().first()?;
        Some((first, time_ms.unwrap_or_else(|| broker.clock.now_ms())))
    }

    /// Returns the newest table.
    async fn capture(
        &self,
        mut table: LoadedTable,
        base: &TablePosition,
        ends: &BTreeMap<i32, i64>,
    ) -> Result<LoadedTable, CaptureError> {
        let mut left = BTreeMap::from_iter(
            ends.iter()
                .map(|(it, end)| (*it, base.offset(*it)..*end))
                .filter(|it| !it.1.is_empty()),
        );
        if left.is_empty() {
            return Ok(table);
        }
        let (columns, partitioning) = (table.metadata.columns()?, table.metadata.partitioning()?);
        let known_ms = self.job.runner.broker.cluster_time_ms();
        let template = DataFileWriter::new(&columns.columns)?;
        let decoder = match RowDecoder::new(self.definition.value_format, columns, base.generation)
        {
            Ok(decoder) => decoder,
            Err(missing) => return self.add_columns(table, missing).await,
        };
        let turn = self.job.runner.captures.turns.acquire().await;
        let mut captured = CapturedOffsets {
            begun_ms: self
                .job
                .runner
                .broker
                .clock
                .now_ms()
                .max(base.swept_before_ms),
            partitions: self.partitions,
            doubled: self.doublings(base),
            ..CapturedOffsets::default()
        };
        for (partition, start) in self
            .offsets(
                left.keys().copied(),
                OffsetSpec::Earliest,
                IsolationLevel::ReadCommitted,
            )
            .await?
        {
            if let Some(range) = left.get_mut(&partition).filter(|it| it.start < start) {
                captured.missed.push((partition, range.start..start));
                range.start = start;
            }
        }
        let mut files = DataFiles::new(
            &self.table,
            decoder,
            (template, partitioning.clone()),
            captured.begun_ms,
        );
        let written = async {
            self.read(&mut left, &mut files, known_ms).await?;
            files.close_all(&mut captured).await
        };
        if let Err(error) = written.await {
            files.abandon().await;
            return Err(error);
        }
        drop(turn);
        captured.ranges = left
            .into_iter()
            .map(|(it, range)| (it, base.offset(it)..range.start))
            .filter(|it| !it.1.is_empty())
            .collect();
        if !captured.ranges.is_empty() {
            table = Box::pin(
                self.table
                    .append(base, &captured, (&files.closed, &partitioning)),
            )
            .await?;
        }
        match files.missing.take() {
            Some(missing) => self.add_columns(table, missing).await,
            None => Ok(table),
        }
    }

    async fn copy_to_group(
        &self,
        offsets: &BTreeMap<i32, i64>,
        position: &TablePosition,
    ) -> Result<(), CaptureError> {
        let committed = |offset| CommittedOffset {
            metadata: capture_offset_metadata(position.source.restart_ms, offset),
            ..CommittedOffset::new(Offset(offset))
        };
        let offsets = offsets
            .iter()
            .map(|(partition, offset)| (self.partition(*partition), committed(*offset)))
            .collect();
        self.as_administrator(async |client| {
            client
                .admin()
                .commit_group_offsets(&self.job.group, &offsets)
                .await?
                .into_values()
                .collect()
        })
        .await
    }

    async fn as_administrator<T>(
        &self,
        work: impl AsyncFnOnce(&ottla_client::Client) -> Result<T, ClientError>,
    ) -> Result<T, CaptureError> {
        self.job
            .runner
            .clients
            .with(&JobPrincipal::administrator(), work)
            .await
            .map_err(CaptureError::Client)
    }
}
