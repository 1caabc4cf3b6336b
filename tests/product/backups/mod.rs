//! Backups, and their restore into another cluster.

mod backup;
mod backup_faults;
mod backup_settings;
mod defaults;
mod live_jobs;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    backup::add(&mut suite);
    backup_faults::add(&mut suite);
    backup_settings::add(&mut suite);
    defaults::add(&mut suite);
    suite.standalone(
        "a_restored_source_does_not_make_its_function_repeat_its_results",
        live_jobs::run,
    );
    suite
}
