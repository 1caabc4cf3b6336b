//! Backups, and their restore into another cluster.

mod backup;
mod backup_faults;
mod backup_settings;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    backup::add(&mut suite);
    backup_faults::add(&mut suite);
    backup_settings::add(&mut suite);
    suite
}
