//! Creates a virtual environment with the packages of the Python test program, each pinned by its
//! hash. The program itself runs from the source tree.

use std::path::{Path, PathBuf};

use super::manifest::ManifestEntry;
use crate::shell::{self, CommandResult};

/// The list of packages, relative to the workspace root.
const REQUIREMENTS: &str = "tests/compat/python/requirements.txt";
const HINT: &str = "Python 3.14 or newer is needed, with venv: https://www.python.org/downloads";

/// Creates the environment, unless it exists with these packages.
pub(crate) fn install(compat_directory: &Path) -> CommandResult<ManifestEntry> {
    let requirements = std::fs::read(shell::root().join(REQUIREMENTS))
        .map_err(|error| format!("cannot read {REQUIREMENTS}: {error}"))?;
    let checksum = crc32c::crc32c(&requirements);
    let environment = compat_directory.join("python");
    let program = Path::new("python").join(program_below_environment());
    let entry = ManifestEntry::Python {
        program: program.clone(),
        requirements_crc32c: checksum,
    };
    let stamp = environment.join("complete");
    let program = compat_directory.join(program);
    if std::fs::read_to_string(&stamp).is_ok_and(|stamped| stamped == checksum.to_string())
        && imports_the_client(&program)
    {
        println!("python: already there");
        return Ok(entry);
    }
    let python =
        shell::find_program("python3").ok_or_else(|| format!("python3 is missing. {HINT}"))?;
    println!("python: installing {REQUIREMENTS} with pip …");
    shell::output_of(
        shell::command(python)
            .args(["-m", "venv", "--clear"])
            .arg(&environment),
    )
    .map_err(|error| format!("python3 could not create a virtual environment. {HINT}\n{error}"))?;
    shell::output_of(
        shell::command(&program)
            .args(["-m", "pip", "install", "--quiet"])
            .args(["--require-hashes", "--only-binary", ":all:"])
            .args(["-r", REQUIREMENTS]),
    )
    .map_err(|error| format!("Python's packages could not be installed. {HINT}\n{error}"))?;
    std::fs::write(&stamp, checksum.to_string())
        .map_err(|error| format!("cannot write {}: {error}", stamp.display()))?;
    Ok(entry)
}

fn program_below_environment() -> PathBuf {
    if cfg!(windows) {
        Path::new("Scripts").join("python.exe")
    } else {
        Path::new("bin").join("python")
    }
}

/// Fails if the system's Python that the environment was created from has been replaced since.
fn imports_the_client(program: &Path) -> bool {
    shell::output_of(shell::command(program).args(["-c", "import confluent_kafka"])).is_ok()
}
