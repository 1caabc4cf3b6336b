//! The directories of the workspace, the build, and the cache that compat-setup fills.

use std::path::{Path, PathBuf};

/// The workspace's root directory, known at compile time.
pub fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("tests lies directly below the workspace root")
}

/// A key store of ottla-security's tests, by its file's name. Its certificate is for localhost and 127.0.0.1.
pub fn key_store(file: &str) -> String {
    let directory = workspace().join("crates/security/tests/key_stores");
    directory.join(file).display().to_string()
}

/// The directory of the build profile of the running program, such as `target/debug`.
pub fn profile() -> PathBuf {
    let program = std::env::current_exe().expect("the operating system knows what it is running");
    // Cargo puts a test program into build/PACKAGE/HASH/out below that directory, and any other program directly into it.
    let is_test = program.parent().is_some_and(|it| it.ends_with("out"));
    let directory = program.ancestors().nth(if is_test { 5 } else { 1 });
    directory.expect("cargo has built it").to_path_buf()
}

/// The cache that `cargo xtask compat-setup` fills: `OTTLA_COMPAT_DIR`, or `compat` in the build
/// directory.
pub fn compat() -> PathBuf {
    match std::env::var_os("OTTLA_COMPAT_DIR") {
        Some(directory) => PathBuf::from(directory),
        None => build().join("compat"),
    }
}

/// The build directory: cargo puts a CACHEDIR.TAG at its top.
fn build() -> PathBuf {
    profile()
        .ancestors()
        .find(|directory| directory.join("CACHEDIR.TAG").is_file())
        .map_or_else(|| workspace().join("target"), Path::to_path_buf)
}
