//! Builds a [`Config`] from the sources: converts each setting to its typed field, and validates settings that depend
//! on each other.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ottla_platform::memory::request_share;
use ottla_protocol::types::NodeId;
use ottla_replication::{CleanerConfig, ScrubConfig};
use ottla_transactions::config::TransactionConfig;

use super::authorizer::{authorizer, super_users};
use super::error::{ConfigError, InvalidValueReason};
use super::founding::founding_user;
use super::groups::groups;
use super::internal_topics::{InternalTopicSettings, internal_topic};
use super::listeners::{self, ControllerListener};
use super::log_dirs;
use super::memory::{
    BUDGET, CLEANER_BATCH, OFFSETS, PARTITIONS, PRODUCERS, READER_RECORD, REPLICAS, TRANSACTIONS,
};
use super::node;
use super::node_setup::NodeSetup;
use super::numbers::{int, size, time};
use super::peers::{self, peers};
use super::quorum::QuorumNode;
use super::raw_setting::SettingSource;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::source::Sources;
use super::typed::ConcurrentTransactionRetries;
use super::typed::{
    Config, DelegationTokenSettings, FetchLimits, FlushSetting, LagLimits, LogSettings,
    NetworkLimits, ProducerLimits, QuotaWindows, ReplicaSelector, SecurityLimits, TelemetryLimits,
    TopicCreationSettings, TransactionSettings,
};

/// A valid configuration, with notes and warnings about it.
#[derive(Clone, Debug)]
pub struct BuiltConfig {
    pub config: Config,
    /// Information for the user, one line each.
    pub notes: Vec<String>,
    /// Probable mistakes, one line each.
    pub warnings: Vec<String>,
}

impl Config {
    /// Reads all sources; an error lists all problems.
    pub fn build(mut sources: Sources) -> Result<BuiltConfig, ConfigError> {
        let mut report = ConfigReport::default();
        let host_name = std::mem::take(&mut sources.host_name);
        let (mut settings, setup) = NodeSetup::read(sources, &mut report)?;
        let controller = ControllerListener::of(&settings, &host_name);
        let listeners = listeners::resolve_listeners(&mut settings, &host_name, &mut report);
        let has_valid_listeners = listeners.is_some();
        let listeners = listeners.unwrap_or_default();
        let inter_broker = listeners::inter_broker(&settings, &listeners);
        let has_peer_listener = settings.is_explicit(peers::LISTEN);
        let node = QuorumNode {
            listeners: &listeners,
            inter_broker,
            controller,
            existing: setup.existing,
            host_name: &host_name,
            is_in_container: setup.is_image,
        };
        let follows_kafka_quorum = setup.apply_cluster_settings(&mut settings, &node, &mut report);
        check_times(&settings, &mut report);
        super::balance::check(&settings, &mut report);
        super::tenants::check_policy(&settings, &mut report);
        let observability = super::observability::observability(&settings, &mut report);
        let tiering = super::tiering::tiering(&mut settings, &mut report);
        let cluster_id = node::cluster_id(&settings, tiering.is_some(), &mut report);
        let http = super::http::http_settings(&mut settings, &listeners, &mut report);
        let network = network(&settings, &mut report);
        let security = security(&settings, &mut report);
        let groups = groups(&settings, &mut report);
        let founding_user = founding_user(&settings, &mut report);
        let initial = super::initial::initial_resources(&settings, &mut report);
        let super_users = super_users(&settings, &mut report);
        let peers = has_valid_listeners.then_some(()).and_then(|()| {
            let super_users = super_users.clone();
            let listeners = (inter_broker, &*listeners);
            peers(&settings, &host_name, listeners, super_users, &mut report)
        });
        let authorizer = authorizer(&settings, super_users, &mut report);
        let jobs = super::jobs::job_limits(&settings, &mut report);
        report.check()?;
        let mut peers = peers.expect("otherwise the report has a problem");
        // No cluster can call a broker that is alone on the loopback address.
        peers.is_listener_configured &= has_peer_listener || !peers.listen.is_loopback();
        let queued_bytes = network.queued_request_bytes_max.to_string();
        settings.set_effective("queued.max.request.bytes", queued_bytes);

        let config = Config {
            node_id: NodeId(int(settings.number(settings.effective_name("node.id")))),
            rack: settings.text("broker.rack"),
            shutdown_wait: time(settings.number("ottla.shutdown.wait.ms")),
            is_broker: node::is_broker(&settings),
            cluster_id,
            follows_kafka_quorum,
            data_dir: setup.data_dir,
            other_dirs: log_dirs::log_dirs(&settings).into_iter().skip(1).collect(),
            cordoned_dirs: log_dirs::cordoned(&settings).unwrap_or_default(),
            lost_dirs: settings.items("ottla.lost.log.dirs"),
            places_witnesses: settings.boolean("ottla.witness.enable"),
            balance: super::balance::balance(&settings),
            metadata_snapshots: super::metadata_log::snapshots(&settings),
            capacity: super::tenants::capacity(&settings),
            jobs,
            observability,
            tiering,
            http,
            peers,
            inter_broker_listener: inter_broker.map(|it| it.name.clone()).unwrap_or_default(),
            listeners,
            network,
            worker_threads: setup.threads.workers,
            lanes: setup.threads.lanes(),
            security,
            founding_user,
            initial,
            memory: setup.memory,
            replicas_max: int(settings.number(REPLICAS)).unsigned_abs(),
            cluster_partitions_max: size(settings.number(PARTITIONS)),
            transactions_memory_bytes: size(settings.number(TRANSACTIONS)),
            offsets_memory_bytes: size(settings.number(OFFSETS)),
            audit: is_audited(&settings, authorizer.is_some()),
            authorizer,
            topics: topics(&settings),
            fetch: fetch(&settings),
            quotas: quotas(&settings),
            log: log(&settings),
            producers: producers(&settings),
            groups,
            offsets_topic: internal_topic("offsets.topic", &settings),
            share_groups: super::share::share_groups(&settings),
            transactions: transactions(&settings),
            transactions_topic: InternalTopicSettings {
                min_in_sync: Some(int(settings.number("transaction.state.log.min.isr"))),
                ..internal_topic("transaction.state.log", &settings)
            },
            lags: lags(&settings),
            telemetry: telemetry(&settings),
            settings,
        };
        Ok(BuiltConfig {
            config,
            notes: report.notes,
            warnings: report.warnings,
        })
    }
}

