//! The first steps of [`super::build`]: merges the sources, and then decides how this node finds the others.

use std::path::PathBuf;

use super::bitnami::BitnamiSettings;
use super::error::{ConfigError, InvalidValueReason};
use super::existing_directory::ExistingDirectory;
use super::jaas_file::JaasFile;
use super::machine::{ThreadCounts, grow_budgets};
use super::memory::{MemoryLimit, fit_budgets};
use super::providers::ConfigProviders;
use super::quorum::{KafkaQuorum, QuorumNode};
use super::raw_setting::RawSetting;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::source::Sources;
use super::{image, log_dirs, node, peers, unsupported};

/// What the sources say about a node, apart from its settings.
pub(super) struct NodeSetup {
    pub(super) data_dir: PathBuf,
    pub(super) existing: Option<ExistingDirectory>,
    pub(super) is_image: bool,
    pub(super) memory: MemoryLimit,
    pub(super) threads: ThreadCounts,
    quorum: Option<KafkaQuorum>,
    unsupported: Vec<RawSetting>,
}

impl NodeSetup {
    pub(super) fn read(
        sources: Sources,
        report: &mut ConfigReport,
    ) -> Result<(MergedSettings, NodeSetup), ConfigError> {
        let (environment, files) = (sources.environment.clone(), sources.files);
        let (is_image, cores) = (image::is_image(&environment), sources.cores);
        let BitnamiSettings { mut given, users } =
            BitnamiSettings::read(&environment, files, report);
        given.extend(sources.gather(report));
        if is_image {
            image::complete(&mut given, &environment, files, report);
        }
        let providers = ConfigProviders::take(&mut given, environment, files);
        let quorum = KafkaQuorum::take(&mut given, &providers, report);
        let unsupported = unsupported::find(&given);
        let mut settings = MergedSettings::merge(given, &providers, report);
        report.check()?;
        settings.jaas_file = JaasFile::read(&settings, files, users, report);
        let data_dir = log_dirs::log_dirs(&settings)
            .into_iter()
            .next()
            .unwrap_or_default();
        let existing = ExistingDirectory::read(&data_dir, files);
        if let Some(existing) = existing {
            image::keep_node_id(&mut settings, existing, report);
        }
        node::check_ids(&mut settings, report);
        node::read_rack(&mut settings, files, report);
        log_dirs::check(&settings, report);

        let threads = ThreadCounts::new(&settings, cores);
        grow_budgets(&mut settings, threads, files);
        let setup = NodeSetup {
            threads,
            memory: fit_budgets(&mut settings, files, report),
            data_dir,
            existing,
            is_image,
            quorum,
            unsupported,
        };
        Ok((settings, setup))
    }

    /// Translates Kafka's cluster settings, and rejects those that cannot apply. Returns whether its quorum applies.
    pub(super) fn apply_cluster_settings(
        &self,
        settings: &mut MergedSettings,
        node: &QuorumNode<'_>,
        report: &mut ConfigReport,
    ) -> bool {
        let quorum = self.quorum.as_ref();
        let applies = quorum.is_some_and(|it| it.translate(settings, node, report));
        if !node::is_broker(settings) && quorum.is_none() && !settings.is_explicit(peers::SEEDS) {
            settings.reject(
                "process.roles",
                InvalidValueReason::ControllerWithoutQuorum,
                report,
            );
        }
        let directory = (&*self.data_dir, self.existing.is_none());
        unsupported::check(&self.unsupported, settings, directory, report);
        applies
    }
}
