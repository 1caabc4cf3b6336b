//! Links between clusters, and their mirrors.
//!
//! The suite is not named `links`, because the filter `links::` also selects cases of the suite `manual`.

mod link_differences;
mod link_failovers;
mod link_faults;
mod link_permissions;
mod link_schemas;
mod link_seams;
mod link_switchovers;
mod links;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    links::add(&mut suite);
    link_faults::add(&mut suite);
    link_failovers::add(&mut suite);
    link_switchovers::add(&mut suite);
    link_differences::add(&mut suite);
    link_seams::add(&mut suite);
    link_permissions::add(&mut suite);
    link_schemas::add(&mut suite);
    suite
}
