//! Looks up a key in a partition that this broker leads: in its log, and in the object store.

use std::io;
use std::sync::Arc;

use ottla_network::metrics::{Counter, MetricsPage};
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::lookup::{IndexStatus, KeyIndex, LookupProblem};
use ottla_protocol::records::Batches;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_replication::Partition;
use ottla_storage::{KeyAnswer, KeyQuery, KeySearchError, UnstableKey, is_corruption};
use tokio::sync::Semaphore;

use crate::context::BrokerContext;

/// Lookups that use a thread at a time. The others wait, each as a request of its connection.
const THREADS_MAX: usize = 8;
/// Each further search needs another segment to be closed and compacted while it runs.
const SEARCHES_MAX: usize = 4;

pub struct KeyLookups {
    threads: Arc<Semaphore>,
    pub answered: Counter,
    pub failed: Counter,
}

impl Default for KeyLookups {
    fn default() -> KeyLookups {
        KeyLookups {
            threads: Arc::new(Semaphore::new(THREADS_MAX)),
            answered: Counter::default(),
            failed: Counter::default(),
        }
    }
}

impl KeyLookups {
    pub fn write_metrics(&self, page: &mut MetricsPage) {
        page.family("ottla_key_lookups_total")
            .sample(&[("outcome", "answered")], self.answered.get())
            .sample(&[("outcome", "failed")], self.failed.get());
        page.sample(
            "ottla_key_lookup_threads",
            THREADS_MAX - self.threads.available_permits(),
        );
    }

    /// The turn ends with the work, even if nobody waits for that.
    async fn run<T: Send + 'static>(
        &self,
        partition: &Partition,
        work: impl FnOnce(&Partition) -> Result<T, KeySearchError> + Send + 'static,
    ) -> Result<T, KeySearchError> {
        let (turn, partition) = (
            Arc::clone(&self.threads).acquire_owned().await,
            partition.clone(),
        );
        blocking(move || {
            let done = work(&partition);
            drop(turn);
            done
        })
        .await?
    }
}

fn stable_end(partition: &Partition) -> Offset {
    if PlantedBug::LookupOfUncommitted.is_active() {
        return partition.watermarks().log_end_offset;
    }
    partition.stable_end()
}

impl BrokerContext {
    /// The caller must confirm afterwards that the broker has led the partition in this epoch.
    pub async fn look_up_key(
        &self,
        partition: &Partition,
        epoch: LeaderEpoch,
        query: &KeyQuery,
    ) -> Result<KeyAnswer, LookupProblem> {
        for _ in 0..SEARCHES_MAX {
            match self.search_and_read(partition, epoch, query.clone()).await {
                Ok(Some(answer)) => return Ok(answer),
                Ok(None) => {}
                Err(error) => return Err(self.problem_of(partition, error).await),
            }
        }
        Err(LookupProblem::Unavailable {
            reason: "compaction keeps replacing its record".to_owned(),
        })
    }

    /// Finds the key among the committed records that an open transaction hides.
    pub async fn unstable_key(
        &self,
        partition: &Partition,
        query: &KeyQuery,
    ) -> Result<UnstableKey, LookupProblem> {
        let offsets = partition.stable_end()..partition.watermarks().high_watermark;
        if offsets.is_empty() || partition.log().key_index() == KeyIndex::None {
            return Ok(UnstableKey::NONE);
        }
        let query = query.clone();
        let search = move |it: &Partition| Ok(it.log().unstable_key(&query, offsets)?);
        match self.fetches.lookups.run(partition, search).await {
            Ok(found) => Ok(found),
            Err(error) => Err(self.problem_of(partition, error).await),
        }
    }

    pub async fn key_index_status(
        &self,
        partition: &Partition,
    ) -> Result<IndexStatus, LookupProblem> {
        let status = self.fetches.lookups.run(partition, |it| {
            Ok(it.log().key_index_status(it.stable_end())?)
        });
        status
            .await
            .map_err(|_| disk_problem())?
            .ok_or(LookupProblem::NoIndex)
    }

    async fn search_and_read(
        &self,
        partition: &Partition,
        epoch: LeaderEpoch,
        query: KeyQuery,
    ) -> Result<Option<KeyAnswer>, KeySearchError> {
        let lookups = &self.fetches.lookups;
        let search = move |it: &Partition| it.log().search_key(&query, epoch, || stable_end(it));
        let (mut page, mut remote) = if cfg!(ottla_sim) {
            // Simulated work is atomic, so compaction can only come between two steps.
            let mut page = lookups.run(partition, search).await?;
            let pause_ms = self.random.lock().next_u64() % 300;
            tokio::time::sleep(std::time::Duration::from_millis(pause_ms)).await;
            lookups
                .run(partition, move |it| {
                    Ok(page.read_local(it.log()).map(|remote| (page, remote))?)
                })
                .await?
        } else {
            let both = move |it: &Partition| {
                let mut page = search(it)?;
                Ok(page.read_local(it.log()).map(|remote| (page, remote))?)
            };
            lookups.run(partition, both).await?
        };
        while let Some(offset) = remote {
            let read = self.remote_reader()?.read_batch(partition, offset).await;
            let read =
                read.map_err(|error| io::Error::new(io::ErrorKind::HostUnreachable, error))?;
            let batch = read
                .slices
                .into_iter()
                .flat_map(|it| Batches(it.bytes))
                .next()
                .transpose()
                .map_err(io::Error::other)?;
            // A record that the store does not return has not been deleted for that reason.
            if batch.is_none() && read.next_offset <= offset {
                return Err(io::Error::from(io::ErrorKind::HostUnreachable).into());
            }
            let add = move |it: &Partition| {
                page.add(batch.as_ref())?;
                Ok(page.read_local(it.log()).map(|remote| (page, remote))?)
            };
            (page, remote) = lookups.run(partition, add).await?;
        }
        Ok(page.finish(partition.log(), stable_end(partition)))
    }

    /// Clients get no paths or names of objects.
    async fn problem_of(&self, partition: &Partition, error: KeySearchError) -> LookupProblem {
        match error {
            KeySearchError::NoIndex(KeyIndex::None) => LookupProblem::NoIndex,
            KeySearchError::NoIndex(_) => LookupProblem::NoHistory,
            KeySearchError::Incomplete => match self.key_index_status(partition).await {
                Ok(status) => LookupProblem::Building {
                    percent: status.percent().min(99),
                },
                Err(problem) => problem,
            },
            KeySearchError::Io(error) if error.kind() == io::ErrorKind::HostUnreachable => {
                LookupProblem::Unavailable {
                    reason: "its records cannot be read from the object store".to_owned(),
                }
            }
            KeySearchError::Io(error) if error.kind() == io::ErrorKind::FileTooLarge => {
                LookupProblem::Unavailable {
                    reason: error.to_string(),
                }
            }
            KeySearchError::Io(error) => {
                if is_corruption(&error) {
                    partition.report_corruption();
                }
                tracing::debug!(partition = %partition.log().name(), %error, "A key could not be looked up");
                disk_problem()
            }
        }
    }
}

fn disk_problem() -> LookupProblem {
    LookupProblem::Unavailable {
        reason: "a file of the log or of its index cannot be read; a damaged index is built again"
            .to_owned(),
    }
}
