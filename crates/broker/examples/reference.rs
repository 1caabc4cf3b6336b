//! Prints docs/reference/settings.md or docs/reference/metrics.md; run by `cargo xtask docs`.
#![allow(clippy::print_stdout, reason = "its output is what it is for")]

fn main() {
    match std::env::args().nth(1).as_deref() {
        Some("metrics") => print!("{}", ottla_broker::reference::metrics_page()),
        _ => print!("{}", ottla_broker::reference::settings_page()),
    }
}
