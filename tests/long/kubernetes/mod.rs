//! The Helm chart on a real Kubernetes node. `cargo xtask prove kubernetes` starts this program on the node of `run.sh`.
//!
//! - `release`: `helm` and `kubectl` for one release;
//! - `load`: a producer that records its acknowledgements;
//! - `operations`: upgrades, evictions and the manual's procedures, with TLS and users, under that load;
//! - `rendered`: a release without Helm's history, as `helm template` and `kubectl apply` manage it.

mod load;
mod operations;
mod release;
mod rendered;

use std::path::PathBuf;

use clap::Args;

#[derive(Args)]
pub(crate) struct KubernetesOptions {
    /// The directory with the chart of the last release
    #[arg(long)]
    released_chart: PathBuf,
}

pub(crate) fn run(options: &KubernetesOptions) {
    operations::run(&options.released_chart);
    rendered::run();
}
