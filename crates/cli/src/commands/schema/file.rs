//! A schema in a file, and the requests that check and register it.

use std::io::{self, Read};
use std::path::Path;

use ottla_config::text::decode;
use ottla_http_client::Method;
use ottla_platform::files::read_limited;
use ottla_schema::SchemaType;
use serde::Deserialize;
use serde_json::{Value, json};

use super::registry::{RegistryConnection, segment};
use crate::failure::CommandError;

const FILE_BYTES_MAX: u64 = 16 << 20;

#[derive(Clone, Debug, PartialEq)]
pub(in crate::commands) struct LocalSchema {
    pub(in crate::commands) schema_type: SchemaType,
    pub(in crate::commands) text: String,
    pub(in crate::commands) references: Vec<SchemaReference>,
}

#[derive(Clone, Debug, Deserialize, PartialEq)]
#[serde(deny_unknown_fields)]
pub(in crate::commands) struct SchemaReference {
    /// How the schema refers to it: the full name of an Avro type, the URL of a `$ref`, or the path of an import.
    pub(in crate::commands) name: String,
    pub(in crate::commands) subject: String,
    /// `None` is the latest version.
    pub(in crate::commands) version: Option<i32>,
}

pub(in crate::commands) fn parse_type(text: &str) -> Result<SchemaType, String> {
    SchemaType::from_name(text.trim())
        .ok_or_else(|| "the type must be avro, protobuf or json".to_owned())
}

/// Parses `SUBJECT` or `SUBJECT:VERSION`.
pub(in crate::commands) fn subject_and_version(text: &str) -> (&str, Option<i32>) {
    let split = text
        .rsplit_once(':')
        .and_then(|(subject, version)| match version {
            "latest" => Some((subject, None)),
            _ => Some((subject, Some(version.parse().ok()?))),
        });
    split.unwrap_or((text, None))
}

pub(super) fn parse_reference(text: &str) -> Result<SchemaReference, String> {
    let (name, rest) = text
        .split_once('=')
        .ok_or("a reference must be in the format NAME=SUBJECT or NAME=SUBJECT:VERSION")?;
    let (subject, version) = subject_and_version(rest);
    Ok(SchemaReference {
        name: name.to_owned(),
        subject: subject.to_owned(),
        version,
    })
}

pub(in crate::commands) fn version_path(subject: &str, version: Option<i32>) -> String {
    let version = version.map_or("latest".to_owned(), |it| it.to_string());
    format!("/subjects/{}/versions/{version}", segment(subject))
}

/// The text of a file, or of standard input if the path is `-`. An error names the file.
pub(in crate::commands) fn read_text(path: &Path) -> Result<String, String> {
    let named = |why: &dyn std::fmt::Display| format!("{}: {why}", path.display());
    let bytes = if path == Path::new("-") {
        let mut bytes = Vec::new();
        io::stdin()
            .take(FILE_BYTES_MAX)
            .read_to_end(&mut bytes)
            .map(|_| bytes)
    } else {
        read_limited(path, FILE_BYTES_MAX)
    };
    let bytes = bytes.map_err(|why| named(&why))?;
    let decoded = decode(&bytes).map_err(|why| named(&why))?;
    Ok(decoded.replace("\r\n", "\n"))
}

/// By the file's extension, or else by the text.
pub(in crate::commands) fn detect_type(
    path: Option<&Path>,
    text: &str,
) -> Result<SchemaType, String> {
    let extension = path
        .and_then(Path::extension)
        .map(|it| it.to_string_lossy().to_ascii_lowercase());
    let parsed = serde_json::from_str::<Value>(text);
    let json = parsed.as_ref().ok();
    let has = |name: &str| json.as_ref().is_some_and(|it| it.get(name).is_some());
    match extension.as_deref() {
        Some("avsc" | "avro") => Ok(SchemaType::Avro),
        Some("proto") => Ok(SchemaType::Protobuf),
        _ if has("$schema") || has("properties") => Ok(SchemaType::Json),
        _ if has("fields")
            || has("symbols")
            || json
                .as_ref()
                .is_some_and(|it| it.is_string() || it.is_array()) =>
        {
            Ok(SchemaType::Avro)
        }
        _ if json.is_none() && text.contains("message ") && !text.trim_start().starts_with('{') => {
            Ok(SchemaType::Protobuf)
        }
        _ => Err(match parsed {
            Err(error) if text.trim_start().starts_with(['{', '[']) => {
                format!("the schema is not valid JSON: {error}")
            }
            _ => "cannot tell the schema's type: specify avro, protobuf or json as its type"
                .to_owned(),
        }),
    }
}

