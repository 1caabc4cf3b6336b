//! `cargo xtask docker`: builds the static program and the image, and tests the image: alone, and
//! as a cluster of three with compose.
//!
//! `long-tests docker`, a program of `ottla-tests`, runs the containers; this command builds what it needs.

mod context;
mod engine;
mod program;
mod source;

use std::path::{Path, PathBuf};

use clap::Args;
use engine::DockerEngine;
pub(crate) use program::{
    BuildProfile, build_static, build_static_for_arm, build_with_fail_points, has_arm_toolchain,
};

use crate::shell::{self, CommandResult};

const TEST_PROGRAM: &str = "long-tests";

#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct DockerArgs {
    /// Prove an unoptimised program, which is made sooner
    #[arg(long)]
    quick: bool,
    /// Build nothing: use the static program `ottla` and the test program `long-tests` in this
    /// directory, as CI does
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["quick", "image_only"])]
    built: Option<PathBuf>,
    /// Build the files of the image with the commands of the Dockerfile, on a copy of its context
    #[arg(long, conflicts_with_all = ["quick", "image_only"])]
    from_source: bool,
    /// Where there is no Docker engine and none can be started, say why and end well
    #[arg(long)]
    if_possible: bool,
    /// Only make the images `ottla` and `ottla:shell`, in the engine that runs here
    #[arg(long, conflicts_with = "if_possible")]
    image_only: bool,
}

/// Builds the image and tests it.
pub(crate) fn run(arguments: &DockerArgs) -> CommandResult {
    let profile = if arguments.quick {
        BuildProfile::Dev
    } else {
        BuildProfile::Release
    };
    if arguments.image_only {
        let engine = DockerEngine::running()?;
        let program = build_static(profile)?;
        let context = context::prepare(&program)?;
        shell::run(&mut engine.build(&context, "ottla", "ottla"))?;
        return shell::run(&mut engine.build(&context, "shell", "ottla:shell"));
    }
    let built = |name: &str| {
        let path = |directory: &PathBuf| shell::root().join(directory).join(name);
        arguments.built.as_ref().map(path)
    };
    let test_program = built(TEST_PROGRAM).map_or_else(build_test_program, Ok)?;
    let engine = match DockerEngine::find(&test_program) {
        Err(reason) if arguments.if_possible => {
            println!("docker: skipped: {reason}");
            return Ok(());
        }
        engine => engine?,
    };
    let context = if arguments.from_source {
        source::build()?
    } else {
        context::prepare(&built("ottla").map_or_else(|| build_static(profile), Ok)?)?
    };
    shell::run(engine.test_command(&test_program).arg("prove").arg(context))
}

/// Writes both images of the program to files in the directory.
pub(crate) fn save_images(program: &Path, version: &str, directory: &Path) -> CommandResult {
    let test_program = build_test_program()?;
    let engine = DockerEngine::find(&test_program)?;
    let mut save = engine.test_command(&test_program);
    shell::run(
        save.arg("save")
            .arg(context::prepare(program)?)
            .arg(version)
            .arg(directory),
    )
}

/// Builds the test program, which is then next to this one.
fn build_test_program() -> CommandResult<PathBuf> {
    let mut build = shell::cargo();
    build.args(["build", "--quiet", "--package", "ottla-tests"]);
    shell::run(build.args(["--bin", TEST_PROGRAM]))?;
    let this =
        std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?;
    Ok(this.with_file_name(TEST_PROGRAM))
}
