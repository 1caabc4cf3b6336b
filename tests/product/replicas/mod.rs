//! Replicas and leaders: automatic balancing, disk space, outages, two replicas with a witness, and what a new leader knows of producers.

mod balance;
mod outages;
mod sequences;
mod space;
pub(crate) mod witnesses;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    balance::add(&mut suite);
    outages::add(&mut suite);
    sequences::add(&mut suite);
    space::add(&mut suite);
    witnesses::add(&mut suite);
    suite
}
