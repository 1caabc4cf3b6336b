//! Installs the packages of the JavaScript test program as its lock file pins them, without running
//! their scripts. The program itself runs from the source tree.

use std::path::Path;

use super::manifest::ManifestEntry;
use crate::shell::{self, CommandResult};

/// The directory of the program, relative to the workspace root.
const SOURCES: &str = "tests/compat/node";
/// Sorted by name: the suites compute the same checksum to detect that the packages are out of date.
const PACKAGE_LISTS: [&str; 2] = ["package-lock.json", "package.json"];
const HINT: &str = "Node.js 26 or newer is needed: https://nodejs.org/en/download";

/// Installs the packages, unless they were installed from the same lists.
pub(crate) fn install(compat_directory: &Path) -> CommandResult<ManifestEntry> {
    shell::find_program("node").ok_or_else(|| format!("node is missing. {HINT}"))?;
    let directory = compat_directory.join("node");
    let checksum = copy_package_lists(&directory)?;
    let modules = Path::new("node").join("node_modules");
    // Among the packages, so that it goes when npm removes them.
    let stamp = compat_directory.join(&modules).join(".complete");
    let entry = ManifestEntry::Node {
        modules,
        packages_crc32c: checksum,
    };
    if std::fs::read_to_string(&stamp).is_ok_and(|stamped| stamped == checksum.to_string()) {
        println!("node: already there");
        return Ok(entry);
    }
    let npm = shell::find_program("npm").ok_or_else(|| format!("npm is missing. {HINT}"))?;
    println!("node: installing the packages of {SOURCES} with npm …");
    let arguments = ["ci", "--ignore-scripts", "--no-audit", "--no-fund"];
    shell::output_of(shell::command(npm).current_dir(&directory).args(arguments))
        .map_err(|error| format!("Node's packages could not be installed. {HINT}\n{error}"))?;
    std::fs::write(&stamp, checksum.to_string())
        .map_err(|error| format!("cannot write {}: {error}", stamp.display()))?;
    Ok(entry)
}

/// npm installs next to these files. Returns their checksum.
fn copy_package_lists(directory: &Path) -> CommandResult<u32> {
    let write_error =
        |error: std::io::Error| format!("cannot write {}: {error}", directory.display());
    std::fs::create_dir_all(directory).map_err(write_error)?;
    let mut checksum = 0;
    for name in PACKAGE_LISTS {
        let text = std::fs::read(shell::root().join(SOURCES).join(name))
            .map_err(|error| format!("cannot read {SOURCES}/{name}: {error}"))?;
        checksum = crc32c::crc32c_append(checksum, &text);
        std::fs::write(directory.join(name), text).map_err(write_error)?;
    }
    Ok(checksum)
}
