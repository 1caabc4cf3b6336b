//! Tests of the whole configuration: from the sources to values, messages and errors.

mod files;
mod groups;
mod images;
mod listeners;
mod peers;
mod precedence;
mod quorum;
mod refusals;
mod sasl_sources;
mod security;
mod values;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;

use super::*;

/// Sources with a file `server.properties` with this content.
fn file(text: &str) -> Sources {
    Sources {
        file: Some(PropertiesFile {
            name: "server.properties".to_owned(),
            bytes: text.as_bytes().to_vec(),
        }),
        host_name: "myhost".to_owned(),
        ..Sources::default()
    }
}

/// Sources with these `--set` flags.
fn set(texts: &[&str]) -> Sources {
    let mut sources = file("");
    sources.flags.set = texts.iter().map(|text| (*text).to_owned()).collect();
    sources
}

fn built(sources: Sources) -> BuiltConfig {
    Config::build(sources).unwrap_or_else(|error| panic!("{error}"))
}

/// The lines of the error for an invalid configuration.
fn rejected(sources: Sources) -> Vec<String> {
    let error = Config::build(sources).expect_err("it is invalid");
    assert_eq!(error.problems().len(), error.to_string().lines().count());
    error.to_string().lines().map(str::to_owned).collect()
}

thread_local! {
    /// The paths and contents of the files that [`container`] provides.
    static FILES: RefCell<BTreeMap<PathBuf, String>> = RefCell::default();
}

/// Sources in the container image, with these variables (`NAME=value`, separated by white space) and files.
fn container(variables: &str, files: &[(&str, &str)]) -> Sources {
    FILES.set(
        files
            .iter()
            .map(|(path, text)| (path.into(), (*text).to_owned()))
            .collect(),
    );
    let variables = variables.split_whitespace().chain(["OTTLA_IMAGE=true"]);
    let variables = variables.map(|it| it.split_once('=').expect("a name and a value"));
    let mut sources = file("");
    sources.environment = variables
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    sources.files.read = |path| {
        let text = FILES.with_borrow(|files| files.get(path).cloned());
        Ok(text.ok_or(ErrorKind::NotFound)?.into_bytes())
    };
    sources.files.resolve = |path| {
        let exists = FILES.with_borrow(|files| files.contains_key(path));
        exists
            .then(|| path.to_owned())
            .ok_or(ErrorKind::NotFound.into())
    };
    sources
}

#[track_caller]
fn assert_one_contains(lines: &[String], text: &str) {
    assert!(
        lines.iter().any(|it| it.contains(text)),
        "no {text:?} in {lines:#?}"
    );
}
