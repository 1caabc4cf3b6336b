//! Comparing two versions of a subject, and registering a new one. The form is sent with POST, because a schema can be too
//! large for a URL.

use hyper::{Method, StatusCode};
use maud::{Html, html};
use ottla_metadata::registry::{StoredSchema, SubjectName, SubjectVersion};
use ottla_record_formats::schema_text::{DiffLine, differences, readable_schema};
use serde_json::{Value, json};

use super::schemas::{TEXT_BYTES_MAX, visible_subject};
use crate::console::actions::schemas::{RegistryRequest, segment};
use crate::console::actions::steps::{
    area_field, choice_field, done, form_page, line_field, sign_in_needed,
};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::text::{shown, shown_lines, shown_message};
use crate::console::visit::PageRequest;
use crate::console::{paths, widgets};

const TYPES: [(&str, &str); 3] = [
    ("AVRO", "Avro"),
    ("PROTOBUF", "Protobuf"),
    ("JSON", "JSON Schema"),
];
/// The newest versions that the lists offer. The URL can name any other.
const OFFERED_VERSIONS_MAX: usize = 200;
const MESSAGES_MAX: usize = 20;

pub(in crate::console) async fn compare(visit: &PageRequest) -> PageResult {
    let (subject, latest) = visible_subject(visit, visit.segment("subject")?)?;
    let versions = Vec::from_iter(visit.image.registry().live_versions(&subject));
    let chosen = |name, default: SubjectVersion| match visit.query.get(name) {
        "" => Ok(default),
        text => {
            let found = versions.iter().find(|it| Ok(it.version) == text.parse());
            found
                .copied()
                .ok_or_else(|| PageError::not_found("version", text))
        }
    };
    let (old, new) = (
        chosen("old", versions[versions.len().saturating_sub(2)])?,
        chosen("new", latest)?,
    );
    let offered = versions.iter().rev().enumerate();
    let offered = offered.filter(|(at, it)| {
        *at < OFFERED_VERSIONS_MAX || [old.version, new.version].contains(&it.version)
    });
    let offered = Vec::from_iter(
        offered.map(|(_, it)| (it.version.to_string(), format!("Version {}", it.version))),
    );
    let differences = diff(
        visit,
        [old, new].map(|it| text_of(stored(visit, &subject, it))),
    )
    .await?;
    let body = html! {
        section.card {
            form.toolbar action=(visit.head.uri.path()) {
                select name="old" aria-label="Old version" { (widgets::options(&offered, &old.version.to_string())) }
                select name="new" aria-label="New version" { (widgets::options(&offered, &new.version.to_string())) }
                button { "Compare" }
                a.count href=(paths::subject(subject.as_str())) { "Show the latest version" }
            }
            (differences)
        }
    };
    let page = ConsolePage::new(ConsoleSection::Schemas, subject.as_str(), body);
    Ok(ConsolePage {
        is_detail: true,
        ..page
    }
    .respond(visit))
}

fn stored<'a>(
    visit: &'a PageRequest,
    subject: &SubjectName,
    version: SubjectVersion,
) -> &'a StoredSchema {
    visit.image.registry().schema_of(subject, version)
}

fn text_of(schema: &StoredSchema) -> String {
    readable_schema(&schema.schema_type, &schema.text, TEXT_BYTES_MAX)
}

async fn diff(visit: &PageRequest, [old, new]: [String; 2]) -> Result<Html, PageError> {
    let is_cut = old.len().max(new.len()) + 4 >= TEXT_BYTES_MAX;
    let lines = visit
        .broker()
        .schemas
        .run(move || differences(&old, &new))
        .await;
    let lines = lines.ok_or_else(|| {
        PageError::new(StatusCode::SERVICE_UNAVAILABLE, "The broker is stopping.")
    })?;
    Ok(html! {
        @if is_cut { (widgets::warning("Only the first 256 KiB of each schema are compared.")) }
        @if lines.is_empty() { p.empty.muted { "The texts are the same." } } @else {
            pre.source.diff tabindex="0" aria-label="Differences" { @for line in &lines {
                @let text = shown_lines(&line.text(), TEXT_BYTES_MAX);
                @match line {
                    DiffLine::Removed(_) => del.bad { (text) },
                    DiffLine::Added(_) => ins.good { (text) },
                    DiffLine::Same(_) | DiffLine::Gap => span { (text) },
                }
            } }
        }
    })
}

pub(in crate::console) async fn register(visit: &PageRequest) -> PageResult {
    let subject = visit.form.get("subject").trim();
    let (mut checked, mut problem) = (Html::default(), None);
    if visit.form.has("check") {
        match check(visit, subject).await {
            Ok(markup) => checked = markup,
            Err(error) => problem = Some(error),
        }
    } else if visit.is_change() {
        let registering = async {
            check_is_new(visit, subject).await?;
            request(visit, "/subjects", "")?.send(visit).await
        };
        match registering.await {
            Ok(_) => return done(visit, "register-schema", &paths::subject(subject)).await,
            Err(error) => problem = Some(error),
        }
    }
    Ok(form_page(
        visit,
        (ConsoleSection::Schemas, "Register a schema"),
        &form(visit, &checked),
        problem,
    ))
}

