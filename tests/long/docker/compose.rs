//! The compose files, with each version of Docker Compose that is installed.

use std::path::PathBuf;
use std::time::Duration;

use ottla_tests::Tool;

use crate::docker::container::Container;
use crate::docker::engine::TestEngine;
use crate::docker::image::TestImage;

/// The prefix of containers, volumes and the network, which no other project uses.
const PROJECT: &str = "ottla-proof";
/// Each broker may take half a minute to stop.
const COMMAND_MAX: Duration = Duration::from_secs(180);

/// A working version of Docker Compose.
pub(crate) struct Compose<'a> {
    engine: &'a TestEngine,
    program: PathBuf,
    is_plugin: bool,
    pub(crate) version: String,
}

impl<'a> Compose<'a> {
    /// Finds all versions: the plugin, and the program of version 1.
    pub(crate) fn find(engine: &'a TestEngine) -> Result<Vec<Compose<'a>>, String> {
        let candidates = [
            (engine.program().to_path_buf(), true),
            (PathBuf::from("docker-compose"), false),
        ];
        let found: Vec<_> = candidates
            .into_iter()
            .filter_map(|(program, is_plugin)| Compose::of(engine, program, is_plugin))
            .collect();
        if found.is_empty() {
            return Err(
                "neither `docker compose` nor docker-compose is there (Debian: apt-get install \
                 docker-compose)"
                    .to_owned(),
            );
        }
        Ok(found)
    }

    fn of(engine: &'a TestEngine, program: PathBuf, is_plugin: bool) -> Option<Compose<'a>> {
        let mut compose = Compose {
            engine,
            program,
            is_plugin,
            version: String::new(),
        };
        let is_missing = !is_plugin && !is_on_path("docker-compose");
        let output = if is_missing {
            return None;
        } else {
            compose.tool(&["version", "--short"]).run()
        };
        compose.version = output.stdout.trim().to_owned();
        (output.code == Some(0)).then_some(compose)
    }

    /// Starts the containers of a file. They are removed at the end, with their volumes.
    pub(crate) fn up(&'a self, image: &TestImage<'_>, file: PathBuf) -> Project<'a> {
        let project = Project {
            compose: self,
            file,
            image: image.name().to_owned(),
        };
        project.command(&["up", "--detach"]).succeed();
        project
    }

    fn tool(&self, arguments: &[&str]) -> Tool {
        let tool = self.engine.client(&self.program);
        let tool = if self.is_plugin {
            tool.arg("compose")
        } else {
            tool
        };
        tool.args(arguments).within(COMMAND_MAX)
    }
}

/// The running containers of a compose file.
pub(crate) struct Project<'a> {
    compose: &'a Compose<'a>,
    file: PathBuf,
    image: String,
}

impl<'a> Project<'a> {
    pub(crate) fn container(&self, service: &str) -> Container<'a> {
        let listed = self.command(&["ps", "--quiet", service]).succeed();
        Container::new(self.compose.engine, listed.stdout.trim())
    }

    fn command(&self, arguments: &[&str]) -> Tool {
        self.compose
            .tool(&["--project-name", PROJECT, "--file"])
            .arg(&self.file)
            .args(arguments)
            .env("OTTLA_IMAGE", &self.image)
    }
}

impl Drop for Project<'_> {
    fn drop(&mut self) {
        self.command(&["down", "--volumes"]).run();
    }
}

fn is_on_path(name: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|directory| directory.join(name).is_file())
}
