//! Tenants, rules for topics, and limits, with real broker processes.
#![allow(
    clippy::print_stdout,
    reason = "a generated test says how much it has sent"
)]

mod administration;
mod isolation;
mod limits;
mod operators;
mod rules;
mod seams;
pub(crate) mod site;
mod teams;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    isolation::add(&mut suite);
    administration::add(&mut suite);
    limits::add(&mut suite);
    operators::add(&mut suite);
    rules::add(&mut suite);
    seams::add(&mut suite);
    teams::add(&mut suite);
    suite
}
