//! Captures of topics into Iceberg tables.

mod capture_seams;
mod captures;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    captures::add(&mut suite);
    capture_seams::add(&mut suite);
    suite
}
