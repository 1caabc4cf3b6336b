//! The images, built from assembled files, and their configuration.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use ottla_tests::{Tool, folders};

use crate::docker::engine::TestEngine;

const BUILT_WITHIN: Duration = Duration::from_secs(300);

/// An image that is removed at the end.
pub(crate) struct TestImage<'a> {
    pub(crate) engine: &'a TestEngine,
    name: String,
}

impl<'a> TestImage<'a> {
    /// Builds the image from the directory and checks its configuration.
    pub(crate) fn build(engine: &'a TestEngine, context: &Path, stage: &str) -> TestImage<'a> {
        // A tag that no user has, so that no image of a user is removed.
        let name = format!("ottla:proof-{stage}");
        engine
            .docker(&["build", "--build-arg", "FILES=assembled"])
            .args(["--target", stage, "--tag", &name, "--file"])
            .arg(folders::workspace().join("docker").join("Dockerfile"))
            .arg(context)
            .env("DOCKER_BUILDKIT", "1")
            .within(BUILT_WITHIN)
            .succeed();
        let image = TestImage { engine, name };
        let says = |template: &str| engine.inspect("image", &image.name, template);
        assert_eq!(says("{{.Config.User}}"), "10001:10001");
        assert_eq!(says("{{json .Config.Volumes}}"), r#"{"/data":{}}"#);
        assert_eq!(says("{{.Config.StopSignal}}"), "SIGTERM");
        assert!(says("{{json .Config.Healthcheck.Test}}").contains(r#""/bin/ottla","health""#));
        println!("image {stage}: {} bytes, user 10001", says("{{.Size}}"));
        image
    }

    /// Writes a compressed file from which `docker load` makes the image `ottla:TAG`.
    pub(crate) fn save(&self, tag: &str, directory: &Path) {
        let (name, file) = (
            format!("ottla:{tag}"),
            directory.join(format!("ottla-{tag}-image.tar")),
        );
        self.engine.docker(&["tag", &self.name, &name]).succeed();
        self.engine
            .docker(&["save", &name, "--output"])
            .arg(&file)
            .within(BUILT_WITHIN)
            .succeed();
        // Docker lets only the owner read it.
        fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).expect("the file exists");
        Tool::program("gzip")
            .arg(&file)
            .within(BUILT_WITHIN)
            .succeed();
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }
}

impl Drop for TestImage<'_> {
    fn drop(&mut self) {
        self.engine
            .docker(&["image", "rm", "--force", &self.name])
            .run();
    }
}
