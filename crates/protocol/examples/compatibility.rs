//! Prints docs/internals/compatibility.md; run by `cargo xtask docs`.
#![allow(clippy::print_stdout, reason = "its output is what it is for")]

fn main() {
    print!("{}", ottla_protocol::compatibility::markdown());
}
