//! Every replica builds the runs of its own log, so that a new leader has them at once.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::work::blocking;
use ottla_protocol::TopicId;
use ottla_replication::Partition;
use ottla_replication::cluster::Cluster;
use ottla_storage::DRAFT_BYTES_MAX;
use ottla_tiering::RemoteReader;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::context::BrokerContext;
use crate::metadata_cache::MetadataCache;
use crate::partitions::ReplicaManager;

const CUT_INTERVAL: Duration = Duration::from_millis(500);
const MERGE_INTERVAL: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

struct RunMaintenance {
    metadata: Arc<MetadataCache>,
    partitions: Arc<ReplicaManager>,
    peers: Arc<Cluster>,
    reader: Option<Arc<RemoteReader>>,
    warned_at: Mutex<Option<Instant>>,
}

/// The replicas whose topics need runs, and those whose topics did at the last pass.
#[derive(Default)]
struct Replicas {
    used: Vec<Partition>,
    unused: Vec<Partition>,
}

/// Runs until it is dropped. It sleeps while no topic needs runs.
pub fn maintain_runs(broker: &BrokerContext) -> impl Future<Output = ()> + use<> {
    let it = RunMaintenance {
        metadata: Arc::clone(&broker.metadata_cache),
        partitions: Arc::clone(&broker.partitions),
        peers: Arc::clone(&broker.peers),
        reader: broker.remote_reader().ok().cloned(),
        warned_at: Mutex::default(),
    };
    async move {
        // A large merge takes seconds, and reading the object store can take hours. Neither may delay the other work.
        tokio::join!(
            it.repeat(CUT_INTERVAL, |replicas| it.cut(replicas.used)),
            it.repeat(CUT_INTERVAL, |replicas| it.cut_remote(replicas.used)),
            it.repeat(CUT_INTERVAL, |replicas| it.report_indexing(replicas.used)),
            it.repeat(MERGE_INTERVAL, |replicas| it.tidy(replicas)),
            it.repeat(MERGE_INTERVAL, |replicas| it.merge(replicas.used)),
        );
    }
}

impl RunMaintenance {
    /// `pass` returns whether there is more to do at once.
    async fn repeat<F: Future<Output = bool>>(
        &self,
        interval: Duration,
        pass: impl Fn(Replicas) -> F,
    ) {
        let (mut changes, mut before) = (self.metadata.subscribe(), BTreeSet::<TopicId>::new());
        loop {
            changes.mark_unchanged();
            let image = self.metadata.current();
            let topics = BTreeSet::from_iter(image.job_topics().map(|it| it.id));
            let mut replicas = Replicas::default();
            for topic in topics
                .union(&before)
                .filter_map(|id| image.topic_by_id(*id))
            {
                let open = (0..)
                    .take(topic.partitions.len())
                    .filter_map(|it| self.partitions.find_hosted(topic.id, it).ok());
                let list = if topics.contains(&topic.id) {
                    &mut replicas.used
                } else {
                    &mut replicas.unused
                };
                list.extend(open.map(|it| it.partition));
            }
            drop(image);
            // A log may get its new config a moment after the metadata, so a topic is visited until the next pass is idle.
            let is_idle = topics.is_empty() && before.is_empty();
            before = topics;
            if !replicas.unused.is_empty() {
                sleep(interval).await;
            }
            let has_more = pass(replicas).await;
            if is_idle && changes.changed().await.is_err() {
                return;
            } else if !has_more {
                sleep(interval).await;
            }
        }
    }

    /// Returns the replicas for which `step` has returned true. It may block.
    async fn visit(
        &self,
        replicas: Vec<Partition>,
        step: fn(&Partition) -> io::Result<bool>,
    ) -> Vec<Partition> {
        if replicas.is_empty() {
            return replicas;
        }
        let results = blocking(move || {
            let each = replicas.into_iter().map(|it| (step(&it), it));
            Vec::from_iter(each.filter(|it| !matches!(it.0, Ok(false))))
        });
        let results = results.await.unwrap_or_default().into_iter();
        results
            .filter_map(|(result, it)| {
                result
                    .inspect_err(|error| self.warn(&it, error))
                    .is_ok()
                    .then_some(it)
            })
            .collect()
    }

