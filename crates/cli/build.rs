//! Sets the linker's options, and compiles the commit's hash into the program if it can be found out.
//!
//! `OTTLA_COMMIT` in the build's environment takes precedence (for packagers), then git; without either the version
//! has no commit.

use std::path::Path;
use std::process::Command;

fn main() {
    set_linker_options();
    println!("cargo::rerun-if-env-changed=OTTLA_COMMIT");
    let given = std::env::var("OTTLA_COMMIT")
        .ok()
        .filter(|commit| !commit.is_empty());
    let commit = given.or_else(|| git(&["rev-parse", "--short=12", "HEAD"]));
    println!(
        "cargo::rustc-env=BUILD_COMMIT={}",
        commit.unwrap_or_default()
    );
    // At least one of them changes whenever HEAD moves to another commit. Cargo treats a missing file as changed.
    for name in ["HEAD", "logs/HEAD"] {
        if let Some(path) = git(&["rev-parse", "--git-path", name])
            && Path::new(&path).exists()
        {
            println!("cargo::rerun-if-changed={path}");
        }
    }
}

fn set_linker_options() {
    let variable = |name| std::env::var(name).unwrap_or_default();
    if variable("CARGO_CFG_TARGET_OS") != "linux" {
        return;
    }
    // Full RELRO. See .cargo/config.toml.
    println!("cargo::rustc-link-arg-bins=-Wl,-z,now");
    // Packed relocations make the file and the resident memory 2.3 MiB smaller. The C library has to
    // support them, and its version is known only if we build for this machine.
    let is_native = variable("HOST") == variable("TARGET");
    if is_native && glibc_version().is_some_and(|version| version >= (2, 36)) {
        println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
    }
}

fn glibc_version() -> Option<(u32, u32)> {
    let text = output_of("getconf", &["GNU_LIBC_VERSION"])?;
    let mut numbers = text.strip_prefix("glibc ")?.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

fn git(arguments: &[&str]) -> Option<String> {
    output_of("git", arguments)
}

fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    (output.status.success() && !text.trim().is_empty()).then(|| text.trim().to_owned())
}
