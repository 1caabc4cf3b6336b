//! The whole registry, for the link of another cluster. It travels on the Kafka port, whose address and credentials the link has.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::operations::{ImportSchemas, ImportedVersion};
use ottla_metadata::registry::RegistryState;
use ottla_network::server::ClientPeer;
use ottla_platform::work::blocking;
use ottla_protocol::ErrorCode;
use tokio::time::timeout;

use super::SubjectRights;
use crate::context::BrokerContext;

/// The link's other requests wait behind this one.
const CATCH_UP_WAIT_MAX: Duration = Duration::from_secs(2);

/// The JSON for [`SCHEMAS_TAG`](ottla_protocol::extensions::links::SCHEMAS_TAG).
///
/// # Errors
/// The link would take a part for the whole, and remove the rest. So the client must be allowed to read all subjects, and this
/// broker must have the newest.
pub async fn export_for_link(
    broker: Arc<BrokerContext>,
    peer: Arc<ClientPeer>,
    known: Option<u64>,
) -> Result<Vec<u8>, ErrorCode> {
    if timeout(CATCH_UP_WAIT_MAX, broker.catch_up_with_registry()).await != Ok(true) {
        return Err(ErrorCode::RequestTimedOut);
    }
    let exporting = blocking(move || {
        let image = broker.metadata_cache.current();
        let registry = image.registry();
        let rights = SubjectRights {
            broker: &broker,
            peer: &peer,
            api: "DescribeCluster",
        };
        let scopes = registry
            .all_settings()
            .map(|it| it.0)
            .filter(|it| !it.name().is_empty());
        if !registry.subjects().chain(scopes).all(|it| rights.shows(it)) {
            return Err(ErrorCode::TopicAuthorizationFailed);
        }
        let version = version_of(registry);
        let schemas = (known != Some(version)).then(|| contents_of(registry));
        Ok(serde_json::to_vec(&(version, schemas)).expect("they are made of texts and numbers"))
    });
    exporting.await.map_err(|_| ErrorCode::UnknownServerError)?
}

/// All brokers arrive at the same value.
fn version_of(registry: &RegistryState) -> u64 {
    let mut hasher = DefaultHasher::new();
    for subject in registry.subjects() {
        for it in registry.versions(subject) {
            let guid = registry.schema_of(subject, it).guid;
            (subject.as_str(), it.version, it.id, it.is_deleted, guid).hash(&mut hasher);
        }
    }
    for (scope, settings) in registry.all_settings() {
        (scope.as_str(), settings).hash(&mut hasher);
    }
    hasher.finish()
}

fn contents_of(registry: &RegistryState) -> ImportSchemas {
    let mut all = ImportSchemas::default();
    for subject in registry.subjects() {
        let versions = registry.versions(subject).map(|version| ImportedVersion {
            subject: subject.clone(),
            version,
            schema: (**registry.schema_of(subject, version)).clone(),
        });
        all.versions.extend(versions);
    }
    for (scope, settings) in registry.all_settings() {
        all.settings.push((scope.clone(), (**settings).clone()));
    }
    all
}
