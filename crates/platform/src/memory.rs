//! The broker's budget for memory that grows with the load.
//!
//! The budget is divided into parts of a fixed size, so that a part which is used up cannot stop the others. An account
//! only counts. The code that causes a charge asks the account first, and waits, rejects the work or does less of it.
//!
//! | part | share | what is charged | at the limit |
//! |---|---|---|---|
//! | requests | 1/4 | requests, until they are answered | connections stop reading |
//! | unwritten | 1/4 | records from clients, until they are written | producers wait, and are then rejected |
//! | responses | 1/4 | copied records and encoded responses, until they are sent | fetches return less |
//! | replication | 15/64 | records from leaders, until they are written | leaders have to send them again |
//! | tails | 1/64 | the positions of the newest batches of each log | logs keep fewer of them |
//!
//! The network layer counts the requests itself, because connections wait for that memory in order.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use bytes::Bytes;

/// The budget of a broker without a memory limit.
pub const DEFAULT_BUDGET_BYTES: usize = 1 << 30;

/// What a fetch may always copy, so that every consumer makes progress.
const RESPONSE_BYTES_MIN: usize = 64 << 10;
/// One read may copy this fraction of the free memory for responses, which leaves some for the reads that follow.
const RESPONSE_FRACTION: usize = 64;

/// The share of a budget that requests get.
pub fn request_share(budget_bytes: usize) -> usize {
    budget_bytes / 4
}

/// The accounts that the logs of one directory use.
#[derive(Clone, Debug)]
pub struct MemoryBudget {
    pub unwritten: MemoryAccount,
    pub replication: MemoryAccount,
    pub tails: MemoryAccount,
    /// All directories and connections share this account.
    pub responses: MemoryAccount,
}

impl MemoryBudget {
    /// Divides a budget among log directories, so that a slow disk uses up only its own part.
    pub fn divide(budget_bytes: usize, directories: usize) -> Vec<MemoryBudget> {
        let responses = MemoryAccount::new(budget_bytes / 4);
        let sixty_fourths = |count| MemoryAccount::new(budget_bytes / 64 * count / directories);
        let of_directory = |_| MemoryBudget {
            unwritten: sixty_fourths(16),
            replication: sixty_fourths(15),
            tails: sixty_fourths(1),
            responses: responses.clone(),
        };
        (0..directories).map(of_directory).collect()
    }

    /// The budget of a broker with one log directory.
    pub fn new(budget_bytes: usize) -> MemoryBudget {
        MemoryBudget::divide(budget_bytes, 1).remove(0)
    }

    /// How many bytes of records one read for a response may copy. `is_first` is set if the response has no records yet.
    pub fn copy_allowance(&self, is_first: bool) -> usize {
        let allowance = self.responses.free_bytes() / RESPONSE_FRACTION;
        allowance.max(if is_first { RESPONSE_BYTES_MIN } else { 0 })
    }

    /// Records that a read returned less because of [`MemoryBudget::copy_allowance`]. That counts as a shortage only if
    /// half of the memory for responses is in use.
    pub fn note_shortened_response(&self) {
        if self.responses.is_above_fraction(2) {
            self.responses.note_shortage();
        }
    }
}

impl Default for MemoryBudget {
    fn default() -> MemoryBudget {
        MemoryBudget::new(DEFAULT_BUDGET_BYTES)
    }
}

/// One part of the budget. Clones share it.
#[derive(Clone, Debug)]
pub struct MemoryAccount(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    limit_bytes: usize,
    used_bytes: AtomicUsize,
    /// The charges that are not empty.
    holders: AtomicUsize,
    shortages: AtomicU64,
}

impl MemoryAccount {
    pub fn new(limit_bytes: usize) -> MemoryAccount {
        MemoryAccount(Arc::new(Counters {
            limit_bytes,
            ..Counters::default()
        }))
    }

    pub fn limit_bytes(&self) -> usize {
        self.0.limit_bytes
    }

    pub fn used_bytes(&self) -> usize {
        self.0.used_bytes.load(Ordering::Relaxed)
    }

    pub fn free_bytes(&self) -> usize {
        self.limit_bytes().saturating_sub(self.used_bytes())
    }

    pub fn is_used_up(&self) -> bool {
        self.free_bytes() == 0
    }

    /// Whether more than one in `divisor` bytes of the limit is in use.
    pub fn is_above_fraction(&self, divisor: usize) -> bool {
        self.used_bytes() > self.limit_bytes() / divisor
    }

