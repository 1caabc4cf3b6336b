//! The pinned seeds: tests/seeds.tsv has a line for each fault that the simulator has found, with a seed that showed it.
//!
//! | column | contents |
//! |---|---|
//! | seed | the seed |
//! | kind | `ordinary`, `bank` for a run with `--bank`, or the name of a `--workload` |
//! | found | the fault |

use super::seeds::SeedRun;
use super::workload_option;
use crate::shell::{self, CommandResult};

const FILE: &str = "tests/seeds.tsv";

/// The runs of all pinned seeds, with these options as well.
pub(super) fn runs(options: &[&'static str]) -> CommandResult<Vec<SeedRun>> {
    let text = std::fs::read_to_string(shell::root().join(FILE))
        .map_err(|error| format!("cannot read {FILE}: {error}"))?;
    let lines = text.lines().skip(1);
    let runs = lines.map(|line| parse(line, options).ok_or_else(|| format!("{FILE}: {line:?}")));
    runs.collect()
}

fn parse(line: &str, options: &[&'static str]) -> Option<SeedRun> {
    let mut columns = line.split('\t');
    let seed = columns.next()?.parse().ok()?;
    let mut options = options.to_vec();
    match columns.next()? {
        "ordinary" => {}
        "bank" => options.push("--bank"),
        workload => options.push(workload_option(workload)?),
    }
    columns.next()?;
    Some(SeedRun { seed, options })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_a_seed_and_its_kind() {
        let read = |line| parse(line, &["--traffic"]).map(|run| (run.seed, run.options));
        assert_eq!(read("7\tordinary\ta"), Some((7, vec!["--traffic"])));
        assert_eq!(read("7\tbank\ta"), Some((7, vec!["--traffic", "--bank"])));
        assert_eq!(read("7\tother\ta"), None);
        assert_eq!(read("7\tbank"), None);
    }

    #[test]
    fn the_file_has_each_seed_once() {
        let runs = runs(&[]).unwrap();
        assert!(runs.is_sorted_by_key(|run| run.seed));
        assert!(runs.windows(2).all(|pair| pair[0].seed != pair[1].seed));
    }
}
