//! `cargo xtask link-order`: lists the functions that a broker runs while it starts and idles, so that the linker puts them together.
//!
//! The list names functions without the hashes of their symbols, so it does not depend on the compiler or on the versions of
//! crates. An outdated list only makes an idle broker use more memory.

use std::collections::BTreeSet;
use std::fs;

use crate::shell::{self, CommandResult};

const FILE: &str = "crates/cli/link-order.ld";
/// Longer names only make the file larger.
const NAME_BYTES_MAX: usize = 110;

/// Runs the program `$1` in the directory `$2`, until all of its periodic work has run at least once.
const PROFILING: &str = r#"
set -e
cd "$2"
valgrind --quiet --tool=callgrind --demangle=no --compress-strings=no --callgrind-out-file=profile \
  "$1" serve --listen 127.0.0.1:19592 --peer-listen 127.0.0.1:0 --http 127.0.0.1:0 2>log &
broker=$!
trap 'kill $broker; wait' EXIT
until "$1" health -b 127.0.0.1:19592 >/dev/null 2>&1; do kill -0 $broker; sleep 1; done
"$1" topic list -b 127.0.0.1:19592
sleep 20
"#;

pub(crate) fn run() -> CommandResult {
    shell::find_program("valgrind")
        .ok_or("valgrind is missing. On Debian, run: apt-get install valgrind")?;
    let (program, directory) = (
        shell::broker_under_test()?,
        shell::build_directory().join("link-order"),
    );
    shell::clear_directory(&directory)?;
    shell::output_of(
        shell::command("sh")
            .args(["-c", PROFILING, "sh"])
            .arg(program)
            .arg(&directory),
    )?;
    let profile = fs::read_to_string(directory.join("profile"))
        .map_err(|error| format!("cannot read the profile: {error}"))?;
    let names = function_names(&profile);
    if names.is_empty() {
        return Err(
            "the profile names no Rust functions: use a program that has its symbols".to_owned(),
        );
    }
    let sections = String::from_iter(names.iter().map(|it| format!(".text.{it}*\n")));
    let script = format!(
        "/* The code that a broker runs while it starts and idles. `cargo xtask link-order` writes this file. */\n\
         SECTIONS {{ .text : {{\n*(\n{sections})\n*(.text._R* .text.unlikely.*)\n*(.text .text.*)\n}} }} INSERT BEFORE .fini;\n"
    );
    shell::write(&shell::root().join(FILE), &script)?;
    println!("{FILE} lists {} functions", names.len());
    Ok(())
}

fn function_names(profile: &str) -> BTreeSet<&str> {
    let symbols = profile
        .lines()
        .filter_map(|it| it.strip_prefix("fn="))
        .filter(|it| it.starts_with("_ZN"));
    let names = symbols.filter_map(|it| Some(it.rsplit_once("17h")?.0));
    names
        .map(|it| it.get(..NAME_BYTES_MAX).unwrap_or(it))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_instances_of_a_function_have_one_name() {
        let profile = "fn=_ZN1a1b17h0123456789abcdefE\nfn=_ZN1a1b17hfedcba9876543210E'2\nfn=malloc\ncfn=_ZN1c17h0123456789abcdefE\n";
        assert_eq!(function_names(profile), ["_ZN1a1b"].into());
    }
}
