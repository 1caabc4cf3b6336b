//! Limits guessed passwords: in [`FAILURES_TIME`], a user may fail [`PAIR_FAILURES_MAX`] times from one address. An
//! address, or a user, may fail [`FAILURES_MAX`] times in all, so one client with an old password shuts out nobody else.
//! Pure.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use ottla_platform::seed::HashMap;
use tokio::time::Instant;

const PAIR_FAILURES_MAX: u32 = 10;
const FAILURES_MAX: u32 = 100;
const FAILURES_TIME: Duration = Duration::from_secs(60);
/// Addresses and users whose failures are counted at once. When there are more, all begin anew.
const COUNTED_MAX: usize = 10_000;
/// What an IPv6 network leaves to a machine: it can change these bits as it likes.
const OWN_IPV6_BITS: u32 = 64;

#[derive(Debug, Default)]
pub(super) struct FailedSignIns(HashMap<Guesser, Failures>);

/// Whose failures are counted together.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) enum Guesser {
    Address(IpAddr),
    /// A user's name, as a hash: names can be long.
    User(u64),
    UserAtAddress(u64, IpAddr),
}

#[derive(Debug)]
struct Failures {
    count: u32,
    first: Instant,
}

impl Guesser {
    fn failures_max(self) -> u32 {
        match self {
            Guesser::UserAtAddress(..) => PAIR_FAILURES_MAX,
            Guesser::Address(_) | Guesser::User(_) => FAILURES_MAX,
        }
    }
}

/// The same for all addresses that one machine can choose.
pub(super) fn machine_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let network = u128::from(address) >> OWN_IPV6_BITS << OWN_IPV6_BITS;
            Ipv6Addr::from(network).into()
        }
        address => address,
    }
}

impl FailedSignIns {
    /// Counts a failure.
    ///
    /// # Errors
    /// There were too many: returns for how long no password is checked.
    pub(super) fn add(&mut self, guesser: Guesser, now: Instant) -> Result<(), Duration> {
        if self.0.len() >= COUNTED_MAX && !self.0.contains_key(&guesser) {
            self.0.retain(|_, failures| failures.left(now).is_some());
            if self.0.len() >= COUNTED_MAX {
                self.0.clear();
            }
        }
        let none = Failures {
            count: 0,
            first: now,
        };
        let failures = self.0.entry(guesser).or_insert(none);
        match failures.left(now) {
            Some(left) if failures.count >= guesser.failures_max() => return Err(left),
            Some(_) => failures.count += 1,
            None => {
                *failures = Failures {
                    count: 1,
                    first: now,
                }
            }
        }
        Ok(())
    }

    /// Takes a failure back that turned out to be none.
    pub(super) fn take_back(&mut self, guesser: Guesser) {
        if let Some(failures) = self.0.get_mut(&guesser) {
            failures.count = failures.count.saturating_sub(1);
        }
    }
}

impl Failures {
    /// For how long they still count.
    fn left(&self, now: Instant) -> Option<Duration> {
        let age = now.saturating_duration_since(self.first);
        FAILURES_TIME
            .checked_sub(age)
            .filter(|left| !left.is_zero())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Guesser {
        Guesser::Address(machine_of(text.parse().unwrap()))
    }

    #[test]
    fn the_eleventh_failure_in_a_minute_is_refused_until_the_minute_is_over() {
        let (mut failed, start) = (FailedSignIns::default(), Instant::now());
        let user = |user| Guesser::UserAtAddress(user, [10, 0, 0, 1].into());
        let after = |seconds| start + Duration::from_secs(seconds);
        for second in 0..10 {
            assert_eq!(failed.add(user(1), after(second)), Ok(()));
        }
        let rejected = failed.add(user(1), after(20));
        assert_eq!(rejected, Err(Duration::from_secs(40)));
        assert_eq!(failed.add(user(2), after(20)), Ok(()));
        assert_eq!(failed.add(user(1), after(60)), Ok(()));
    }

    #[test]
    fn a_correct_password_does_not_count() {
        let (mut failed, now) = (FailedSignIns::default(), Instant::now());
        for _ in 0..1000 {
            assert_eq!(failed.add(address("10.0.0.1"), now), Ok(()));
            failed.take_back(address("10.0.0.1"));
        }
    }

    #[test]
    fn addresses_that_one_machine_can_choose_count_together() {
        assert_eq!(address("2001:db8::1"), address("2001:db8::ffff:0:2"));
        assert_ne!(address("2001:db8::1"), address("2001:db8:0:1::1"));
        assert_eq!(address("::ffff:10.0.0.1"), address("10.0.0.1"));
        assert_ne!(address("10.0.0.1"), address("10.0.0.2"));
    }

    #[test]
    fn the_number_of_counts_is_limited() {
        let (mut failed, now) = (FailedSignIns::default(), Instant::now());
        for user in 0..COUNTED_MAX as u64 * 2 {
            assert_eq!(failed.add(Guesser::User(user), now), Ok(()));
            assert!(failed.0.len() <= COUNTED_MAX);
        }
    }
}
