//! Pages of the manual that are generated from the code: docs/reference/settings.md and docs/reference/metrics.md.
//!
//! `cargo xtask docs` writes them to the repository; tests check that they are up to date.

mod markdown;
mod metrics;
mod settings;

pub use metrics::metrics_page;
pub use settings::settings_page;
