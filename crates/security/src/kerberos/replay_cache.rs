//! Remembers the authenticators that a broker has accepted, for as long as their time would be accepted again.
//!
//! Invariants: an authenticator is never forgotten early, so a full cache rejects clients. One principal gets at most half
//! of the room that others leave, so it cannot shut them out.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use super::error::KerberosError;
use super::ticket::{VerifiedTicket, fingerprint};

/// That takes about 20 MiB, and allows 800 authentications a second with the default clock skew.
const ENTRIES_MAX: usize = 250_000;

pub struct ReplayCache {
    capacity: usize,
    /// The fingerprint of the client's name, by the time until which an authenticator is usable and by its fingerprint.
    seen: BTreeMap<(Duration, u128), u128>,
    /// The number of entries of each client.
    counts: BTreeMap<u128, usize>,
}

impl Default for ReplayCache {
    fn default() -> ReplayCache {
        ReplayCache::with_capacity(ENTRIES_MAX)
    }
}

impl ReplayCache {
    pub(super) fn with_capacity(capacity: usize) -> ReplayCache {
        ReplayCache {
            capacity,
            seen: BTreeMap::new(),
            counts: BTreeMap::new(),
        }
    }

    /// Records an authenticator. `now` is the time since 1970, read after the previous call to this cache.
    ///
    /// # Errors
    /// It has been used before, or there is no room for it.
    pub fn admit(&mut self, ticket: &VerifiedTicket, now: Duration) -> Result<(), KerberosError> {
        self.forget(now);
        let key = (ticket.usable_until, ticket.fingerprint);
        // An authenticator can become too old after its verification, and then its entry is gone.
        if ticket.usable_until < now || self.seen.contains_key(&key) {
            return Err(KerberosError::Replay);
        }
        let client = fingerprint(ticket.client.to_string().as_bytes());
        let own = self.counts.get(&client).copied().unwrap_or_default();
        if own >= self.capacity - self.seen.len() {
            return Err(KerberosError::ReplayCacheFull);
        }
        self.seen.insert(key, client);
        self.counts.insert(client, own + 1);
        Ok(())
    }

    /// The number of authenticators that are still remembered at this time.
    pub fn count(&mut self, now: Duration) -> usize {
        self.forget(now);
        self.seen.len()
    }

    fn forget(&mut self, now: Duration) {
        while let Some(oldest) = self.seen.first_entry().filter(|it| it.key().0 < now) {
            if let Entry::Occupied(mut count) = self.counts.entry(oldest.remove()) {
                *count.get_mut() -= 1;
                if *count.get() == 0 {
                    count.remove();
                }
            }
        }
    }
}
