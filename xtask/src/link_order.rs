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
         SECTIONS {{ .text : {{\n*(\n{sections})\n*(.text.unlikely.*)\n*(.text .text.*)\n}} }} INSERT BEFORE .fini;\n"
    );
    shell::write(&shell::root().join(FILE), &script)?;
    println!("{FILE} lists {} functions", names.len());
    Ok(())
}

fn function_names(profile: &str) -> BTreeSet<String> {
    let symbols = profile.lines().filter_map(|it| it.strip_prefix("fn="));
    // A suffix marks a level of recursion, or a copy that the optimizer has made.
    let symbols = symbols.filter_map(|it| it.split(['\'', '.']).next());
    let of_rust = symbols.filter(|it| it.starts_with("_R"));
    of_rust.map(pattern_of).collect()
}

/// Replaces the hashes of crates (`Cs…_`) by wildcards, and also the references to earlier parts (`B…_`), because those depend
/// on the lengths of the hashes. If an identifier looks like one of them, the pattern only matches more.
fn pattern_of(symbol: &str) -> String {
    let (mut pattern, mut rest) = (String::new(), symbol);
    while let Some(first) = rest
        .chars()
        .next()
        .filter(|_| pattern.len() < NAME_BYTES_MAX)
    {
        let mut varying = [("Cs", 11), ("B", 2)].into_iter();
        let found = varying.find_map(|(tag, digits_max)| {
            let (digits, after) = rest.strip_prefix(tag)?.split_once('_')?;
            (digits.len() <= digits_max).then_some((tag, after))
        });
        if let Some((tag, after)) = found {
            pattern.extend([tag, "*_"]);
            rest = after;
        } else {
            pattern.push(first);
            rest = &rest[first.len_utf8()..];
        }
    }
    pattern
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_has_the_same_name_in_each_build() {
        let profile = "fn=_RNvMCs0123456789a_1aNtB2_5Block1b\nfn=_RNvMCsfedcba9876_1aNtB1_5Block1b'2\nfn=malloc\ncfn=_RNvCs0_1c1d\n";
        let expected = "_RNvMCs*_1aNtB*_5Block1b".to_owned();
        assert_eq!(function_names(profile), [expected].into());
    }
}
