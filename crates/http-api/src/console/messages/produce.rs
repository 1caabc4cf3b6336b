//! The form that produces one record. It is sent with POST, because a value can be too large for a URL.

use std::sync::Arc;

use hyper::StatusCode;
use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::schemas::subject_of;
use ottla_client::ProducerRecord;
use ottla_client::text::quantities::format_bytes;
use ottla_metadata::registry::{SubjectName, SubjectVersion};
use ottla_record_formats::schema_text::{example_of, readable_schema};
use ottla_record_formats::{DataFormat, RecordPart};
use ottla_schema::TypeRules;

use super::query::format_in;
use super::record::rights_of;
use super::writing::{check, send};
use crate::console::actions::preview::{TOKEN, redeem, token_field};
use crate::console::actions::steps::{
    area_field, at_this_broker, choice_field, done, form_page, line_field, named, sign_in_needed,
};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::ConsoleSection;
use crate::console::pages::topic::visible_topic;
use crate::console::shell_command::ShellCommand;
use crate::console::text::shown_lines;
use crate::console::visit::PageRequest;
use crate::console::{paths, widgets};
use crate::record_schemas::{encode_text, latest_schema};

const SCHEMA_BYTES_MAX: usize = 32 << 10;

/// What the form says.
struct NewRecord<'a> {
    topic: &'a Arc<str>,
    partition: Option<i32>,
    /// `None` is null.
    key: Option<(String, DataFormat)>,
    value: Option<(String, DataFormat)>,
    /// The Protobuf message of the value, if its schema has several.
    message: Option<&'a str>,
    headers: Vec<(&'a str, &'a str)>,
}

/// What the form offers for the schema of the value.
#[derive(Default)]
struct ValueChoices {
    /// It is empty unless there are several.
    messages: Vec<String>,
    /// Of the first message.
    example: String,
}

pub(in crate::console) async fn serve(visit: &PageRequest) -> PageResult {
    let topic = &visible_topic(visit, visit.segment("topic")?)?.name;
    if !visit.may(Operation::Write, AclResource::Topic(topic)) {
        return Err(PageError::new(
            StatusCode::FORBIDDEN,
            "You do not have WRITE permission on this topic.",
        ));
    }
    let submitting = async {
        let record = NewRecord::read(visit, topic)?;
        let key = record.encode(visit, RecordPart::Key).await?;
        let value = record.encode(visit, RecordPart::Value).await?;
        let headers = Vec::from_iter(
            record
                .headers
                .iter()
                .map(|(name, it)| (*name, Some(it.as_bytes()))),
        );
        let new = ProducerRecord {
            topic,
            partition: record.partition,
            timestamp: None,
            key: key.as_deref(),
            value: value.as_deref(),
            headers: &headers,
        };
        if visit.form.has("preview") {
            let partition = check(visit, &new).await?;
            return Ok(Err(record.preview(visit, [&key, &value], partition)));
        }
        redeem(visit, visit.form.get(TOKEN), "").await?;
        send(visit, new).await.map(Ok)
    };
    let (preview, problem) = if visit.is_change() {
        match submitting.await {
            Ok(Ok(next)) => return done(visit, "produce", &next).await,
            Ok(Err(preview)) => (preview, None),
            Err(problem) => (Html::default(), Some(problem)),
        }
    } else {
        (Html::default(), None)
    };
    let body = form(visit, topic, &value_choices(visit, topic).await, &preview);
    Ok(form_page(
        visit,
        (ConsoleSection::Topics, "Produce a record"),
        &body,
        problem,
    ))
}

async fn value_choices(visit: &PageRequest, topic: &Arc<str>) -> ValueChoices {
    let (admission, topic) = (visit.admission.clone(), Arc::clone(topic));
    let find = move || {
        let found = latest_schema(rights_of(&admission), (&topic, RecordPart::Value));
        let schema = found.ok()?.schema;
        let value_type = schema.value_type(None, TypeRules::Extended).ok()?;
        let messages = schema.has_several_messages().then(|| schema.record_names());
        Some(ValueChoices {
            messages: messages.unwrap_or_default(),
            example: example_of(&value_type.data_type, SCHEMA_BYTES_MAX),
        })
    };
    let found = visit.broker().schemas.run(find).await;
    found.flatten().unwrap_or_default()
}

