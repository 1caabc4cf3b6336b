//! The libraries that are compiled into the program, with their licences and the texts that come with them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::shell::{self, CommandResult};

const INTRODUCTION: &str = "\
Ottla contains the following libraries. Their source code is available at https://crates.io.
The static program also contains the Rust standard library (MIT OR Apache-2.0) and the GNU C Library (LGPL-2.1-or-later).
";
/// The names of files with a licence or a notice begin with these, in any letter case.
const TEXT_NAMES: [&str; 4] = ["LICEN", "COPYING", "NOTICE", "UNLICENSE"];

pub(super) fn of_dependencies() -> CommandResult<String> {
    let tree = [
        "tree",
        "--locked",
        "--package=ottla-cli",
        "--edges=normal,no-proc-macro",
        "--prefix=none",
        "--format={p}",
    ];
    let tree = shell::output_of(shell::cargo().args(tree))?;
    let used = BTreeSet::from_iter(tree.lines().map(|it| it.split(" (").next().unwrap_or(it)));
    let metadata =
        shell::output_of(shell::cargo().args(["metadata", "--locked", "--format-version=1"]))?;
    let metadata: Value =
        serde_json::from_str(&metadata).map_err(|error| format!("cargo metadata: {error}"))?;
    let (mut list, mut users_of_texts) = (
        format!("{INTRODUCTION}\n"),
        BTreeMap::<String, Vec<String>>::new(),
    );
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let name = format!("{} v{}", field("name"), field("version"));
        // The crates of the workspace have no source.
        if !used.contains(name.as_str()) || package["source"].is_null() {
            continue;
        }
        let licence = package["license"]
            .as_str()
            .ok_or_else(|| format!("{name} names no licence"))?;
        let _ = writeln!(list, "{name:45} {licence}");
        for text in texts_in(
            Path::new(field("manifest_path"))
                .parent()
                .unwrap_or(shell::root()),
        ) {
            users_of_texts.entry(text).or_default().push(name.clone());
        }
    }
    for (text, users) in users_of_texts {
        let _ = write!(list, "\n{:=<100}\n{}\n\n{text}\n", "", users.join(", "));
    }
    Ok(list)
}

fn texts_in(directory: &Path) -> BTreeSet<String> {
    let files = fs::read_dir(directory).into_iter().flatten().flatten();
    let named = files.filter(|file| {
        TEXT_NAMES.iter().any(|it| {
            file.file_name()
                .to_string_lossy()
                .to_uppercase()
                .starts_with(it)
        })
    });
    named
        .filter_map(|it| {
            Some(
                String::from_utf8_lossy(&fs::read(it.path()).ok()?)
                    .trim()
                    .replace("\r\n", "\n"),
            )
        })
        .collect()
}
