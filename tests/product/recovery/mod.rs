//! Recovery from disasters: outdated copies of log directories, clusters that move, and the loss of a majority.

mod copied_jobs;
mod from_backup;
mod incidents;
mod readers;
mod recovery_with_store;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    incidents::add(&mut suite);
    copied_jobs::add(&mut suite);
    from_backup::add(&mut suite);
    readers::add(&mut suite);
    recovery_with_store::add(&mut suite);
    suite
}
