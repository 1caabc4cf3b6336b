//! `cargo xtask book`: builds the manual as a searchable site with mdBook.
//!
//! The pages link to files all over the repository, and mdBook reads only one directory. The pages and every file that
//! they link to are therefore copied there, with their paths unchanged. The table of contents is derived from
//! docs/README.md, so that there is no second list of pages to keep.

use std::fs;
use std::path::{Component, Path, PathBuf};

use crate::shell::{self, CommandResult};

const INDEX: &str = "docs/README.md";
/// The default preprocessors would rename each README.md to index.html, and break the links to it.
const CONFIGURATION: &str = r#"[book]
title = "Ottla"
language = "en"

[build]
build-dir = "site"
use-default-preprocessors = false

[output.html]
no-section-label = true
fold.enable = true
playground.runnable = false
"#;

pub(crate) fn run() -> CommandResult {
    let mdbook = shell::find_program("mdbook")
        .ok_or("mdbook is not installed: run `cargo install --locked mdbook`")?;
    let book = shell::build_directory().join("book");
    shell::clear_directory(&book)?;
    let mut summary = summary(&read(Path::new(INDEX))?);
    let listed = Vec::from_iter(links(&summary).map(|(_, path)| PathBuf::from(path)));
    summary.push_str("\n# Other pages\n\n");
    for file in linked_files()? {
        copy(&file, &book.join("src").join(&file))?;
        if is_page(&file) && !listed.contains(&file) {
            let page = read(&file)?;
            let title = page.lines().next().unwrap_or_default();
            let title = title.trim_start_matches("# ");
            summary.push_str(&format!("- [{title}]({})\n", file.display()));
        }
    }
    shell::write(&book.join("src/SUMMARY.md"), &summary)?;
    shell::write(&book.join("book.toml"), CONFIGURATION)?;
    shell::run(shell::command(mdbook).arg("build").arg(&book))?;
    println!("wrote {}", book.join("site/index.html").display());
    Ok(())
}

/// mdBook's table of contents. Each section of the index becomes a part, and each subsection a group of pages.
fn summary(index: &str) -> String {
    let mut summary = format!("[Ottla](README.md)\n[Contents]({INDEX})\n");
    let mut indent = "";
    for line in index.lines() {
        if let Some(part) = line.strip_prefix("## ") {
            summary.push_str(&format!("\n# {part}\n\n"));
            indent = "";
        } else if let Some(group) = line.strip_prefix("### ") {
            summary.push_str(&format!("- [{group}]()\n"));
            indent = "  ";
        } else if line.starts_with("- [") {
            for (title, target) in links(line) {
                let path = resolve(Path::new(INDEX), target);
                summary.push_str(&format!("{indent}- [{title}]({})\n", path.display()));
            }
        }
    }
    summary
}

/// The README, and all files that its links lead to, directly or through other pages.
fn linked_files() -> CommandResult<Vec<PathBuf>> {
    let mut files = vec![PathBuf::from("README.md")];
    let mut next = 0;
    while let Some(file) = files.get(next).cloned() {
        next += 1;
        if !is_page(&file) {
            continue;
        }
        for (_, target) in links(&read(&file)?) {
            let path = resolve(&file, target);
            if shell::root().join(&path).is_file() && !files.contains(&path) {
                files.push(path);
            }
        }
    }
    Ok(files)
}

/// The text and the file of each link to a local file.
fn links(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.match_indices("](").filter_map(|(at, _)| {
        let title = text[..at].rsplit_once('[')?.1;
        let target = text[at + 2..].split([')', '#']).next()?;
        (!target.is_empty() && !target.contains(':')).then_some((title, target))
    })
}

/// The path below the workspace to which a link on this page leads.
fn resolve(page: &Path, target: &str) -> PathBuf {
    let mut path = PathBuf::new();
    for component in page.with_file_name(target).components() {
        if component == Component::ParentDir {
            path.pop();
        } else if let Component::Normal(name) = component {
            path.push(name);
        }
    }
    path
}

fn is_page(file: &Path) -> bool {
    file.extension().is_some_and(|it| it == "md")
}

fn read(file: &Path) -> CommandResult<String> {
    fs::read_to_string(shell::root().join(file))
        .map_err(|error| format!("cannot read {}: {error}", file.display()))
}

fn copy(file: &Path, copy: &Path) -> CommandResult {
    fs::create_dir_all(copy.parent().expect("the copy is in the book's directory"))
        .and_then(|()| fs::copy(shell::root().join(file), copy))
        .map(drop)
        .map_err(|error| format!("cannot copy {}: {error}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lists_of_the_index_become_the_table_of_contents() {
        let index = "# Manual\nSee [a](a.md).\n## One\n### Group\n- [B](one/b.md)\n## Two\n- [C](../C.md)\n";
        assert_eq!(
            summary(index),
            "[Ottla](README.md)\n[Contents](docs/README.md)\n\n# One\n\n- [Group]()\n  - [B](docs/one/b.md)\n\
             \n# Two\n\n- [C](C.md)\n"
        );
    }

    #[test]
    fn only_links_to_local_files_count() {
        let text = "[a](a.md#x), ![b](../b.png), [c](https://example.com) and [d](#d)";
        assert_eq!(
            Vec::from_iter(links(text)),
            [("a", "a.md"), ("b", "../b.png")]
        );
    }

    #[test]
    fn the_book_has_each_linked_file_once() {
        let files = linked_files().unwrap();
        for name in [INDEX, "docs/images/console.png", "examples/README.md"] {
            let copies = files.iter().filter(|it| *it == Path::new(name));
            assert_eq!(copies.count(), 1, "{name}");
        }
    }
}
