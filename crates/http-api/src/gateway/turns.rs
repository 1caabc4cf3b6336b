//! Limits the requests of one kind that run at a time, and gives each user a share of them.

use std::collections::BTreeMap;

use ottla_security::principal::Principal;
use parking_lot::Mutex;

use super::call::GatewayCall;
use super::error::{GatewayError, GatewayErrorCode};
use crate::share::share_of;

pub(super) struct RequestTurns {
    /// What the requests are called in an error.
    name: &'static str,
    count_max: usize,
    /// It has no entry for a user without a request.
    counts: Mutex<BTreeMap<Principal, usize>>,
}

/// The turn ends when this is dropped.
pub(super) struct RequestTurn<'a>(&'a RequestTurns, Principal);

impl RequestTurns {
    pub(super) fn new(name: &'static str, count_max: usize) -> RequestTurns {
        RequestTurns {
            name,
            count_max,
            counts: Mutex::default(),
        }
    }

    pub(super) fn count(&self) -> usize {
        self.counts.lock().values().sum()
    }

    pub(super) fn begin(&self, call: &GatewayCall) -> Result<RequestTurn<'_>, GatewayError> {
        let (
            RequestTurns {
                name, count_max, ..
            },
            has_users,
        ) = (self, call.is_one_of_many_users());
        let (user, mut counts) = (
            call.admission.caller.peer.principal.clone(),
            self.counts.lock(),
        );
        let (own, all) = (
            counts.get(&user).copied().unwrap_or(0),
            counts.values().sum::<usize>(),
        );
        let limit = if all >= *count_max {
            "The gateway has reached its limit"
        } else if has_users && own >= share_of(*count_max, all - own) {
            "You have reached your share of the gateway's limit"
        } else {
            counts.insert(user.clone(), own + 1);
            return Ok(RequestTurn(self, user));
        };
        let message = format!("{limit} of {count_max} concurrent {name}. Try again later.");
        Err(GatewayErrorCode::Busy.because(message))
    }
}

impl Drop for RequestTurn<'_> {
    fn drop(&mut self) {
        let mut counts = self.0.counts.lock();
        match counts.get_mut(&self.1) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(counts.remove(&self.1)),
        }
    }
}