fn is_audited(settings: &MergedSettings, has_authorizer: bool) -> bool {
    match settings.text("ottla.audit").as_deref() {
        Some("log") => true,
        Some("off") => false,
        _ => has_authorizer,
    }
}

/// Kafka checks these after it has determined which of the settings in milliseconds, minutes and hours applies.
fn check_times(settings: &MergedSettings, report: &mut ConfigReport) {
    let mut check = |name, allowed: fn(i64) -> bool, words| {
        let name = settings.effective_name(name);
        if !allowed(settings.number(name)) {
            settings.reject(name, InvalidValueReason::OutOfRange(words), report);
        }
    };
    check(
        "log.retention.ms",
        |time| time == -1 || time > 0,
        "-1, or 1 or more",
    );
    check("log.roll.ms", |time| time > 0, "1 or more");
    check("log.roll.jitter.ms", |time| time >= 0, "0 or more");
    check("log.flush.interval.ms", |time| time >= 0, "0 or more");
    check("log.retention.bytes", |size| size >= -1, "-1, or 0 or more");
}

fn security(settings: &MergedSettings, report: &mut ConfigReport) -> SecurityLimits {
    const DELAY: &str = "connection.failed.authentication.delay.ms";
    let (delay_ms, idle_ms) = (
        settings.number(DELAY),
        settings.number("connections.max.idle.ms"),
    );
    if idle_ms >= 0 && delay_ms >= idle_ms {
        let words = "less than connections.max.idle.ms";
        settings.reject(DELAY, InvalidValueReason::OutOfRange(words), report);
    }
    SecurityLimits {
        authentication_timeout: time(settings.number("ottla.authentication.timeout.ms")),
        failed_authentication_delay: time(delay_ms),
        key_reload_interval: time(settings.number("ottla.ssl.reload.interval.ms")),
        local_administrator: settings.boolean("ottla.local.administrator"),
        delegation_tokens: settings
            .password("delegation.token.secret.key")
            .map(|secret| DelegationTokenSettings {
                secret,
                max_lifetime_ms: settings.number("delegation.token.max.lifetime.ms"),
                renewal_ms: settings.number("delegation.token.expiry.time.ms"),
            }),
    }
}

