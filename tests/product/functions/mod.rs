//! Functions and push subscriptions.

mod function_formats;
mod function_programs;
mod function_seams;
mod holds;
mod job_outputs;
mod jq_functions;
mod push;
mod state;
mod state_copies;
mod state_schemas;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    jq_functions::add(&mut suite);
    function_programs::add(&mut suite);
    function_formats::add(&mut suite);
    function_seams::add(&mut suite);
    job_outputs::add(&mut suite);
    holds::add(&mut suite);
    push::add(&mut suite);
    state::add(&mut suite);
    state_copies::add(&mut suite);
    state_schemas::add(&mut suite);
    suite
}
