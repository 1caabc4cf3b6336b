//! The settings of tiered storage.

use std::time::Duration;

use super::error::InvalidValueReason;
use super::numbers::{size, time};
use super::report::ConfigReport;
use super::settings::MergedSettings;

const URL: &str = "ottla.remote.url";
const ENABLE: &str = "remote.log.storage.system.enable";
const BACKUP: &str = "ottla.remote.backup";
const RESTORE: &str = "ottla.remote.restore.cluster.id";

/// `ottla.remote.*` and `remote.*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TieringSettings {
    pub url: String,
    pub restored_cluster_id: Option<String>,
    pub allows_fewer_replicas: bool,
    pub interval: Duration,
    pub lag_ms_max: i64,
    pub backup_interval: Duration,
    pub delete_delay_ms: i64,
    pub copies_at_once: usize,
    pub copy_bytes_per_second: u64,
    pub cache_bytes: usize,
    pub reads_at_once: usize,
    pub fetch_bytes_per_second: u64,
    pub fetch_wait: Duration,
    pub search_timeout: Duration,
}

pub(super) fn tiering(
    settings: &mut MergedSettings,
    report: &mut ConfigReport,
) -> Option<TieringSettings> {
    let text = |name| settings.text(name).filter(|it| !it.is_empty());
    let (is_enabled, restored_cluster_id) = (settings.boolean(ENABLE), text(RESTORE));
    let Some(url) = text(URL).filter(|_| is_enabled || !settings.is_explicit(ENABLE)) else {
        if is_enabled {
            report.warn(format!(
                "{ENABLE} has no effect without {URL}, which Ottla uses instead of Kafka's remote storage \
                 plugins"
            ));
        }
        if settings.boolean(BACKUP) {
            settings.reject(
                BACKUP,
                InvalidValueReason::OutOfRange("false unless ottla.remote.url is set"),
                report,
            );
        }
        if restored_cluster_id.is_some() {
            settings.reject(
                RESTORE,
                InvalidValueReason::OutOfRange("set together with ottla.remote.url"),
                report,
            );
        }
        return None;
    };
    settings.set_effective(ENABLE, true.to_string());
    Some(TieringSettings {
        url,
        restored_cluster_id,
        allows_fewer_replicas: settings.boolean("ottla.remote.restore.allow.fewer.replicas"),
        interval: time(settings.number("remote.log.manager.task.interval.ms")),
        lag_ms_max: settings.number("ottla.remote.max.lag.ms"),
        backup_interval: time(settings.number("ottla.remote.backup.interval.ms")),
        delete_delay_ms: settings.number("ottla.remote.delete.delay.ms"),
        copies_at_once: size(settings.number("remote.log.manager.copier.thread.pool.size")),
        copy_bytes_per_second: settings
            .number("remote.log.manager.copy.max.bytes.per.second")
            .unsigned_abs(),
        cache_bytes: size(settings.number("ottla.remote.cache.bytes")),
        reads_at_once: size(settings.number("remote.log.reader.threads")),
        fetch_bytes_per_second: settings
            .number("remote.log.manager.fetch.max.bytes.per.second")
            .unsigned_abs(),
        fetch_wait: time(settings.number("remote.fetch.max.wait.ms")),
        search_timeout: time(settings.number("remote.list.offsets.request.timeout.ms")),
    })
}