impl LocalSchema {
    /// Its version in the subject, as the registry describes it; `None` if it is not registered there.
    pub(in crate::commands) async fn look_up(
        &self,
        registry: &RegistryConnection,
        subject: &str,
    ) -> Result<Option<Value>, CommandError> {
        let path = format!("/subjects/{}", segment(subject));
        registry
            .find(Method::POST, &path, Some(&self.body(registry).await?))
            .await
    }

    /// Why the subject would reject it; empty if it would not.
    pub(in crate::commands) async fn incompatibilities(
        &self,
        registry: &RegistryConnection,
        subject: &str,
    ) -> Result<Vec<String>, CommandError> {
        let path = format!(
            "/compatibility/subjects/{}/versions?verbose=true",
            segment(subject)
        );
        let result = registry
            .find(Method::POST, &path, Some(&self.body(registry).await?))
            .await?;
        let Some(result) = result.filter(|it| it["is_compatible"] != true) else {
            return Ok(Vec::new());
        };
        let messages = result["messages"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str);
        let heading =
            format!("the schema is not compatible with the earlier versions of {subject}");
        Ok(std::iter::once(heading)
            .chain(messages.map(str::to_owned))
            .collect())
    }

    /// Returns the registry's response.
    pub(in crate::commands) async fn register(
        &self,
        registry: &RegistryConnection,
        subject: &str,
    ) -> Result<Value, CommandError> {
        let path = format!("/subjects/{}/versions", segment(subject));
        registry
            .call(Method::POST, &path, Some(&self.body(registry).await?))
            .await
    }

    async fn body(&self, registry: &RegistryConnection) -> Result<Value, CommandError> {
        let mut references = Vec::new();
        for SchemaReference {
            name,
            subject,
            version,
        } in &self.references
        {
            let version = match version {
                Some(version) => json!(version),
                None => registry
                    .call(Method::GET, &version_path(subject, None), None)
                    .await?["version"]
                    .take(),
            };
            references.push(json!({"name": name, "subject": subject, "version": version}));
        }
        Ok(
            json!({"schemaType": self.schema_type.name(), "schema": self.text, "references": references}),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_follows_from_the_name_or_the_text_unless_it_is_ambiguous() {
        for (name, text, expected) in [
            ("a.AVSC", "{}", Some(SchemaType::Avro)),
            ("a.proto", "", Some(SchemaType::Protobuf)),
            (
                "-",
                "syntax = \"proto3\"; message A {}",
                Some(SchemaType::Protobuf),
            ),
            (
                "a.json",
                r#"{"type": "record", "fields": []}"#,
                Some(SchemaType::Avro),
            ),
            (
                "a.json",
                r#"{"type": "object", "properties": {}}"#,
                Some(SchemaType::Json),
            ),
            ("a.json", r#"{"type": "string"}"#, None),
        ] {
            assert_eq!(
                detect_type(Some(Path::new(name)), text).ok(),
                expected,
                "{text}"
            );
        }
    }

    #[test]
    fn a_subject_may_have_a_context_and_a_version() {
        assert_eq!(subject_and_version(":.eu:a-value"), (":.eu:a-value", None));
        assert_eq!(
            subject_and_version(":.eu:a-value:3"),
            (":.eu:a-value", Some(3))
        );
        assert_eq!(subject_and_version("a:latest"), ("a", None));
    }
}
