//! The Docker engine: a running one, or a temporary one that root can start for the test.
//!
//! The temporary engine runs in namespaces of its own, and so does its client: it does not
//! interfere with another engine, uses no port of this machine, does not change its packet filter,
//! and leaves nothing behind.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::shell::{self, CommandResult};

/// Since this version the client needs the plugin buildx to build; before it, BuildKit is part of
/// the client.
const MAJOR_VERSION_OF_BUILDX: u32 = 23;
/// The first version whose BuildKit supports everything in Ottla's Dockerfile.
const MAJOR_VERSION_MIN: u32 = 20;

/// A Docker engine with its client.
pub(super) struct DockerEngine {
    docker: PathBuf,
    /// The directory with all files of a temporary engine; removed at the end.
    temporary: Option<PathBuf>,
}

impl DockerEngine {
    pub(super) fn running() -> CommandResult<DockerEngine> {
        let docker = client()?;
        shell::output_of(shell::command(&docker).arg("info"))
            .map_err(|_| "no Docker engine runs here")?;
        Ok(DockerEngine {
            docker,
            temporary: None,
        })
    }

    /// The running engine, else a temporary one that was seen to start; or the reason why there is
    /// none.
    pub(super) fn find(prover: &Path) -> CommandResult<DockerEngine> {
        let engine = match DockerEngine::running() {
            Ok(engine) => engine,
            Err(_) => DockerEngine::temporary()?,
        };
        match shell::output_of(engine.test_command(prover).arg("probe")) {
            Ok(_) => Ok(engine),
            Err(failure) => Err(reason(&failure).to_owned()),
        }
    }

    fn temporary() -> CommandResult<DockerEngine> {
        let docker = client()?;
        if shell::output_of(shell::command("id").arg("-u"))?.trim() != "0" {
            return Err("no Docker engine runs here, and only root can start one".into());
        }
        for program in ["dockerd", "unshare", "ip"] {
            if shell::find_program(program).is_none() {
                return Err(format!(
                    "no Docker engine runs here, and {program} is missing to start one \
                     (Debian: apt-get install docker.io iproute2 util-linux)"
                ));
            }
        }
        let directory = std::env::temp_dir().join(format!("ottla-docker-{}", std::process::id()));
        std::fs::create_dir(&directory)
            .map_err(|error| format!("cannot create {}: {error}", directory.display()))?;
        let temporary = Some(directory);
        Ok(DockerEngine { docker, temporary })
    }

    /// The command `long-tests docker`, without its subcommand.
    pub(super) fn test_command(&self, program: &Path) -> Command {
        let mut command = match &self.temporary {
            None => shell::command(program),
            Some(_) => {
                let mut command = shell::command("unshare");
                command.args(["--net", "--mount", "--"]).arg(program);
                command
            }
        };
        command.arg("docker");
        if let Some(directory) = &self.temporary {
            command.arg("--own-engine").arg(directory);
        }
        command.arg("--docker").arg(&self.docker);
        command
    }

    /// Builds one stage of the Dockerfile from the directory.
    pub(super) fn build(&self, context: &Path, stage: &str, tag: &str) -> Command {
        let mut command = shell::command(&self.docker);
        command
            .args(["build", "--build-arg", "FILES=assembled"])
            .args(["--target", stage, "--tag", tag])
            .args(["--file", "docker/Dockerfile"])
            .arg(context)
            .env("DOCKER_BUILDKIT", "1");
        command
    }
}

impl Drop for DockerEngine {
    fn drop(&mut self) {
        if let Some(directory) = &self.temporary
            && let Err(error) = std::fs::remove_dir_all(directory)
        {
            eprintln!("cannot remove {}: {error}", directory.display());
        }
    }
}

/// The first client on PATH that can use BuildKit.
fn client() -> CommandResult<PathBuf> {
    let clients = shell::find_programs("docker");
    let found = clients.into_iter().find(|docker| has_buildkit(docker));
    found.ok_or_else(|| {
        "there is no docker with BuildKit on PATH (Debian: apt-get install docker.io)".into()
    })
}

fn has_buildkit(docker: &Path) -> bool {
    let output = |arguments: &[&str]| shell::output_of(shell::command(docker).args(arguments));
    if output(&["buildx", "version"]).is_ok() {
        return true;
    }
    output(&["--version"])
        .ok()
        .and_then(|output| major_version(&output))
        .is_some_and(|version| (MAJOR_VERSION_MIN..MAJOR_VERSION_OF_BUILDX).contains(&version))
}

/// The major version in `Docker version 20.10.24+dfsg1, build 297e128`: 20.
fn major_version(output: &str) -> Option<u32> {
    let version = output.split_whitespace().nth(2)?;
    version.split('.').next()?.parse().ok()
}

/// The last line, which has the program's own error message.
fn reason(failure: &str) -> &str {
    let line = failure.trim().lines().next_back().unwrap_or_default();
    line.strip_prefix("error: ").unwrap_or(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_major_version_is_read_from_the_output_of_docker() {
        let output = "Docker version 20.10.24+dfsg1, build 297e128\n";
        assert_eq!(major_version(output), Some(20));
        assert_eq!(major_version("podman version 5.0.1"), Some(5));
        assert_eq!(major_version("nonsense"), None);
    }
}
