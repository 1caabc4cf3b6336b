//! Sets the linker's options. Compiles the optimization level into the program, and the commit's hash if it can be found out.
//!
//! `OTTLA_COMMIT` in the build's environment takes precedence (for packagers), then git; without either the version
//! has no commit.

use std::path::Path;
use std::process::Command;

/// `cargo xtask link-order` writes this linker script.
const LINK_ORDER: &str = "link-order.ld";

fn main() {
    set_linker_options();
    let level = std::env::var("OPT_LEVEL").unwrap_or_default();
    println!("cargo::rustc-env=BUILD_OPT_LEVEL={level}");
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
    // The kernel maps 64 KiB around each page of code that runs. An idle broker needs much less memory if its code is in one place.
    println!("cargo::rerun-if-changed={LINK_ORDER}");
    let script = Path::new(&variable("CARGO_MANIFEST_DIR")).join(LINK_ORDER);
    let option = format!("-Wl,-T,{}", script.display());
    if variable("PROFILE") == "release" && is_native && can_link_with(&option) {
        println!("cargo::rustc-link-arg-bins={option}");
    }
}

/// Links an empty program, because only some linkers support the script.
fn can_link_with(option: &str) -> bool {
    let variable = |name| std::env::var(name).unwrap_or_default();
    let source = Path::new(&variable("OUT_DIR")).join("probe.rs");
    let mut compiler = Command::new(variable("RUSTC"));
    compiler
        .args(variable("CARGO_ENCODED_RUSTFLAGS").split_terminator('\x1f'))
        .args(std::env::var("RUSTC_LINKER").map(|it| format!("-Clinker={it}")))
        .arg(format!("-Clink-arg={option}"))
        .args(["--out-dir", &variable("OUT_DIR")])
        .arg(&source);
    std::fs::write(&source, "fn main() {}").is_ok()
        && compiler.output().is_ok_and(|it| it.status.success())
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
