//! The metrics of links.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use ottla_client::admin::LinkedTopic;
use ottla_network::metrics::{Counter, MetricsPage};
use ottla_protocol::extensions::links::MirrorState;

use crate::service::LinkRunner;

#[derive(Default)]
pub(crate) struct LinkMetrics {
    pub(crate) bytes: Counter,
    pub(crate) missed_offsets: Counter,
    buffered_bytes: AtomicU64,
}

/// One fetcher's part of the buffered bytes.
pub(crate) struct BufferedBytes<'a> {
    total: &'a AtomicU64,
    own: u64,
}

impl BufferedBytes<'_> {
    pub(crate) fn new(metrics: &LinkMetrics) -> BufferedBytes<'_> {
        BufferedBytes {
            total: &metrics.buffered_bytes,
            own: 0,
        }
    }

    pub(crate) fn set(&mut self, bytes: u64) {
        self.total.fetch_add(
            bytes.wrapping_sub(std::mem::replace(&mut self.own, bytes)),
            Ordering::Relaxed,
        );
    }
}

impl Drop for BufferedBytes<'_> {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl LinkRunner {
    pub(crate) fn write_metrics(&self, page: &mut MetricsPage) {
        let image = self.broker.metadata_cache.current();
        // All partitions of a link that are led here count as one topic.
        let mut links = BTreeMap::from_iter(
            image
                .links()
                .map(|(name, it)| (name, (it.is_paused, LinkedTopic::default()))),
        );
        for (topic, config) in image.linked_topics() {
            if let Some((is_paused, all)) = links.get_mut(config.link.as_str()) {
                all.partitions.extend(
                    self.broker
                        .mirror_statuses(topic, &config, *is_paused)
                        .into_iter()
                        .map(|it| it.1),
                );
            }
        }
        let mut family = page.family("ottla_link_partitions");
        for (name, (_, all)) in &mut links {
            for state in MirrorState::ALL {
                family.sample(
                    &[("link", name), ("state", state.name())],
                    all.partitions.iter().filter(|it| it.state == state).count(),
                );
            }
            all.partitions
                .retain(|it| it.state != MirrorState::Promoted);
        }
        links.retain(|_, it| !it.1.partitions.is_empty());
        let mut family = page.family("ottla_link_lag_records");
        for (name, lag) in links
            .iter()
            .filter_map(|(name, it)| Some((name, it.1.lag()?)))
        {
            family.sample(&[("link", name)], lag);
        }
        let mut family = page.family("ottla_link_lag_seconds");
        for (name, ms) in links
            .iter()
            .filter_map(|(name, it)| Some((name, it.1.lag_ms()?)))
        {
            family.sample(&[("link", name)], ms as f64 / 1000.0);
        }
        let mut family = page.family("ottla_link_problems");
        for (name, report) in self.broker.statuses.links.reports.lock().iter() {
            let is_needed = image.link(name).is_some_and(|it| !it.is_primary);
            family.sample(
                &[("link", name)],
                report.problems.len() + usize::from(is_needed && report.source_error.is_some()),
            );
        }
        let (reports, now_ms) = (
            self.broker.statuses.links.reports.lock(),
            self.broker.clock.now_ms(),
        );
        let mut family = page.family("ottla_link_offsets_age_seconds");
        for (name, read_ms) in reports
            .iter()
            .filter_map(|(name, it)| Some((name, it.offsets_read_ms?)))
        {
            family.sample(&[("link", name)], (now_ms - read_ms).max(0) as f64 / 1000.0);
        }
        let mut family = page.family("ottla_link_differences");
        for (name, report) in reports.iter() {
            family.sample(&[("link", name)], report.differences.len());
        }
        page.sample("ottla_link_bytes_total", self.metrics.bytes.get());
        page.sample(
            "ottla_link_missed_offsets_total",
            self.metrics.missed_offsets.get(),
        );
        page.sample(
            "ottla_link_buffer_bytes",
            self.metrics.buffered_bytes.load(Ordering::Relaxed),
        );
    }
}