pub(super) fn network(settings: &MergedSettings, report: &mut ConfigReport) -> NetworkLimits {
    let idle_ms = settings.number("connections.max.idle.ms");
    let buffer = |name| u32::try_from(settings.number(name)).ok();
    NetworkLimits {
        request_bytes_max: size(settings.number("socket.request.max.bytes")),
        queued_request_bytes_max: queued(settings, report),
        connections_max: size(settings.number("max.connections")),
        connections_per_ip_max: size(settings.number("max.connections.per.ip")),
        connections_per_ip_overrides: overrides(settings, report),
        connection_rate_max: Some(settings.number("max.connection.creation.rate"))
            .filter(|rate| *rate < i64::from(i32::MAX))
            .map(|rate| rate as f64),
        connection_idle_max: u64::try_from(idle_ms).ok().map(Duration::from_millis),
        send_buffer_bytes: buffer("socket.send.buffer.bytes"),
        receive_buffer_bytes: buffer("socket.receive.buffer.bytes"),
        listen_backlog: int(settings.number("socket.listen.backlog.size")).unsigned_abs(),
    }
}

fn quotas(settings: &MergedSettings) -> QuotaWindows {
    let saved = |count, seconds| {
        let full_windows = (settings.number(count) - 1).max(1);
        time(full_windows * settings.number(seconds) * 1000)
    };
    QuotaWindows {
        clients: saved("quota.window.num", "quota.window.size.seconds"),
        controller: saved(
            "controller.quota.window.num",
            "controller.quota.window.size.seconds",
        ),
    }
}

/// In Kafka the default is unlimited; here it is a share of the memory budget. A larger request waits until it is the only
/// one. An explicit limit has to be large enough for any request.
fn queued(settings: &MergedSettings, report: &mut ConfigReport) -> usize {
    const KEY: &str = "queued.max.request.bytes";
    const REQUEST_KEY: &str = "socket.request.max.bytes";
    let request_bytes_max = settings.number(REQUEST_KEY);
    let chosen = settings.number(KEY);
    if !settings.is_explicit(KEY) || chosen <= 0 {
        let share = request_share(size(settings.number(BUDGET)));
        let wanted = settings
            .is_explicit(REQUEST_KEY)
            .then(|| size(request_bytes_max));
        return share.max(wanted.unwrap_or(0));
    }
    if chosen < request_bytes_max {
        settings.reject(
            KEY,
            InvalidValueReason::BelowRequestSize { request_bytes_max },
            report,
        );
    }
    size(chosen)
}

fn overrides(settings: &MergedSettings, report: &mut ConfigReport) -> BTreeMap<IpAddr, usize> {
    const KEY: &str = "max.connections.per.ip.overrides";
    let text = settings.text(KEY).unwrap_or_default();
    let mut reject = |why| settings.reject(KEY, why, report);
    connection_overrides(&text)
        .filter_map(|read| read.map_err(&mut reject).ok())
        .collect()
}

/// Parses a comma-separated list of `address:count`.
pub(super) fn connection_overrides(
    text: &str,
) -> impl Iterator<Item = Result<(IpAddr, usize), InvalidValueReason>> {
    let entries = text.split(',').map(str::trim);
    let entries = entries.filter(|entry| !entry.is_empty());
    entries.map(|entry| {
        override_of(entry).ok_or_else(|| InvalidValueReason::BadOverride(entry.to_owned()))
    })
}

fn override_of(entry: &str) -> Option<(IpAddr, usize)> {
    let (address, count) = entry.rsplit_once(':')?;
    let address = address.trim().trim_matches(['[', ']']).parse().ok()?;
    Some((address, count.trim().parse().ok()?))
}

fn topics(settings: &MergedSettings) -> TopicCreationSettings {
    const FACTOR: &str = "default.replication.factor";
    let factor = i16::try_from(settings.number(FACTOR)).expect("its check keeps it within 16 bits");
    TopicCreationSettings {
        auto_create: settings.boolean("auto.create.topics.enable"),
        allow_deletion: settings.boolean("delete.topic.enable"),
        partitions: int(settings.number("num.partitions")),
        replication_factor: (*settings.source(FACTOR) != SettingSource::Default).then_some(factor),
    }
}

