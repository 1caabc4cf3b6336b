//! Captures of topics into Iceberg tables.

mod capture_seams;
mod captures;
mod columns;
mod compressed;
pub(crate) mod lake;
mod maintenance;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    captures::add(&mut suite);
    columns::add(&mut suite);
    compressed::add(&mut suite);
    maintenance::add(&mut suite);
    capture_seams::add(&mut suite);
    suite
}
