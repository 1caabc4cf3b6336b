//! Loads the CA certificates for the web servers that jobs call.

use std::path::Path;
use std::sync::Arc;

use ottla_platform::files::read_limited;
use ottla_platform::work::blocking;
use ottla_security::tls::{ClientConfig, FILE_BYTES_MAX, KeyMaterial, web_client_config};

/// `setting` is the name of the broker setting that `trust_store` comes from.
pub(crate) async fn load_trust(
    trust_store: Option<KeyMaterial>,
    setting: &str,
) -> Result<Arc<ClientConfig>, String> {
    let read = |path: &Path| read_limited(path, FILE_BYTES_MAX);
    let loaded = blocking(move || web_client_config(trust_store, read)).await;
    loaded
        .map_err(|it| it.to_string())?
        .map_err(|why| format!("the CA certificates cannot be loaded (see {setting}): {why}"))
}
