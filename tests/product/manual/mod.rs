//! The commands of the manual: all blocks marked `sh` of a page run from top to bottom as one bash
//! script with `set -e`, in an empty directory, with the `ottla` program on the PATH.
//!
//! The lines between a line `<!-- test` and a line `-->` are part of the script too. They start
//! brokers and wait for them, and a reader does not see them. A block that opens with a language and
//! `file=NAME` is saved as that file. `links` checks the links of all pages.
//!
//! The pages are README.md, ARCHITECTURE.md, CONTRIBUTING.md and all pages below docs/. They can
//! run the programs in `PROGRAMS`. Commands that need anything else, such as Kafka's tools or
//! Docker, are in blocks marked `console`, which are not run. `OTTLA_KEEP=1` keeps the directories.

mod links;
mod page;
mod script;

use std::io;
use std::path::Path;

use libtest_mimic::Completion;
use ottla_tests::{Requirement, Suite, folders};
use page::ManualPage;

/// The programs that a page can run, with what each of them needs.
const PROGRAMS: [(&str, Requirement); 4] = [
    ("curl", Requirement::Program("curl")),
    ("python3", Requirement::PythonProgram),
    ("java", Requirement::Program("java")),
    ("java", Requirement::KafkaTools),
];

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    page::add(&mut suite);
    links::add(&mut suite);
    let pages = pages().expect("the manual can be read");
    for page in pages.into_iter().filter(ManualPage::has_commands) {
        let programs = PROGRAMS.into_iter().filter(|(name, _)| page.runs(name));
        let needs = Vec::from_iter(programs.map(|(_, requirement)| requirement));
        suite.with_outcome(&needs, &page.name.clone(), move || {
            script::run(&page)?;
            Ok(Completion::Completed)
        });
    }
    suite
}

fn pages() -> io::Result<Vec<ManualPage>> {
    let read = |name: String| -> io::Result<ManualPage> {
        let text = std::fs::read_to_string(folders::workspace().join(&name))?;
        Ok(ManualPage { name, text })
    };
    let mut pages = Vec::new();
    for name in ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md"] {
        pages.push(read(name.to_owned())?);
    }
    let mut directories = vec!["docs".to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(folders::workspace().join(&directory))? {
            let entry = entry?;
            let name = format!("{directory}/{}", entry.file_name().to_string_lossy());
            if entry.file_type()?.is_dir() {
                directories.push(name);
            } else if Path::new(&name).extension().is_some_and(|it| it == "md") {
                pages.push(read(name)?);
            }
        }
    }
    Ok(pages)
}
