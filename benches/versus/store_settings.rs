//! The settings that give a broker a directory as its object store.

use std::path::{Path, PathBuf};

use ottla_tests::{BrokerKind, BrokerSettings};

pub(crate) fn with_store(
    settings: BrokerSettings,
    kind: BrokerKind,
    store: &Path,
    plugin: Option<&PathBuf>,
) -> BrokerSettings {
    // `BrokerSettings::with_store` has a setting that the earlier programs of `--before` reject.
    let settings = settings
        .with("ottla.remote.url", &format!("file://{}", store.display()))
        .with("remote.log.manager.task.interval.ms", "200")
        .with("log.segment.delete.delay.ms", "0")
        .with("log.retention.check.interval.ms", "500");
    let (BrokerKind::Kafka, Some(plugin)) = (kind, plugin) else {
        return settings;
    };
    settings
        .with("remote.log.storage.system.enable", "true")
        .with(
            "remote.log.storage.manager.class.path",
            &plugin.to_string_lossy(),
        )
        .with(
            "remote.log.storage.manager.class.name",
            "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
        )
        .with("rsm.config.dir", &store.to_string_lossy())
        .with("remote.log.metadata.manager.listener.name", "PLAINTEXT")
        .with("rlmm.config.remote.log.metadata.topic.num.partitions", "1")
        .with(
            "rlmm.config.remote.log.metadata.topic.replication.factor",
            "1",
        )
        .with("rlmm.config.remote.log.metadata.topic.min.isr", "1")
        .with("log.initial.task.delay.ms", "500")
}