fn form(visit: &PageRequest, topic: &str, choices: &ValueChoices, preview: &Html) -> Html {
    let cancel = html! { a.button href=(paths::topic(topic)) { "Cancel" } };
    if !visit.may_make_changes() {
        return sign_in_needed(visit, &cancel);
    }
    let formats = DataFormat::ALL.map(|(_, name)| (name, name));
    let format_field = |part: RecordPart, label| {
        let name = format!("{}-format", part.name());
        let default = if latest_version(visit, topic, part).is_some() {
            DataFormat::Schema
        } else {
            DataFormat::Text
        };
        let chosen = format_in(&visit.form, &name, default).unwrap_or(default);
        choice_field(&name, label, &formats[1..], chosen.name())
    };
    let field = |name| visit.form.get(name);
    html! {
        form.fields method="post" action=(visit.head.uri.path()) {
            p { "The record will be written to " (named(topic)) ". With the format " code { "schema" }
                ", enter JSON. It is encoded with the latest schema of the topic's subject." }
            .pair {
                (line_field("key", "Key", field("key"), "An empty key is null."))
                (format_field(RecordPart::Key, "Key format"))
            }
            @if let Some((subject, version)) = latest_version(visit, topic, RecordPart::Value) {
                @let schema = visit.image.registry().schema_of(&subject, version);
                details { summary { "Schema of the value" } pre.source { (shown_lines(&readable_schema(&schema.schema_type, &schema.text, SCHEMA_BYTES_MAX), SCHEMA_BYTES_MAX)) } }
            }
            @if !choices.messages.is_empty() {
                (choice_field("message", "Message", &Vec::from_iter(choices.messages.iter().map(|it| (it, it))), field("message")))
            }
            (area_field("value", "Value", (if visit.is_change() { field("value") } else { &choices.example }, 8), if choices.example.is_empty() { "" } else { "Replace the values of the example with your own." }))
            .pair {
                (format_field(RecordPart::Value, "Value format"))
                (line_field("partition", "Partition", field("partition"), "Leave this empty to choose it by the key."))
            }
            (widgets::switch("tombstone", "Send a null value (a tombstone)", visit.form.has("tombstone")))
            (area_field("headers", "Headers", (field("headers"), 2), "Enter one name=value on each line."))
            (preview)
            (token_field(visit, ""))
            // The Enter key presses the first button.
            .buttons { button name="preview" value="on" { "Preview" } button.primary { "Produce" } (cancel) }
        }
    }
}

fn latest_version(
    visit: &PageRequest,
    topic: &str,
    part: RecordPart,
) -> Option<(SubjectName, SubjectVersion)> {
    let registry = visit.image.registry();
    let subject = subject_of(registry, topic, part);
    let latest = registry
        .latest(&subject)
        .filter(|_| visit.subject_rights().shows(&subject));
    latest.map(|it| (subject, it))
}

impl<'a> NewRecord<'a> {
    fn read(visit: &'a PageRequest, topic: &'a Arc<str>) -> Result<NewRecord<'a>, PageError> {
        let form = &visit.form;
        // Browsers end lines with CR LF.
        let part = |name, format| {
            Ok::<_, PageError>((
                form.get(name).replace("\r\n", "\n"),
                format_in(form, format, DataFormat::Text)?,
            ))
        };
        let partition = Some(form.get("partition").trim())
            .filter(|it| !it.is_empty())
            .map(str::parse)
            .transpose();
        let headers = form
            .get("headers")
            .lines()
            .filter(|it| !it.trim().is_empty());
        let headers: Option<_> = headers
            .map(|it| it.split_once('=').filter(|it| !it.0.is_empty()))
            .collect();
        Ok(NewRecord {
            topic,
            partition: partition
                .map_err(|_| PageError::invalid("The partition must be a number."))?,
            key: form
                .has("key")
                .then(|| part("key", "key-format"))
                .transpose()?,
            value: (!form.has("tombstone"))
                .then(|| part("value", "value-format"))
                .transpose()?,
            message: Some(form.get("message")).filter(|it| {
                !it.is_empty() && form.get("value-format") == DataFormat::Schema.name()
            }),
            headers: headers.ok_or_else(|| {
                PageError::invalid("Each header must be in the format name=value.")
            })?,
        })
    }

    async fn encode(
        &self,
        visit: &PageRequest,
        part: RecordPart,
    ) -> Result<Option<Vec<u8>>, PageError> {
        let entered = if part == RecordPart::Key {
            &self.key
        } else {
            &self.value
        };
        let Some((text, format)) = entered.clone() else {
            return Ok(None);
        };
        let (admission, topic) = (visit.admission.clone(), Arc::clone(self.topic));
        let message = self.message.filter(|_| part == RecordPart::Value);
        let format = (format, message.map(str::to_owned));
        let encode = move || encode_text(rights_of(&admission), (&topic, part), format, &text);
        let encoded = visit.broker().schemas.run(encode).await;
        let encoded = encoded.ok_or_else(|| {
            PageError::new(StatusCode::SERVICE_UNAVAILABLE, "The broker is stopping.")
        })?;
        encoded.map(Some).map_err(|why| {
            PageError::invalid(format!("The {} cannot be encoded: {why}", part.name()))
        })
    }

    fn preview(
        &self,
        visit: &PageRequest,
        encoded: [&Option<Vec<u8>>; 2],
        partition: Option<i32>,
    ) -> Html {
        let [key, value] = encoded.map(|it| {
            it.as_ref()
                .map_or("null".to_owned(), |it| format_bytes(it.len() as f64))
        });
        let mut command = ShellCommand::new("ottla produce").name(self.topic);
        if let Some((text, format)) = &self.key {
            command = command
                .option("--key", text)
                .option("--key-format", format.name());
        }
        let command = match &self.value {
            Some((text, format)) => command
                .option("--value", text)
                .option("--value-format", format.name())
                .options("--value-message", self.message),
            None => command.flag("--value NULL --null NULL"),
        };
        let headers = self
            .headers
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        let command = command
            .options("--header", headers)
            .options("--partition", partition);
        html! {
            p.notice.good role="status" { "The record is valid. Key: " (key) ". Value: " (value) "." @if let Some(partition) = partition { " Partition: " (partition) "." } }
            div { h2 { "Equivalent command" } (widgets::command(&at_this_broker(visit, command))) }
        }
    }
}
