//! A redrive of letters that the broker has written is killed half way, and run again.

use std::time::{Duration, Instant};

use ottla_tests::broker::ottla_program;
use ottla_tests::dead_letters::FailingQueue;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, wait};

const NAME: &str = "jobs";
const PARTITIONS: i32 = 4;
/// The first run has a rate at which it would take this long, so that it can be caught in the middle.
const FIRST_RUN_SECONDS: i32 = 10;
const PATIENCE: Duration = Duration::from_secs(600);

pub(crate) fn run(letters: i32) -> Result<(), String> {
    let broker = BrokerProcess::start(BrokerKind::Ottla, BrokerSettings::default())?;
    let queue = FailingQueue::rejected(&broker, NAME, PARTITIONS, letters);
    let program = ottla_program()?;
    let command = |verb: &str| {
        Tool::program(&program)
            .args([
                "group",
                "dead-letters",
                verb,
                NAME,
                "-b",
                &broker.bootstrap(),
            ])
            .within(PATIENCE)
    };
    print!("{}", command("redrive").succeed().stdout);

    let directory =
        tempfile::tempdir().map_err(|error| format!("cannot make a folder: {error}"))?;
    let first = command("redrive").args([
        "--execute",
        &format!("--rate={}", letters / FIRST_RUN_SECONDS),
    ]);
    let mut first = first
        .spawn(&directory.path().join("log"))
        .map_err(|error| error.to_string())?;
    wait::poll(PATIENCE, || {
        (first.ended().is_some() || queue.redriven_count() >= (letters / 2).into()).then_some(())
    });
    first.kill();
    let at_kill = queue.redriven_count();
    println!("{}killed", first.log());
    if !((letters / 2).into()..letters.into()).contains(&at_kill) {
        return Err(format!("the first run has ended with {at_kill} records"));
    }
    let pending = command("list")
        .arg("--json")
        .succeed()
        .stdout
        .matches(r#""state":"pending""#)
        .count();

    let began = Instant::now();
    let second = command("redrive").arg("--execute").succeed();
    let seconds = began.elapsed().as_secs_f64();
    print!("{}{}", second.stderr, second.stdout);
    command("redrive")
        .arg("--execute")
        .succeed()
        .expect_text(": 0 records redriven");

    let mut numbers = queue.redriven_numbers();
    let written = numbers.len();
    numbers.dedup();
    let twice = written - numbers.len();
    let missing = (0..letters)
        .filter(|it| numbers.binary_search(it).is_err())
        .count();
    println!(
        "letters={letters} written_at_kill={at_kill} pending_at_kill={pending} \
         second_run_seconds={seconds:.1} written={written} twice={twice} missing={missing}"
    );
    match twice + missing {
        0 => Ok(()),
        _ => Err("not every record was redriven once".to_owned()),
    }
}