    fn warn(&self, partition: &Partition, error: &io::Error) {
        let mut warned_at = self.warned_at.lock();
        if !partition.log().is_closed()
            && warned_at.is_none_or(|it| it.elapsed() >= WARNING_INTERVAL)
        {
            *warned_at = Some(Instant::now());
            tracing::warn!(partition = %partition.log().name(), %error, "Could not write an index file of the partition; retrying");
        }
    }

    async fn cut(&self, replicas: Vec<Partition>) -> bool {
        let step = |it: &Partition| {
            let (log, stable_end) = (it.log(), it.stable_end());
            // A key index that has caught up waits for the next pass, because many small runs cost more than one large one.
            Ok(log.cut_runs(stable_end)?
                && log
                    .key_index_status(stable_end)?
                    .is_none_or(|it| it.pending_offsets > 0))
        };
        let unfinished = self.visit(replicas, step).await;
        let indexes = unfinished
            .iter()
            .filter(|it| it.log().key_index() != Default::default());
        if let Some(delay) = indexes
            .map(|it| it.log().directory().background_delay(DRAFT_BYTES_MAX))
            .max()
        {
            sleep(delay.min(CUT_INTERVAL * 10)).await;
        }
        !unfinished.is_empty()
    }

    /// The replicas whose runs lack records that are only in the object store.
    async fn lacking_remote_runs(&self, replicas: Vec<Partition>) -> Vec<Partition> {
        let tiered = replicas
            .into_iter()
            .filter(|it| !it.log().remote_list().segments.is_empty());
        self.visit(tiered.collect(), |it| {
            Ok(it.log().draft_remote_run()?.is_some())
        })
        .await
    }

    async fn report_indexing(&self, replicas: Vec<Partition>) -> bool {
        let lacking = self.lacking_remote_runs(replicas).await;
        let groups = lacking.iter().map(|it| it.log().identity().group_id);
        self.peers.set_indexing_replicas(&groups.collect());
        false
    }

    async fn cut_remote(&self, replicas: Vec<Partition>) -> bool {
        let Some(reader) = &self.reader else {
            return false;
        };
        let mut has_more = false;
        for partition in self.lacking_remote_runs(replicas).await {
            match cut_from_store(reader, &partition).await {
                Ok(()) => has_more = true,
                Err(error) => self.warn(&partition, &error),
            }
        }
        has_more
    }

    async fn tidy(&self, replicas: Replicas) -> bool {
        let step = |it: &Partition| {
            it.log().expire_recent_keys();
            it.log().remove_unused_runs()?;
            it.log().merge_small_runs().map(|()| false)
        };
        self.visit([replicas.used, replicas.unused].concat(), step)
            .await;
        false
    }

    async fn merge(&self, replicas: Vec<Partition>) -> bool {
        self.visit(replicas, |it| {
            it.log()
                .merge_runs()
                .and_then(|()| it.log().purge_runs())
                .map(|()| false)
        })
        .await;
        false
    }
}

/// Cuts one run from the records that are only in the object store.
async fn cut_from_store(reader: &Arc<RemoteReader>, partition: &Partition) -> io::Result<()> {
    let log = partition.log().clone();
    let Some(mut draft) = blocking(move || log.draft_remote_run()).await?? else {
        return Ok(());
    };
    while !draft.is_full() && draft.next < partition.log().first_local_offset() {
        let (batches, end) = reader.read_committed(partition, draft.next).await?;
        draft = blocking(move || draft.add_batches(&batches, end).map(|()| draft)).await??;
    }
    let log = partition.log().clone();
    blocking(move || log.write_remote_run(draft)).await?
}
