//! The identity and the roles of this node.

use std::path::Path;

use super::environment::read_named_file;
use super::error::InvalidValueReason;
use super::providers::FileReader;
use super::report::ConfigReport;
use super::settings::MergedSettings;

const RACK: &str = "broker.rack";
const RACK_FILE: &str = "ottla.rack.file";
const CLUSTER_ID: &str = "ottla.cluster.id";
const CLUSTER_ID_LEN_MAX: usize = 64;

/// Whether the node serves clients and holds partitions, and is not only a controller.
pub(super) fn is_broker(settings: &MergedSettings) -> bool {
    settings
        .items("process.roles")
        .iter()
        .any(|it| it == "broker")
}

/// Sets `broker.rack` from `ottla.rack.file`.
pub(super) fn read_rack(
    settings: &mut MergedSettings,
    files: FileReader,
    report: &mut ConfigReport,
) {
    let path = settings.text(RACK_FILE);
    let Some(path) = path.filter(|_| settings.text(RACK).is_none()) else {
        return;
    };
    let text = read_named_file(RACK_FILE, Path::new(&path), files, report).unwrap_or_default();
    if !text.trim().is_empty() {
        let source = settings.source(RACK_FILE).clone();
        settings.derive(RACK, text.trim(), &source);
    }
}

pub(super) fn check_ids(settings: &mut MergedSettings, report: &mut ConfigReport) {
    // Kafka would generate an id.
    if settings.number("broker.id") == -1 {
        settings.remove("broker.id");
    }
    let (node_id, broker_id) = (settings.number("node.id"), settings.number("broker.id"));
    match settings.effective_name("node.id") {
        "broker.id" if broker_id < 0 => {
            settings.reject(
                "broker.id",
                InvalidValueReason::OutOfRange("0 or more"),
                report,
            );
        }
        "node.id" if settings.is_explicit("broker.id") && broker_id != node_id => {
            settings.reject(
                "broker.id",
                InvalidValueReason::BrokerIdDiffers { node_id },
                report,
            );
        }
        _ => {}
    }
}

pub(super) fn cluster_id(
    settings: &MergedSettings,
    has_store: bool,
    report: &mut ConfigReport,
) -> Option<String> {
    let id = settings.text(CLUSTER_ID)?;
    // Many clusters share the ids of published examples, and a cluster that replaces a lost one has its settings.
    if has_store {
        report.warn(format!(
            "{CLUSTER_ID} ({}) is not used, because the object store needs a different id for each cluster",
            settings.source(CLUSTER_ID)
        ));
        return None;
    }
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_=".contains(it);
    if id.len() > CLUSTER_ID_LEN_MAX || !id.chars().all(is_allowed) {
        let words = "at most 64 letters, digits, `-`, `_` and `=`";
        settings.reject(CLUSTER_ID, InvalidValueReason::OutOfRange(words), report);
    }
    Some(id)
}
