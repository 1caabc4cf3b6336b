//! A container that is started, observed, and removed with its volumes.

use std::path::Path;
use std::time::Duration;

use ottla_tests::{Tool, wait};

use crate::docker::engine::TestEngine;
use crate::docker::image::TestImage;

/// Docker runs the first health check ten seconds after the start.
const HEALTHY_WITHIN: Duration = Duration::from_secs(90);
/// Each check is a process of its own.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The user id in the image.
const USER: &str = "10001";

pub(crate) struct Container<'a> {
    engine: &'a TestEngine,
    id: String,
}

impl<'a> Container<'a> {
    pub(crate) fn new(engine: &'a TestEngine, id: &str) -> Container<'a> {
        let id = id.to_owned();
        Container { engine, id }
    }

    /// Waits until Docker reports the container as healthy and the broker serves clients.
    pub(crate) fn wait_until_ready(&self) {
        self.wait_until_healthy();
        let health_command = [
            "exec",
            &self.id,
            "ottla",
            "health",
            "--http",
            "127.0.0.1:9680",
        ];
        let ready = wait::poll_at(POLL_INTERVAL, HEALTHY_WITHIN, || {
            (self.engine.docker(&health_command).run().code == Some(0)).then_some(())
        });
        assert!(ready.is_some(), "not ready: {}", self.log());
    }

    /// Waits until Docker reports the container as healthy.
    pub(crate) fn wait_until_healthy(&self) {
        let healthy = wait::poll_at(POLL_INTERVAL, HEALTHY_WITHIN, || {
            let health = self.inspect("{{.State.Status}} {{.State.Health.Status}}");
            (health == "running healthy").then_some(())
        });
        assert!(
            healthy.is_some(),
            "not healthy within {HEALTHY_WITHIN:?}: {}\n{}",
            self.inspect("{{json .State}}"),
            self.log()
        );
    }

    pub(crate) fn wait_for_log(&self, message: &str) {
        let logged = || self.log().contains(message).then_some(());
        let logged = wait::poll_at(POLL_INTERVAL, HEALTHY_WITHIN, logged);
        assert!(logged.is_some(), "no {message:?}: {}", self.log());
    }

    /// Fails unless the broker runs as the image's user; skipped if its process is not visible
    /// here.
    pub(crate) fn expect_image_user(&self) {
        let process = Path::new("/proc").join(self.inspect("{{.State.Pid}}"));
        let Ok(status) = std::fs::read_to_string(process.join("status")) else {
            return; // the engine is on another machine, or in a virtual one
        };
        let line = status.lines().find(|line| line.starts_with("Uid:"));
        let ids: Vec<&str> = line.unwrap_or_default().split_whitespace().collect();
        assert_eq!(ids, ["Uid:", USER, USER, USER, USER]);
    }

    /// The output of `docker inspect` with this template.
    pub(crate) fn inspect(&self, template: &str) -> String {
        self.engine.inspect("container", &self.id, template)
    }

    /// Runs a `docker` command for the container.
    pub(crate) fn docker_command(&self, command: &str) {
        self.engine.docker(&[command, &self.id]).succeed();
    }

    /// Runs `ottla` in the container. Returns the lines of its output.
    pub(crate) fn ottla(&self, arguments: &[&str]) -> Vec<String> {
        let exec = self.engine.docker(&["exec", &self.id, "ottla"]);
        let printed = exec.args(arguments).succeed();
        printed.lines().into_iter().map(str::to_owned).collect()
    }

    /// A command in the container, with its standard input connected.
    pub(crate) fn exec(&self, command: &[&str]) -> Tool {
        self.engine
            .docker(&["exec", "--interactive", &self.id])
            .args(command)
    }

    pub(crate) fn log(&self) -> String {
        let log = self.engine.docker(&["logs", "--tail", "200", &self.id]);
        let log = log.run();
        log.stdout + &log.stderr
    }
}

/// A container that is removed at the end.
pub(crate) struct TemporaryContainer<'a>(pub(crate) Container<'a>);

impl<'a> TemporaryContainer<'a> {
    /// Runs `docker run` with these options, and no arguments after the image.
    pub(crate) fn run(image: &TestImage<'a>, options: &[&str]) -> TemporaryContainer<'a> {
        let run = image.engine.docker(&["run", "--detach"]).args(options);
        let id = run.arg(image.name()).succeed().stdout;
        TemporaryContainer(Container::new(image.engine, id.trim()))
    }
}

impl Drop for TemporaryContainer<'_> {
    fn drop(&mut self) {
        let Container { engine, id } = &self.0;
        engine.docker(&["rm", "--force", "--volumes", id]).run();
    }
}
