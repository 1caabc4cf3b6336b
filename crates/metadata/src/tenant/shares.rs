//! Turns the limits of a tenant, which hold for the whole cluster, into what each broker enforces.
//!
//! The controller divides a rate among the brokers by their demand. Each broker then raises the shares of tenants with a
//! range, as far as its own capacity allows.

use serde::{Deserialize, Serialize};

/// A broker on which a tenant is not throttled gets this much more than it has used, so that the use can grow.
const HEADROOM: f64 = 1.05;
/// Each broker gets at least this part of an equal share, so that a client that arrives can start.
const FLOOR: f64 = 0.05;
/// A full tenant accepts records again at this percentage of its limit.
const RESUME_PERCENT: u128 = 95;

/// What a tenant has used of a rate on one broker since the last report.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct RateUse {
    pub per_second: f64,
    /// Whether its clients have wanted more than its share.
    pub is_throttled: bool,
}

/// A tenant's part of a rate on one broker.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RateClaim {
    /// The broker's share of the reserved rate.
    pub share: f64,
    /// The broker's share of the ceiling.
    pub share_max: f64,
    /// The reserved rate in the whole cluster.
    pub reserved: f64,
    pub used: RateUse,
}

impl RateUse {
    fn demand(self) -> f64 {
        if self.is_throttled {
            f64::INFINITY
        } else {
            self.per_second * HEADROOM
        }
    }
}

/// The share of each broker. Brokers that need less than an equal part get what they need, and the others split the rest.
pub fn divide_rate(rate: f64, brokers: &[RateUse]) -> Vec<f64> {
    let needed = fill(
        rate,
        &Vec::from_iter(brokers.iter().map(|it| (it.demand(), 1.0))),
    );
    let count = brokers.len() as f64;
    let spare = (rate - needed.iter().sum::<f64>()).max(0.0);
    needed
        .into_iter()
        .map(|it| (it + spare / count).max(rate / count * FLOOR))
        .collect()
}

/// The shares of tenants on a broker with this capacity, of which clients without a limit use `unlimited`. What is left goes
/// to the tenants that want more, in proportion to their reserved rates.
pub fn inflate_shares(capacity: f64, unlimited: f64, claims: &[RateClaim]) -> Vec<f64> {
    let taken: f64 = claims.iter().map(|it| it.used.demand().min(it.share)).sum();
    let wanted = claims.iter().map(|it| {
        (
            (it.used.demand().min(it.share_max) - it.share).max(0.0),
            it.reserved,
        )
    });
    let added = fill(
        (capacity - unlimited - taken).max(0.0),
        &Vec::from_iter(wanted),
    );
    claims
        .iter()
        .zip(added)
        .map(|(claim, added)| claim.share + added)
        .collect()
}

/// Gives out an amount in proportion to the weights, but to nobody more than is wanted. Each claim is (wanted, weight).
fn fill(mut amount: f64, claims: &[(f64, f64)]) -> Vec<f64> {
    let mut order = Vec::from_iter(0..claims.len());
    order.sort_by(|a, b| (claims[*a].0 / claims[*a].1).total_cmp(&(claims[*b].0 / claims[*b].1)));
    let mut weights: f64 = claims.iter().map(|it| it.1).sum();
    let mut given = vec![0.0; claims.len()];
    for at in order {
        let (wanted, weight) = claims[at];
        given[at] = wanted.min(amount * weight / weights.max(weight));
        amount -= given[at];
        weights -= weight;
    }
    given
}

/// Whether the producers of a tenant are rejected. The gap keeps them from being rejected and accepted in turn.
pub fn is_storage_full(was_full: bool, used_bytes: u64, limit_bytes: u64) -> bool {
    used_bytes >= limit_bytes
        || (was_full && u128::from(used_bytes) * 100 > u128::from(limit_bytes) * RESUME_PERCENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE: RateUse = using(0.0);
    const THROTTLED: RateUse = RateUse {
        per_second: 1.0,
        is_throttled: true,
    };

    const fn using(per_second: f64) -> RateUse {
        RateUse {
            per_second,
            is_throttled: false,
        }
    }

    fn rounded(shares: Vec<f64>) -> Vec<i64> {
        shares.into_iter().map(|it| it.round() as i64).collect()
    }

    #[test]
    fn a_rate_follows_the_demand() {
        for (brokers, expected) in [
            ([IDLE, IDLE, IDLE], [200, 200, 200]),
            ([THROTTLED, IDLE, IDLE], [600, 10, 10]),
            ([THROTTLED, THROTTLED, THROTTLED], [200, 200, 200]),
            ([THROTTLED, using(100.0), THROTTLED], [248, 105, 248]),
            ([using(400.0), IDLE, IDLE], [480, 60, 60]),
            ([using(590.0), THROTTLED, IDLE], [300, 300, 10]),
        ] {
            assert_eq!(
                rounded(divide_rate(600.0, &brokers)),
                expected,
                "{brokers:?}"
            );
        }
    }

    #[test]
    fn spare_capacity_goes_to_throttled_tenants_up_to_their_ceilings() {
        let claim = |share, share_max, used| RateClaim {
            share,
            share_max,
            reserved: share,
            used,
        };
        let claims = [
            claim(100.0, 1000.0, THROTTLED),
            claim(300.0, 1000.0, THROTTLED),
            claim(200.0, 500.0, IDLE),
            claim(50.0, 50.0, THROTTLED),
        ];
        for (capacity, unlimited, expected) in [
            (850.0, 0.0, [200, 600, 200, 50]),
            (850.0, 200.0, [150, 450, 200, 50]),
            (1850.0, 0.0, [800, 1000, 200, 50]),
            (100.0, 0.0, [100, 300, 200, 50]),
        ] {
            assert_eq!(
                rounded(inflate_shares(capacity, unlimited, &claims)),
                expected
            );
        }
    }

    #[test]
    fn a_full_tenant_stays_full_until_it_is_at_95_percent() {
        assert!(!is_storage_full(false, 99, 100));
        assert!(is_storage_full(false, 100, 100));
        assert!(is_storage_full(true, 96, 100));
        assert!(!is_storage_full(true, 95, 100));
    }
}
