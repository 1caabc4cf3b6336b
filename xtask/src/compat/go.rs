//! Compiles the Go test program, with its modules and Go's caches in the compat directory.

use std::path::{Path, PathBuf};

use super::manifest::ManifestEntry;
use crate::shell::{self, CommandResult};

/// The directory of the sources, relative to the workspace root.
const SOURCES: &str = "tests/compat/go";
const HINT: &str = "Go 1.27 or newer is needed (or 1.21, which downloads it with GOTOOLCHAIN=auto): \
                    https://go.dev/dl; macOS: brew install go";

/// Compiles the program, unless it was compiled from the same sources.
pub(crate) fn install(compat_directory: &Path) -> CommandResult<ManifestEntry> {
    let checksum = checksum(&sources()?)?;
    let directory = compat_directory.join("go");
    let name = format!("compat-go{}", std::env::consts::EXE_SUFFIX);
    let program = directory.join(&name);
    let entry = ManifestEntry::Go {
        program: Path::new("go").join(name),
        sources_crc32c: checksum,
    };
    let stamp = directory.join("complete");
    if std::fs::read_to_string(&stamp).is_ok_and(|stamped| stamped == checksum.to_string())
        && program.is_file()
    {
        println!("go: already compiled");
        return Ok(entry);
    }
    let go = shell::find_program("go").ok_or_else(|| format!("go is missing. {HINT}"))?;
    println!("go: compiling {SOURCES} …");
    shell::output_of(
        shell::command(go)
            .current_dir(shell::root().join(SOURCES))
            .env("GOPATH", directory.join("modules"))
            .env("GOCACHE", directory.join("cache"))
            .env("GOFLAGS", "-modcacherw -buildvcs=false") // one `rm` has to remove the directory
            .args(["build", "-trimpath", "-o"])
            .arg(&program)
            .arg("."),
    )
    .map_err(|error| format!("the Go test program could not be compiled. {HINT}\n{error}"))?;
    std::fs::write(&stamp, checksum.to_string())
        .map_err(|error| format!("cannot write {}: {error}", stamp.display()))?;
    Ok(entry)
}

/// The sources, go.mod and go.sum, sorted by name.
fn sources() -> CommandResult<Vec<PathBuf>> {
    let directory = shell::root().join(SOURCES);
    let entries = std::fs::read_dir(&directory)
        .map_err(|error| format!("cannot read {}: {error}", directory.display()))?;
    let mut paths: Vec<PathBuf> = entries
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| is_source(path))
        .collect();
    paths.sort();
    Ok(paths)
}

fn is_source(path: &Path) -> bool {
    path.extension()
        .is_some_and(|kind| kind == "go" || kind == "mod" || kind == "sum")
}

/// The suites compute the same checksum to detect that the compiled program is out of date.
fn checksum(sources: &[PathBuf]) -> CommandResult<u32> {
    let mut checksum = 0;
    for source in sources {
        let text = std::fs::read(source)
            .map_err(|error| format!("cannot read {}: {error}", source.display()))?;
        checksum = crc32c::crc32c_append(checksum, &text);
    }
    Ok(checksum)
}
