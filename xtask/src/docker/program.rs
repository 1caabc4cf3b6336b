//! Builds the static program, which needs nothing of its system but the kernel.

use std::path::PathBuf;

use crate::shell::{self, CommandResult};

/// The largest size of a release build, in bytes.
const BYTES_MAX: u64 = 60_000_000;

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
    let target = shell::output_of(shell::command("rustc").args(["--print", "host-tuple"]))?;
    let target = target.trim();
    if !target.ends_with("-linux-gnu") {
        return Err(format!(
            "the image needs a program for Linux with glibc, and this system is {target}; \
             `docker build --file docker/Dockerfile .` makes one in a container"
        ));
    }
    // With --target, the flags apply only to the program: macros, which the compiler loads, cannot
    // be static.
    let mut build = shell::cargo();
    build
        .args(["build", "--package", "ottla-cli", "--target", target])
        .args(profile.options())
        // The variable replaces the flags in .cargo/config.toml, which explains the second one.
        .env(
            "RUSTFLAGS",
            "-C target-feature=+crt-static -C relro-level=partial",
        )
        .env("CARGO_PROFILE_DEV_DEBUG", "none")
        .env("CARGO_PROFILE_DEV_STRIP", "symbols");
    shell::run(&mut build)?;
    let directory = shell::build_directory().join(target);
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
