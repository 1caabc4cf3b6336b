//! Writes the data directories that later programs have to read: it fills a broker with the program
//! in `OTTLA_BIN`, shuts it down or kills it, and writes the archives `data/<name>.tar.gz` and
//! `data/<name>-killed.tar.gz`. To be run when an on-disk format changes, with the last program
//! before the change.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod contents;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod ledger;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod place;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod rights;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod schemas;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod tiered;
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod users;

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use ottla_client::Client;
use ottla_tests::client::connect;
use ottla_tests::process::kill_all_on_panic;
use ottla_tests::{BrokerKind, BrokerProcess};

/// Write data directories for the upgrade tests.
#[derive(Parser)]
struct RecipeOptions {
    /// The name of the archives
    name: String,
    /// Give the broker two log directories
    #[arg(long)]
    two_directories: bool,
    /// Also give it an object store, a tiered topic and clones
    #[arg(long, requires = "two_directories")]
    tiered: bool,
}

/// After this time, background work such as compaction is done.
const BACKGROUND_WORK_MAX: Duration = Duration::from_secs(3);

fn main() -> ExitCode {
    kill_all_on_panic();
    match write(&RecipeOptions::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

fn write(options: &RecipeOptions) -> Result<(), String> {
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| format!("cannot start a runtime: {error}"))?;
    for is_killed in [false, true] {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        if options.two_directories {
            std::fs::create_dir(folder.path().join(place::DIRECTORIES[0]))
                .map_err(|error| error.to_string())?;
        }
        if options.tiered {
            std::fs::create_dir(folder.path().join(place::STORE))
                .map_err(|error| error.to_string())?;
        }
        let mut broker = BrokerProcess::start(BrokerKind::Ottla, place::settings(folder.path()))?;
        schemas::fill(&broker);
        if options.tiered {
            tiered::fill(&broker);
        }
        runtime.block_on(async {
            let client = connect(&broker).await;
            contents::fill(&client).await;
            users::fill(&client).await;
            rights::fill(&client).await;
            Client::close(&client);
            tokio::time::sleep(BACKGROUND_WORK_MAX).await;
        });
        let name = match is_killed {
            true => format!("{}-killed", options.name),
            false => options.name.clone(),
        };
        match is_killed {
            true => broker.kill(),
            false => _ = broker.terminate()?,
        }
        let archive = place::archive_folder().join(format!("{name}.tar.gz"));
        place::pack(folder.path(), &archive);
        println!("{}", archive.display());
    }
    Ok(())
}