    /// The limit, divided equally among those that hold a charge.
    pub fn fair_share(&self) -> usize {
        self.limit_bytes() / self.0.holders.load(Ordering::Relaxed).max(1)
    }

    /// Counts one occasion on which work was delayed, rejected or reduced because of this account.
    pub fn note_shortage(&self) {
        self.0.shortages.fetch_add(1, Ordering::Relaxed);
    }

    pub fn shortages(&self) -> u64 {
        self.0.shortages.load(Ordering::Relaxed)
    }

    /// Charges memory until the result is dropped, even beyond the limit.
    pub fn charge(&self, bytes: usize) -> MemoryCharge {
        let mut charge = MemoryCharge {
            account: self.clone(),
            bytes: 0,
        };
        charge.set(bytes);
        charge
    }

    /// Charges a buffer until the last slice of the result is dropped.
    pub fn attach(&self, buffer: impl AsRef<[u8]> + Send + 'static) -> Bytes {
        let _charge = self.charge(buffer.as_ref().len());
        Bytes::from_owner(ChargedBuffer { buffer, _charge })
    }
}

/// Memory that counts against an account until this value is dropped.
#[derive(Debug)]
pub struct MemoryCharge {
    account: MemoryAccount,
    bytes: usize,
}

impl MemoryCharge {
    pub fn account(&self) -> &MemoryAccount {
        &self.account
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes the amount.
    pub fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if before == bytes {
            return;
        }
        let counters = &self.account.0;
        // The addition wraps around, so it also subtracts.
        let difference = bytes.wrapping_sub(before);
        counters.used_bytes.fetch_add(difference, Ordering::Relaxed);
        if before == 0 {
            counters.holders.fetch_add(1, Ordering::Relaxed);
        } else if bytes == 0 {
            counters.holders.fetch_sub(1, Ordering::Relaxed);
        }
    }

    pub fn move_to(&mut self, account: &MemoryAccount) {
        if !Arc::ptr_eq(&self.account.0, &account.0) {
            *self = account.charge(self.bytes);
        }
    }
}

impl Drop for MemoryCharge {
    fn drop(&mut self) {
        self.set(0);
    }
}

struct ChargedBuffer<T> {
    buffer: T,
    _charge: MemoryCharge,
}

impl<T: AsRef<[u8]>> AsRef<[u8]> for ChargedBuffer<T> {
    fn as_ref(&self) -> &[u8] {
        self.buffer.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_add_up_to_the_budget() {
        for directories in [1, 2, 4] {
            let parts = MemoryBudget::divide(1 << 20, directories);
            let own = parts
                .iter()
                .flat_map(|it| [&it.unwritten, &it.replication, &it.tails]);
            let limits = own
                .chain([&parts[0].responses])
                .map(MemoryAccount::limit_bytes);
            assert_eq!(limits.sum::<usize>() + request_share(1 << 20), 1 << 20);
        }
    }

    #[test]
    fn a_charge_lasts_until_it_is_dropped_and_can_move() {
        let (one, other) = (MemoryAccount::new(100), MemoryAccount::new(100));
        let (mut first, second) = (one.charge(60), one.charge(50));
        assert!(one.is_used_up());
        assert_eq!(one.fair_share(), 50);
        first.set(10);
        first.move_to(&other);
        assert_eq!((one.used_bytes(), other.used_bytes()), (50, 10));
        assert_eq!(one.fair_share(), 100);
        drop((first, second));
        assert_eq!((one.used_bytes(), other.used_bytes()), (0, 0));
    }

    #[test]
    fn a_buffer_is_charged_until_its_last_slice_is_dropped() {
        let account = MemoryAccount::new(100);
        let slice = account.attach(vec![1; 40]).slice(..1);
        assert_eq!(account.used_bytes(), 40);
        drop(slice);
        assert_eq!(account.used_bytes(), 0);
    }

    #[test]
    fn only_the_first_read_of_a_response_may_copy_when_the_memory_is_used_up() {
        let budget = MemoryBudget::new(256 << 20);
        assert_eq!(budget.copy_allowance(false), 1 << 20);
        let _all = budget.responses.charge(64 << 20);
        assert_eq!(budget.copy_allowance(false), 0);
        assert_eq!(budget.copy_allowance(true), RESPONSE_BYTES_MIN);
    }
}
