//! Brokers with several log directories, and with disks that are slow, stall or fail.

mod bad_disks;
mod log_dirs;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    log_dirs::add(&mut suite);
    bad_disks::add(&mut suite);
    suite
}
