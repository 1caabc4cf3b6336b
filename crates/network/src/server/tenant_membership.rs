//! The tenant that a connection belongs to. The broker finds it once, so that a request costs no search.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ottla_metadata::tenant::RateMeter;
use parking_lot::Mutex;

use crate::metrics::Counter;

/// What the members of one tenant or namespace use on this broker.
#[derive(Debug, Default)]
pub struct TenantMeter {
    /// In the order of `TenantLimit::RATES`. A lock is held for a single update.
    pub rates: [Mutex<RateMeter>; 3],
    pub throttled_ms: [Counter; 3],
    connections: AtomicU64,
}

/// The clones of a peer share it. Its lock is taken before those of the meters.
pub type MembershipSlot = Arc<Mutex<Option<TenantMembership>>>;

#[derive(Debug)]
pub struct TenantMembership {
    /// The version of the tenants from which it was found.
    pub version: u64,
    /// Why the connection is not served.
    pub rejection: Option<String>,
    meters: Vec<Arc<TenantMeter>>,
    is_counted: bool,
}

impl TenantMeter {
    pub fn connections(&self) -> u64 {
        self.connections.load(Ordering::Relaxed)
    }
}

impl TenantMembership {
    pub fn new(version: u64, meters: Vec<Arc<TenantMeter>>) -> TenantMembership {
        TenantMembership {
            version,
            rejection: None,
            meters,
            is_counted: false,
        }
    }

    /// Those of the tenant and of its namespace.
    pub fn meters(&self) -> &[Arc<TenantMeter>] {
        &self.meters
    }

    /// Counts the connection until this value is dropped. Returns how many connections each meter had before.
    pub fn count_connection(&mut self) -> Vec<u64> {
        assert!(
            !std::mem::replace(&mut self.is_counted, true),
            "a connection is counted once"
        );
        self.meters
            .iter()
            .map(|it| it.connections.fetch_add(1, Ordering::Relaxed))
            .collect()
    }

    /// Ends the connection's membership, for this reason.
    pub fn reject(&mut self, reason: String) {
        *self = TenantMembership {
            version: self.version,
            rejection: Some(reason),
            meters: Vec::new(),
            is_counted: false,
        };
    }
}

impl Drop for TenantMembership {
    fn drop(&mut self) {
        for meter in self.meters.iter().filter(|_| self.is_counted) {
            meter.connections.fetch_sub(1, Ordering::Relaxed);
        }
    }
}
