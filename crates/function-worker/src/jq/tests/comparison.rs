//! Compares our results with those of jq 1.8.2, which must be the program `jq` on PATH. Without it, the tests pass with a
//! notice, unless the variable CI is set.
//!
//! `OTTLA_JQ_PROGRAMS=100000` compares more programs than usual, and `OTTLA_JQ_SEED` sets the seed of the first.

use std::io::{Read as _, Write as _};
use std::process::{Command, Stdio};

use super::cases::outputs;
use super::generator::{self, Family};
use crate::jq::program::Program;

/// Compiling takes longer than running, so this many programs are compiled as one.
const BATCH_PROGRAMS: u64 = 50;

fn has_jq() -> bool {
    let version = Command::new("jq").arg("--version").output();
    let is_there = version.is_ok_and(|it| it.stdout.starts_with(b"jq-1.8.2"));
    if !is_there {
        assert!(std::env::var_os("CI").is_none(), "jq 1.8.2 is not on PATH");
        eprintln!("skipped, because jq 1.8.2 is not on PATH");
    }
    is_there
}

/// Returns the lines that jq prints, and its errors.
fn run_jq(program: &str, input: String) -> (Vec<String>, String) {
    let mut jq = Command::new("jq")
        .args(["--compact-output", program])
        .envs([("TZ", "UTC"), ("LC_ALL", "C"), ("PAGER", "less")])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = jq.stdin.take().unwrap();
    let output = std::thread::scope(|scope| {
        scope.spawn(move || stdin.write_all(input.as_bytes()));
        jq.wait_with_output().unwrap()
    });
    let lines = String::from_utf8_lossy(&output.stdout);
    (
        lines.lines().map(str::to_owned).collect(),
        String::from_utf8_lossy(&output.stderr).into(),
    )
}

/// Makes one output of all outputs of a program and its error.
fn observed(program: &str) -> String {
    format!("[try (({program}\n) | [.]) catch {{error: .}}]")
}

fn compile(code: &str) -> Result<Program, String> {
    Program::compile(
        code,
        &[("PAGER".to_owned(), "less".to_owned())].into(),
        false,
    )
}

/// At most this share of the runs may be refused as not supported.
fn compare(family: &Family, programs: u64, refused_percent_max: usize) {
    if !has_jq() {
        return;
    }
    let count = std::env::var("OTTLA_JQ_PROGRAMS").map_or(programs, |it| it.parse().unwrap());
    let start = std::env::var("OTTLA_JQ_SEED").map_or(0, |it| it.parse().unwrap());
    let (mut runs, mut refused, mut differences) = (0, 0, Vec::new());
    for first in (start..start + count).step_by(BATCH_PROGRAMS as usize) {
        let programs = Vec::from_iter(
            (first..first + BATCH_PROGRAMS).map(|it| generator::program(family, it)),
        );
        let (mut code, mut cases) = (
            ".[0] as $number | .[1] | if false then .".to_owned(),
            Vec::new(),
        );
        for (number, program) in programs.iter().enumerate() {
            code += &format!("\nelif $number == {number} then {}", observed(program));
            cases.extend(
                family
                    .inputs
                    .iter()
                    .map(|it| (program, format!("[{number},{it}]\n"))),
            );
        }
        code += " end";
        let (expected, errors) = run_jq(&code, cases.iter().map(|it| &*it.1).collect());
        assert_eq!(expected.len(), cases.len(), "seeds from {first}: {errors}");
        let ours = compile(&code).unwrap_or_else(|why| panic!("seeds from {first}: {why}"));
        for ((program, input), expected) in cases.iter().zip(expected) {
            runs += 1;
            match outputs(&ours, input) {
                Ok(found) if found == expected => {}
                // One input is enough to show that a program differs.
                Ok(_)
                    if differences
                        .last()
                        .is_some_and(|it: &String| it.starts_with(*program)) => {}
                Ok(found) => differences.push(format!(
                    "{program}\n  on {input}  jq   {expected}\n  ours {found}"
                )),
                Err(_) => refused += 1,
            }
        }
    }
    eprintln!(
        "{runs} runs: {refused} were refused, and {} programs differ",
        differences.len()
    );
    differences.sort_by_key(String::len);
    assert!(
        differences.is_empty(),
        "{}",
        differences[..differences.len().min(40)].join("\n")
    );
    assert!(refused * 100 <= runs * refused_percent_max);
}

#[test]
fn generated_programs_give_the_results_of_jq() {
    compare(&generator::GENERAL, 1000, 5);
}

#[test]
fn generated_regular_expressions_give_the_results_of_jq() {
    compare(&generator::REGULAR_EXPRESSIONS, 200, 10);
}

#[test]
fn generated_time_formats_give_the_results_of_jq() {
    compare(&generator::TIMES, 200, 1);
}

/// In jq's repository, `tests/man.test` and `tests/manonig.test` have the examples of its manual.
#[test]
#[ignore = "reads files in the format of jq --run-tests from standard input"]
fn examples_give_the_results_of_jq() {
    assert!(has_jq());
    let mut text = String::new();
    std::io::stdin().read_to_string(&mut text).unwrap();
    let (mut agreed, mut refused, mut exact, mut different) = (0, 0, 0, 0);
    for example in text.split("\n\n") {
        let mut lines = example
            .lines()
            .filter(|it| !it.is_empty() && !it.starts_with('#'));
        let Some((program, input)) = lines
            .next()
            .filter(|it| !it.starts_with("%%FAIL"))
            .zip(lines.next())
        else {
            continue;
        };
        let expected = run_jq(&observed(program), input.to_owned()).0.join(" ");
        match compile(&observed(program)).and_then(|it| outputs(&it, input)) {
            Ok(found) if found == expected => agreed += 1,
            Ok(found) => {
                // jq rounds the results of arithmetic with such integers, and we do not.
                let has_large_integer = input
                    .split(|it: char| !it.is_ascii_digit())
                    .any(|it| it.len() >= 16);
                *if has_large_integer {
                    &mut exact
                } else {
                    &mut different
                } += 1;
                eprintln!("differs: {program}\n  on {input}\n  jq   {expected}\n  ours {found}");
            }
            Err(why) => {
                refused += 1;
                eprintln!("refused: {program}\n  {why}");
            }
        }
    }
    eprintln!(
        "{agreed} agree, {refused} are refused, {exact} differ in large integers, and {different} differ otherwise"
    );
    assert_eq!(different, 0);
}