/// The registry would report success, and keep the latest version as it is.
async fn check_is_new(visit: &PageRequest, subject: &str) -> Result<(), PageError> {
    let lookup = RegistryRequest {
        path: format!("/subjects/{}", segment(subject)),
        ..request(visit, "/subjects", "")?
    };
    match lookup.send(visit).await {
        Ok(found) => Err(PageError::invalid(format!(
            "This schema is already version {} of the subject, so nothing would be registered.",
            found["version"]
        ))),
        Err(_) => Ok(()),
    }
}

/// The sentence in a message such as `{errorType:'…', description:'…', additionalInfo:'…'}`.
fn description_in(message: &str) -> &str {
    let described = message.split_once("description:'").map(|it| it.1);
    described.map_or(message, |it| {
        it.split_once("', additionalInfo:")
            .map_or(it.trim_end_matches(['\'', '}']), |it| it.0)
    })
}

async fn check(visit: &PageRequest, subject: &str) -> Result<Html, PageError> {
    check_is_new(visit, subject).await?;
    let result = request(visit, "/compatibility/subjects", "?verbose=true")?
        .send(visit)
        .await?;
    let mut changes = Html::default();
    if let Ok((name, latest)) = visible_subject(visit, subject) {
        let new = readable_schema(
            visit.form.get("type"),
            visit.form.get("schema"),
            TEXT_BYTES_MAX,
        );
        let differences = diff(visit, [text_of(stored(visit, &name, latest)), new]).await?;
        changes = html! { h2 { "Changes since version " (latest.version) } section.card { (differences) } };
    }
    let messages = result["messages"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str);
    Ok(html! { div {
        @if result["is_compatible"] == true {
            p.notice.good role="status" { "The schema is valid and compatible." }
        } @else {
            (widgets::problem("The schema is not compatible with the subject's earlier versions."))
            ul { @for message in messages.filter(|it| !["{oldSchema:", "{validateFields:"].iter().any(|start| it.starts_with(start))).take(MESSAGES_MAX) { li { (shown_message(description_in(message))) } } }
        }
        (changes)
        h2 { "Equivalent command" }
        (widgets::command(&request(visit, "/subjects", "")?.command(visit)))
    } })
}

/// Sends the form's schema to the versions of its subject, below `directory`.
fn request(
    visit: &PageRequest,
    directory: &str,
    query: &str,
) -> Result<RegistryRequest, PageError> {
    let subject = visit.form.get("subject").trim();
    if subject.is_empty() {
        return Err(PageError::invalid(
            "Enter a subject, such as my-topic-value.",
        ));
    }
    let reference = |line: &str| {
        let parts = line
            .split_once('=')
            .and_then(|(name, rest)| Some((name, rest.rsplit_once(':')?)));
        let parsed = parts.and_then(|(name, (subject, version))| {
            Some(json!({"name": name.trim(), "subject": subject.trim(), "version": version.trim().parse::<i32>().ok()?}))
        });
        parsed.ok_or_else(|| {
            PageError::invalid(format!(
                "The reference \"{}\" is not in the format name=subject:version.",
                shown(line)
            ))
        })
    };
    let references = visit
        .form
        .get("references")
        .lines()
        .filter(|it| !it.trim().is_empty());
    let schema_type = TYPES
        .iter()
        .find(|it| it.0 == visit.form.get("type"))
        .unwrap_or(&TYPES[0])
        .0;
    Ok(RegistryRequest {
        method: Method::POST,
        path: format!("{directory}/{}/versions{query}", segment(subject)),
        body: Some(json!({
            "schemaType": schema_type,
            "schema": visit.form.get("schema").replace("\r\n", "\n"),
            "references": references.map(reference).collect::<Result<Vec<_>, _>>()?,
        })),
    })
}

/// For a subject that exists, it begins with the latest version.
fn form(visit: &PageRequest, checked: &Html) -> Html {
    let cancel = html! { a.button href=(paths::SCHEMAS) { "Cancel" } };
    if !visit.may_make_changes() {
        return sign_in_needed(visit, &cancel);
    }
    let named = visit.query.get("subject");
    let latest = Some(named)
        .filter(|it| !it.is_empty() && !visit.is_change())
        .and_then(|it| visible_subject(visit, it).ok());
    let [subject, schema_type, text, references] = match latest {
        Some((subject, version)) => {
            let schema = stored(visit, &subject, version);
            let references = schema
                .references
                .iter()
                .map(|it| format!("{}={}:{}\n", it.name, it.subject, it.version));
            [
                named.to_owned(),
                schema.schema_type.to_string(),
                text_of(schema),
                references.collect(),
            ]
        }
        None => ["subject", "type", "schema", "references"].map(|it| visit.form.get(it).to_owned()),
    };
    html! {
        form.fields method="post" action=(paths::REGISTER_SCHEMA) {
            .pair {
                (line_field("subject", "Subject", &subject, "For the values of the topic my-topic, enter my-topic-value."))
                (choice_field("type", "Type", &TYPES, &schema_type))
            }
            (area_field("schema", "Schema", (&text, 14), ""))
            (area_field("references", "References", (&references, 2), "Enter one name=subject:version on each line."))
            (checked)
            // The Enter key presses the first button.
            .buttons { button name="check" value="on" { "Check" } button.primary { "Register" } (cancel) }
        }
    }
}
