//! A seed results in the same run in every process.
#![cfg(ottla_sim)]

use std::process::Command;

fn run(arguments: &[&str]) -> String {
    let program = env!("CARGO_BIN_EXE_ottla-sim");
    let output = Command::new(program)
        .args(arguments)
        .arg("--bytes")
        .output()
        .expect("the simulator starts");
    String::from_utf8(output.stdout).expect("the output is text")
}

#[test]
fn a_seed_repeats_its_run_byte_for_byte_and_another_seed_differs() {
    let once = run(&["11"]);
    assert!(once.contains("trace"), "{once}");
    assert_eq!(once, run(&["11"]));
    let trace = |line: &str| line.split_whitespace().last().map(str::to_owned);
    assert_ne!(trace(&once), trace(&run(&["12"])));
}

#[test]
fn a_run_with_a_queue_repeats_too() {
    let once = run(&["11", "--workload=queue"]);
    assert!(once.contains("deliveries"), "{once}");
    assert_eq!(once, run(&["11", "--workload=queue"]));
}

#[test]
fn each_incident_of_the_recovery_workload_ends_well_and_repeats() {
    for seed in ["0", "1", "2", "3", "4", "5", "6"] {
        let once = run(&[seed, "--workload=recovery"]);
        assert!(once.contains(": good,"), "{once}");
        assert_eq!(once, run(&[seed, "--workload=recovery"]));
    }
}

#[test]
fn each_incident_of_the_power_workload_ends_well_and_repeats() {
    for seed in ["0", "1", "2"] {
        let once = run(&[seed, "--workload=power"]);
        assert!(once.contains(": good,"), "{once}");
        assert_eq!(once, run(&[seed, "--workload=power"]));
    }
}

#[test]
fn a_run_with_links_repeats_too() {
    let once = run(&["1", "--workload=links"]);
    assert!(once.contains(": good,"), "{once}");
    assert_eq!(once, run(&["1", "--workload=links"]));
}
