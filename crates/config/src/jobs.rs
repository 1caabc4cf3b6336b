//! The settings of functions and push subscriptions.

use std::time::Duration;

use ottla_security::destinations::AllowedUrls;
use ottla_security::tls::KeyMaterial;

use super::error::InvalidValueReason;
use super::numbers::{size, time};
use super::report::ConfigReport;
use super::settings::MergedSettings;

const ALLOWED_URLS: &str = "ottla.push.allowed.urls";

/// `ottla.capture.*`, `ottla.functions.*`, `ottla.job.*`, `ottla.link.*` and `ottla.push.*`.
#[derive(Clone, Debug, PartialEq)]
pub struct JobLimits {
    pub capture: super::capture::CaptureSettings,
    pub hold_max: Duration,
    pub workers_max: usize,
    pub worker_memory_bytes: u64,
    pub record_cpu: Duration,
    pub allowed_urls: AllowedUrls,
    /// In lower case.
    pub link_aws_hosts: Vec<String>,
    pub push_trust_store: Option<KeyMaterial>,
}

pub(super) fn job_limits(settings: &MergedSettings, report: &mut ConfigReport) -> JobLimits {
    let allowed_urls = AllowedUrls::parse(settings.items(ALLOWED_URLS).iter().map(|it| &**it));
    if allowed_urls.is_none() {
        let rule = "a list of URLs such as https://ship.example/hooks or https://*.example.com, without a user or a query";
        settings.reject(ALLOWED_URLS, InvalidValueReason::OutOfRange(rule), report);
    }
    let trust_store = settings
        .text("ottla.push.ssl.ca.location")
        .filter(|it| !it.is_empty());
    JobLimits {
        capture: super::capture::capture_settings(settings, report),
        hold_max: time(settings.number("ottla.job.hold.ms")),
        workers_max: size(settings.number("ottla.functions.workers.max")),
        worker_memory_bytes: settings
            .number("ottla.functions.memory.bytes")
            .unsigned_abs(),
        record_cpu: time(settings.number("ottla.functions.record.cpu.ms")),
        allowed_urls: allowed_urls.unwrap_or_default(),
        link_aws_hosts: Vec::from_iter(
            settings
                .items("ottla.link.aws.allowed.hosts")
                .iter()
                .map(|it| it.to_ascii_lowercase()),
        ),
        push_trust_store: trust_store.map(|path| KeyMaterial::File {
            path: path.into(),
            password: None,
        }),
    }
}
