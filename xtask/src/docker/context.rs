//! The build context for `FILES=assembled` in docker/Dockerfile: everything that is in the images.

use std::path::{Path, PathBuf};

use crate::shell::{self, CommandResult};

/// Writes the directory again.
pub(super) fn prepare(program: &Path) -> CommandResult<PathBuf> {
    let context = shell::build_directory().join("docker-context");
    if context.exists() {
        std::fs::remove_dir_all(&context)
            .map_err(|error| format!("cannot remove {}: {error}", context.display()))?;
    }
    let script = shell::root().join("docker").join("assemble.sh");
    shell::run(shell::command(script).arg(program).arg(&context))?;
    Ok(context)
}

#[cfg(test)]
mod tests {
    use crate::shell;

    #[test]
    fn the_image_is_built_with_the_rust_version_of_the_workspace() {
        let read = |file: &str| std::fs::read_to_string(shell::root().join(file)).unwrap();
        let manifest = read("Cargo.toml");
        let rust_version = manifest
            .lines()
            .find_map(|line| line.strip_prefix("rust-version = "))
            .expect("the workspace asks for one");
        let from = format!("FROM rust:{}-slim", rust_version.trim_matches('"'));
        assert!(read("docker/Dockerfile").contains(&from), "no {from}");
    }
}
