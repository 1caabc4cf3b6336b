//! The REST gateway, with real broker processes. The cases `gateway_…` of the suite `registry_clients` have other people's
//! clients.

mod cloud_events;
mod cluster;
mod consumers;
mod limits;
mod records;
mod rights;
pub(crate) mod run;
mod schemas;
mod versions;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    cloud_events::add(&mut suite);
    cluster::add(&mut suite);
    consumers::add(&mut suite);
    limits::add(&mut suite);
    records::add(&mut suite);
    rights::add(&mut suite);
    schemas::add(&mut suite);
    versions::add(&mut suite);
    suite
}
