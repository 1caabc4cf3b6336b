//! Builds the static program, which needs nothing of its system but the kernel.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::shell::{self, CommandResult};

/// The largest size of a release build, in bytes. A third of it is the names of functions, which backtraces and profilers need.
const BYTES_MAX: u64 = 100_000_000;
const ARM_TARGET: &str = "aarch64-unknown-linux-gnu";
const ARM_COMPILER: &str = "aarch64-linux-gnu-gcc";

#[derive(Clone, Copy)]
pub(crate) enum BuildProfile {
    /// A debug build: fast to build, large and slow.
    Dev,
    /// An optimised build, as it is released.
    Release,
}

impl BuildProfile {
    fn options(self) -> &'static [&'static str] {
        match self {
            BuildProfile::Dev => &[],
            BuildProfile::Release => &["--release"],
        }
    }

    fn directory(self) -> &'static str {
        match self {
            BuildProfile::Dev => "debug",
            BuildProfile::Release => "release",
        }
    }
}

/// Builds the program, prints its size, and fails if it is too large.
pub(crate) fn build_static(profile: BuildProfile) -> CommandResult<PathBuf> {
    build_for(&host_target()?, profile, &[], shell::cargo())
}

/// Builds the program of a release with fail points, and moves it to a directory of its own, so that it is never taken for the
/// normal one. The two builds share their libraries.
pub(crate) fn build_with_fail_points() -> CommandResult<PathBuf> {
    let options = ["--features", "faults"];
    let built = build_for(
        &host_target()?,
        BuildProfile::Release,
        &options,
        shell::cargo(),
    )?;
    let directory = shell::build_directory().join("faults");
    shell::clear_directory(&directory)?;
    let program = directory.join("ottla");
    std::fs::rename(built, &program)
        .map_err(|error| format!("cannot keep {}: {error}", program.display()))?;
    Ok(program)
}

fn host_target() -> CommandResult<String> {
    let target = shell::output_of(shell::command("rustc").args(["--print", "host-tuple"]))?;
    let target = target.trim();
    if !target.ends_with("-linux-gnu") {
        return Err(format!(
            "the image needs a program for Linux with glibc, and this system is {target}; \
             `docker build --file docker/Dockerfile .` makes one in a container"
        ));
    }
    Ok(target.to_owned())
}

/// The error says what is missing to build for aarch64 on another architecture.
pub(crate) fn has_arm_toolchain() -> CommandResult {
    let libraries = shell::output_of(shell::command("rustc").args([
        "--print",
        "target-libdir",
        "--target",
        ARM_TARGET,
    ]))?;
    if !Path::new(libraries.trim()).exists() {
        return Err(format!(
            "Rust's library for it is missing: run `rustup target add {ARM_TARGET}`"
        ));
    }
    let missing = || {
        format!(
            "{ARM_COMPILER} is missing. On Debian, run: apt-get install gcc-aarch64-linux-gnu libc6-dev-arm64-cross"
        )
    };
    shell::find_program(ARM_COMPILER)
        .map(drop)
        .ok_or_else(missing)
}

pub(crate) fn build_static_for_arm(profile: BuildProfile) -> CommandResult<PathBuf> {
    let mut build = shell::cargo();
    build.env(
        "CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER",
        ARM_COMPILER,
    );
    build_for(ARM_TARGET, profile, &[], build)
}

fn build_for(
    target: &str,
    profile: BuildProfile,
    options: &[&str],
    mut build: Command,
) -> CommandResult<PathBuf> {
    // With --target, the flags apply only to the program: macros, which the compiler loads, cannot
    // be static.
    build
        .args(["build", "--package", "ottla-cli", "--target", target])
        .arg("--no-default-features")
        .args(profile.options())
        .args(options)
        // The variable replaces the flags in .cargo/config.toml, which explains the second one.
        .env(
            "RUSTFLAGS",
            "-C target-feature=+crt-static -C relro-level=partial",
        )
        .env("CARGO_PROFILE_DEV_DEBUG", "none")
        .env("CARGO_PROFILE_DEV_STRIP", "symbols");
    shell::run(&mut build)?;
    let directory = shell::target_directory()?.join(target);
    let program = directory.join(profile.directory()).join("ottla");
    let bytes = program
        .metadata()
        .map_err(|error| format!("cannot find {}: {error}", program.display()))?
        .len();
    println!("the static program has {bytes} bytes");
    match profile {
        BuildProfile::Release if bytes > BYTES_MAX => Err(format!("more than {BYTES_MAX} bytes")),
        BuildProfile::Dev | BuildProfile::Release => Ok(program),
    }
}