fn fetch(settings: &MergedSettings) -> FetchLimits {
    let replica_selector = match settings.text("replica.selector.class").as_deref() {
        Some("org.apache.kafka.common.replica.RackAwareReplicaSelector") => {
            ReplicaSelector::RackAware
        }
        _ => ReplicaSelector::Leader,
    };
    FetchLimits {
        response_bytes_max: size(settings.number("fetch.max.bytes")),
        sessions_max: size(settings.number("max.incremental.fetch.session.cache.slots")),
        replica_selector,
        described_partitions_max: size(settings.number("max.request.partition.size.limit")),
    }
}

pub(super) fn log(settings: &MergedSettings) -> LogSettings {
    let flush = match settings.text("ottla.flush").as_deref() {
        Some("async") => FlushSetting::Async,
        _ => FlushSetting::Fsync,
    };
    LogSettings {
        flush,
        wal_bytes: settings.number("ottla.wal.bytes").unsigned_abs(),
        memory_budget_bytes: size(settings.number(BUDGET)),
        reader_record_bytes_max: size(settings.number(READER_RECORD)),
        wal_start_after_syncs: settings
            .number("ottla.wal.start.after.syncs")
            .unsigned_abs(),
        background_bytes_per_second: settings
            .number("ottla.background.bytes.per.second")
            .unsigned_abs(),
        scrub: ScrubConfig {
            interval: time(settings.number("ottla.scrub.interval.ms")),
            bytes_per_second: settings
                .number("ottla.scrub.bytes.per.second")
                .unsigned_abs(),
        },
        cleaner: cleaner(settings),
        retention_check_interval: time(settings.number("log.retention.check.interval.ms")),
    }
}

fn cleaner(settings: &MergedSettings) -> CleanerConfig {
    let threads = if settings.boolean("log.cleaner.enable") {
        size(settings.number("log.cleaner.threads"))
    } else {
        0
    };
    CleanerConfig {
        threads,
        backoff: time(settings.number("log.cleaner.backoff.ms")),
        bytes_per_second: settings
            .double("log.cleaner.io.max.bytes.per.second")
            .max(1.0),
        memory_bytes: size(settings.number("log.cleaner.dedupe.buffer.size")),
        load_factor: settings.double("log.cleaner.io.buffer.load.factor"),
        record_bytes_max: size(settings.number(CLEANER_BATCH)),
    }
}

pub(super) fn producers(settings: &MergedSettings) -> ProducerLimits {
    ProducerLimits {
        memory_bytes: size(settings.number(PRODUCERS)),
        expiration: time(settings.number("producer.id.expiration.ms")),
        expiration_check_interval: time(
            settings.number("producer.id.expiration.check.interval.ms"),
        ),
    }
}

fn transactions(settings: &MergedSettings) -> TransactionSettings {
    TransactionSettings {
        coordinator: TransactionConfig {
            max_timeout_ms: int(settings.number("transaction.max.timeout.ms")),
            id_expiration_ms: settings.number("transactional.id.expiration.ms"),
            abort_interval_ms: settings
                .number("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
            // A short expiration is the remedy for too many IDs, so it must not wait for the default interval of an hour.
            expiry_interval_ms: settings
                .number("transaction.remove.expired.transaction.cleanup.interval.ms")
                .min(settings.number("transactional.id.expiration.ms").max(1_000)),
        },
        concurrent_retries: ConcurrentTransactionRetries {
            backoff: time(settings.number("add.partitions.to.txn.retry.backoff.ms")),
            timeout: time(settings.number("add.partitions.to.txn.retry.backoff.max.ms")),
        },
    }
}

fn lags(settings: &MergedSettings) -> LagLimits {
    LagLimits {
        listed_max: size(settings.number("ottla.group.lag.listed.max")),
        interval: time(settings.number("ottla.group.lag.interval.ms")),
    }
}

fn telemetry(settings: &MergedSettings) -> TelemetryLimits {
    TelemetryLimits {
        bytes_max: size(settings.number("telemetry.max.bytes")),
        series_max: size(settings.number("ottla.telemetry.series.max")),
    }
}
