//! The schema registry and the validation of records, with real broker processes. The suite `registry_clients` has other
//! people's clients.
#![allow(clippy::print_stdout, reason = "figures are printed for who runs it")]

mod api;
mod bad_input;
mod confluent;
mod costs;
mod detours;
mod failover;
pub(crate) mod rights;
pub(crate) mod routes;
mod run;
mod transfer;
mod validation;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    api::add(&mut suite);
    bad_input::add(&mut suite);
    confluent::add(&mut suite);
    costs::add(&mut suite);
    detours::add(&mut suite);
    failover::add(&mut suite);
    rights::add(&mut suite);
    routes::add(&mut suite);
    transfer::add(&mut suite);
    validation::add(&mut suite);
    suite
}
