//! Tests the image of docker/ with a Docker engine: alone, and as clusters of three with compose.
//! Started by `cargo xtask docker`.
//!
//! Like a user, the test publishes the documented ports, so they have to be free. Failures panic,
//! and the containers are removed while unwinding: an engine that is killed would leave them
//! running.

mod alone;
mod chart;
mod clients;
mod cluster;
mod compose;
mod container;
mod engine;
mod image;
mod secure;
mod shell;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use clients::Clients;
use compose::Compose;
use engine::TestEngine;
use image::TestImage;

#[derive(Args)]
pub(crate) struct DockerTestOptions {
    /// The Docker client to use
    #[arg(long, value_name = "PROGRAM")]
    docker: PathBuf,
    /// Start an engine with its data in this folder; only in namespaces that were created for it
    #[arg(long, value_name = "FOLDER")]
    own_engine: Option<PathBuf>,
    #[command(subcommand)]
    command: DockerTestCommand,
}

#[derive(Subcommand)]
enum DockerTestCommand {
    /// Check whether everything that the test needs is available
    Probe,
    /// Build an image from this folder and test it
    Prove { context: PathBuf },
    /// Build both images from the first folder, tag them with the version, and write them to files in the second
    Save {
        context: PathBuf,
        version: String,
        directory: PathBuf,
    },
}

pub(crate) fn run(options: DockerTestOptions) -> Result<(), String> {
    let engine = TestEngine::open(options.docker, options.own_engine.as_deref())?;
    let composes = Compose::find(&engine)?;
    let context = match options.command {
        DockerTestCommand::Probe => return engine.check(),
        DockerTestCommand::Save {
            context,
            version,
            directory,
        } => {
            for (stage, tag) in [
                ("ottla", version.clone()),
                ("shell", format!("{version}-shell")),
            ] {
                TestImage::build(&engine, &context, stage).save(&tag, &directory);
            }
            return Ok(());
        }
        DockerTestCommand::Prove { context } => context,
    };
    let clients = Clients::find(context.join("base/bin/ottla"))?;
    let image = TestImage::build(&engine, &context, "ottla");
    let with_shell = TestImage::build(&engine, &context, "shell");
    shell::test_start_scripts(&with_shell, &clients);
    chart::test_chart(&image);
    alone::test_single_container(&image, &clients);
    for compose in &composes {
        cluster::test_cluster(&image, compose, &clients);
        shell::test_kafka_style_file(&with_shell, compose);
        secure::test_secured_cluster(&image, compose, &clients);
    }
    Ok(())
}
