//! `ottla schema register` and `ottla schema check`.

use std::path::PathBuf;

use clap::Args;
use ottla_schema::SchemaType;
use serde_json::json;

use super::file::{
    LocalSchema, SchemaReference, detect_type, parse_reference, parse_type, read_text,
};
use super::registry::RegistryArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;

/// Register a schema as the next version of a subject
///
/// If the subject already has this schema, the command succeeds without adding a version.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla schema register payments-value payment.avsc
  ottla schema register orders-value order.proto --reference place.proto=place:1")]
pub(crate) struct RegisterSchemaArgs {
    #[command(flatten)]
    schema: SchemaFileArgs,
}

/// Check whether a subject would accept a schema, without registering it
///
/// The exit status is 1 if the schema is invalid or incompatible, so you can use the command in a build pipeline.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla schema check payments-value payment.avsc")]
pub(crate) struct CheckSchemaArgs {
    #[command(flatten)]
    schema: SchemaFileArgs,
}

#[derive(Args, Debug)]
struct SchemaFileArgs {
    /// The subject, such as TOPIC-value or TOPIC-key
    #[arg(value_name = "SUBJECT")]
    subject: String,

    /// The file with the schema; use - for standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// The schema's type: avro, protobuf or json [default: detected from the file's name and content]
    #[arg(short = 't', long = "type", value_name = "TYPE", value_parser = parse_type)]
    schema_type: Option<SchemaType>,

    /// A registered schema that this one imports or refers to as NAME; may be repeated
    #[arg(long, value_name = "NAME=SUBJECT[:VERSION]", value_parser = parse_reference)]
    reference: Vec<SchemaReference>,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    registry: RegistryArgs,
}

impl SchemaFileArgs {
    fn read(&self) -> Result<LocalSchema, CommandError> {
        let text = read_text(&self.file).map_err(CommandError::Usage)?;
        let schema_type = self
            .schema_type
            .map_or_else(|| detect_type(Some(&self.file), &text), Ok);
        let schema_type =
            schema_type.map_err(|why| CommandError::Usage(format!("{why}, with --type")))?;
        Ok(LocalSchema {
            schema_type,
            text,
            references: self.reference.clone(),
        })
    }
}

impl RegisterSchemaArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (schema, subject) = (self.schema.read()?, &self.schema.subject);
        let registry = self.schema.registry.open().await?;
        let existing = schema.look_up(&registry, subject).await?;
        let is_new = existing.is_none();
        let registered = match existing {
            Some(existing) => existing,
            None => schema.register(&registry, subject).await?,
        };
        let (id, version, mut output) = (&registered["id"], &registered["version"], Output::new());
        if self.schema.json {
            output
                .json(&json!({"subject": subject, "id": id, "version": version, "new": is_new}))?;
        } else {
            let verb = if is_new {
                "registered"
            } else {
                "already registered"
            };
            // Older registries return only the ID.
            let version = version
                .as_i64()
                .map_or(String::new(), |it| format!("version {it} of "));
            output.line(&format!("schema {id} is {verb} as {version}{subject}"))?;
        }
        Ok(output.finish()?)
    }
}

impl CheckSchemaArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (schema, subject) = (self.schema.read()?, &self.schema.subject);
        let registry = self.schema.registry.open().await?;
        let problems = schema.incompatibilities(&registry, subject).await?;
        let is_new = !registry.has_subject(subject).await?;
        let mut output = Output::new();
        let printed = if self.schema.json {
            output.json(&json!({"subject": subject, "new_subject": is_new, "compatible": problems.is_empty(), "messages": problems}))
        } else if problems.is_empty() && is_new {
            output.line(&format!("the schema is valid, but there is nothing to compare it with: subject {subject} does not exist"))
        } else if problems.is_empty() {
            output.line(&format!(
                "the schema is valid and compatible with {subject}"
            ))
        } else {
            problems
                .iter()
                .filter_map(|it| as_sentence(it))
                .try_for_each(|it| output.line(&escaped(&it)))
        };
        let printed = printed.and(output.finish());
        // A closed output must not turn the answer into a yes.
        if problems.is_empty() {
            Ok(printed?)
        } else {
            Err(CommandError::PartlyFailed)
        }
    }
}

/// Registries describe an incompatibility in a notation that only resembles JSON. The old schema's text is left out.
fn as_sentence(message: &str) -> Option<String> {
    if message.starts_with("{oldSchema:") {
        return None;
    }
    let fields = message
        .strip_prefix('{')
        .and_then(|it| it.strip_suffix('}'))
        .unwrap_or(message);
    let parts = fields
        .strip_prefix("errorType:")
        .and_then(|it| it.split_once(", description:"));
    let Some((kind, rest)) = parts else {
        return Some(fields.to_owned());
    };
    let unquoted = |text: &str| {
        text.get(1..text.len().saturating_sub(1))
            .unwrap_or(text)
            .to_owned()
    };
    let (description, detail) = rest.rsplit_once(", additionalInfo:").unwrap_or((rest, ""));
    let detail = if detail.is_empty() {
        String::new()
    } else {
        format!(": {}", unquoted(detail))
    };
    Some(format!(
        "{} ({}{detail})",
        unquoted(description),
        unquoted(kind)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incompatibilities_are_printed_as_sentences() {
        let avro = "{errorType:'NAME_MISMATCH', description:'The name has changed at path '/name'', additionalInfo:'expected: A'}";
        assert_eq!(
            as_sentence(avro).unwrap(),
            "The name has changed at path '/name' (NAME_MISMATCH: expected: A)"
        );
        assert_eq!(
            as_sentence(r#"{errorType:"A", description:"Why"}"#).unwrap(),
            "Why (A)"
        );
        assert_eq!(
            as_sentence("{oldSchemaVersion: 1}").unwrap(),
            "oldSchemaVersion: 1"
        );
        assert_eq!(as_sentence("{oldSchema: '{}'}"), None);
    }
}
