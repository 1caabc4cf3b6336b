//! Tests of the whole configuration: from the sources to values, messages and errors.

mod files;
mod groups;
mod listeners;
mod peers;
mod precedence;
mod refusals;
mod sasl_sources;
mod security;
mod values;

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
