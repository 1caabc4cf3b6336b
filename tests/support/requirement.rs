//! What a case needs besides the workspace, and whether this machine has it.

use crate::compat::{self, Toolchain};

/// Something outside the workspace that a suite requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// Java and Kafka's jars.
    KafkaTools,
    /// The same, and the Java suites compiled from the current sources.
    JavaSuites,
    /// Python with the packages of the Python test program.
    PythonProgram,
    /// The Go test program, compiled from the current sources.
    GoProgram,
    /// Node.js with the packages of the JavaScript test program.
    NodeProgram,
    /// The permission to switch users and to mount file systems.
    Root,
    /// A program on PATH.
    Program(&'static str),
    /// Something that is decided when the suite is compiled; its absence does not fail, even with
    /// `CI=true`.
    Compiled {
        present: bool,
        /// How to get it.
        hint: &'static str,
    },
}

impl Requirement {
    /// The reason why the requirement is not met; `None` if it is.
    pub fn missing_reason(self) -> Option<String> {
        match self {
            Requirement::KafkaTools => Toolchain::find().err(),
            Requirement::JavaSuites => Toolchain::find_with_suites().err(),
            Requirement::PythonProgram => compat::python_program().err(),
            Requirement::GoProgram => compat::go_program().err(),
            Requirement::NodeProgram => compat::node_program().err(),
            Requirement::Root => (!rustix::process::geteuid().is_root())
                .then(|| "only root can switch users or mount".to_owned()),
            Requirement::Program(name) => (!is_on_search_path(name))
                .then(|| format!("{name} is not installed; see CONTRIBUTING.md")),
            Requirement::Compiled { present, hint } => (!present).then(|| hint.to_owned()),
        }
    }

    /// Whether a case fails without it, instead of being ignored.
    pub(crate) fn is_strict(self) -> bool {
        !matches!(self, Requirement::Compiled { .. })
            && std::env::var("CI").is_ok_and(|ci| ci == "true")
    }
}

fn is_on_search_path(name: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|directory| directory.join(name).is_file())
}
