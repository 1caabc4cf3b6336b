//! Where replicas and leaders are placed: automatic balancing, and two replicas with a witness.

mod balance;
pub(crate) mod witnesses;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    balance::add(&mut suite);
    witnesses::add(&mut suite);
    suite
}
