//! The program's version, and how it was built.

/// The version, with the commit if the build knew it.
pub(crate) fn version() -> &'static str {
    const COMMIT: &str = env!("BUILD_COMMIT");
    if COMMIT.is_empty() {
        env!("CARGO_PKG_VERSION")
    } else {
        concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILD_COMMIT"), ")")
    }
}

/// Returns a warning if this program was built without optimization, as `cargo run` builds it.
pub(crate) fn unoptimized_warning() -> Option<&'static str> {
    (env!("BUILD_OPT_LEVEL") == "0").then_some(
        "This build of ottla is not optimized; for production and benchmarks, build it with `cargo build --release`",
    )
}
