//! The console, in a real browser.
//!
//! Each area has brokers of its own, and a script with its scenarios in `browser/`: see `browser/lab.js`.
//! `OTTLA_SCENARIO=TEXT` runs only the scenarios with that text in their names.

mod areas;
mod fixtures;
mod sessions;
mod size;

use ottla_tests::{Requirement, Suite};

const BROWSER: [Requirement; 3] = [
    Requirement::NodeProgram,
    Requirement::Program("chromium-headless-shell"),
    Requirement::Program("curl"),
];
const BEHIND_PROXY: [Requirement; 5] = [
    BROWSER[0],
    BROWSER[1],
    Requirement::Root,
    Requirement::Program("ip"),
    Requirement::Program("nginx"),
];
/// A browser and brokers for each are much for a small machine.
const AT_ONCE_MAX: usize = 2;

#[rustfmt::skip]
const IN_A_BROWSER: &[(&str, fn())] = &[
    ("actions_do_what_their_commands_do_by_mouse_and_by_keyboard", areas::actions),
    ("pages_show_what_the_cluster_has", areas::pages),
    ("records_are_searched_and_decoded", areas::messages),
    ("records_are_produced_followed_and_exported", areas::records),
    ("pages_are_complete_and_previews_are_the_plan", areas::incidents),
    ("jobs_show_why_they_wait_and_are_paused", areas::jobs),
    ("dead_letters_are_redriven_and_discarded", areas::dead_letters),
    ("charts_have_a_line_for_each_broker", areas::charts),
    ("hostile_names_stay_text", areas::hostile_names),
    ("users_see_and_do_only_what_acls_allow", areas::rights),
    ("other_sites_can_neither_write_nor_read", areas::other_sites),
    ("any_broker_serves_a_session_and_tells_which_are_down", areas::three_brokers),
    ("tiered_records_are_found_followed_and_exported_when_the_leader_dies", areas::failover),
    ("a_cluster_without_users_needs_no_sign_in_on_its_machine", areas::no_users),
    ("single_sign_on_accepts_only_the_answer_to_its_own_request", areas::single_sign_on),
    ("users_sign_in_and_out_with_the_habits_of_four_providers", areas::providers),
];

#[rustfmt::skip]
const WITHOUT_A_BROWSER: &[(&str, fn())] = &[
    ("a_session_ends_when_its_time_is_up", sessions::expiry),
    ("with_tls_the_cookie_is_bound_to_its_host", sessions::with_tls),
    ("behind_a_proxy_with_tls_the_cookie_is_secure", sessions::behind_proxy),
    ("a_large_cluster_has_pages_of_a_hundred_rows", size::large_cluster),
];

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]).at_once(AT_ONCE_MAX);
    for &(name, body) in IN_A_BROWSER {
        suite.standalone_needing(&BROWSER, name, body);
    }
    let name = "it_works_behind_nginx_and_from_another_network";
    suite.standalone_needing(&BEHIND_PROXY, name, areas::behind_proxy);
    for &(name, body) in WITHOUT_A_BROWSER {
        suite.standalone_needing(&BROWSER[2..], name, body);
    }
    suite
}
