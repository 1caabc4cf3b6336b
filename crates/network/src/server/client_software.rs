//! The name and version of a client's library, from its ApiVersions request (KIP-511).

use std::sync::{Arc, OnceLock};

const CHARACTERS_MAX: usize = 100;
/// As in Kafka.
const UNKNOWN: &str = "unknown";

/// Clones share it: a client names it before it has authenticated.
#[derive(Clone, Debug, Default)]
pub struct ClientSoftware(Arc<OnceLock<[Box<str>; 2]>>);

impl ClientSoftware {
    /// The first call counts.
    pub fn set(&self, name: &str, version: &str) {
        self.0
            .get_or_init(|| [name, version].map(|it| it.chars().take(CHARACTERS_MAX).collect()));
    }

    pub fn is_named(&self) -> bool {
        self.0.get().is_some()
    }

    pub fn get(&self) -> (&str, &str) {
        self.0
            .get()
            .map_or((UNKNOWN, UNKNOWN), |[name, version]| (name, version))
    }
}
