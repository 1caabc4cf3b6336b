//! The program behind `cargo xtask sim`: runs one seed, prints the result in one line, and fails if
//! an invariant was violated.

#[cfg(not(ottla_sim))]
fn main() -> std::process::ExitCode {
    eprintln!("built without the simulated I/O (--cfg ottla_sim): use `cargo xtask sim`");
    std::process::ExitCode::FAILURE
}

#[cfg(ottla_sim)]
#[allow(clippy::print_stdout, reason = "it talks to its terminal")]
fn main() -> std::process::ExitCode {
    use ottla_platform::planted::PlantedBug;
    use ottla_sim::world::{RunFocus, TraceScope, run, show};

    let workloads = [
        ("groups", RunFocus::Groups),
        ("queue", RunFocus::Queue),
        ("witness", RunFocus::Witnesses),
        ("tiered", RunFocus::Tiered),
        ("backups", RunFocus::Backups),
        ("lookups", RunFocus::Lookups),
        ("recovery", RunFocus::Recovery),
        ("power", RunFocus::Power),
        ("lasting", RunFocus::Lasting),
        ("placement", RunFocus::Placement),
        ("jobs", RunFocus::Jobs),
        ("functions", RunFocus::Functions),
        ("state", RunFocus::State),
        ("captures", RunFocus::Captures),
        ("links", RunFocus::Links),
        ("growth", RunFocus::Growth),
        ("everything", RunFocus::Everything),
    ];
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.first().is_some_and(|first| first == "planted") {
        for planted in PlantedBug::ALL {
            println!("{}", planted.name());
        }
        return std::process::ExitCode::SUCCESS;
    }
    let Some(seed) = arguments.first().and_then(|seed| seed.parse().ok()) else {
        eprintln!(
            "usage: ottla-sim SEED [--bank | --workload={}] [--bytes | --traffic] [PLANTED] [error|warn|info|debug|trace]",
            workloads.map(|it| it.0).join("|")
        );
        eprintln!("       ottla-sim planted      lists what can be planted");
        return std::process::ExitCode::FAILURE;
    };
    let mut depth = TraceScope::LogLines;
    let mut about = RunFocus::Seeded;
    for argument in &arguments[1..] {
        let planted = PlantedBug::ALL.iter().find(|it| it.name() == argument);
        match (planted, argument.parse()) {
            (Some(planted), _) => planted.activate(),
            (None, Ok(level)) => show(level),
            (None, Err(_)) if argument == "--bytes" => depth = TraceScope::Bytes,
            (None, Err(_)) if argument == "--traffic" => depth = TraceScope::Traffic,
            (None, Err(_)) if argument == "--bank" => about = RunFocus::Transactions,
            (None, Err(_))
                if let Some(it) = workloads
                    .iter()
                    .find(|it| argument.strip_prefix("--workload=") == Some(it.0)) =>
            {
                about = it.1
            }
            (None, Err(_)) => {
                eprintln!("{argument} is neither a fault that can be planted nor a log level");
                return std::process::ExitCode::FAILURE;
            }
        }
    }
    let report = run(seed, about, depth);
    let verdict = if report.violations.is_empty() {
        "good"
    } else {
        "bad"
    };
    let group = report.group.map(|counts| format!("{counts}, "));
    let queue = report.queue.map(|counts| format!("{counts}, "));
    println!(
        "seed {seed}: {verdict}, {:.0} s, {} faults, {} records acknowledged, {}, {}{} events, trace {:016x}",
        report.simulated_time.as_secs_f64(),
        report.fault_count,
        report.acknowledged_records,
        ottla_sim::world::PathCounts::take(),
        group.or(queue).unwrap_or_default(),
        report.trace.events,
        report.trace.checksum,
    );
    for violation in &report.violations {
        println!("  {violation}");
    }
    if report.violations.is_empty() {
        std::process::ExitCode::SUCCESS
    } else {
        std::process::ExitCode::FAILURE
    }
}
