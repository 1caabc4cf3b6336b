//! Hosts the jobs. Each replica of a waiting topic has a task, which runs the job while that replica leads. A function has
//! a task for each partition that this broker leads, and a push subscription has one for all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt;
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::partitions::OpenReplica;
use ottla_metadata::config::forwarding_targets;
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_protocol::TopicId;
use ottla_protocol::extensions::jobs::forwarding_group;
use ottla_replication::PartitionWaiter;
use ottla_service::{Service, ServiceContext, StopService};
use tokio::sync::{RwLock, Semaphore};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::capture::{self, Captures};
use crate::clients::ClientPool;
use crate::defined::{self, JobTasks};
use crate::function::{StateMemory, WorkerPool};
use crate::host::JobHost;
use crate::instance::Instance;
use crate::metrics::JobMetrics;

/// Each holds at most a few batches in memory.
pub(crate) const TRANSACTIONS_MAX: usize = 64;
/// How soon a job notices a new replica, or a change of its configs.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);
const CLOCK_INTERVAL: Duration = Duration::from_secs(2);
/// A follower's partition changes with every batch, so it looks at the leadership at most this often.
const FOLLOWER_PAUSE: Duration = Duration::from_millis(20);
/// How long a shutdown waits for transactions to end.
const STOP_WAIT_MAX: Duration = Duration::from_secs(1);

pub struct JobService(pub Arc<dyn JobHost>);

/// What all jobs on this broker share.
pub(crate) struct JobRunner {
    pub(crate) broker: Arc<BrokerContext>,
    pub(crate) clients: ClientPool,
    pub(crate) transactions: Semaphore,
    pub(crate) metrics: JobMetrics,
    pub(crate) host: Arc<dyn JobHost>,
    pub(crate) workers: WorkerPool,
    pub(crate) state_memory: StateMemory,
    pub(crate) captures: Captures,
    /// Each push subscription holds a read lock while it has records to acknowledge.
    pub(crate) pushing: RwLock<()>,
    is_stopping: AtomicBool,
}

impl Service for JobService {
    fn name(&self) -> &'static str {
        "jobs"
    }

    fn start(&self, context: ServiceContext) -> StopService {
        let runner = Arc::new(JobRunner {
            clients: ClientPool::new(context.relay),
            host: Arc::clone(&self.0),
            workers: WorkerPool::new(context.broker.config.jobs.workers_max),
            state_memory: StateMemory::new(context.broker.config.log.memory_budget_bytes),
            captures: Captures::new(&context.broker.config.jobs.capture),
            pushing: RwLock::new(()),
            broker: context.broker,
            transactions: Semaphore::new(TRANSACTIONS_MAX),
            metrics: JobMetrics::default(),
            is_stopping: AtomicBool::new(false),
        });
        // The runner refers to the broker, which has the metrics.
        let measured = Arc::downgrade(&runner);
        runner.broker.metrics.register_collector(move |page| {
            measured
                .upgrade()
                .into_iter()
                .for_each(|it| it.write_metrics(page))
        });
        let checking = Arc::downgrade(&runner);
        runner
            .broker
            .statuses
            .jobs
            .definition_check
            .get_or_init(|| {
                Box::new(move |group, configs| {
                    defined::check(checking.upgrade(), group, configs).boxed()
                })
            });
        let loading = Arc::downgrade(&runner);
        runner.broker.statuses.jobs.table_loader.get_or_init(|| {
            Box::new(move |name| {
                let loaded = capture::newest_metadata(loading.upgrade(), name);
                loaded.map(|it| it.map_err(|why| why.to_string())).boxed()
            })
        });
        // Dropping the set ends all tasks.
        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(&runner).host_all());
        tasks.spawn(crate::holds::run(Arc::clone(&runner)));
        async move {
            runner.is_stopping.store(true, Ordering::Relaxed);
            // An open transaction would hold back the consumers of its target until the next leader aborts it.
            let ending = async {
                tokio::join!(
                    runner.transactions.acquire_many(TRANSACTIONS_MAX as u32),
                    runner.pushing.write()
                )
            };
            let _ = timeout(STOP_WAIT_MAX, ending).await;
            tasks.shutdown().await;
        }
        .boxed()
    }
}

fn waiting_topics(image: &MetadataImage) -> impl Iterator<Item = &Arc<TopicImage>> {
    image
        .job_topics()
        .filter(|it| forwarding_targets(&it.configs).next().is_some())
}

impl JobRunner {
    /// The replica of a waiting partition on this broker.
    pub(crate) fn replica(&self, topic_id: TopicId, partition: i32) -> Option<OpenReplica> {
        self.open_replica(topic_id, partition)
            .filter(|it| it.settings.forwarding().is_some())
    }

    /// The replica of any partition on this broker, unless the broker is stopping.
    pub(crate) fn open_replica(&self, topic_id: TopicId, partition: i32) -> Option<OpenReplica> {
        let replica = self.broker.partitions.find(topic_id, partition).ok();
        replica.filter(|_| !self.is_stopping.load(Ordering::Relaxed))
    }

    /// It sleeps while the cluster has no job.
    async fn host_all(self: Arc<Self>) {
        let (mut changes, mut tasks) = (self.broker.metadata_cache.subscribe(), JoinSet::new());
        let mut hosted = BTreeMap::<(TopicId, i32), AbortHandle>::new();
        let mut defined = JobTasks::default();
        let mut compared_at: Option<Instant> = None;
        loop {
            changes.mark_unchanged();
            let image = self.broker.metadata_cache.current();
            let all = waiting_topics(&image)
                .flat_map(|topic| (0..).take(topic.partitions.len()).map(|it| (topic.id, it)));
            let all = BTreeSet::from_iter(all);
            let has_defined = defined.start_missing(&self, &image);
            drop(image);
            if all.is_empty() && !has_defined {
                self.clients.close_idle(Duration::ZERO);
                if changes.changed().await.is_err() {
                    return;
                }
                continue;
            }
            if compared_at.is_none_or(|it| it.elapsed() >= CLOCK_INTERVAL) {
                if !all.is_empty() {
                    self.broker.compare_clocks().await;
                }
                self.clients.close_idle(ClientPool::IDLE_MAX);
                compared_at = Some(Instant::now());
            }
            while tasks.try_join_next().is_some() {}
            hosted.retain(|_, task| !task.is_finished());
            for (topic_id, partition) in all {
                if !hosted.contains_key(&(topic_id, partition))
                    && self.replica(topic_id, partition).is_some()
                {
                    hosted.insert(
                        (topic_id, partition),
                        tasks.spawn(Arc::clone(&self).host(topic_id, partition)),
                    );
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Ends when the replica is closed, or its topic stops forwarding.
    async fn host(self: Arc<Self>, topic_id: TopicId, number: i32) {
        while let Some(OpenReplica { partition, .. }) = self.replica(topic_id, number) {
            let waiter = PartitionWaiter::new();
            let _registration = partition.register_waiter(&waiter);
            match Instance::new(
                &self,
                (topic_id, number),
                false,
                partition,
                forwarding_group,
            ) {
                Some(instance) => Box::pin(instance.forward(&waiter)).await,
                None => _ = timeout(POLL_INTERVAL * 2, waiter.wait_for_progress()).await,
            }
            sleep(FOLLOWER_PAUSE).await;
        }
    }
}
