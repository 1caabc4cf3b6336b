//! Delayed records, retries and expected offsets, and the commands for jobs.

mod delayed_records;
mod job_backups;
mod retries;
mod users;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    delayed_records::add(&mut suite);
    retries::add(&mut suite);
    job_backups::add(&mut suite);
    users::add(&mut suite);
    suite
}
