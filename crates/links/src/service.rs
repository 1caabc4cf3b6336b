//! Starts and stops the tasks of each link. It sleeps while the cluster has no links.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ottla_broker_state::context::BrokerContext;
use ottla_metadata::operations::{ImportSchemas, LINKED_PRODUCER_IDS_MIN};
use ottla_protocol::extensions::links::LinkSettings;
use ottla_service::{Relay, Service, ServiceContext, StopService};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::follower::follow;
use crate::metrics::LinkMetrics;
use crate::phases::PhaseKeeper;
use crate::sync::synchronize;

/// How soon a task notices a change of leadership.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Reads records of the topic `_schemas`, one on each line, as imports that each fit in one metadata batch.
pub type SchemaParser = fn(&str) -> Result<Vec<ImportSchemas>, String>;

pub struct LinkService {
    /// The schema registry is another service, which this one cannot depend on.
    pub parse_schemas: SchemaParser,
}

/// What all links on this broker share.
pub(crate) struct LinkRunner {
    pub(crate) broker: Arc<BrokerContext>,
    pub(crate) relay: Relay,
    pub(crate) parse_schemas: SchemaParser,
    pub(crate) metrics: LinkMetrics,
}

/// The tasks of one link. Dropping it ends them.
struct RunningLink {
    settings: LinkSettings,
    _tasks: JoinSet<()>,
}

impl Service for LinkService {
    fn name(&self) -> &'static str {
        "links"
    }

    fn start(&self, context: ServiceContext) -> StopService {
        let ServiceContext { broker, relay, .. } = context;
        let runner = Arc::new(LinkRunner {
            broker,
            relay,
            parse_schemas: self.parse_schemas,
            metrics: LinkMetrics::default(),
        });
        // The runner refers to the broker, which has the metrics.
        let measured = Arc::downgrade(&runner);
        runner.broker.metrics.register_collector(move |page| {
            measured
                .upgrade()
                .into_iter()
                .for_each(|it| it.write_metrics(page))
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(runner.host_all());
        async move { tasks.shutdown().await }.boxed()
    }
}

impl LinkRunner {
    async fn host_all(self: Arc<Self>) {
        let (mut changes, mut keeper) = (
            self.broker.metadata_cache.subscribe(),
            PhaseKeeper::default(),
        );
        let mut running = BTreeMap::new();
        loop {
            changes.mark_unchanged();
            let image = self.broker.metadata_cache.current();
            running = BTreeMap::from_iter(image.links().filter(|it| !it.1.is_paused).map(
                |(name, settings)| {
                    // The task on the controller follows these two by itself.
                    let settings = LinkSettings {
                        request: String::new(),
                        is_primary: false,
                        ..settings
                    };
                    let kept = running
                        .remove(name)
                        .filter(|it: &RunningLink| it.settings == settings);
                    (
                        name.to_owned(),
                        kept.unwrap_or_else(|| self.start_link(name, settings)),
                    )
                },
            ));
            self.broker
                .statuses
                .links
                .reports
                .lock()
                .retain(|name, _| running.contains_key(name));
            self.broker
                .statuses
                .links
                .progress
                .lock()
                .retain(|(id, _), _| {
                    image.topic_by_id(*id).is_some_and(|it| {
                        it.configs
                            .contains_key(ottla_protocol::extensions::links::MIRROR)
                    })
                });
            let changed = loop {
                if !image.uses_links() {
                    break changes.changed().await;
                }
                self.broker
                    .producer_ids
                    .discard_below(LINKED_PRODUCER_IDS_MIN);
                let is_busy = keeper.advance_all(&self.broker, &image);
                if let Ok(changed) = timeout(
                    if is_busy {
                        POLL_INTERVAL / 8
                    } else {
                        POLL_INTERVAL
                    },
                    changes.changed(),
                )
                .await
                {
                    break changed;
                }
            };
            if changed.is_err() {
                return;
            }
        }
    }

    fn start_link(self: &Arc<Self>, name: &str, settings: LinkSettings) -> RunningLink {
        let mut tasks = JoinSet::new();
        tasks.spawn(follow(Arc::clone(self), name.to_owned(), settings.clone()));
        tasks.spawn(synchronize(Arc::clone(self), name.to_owned()));
        RunningLink {
            settings,
            _tasks: tasks,
        }
    }
}
