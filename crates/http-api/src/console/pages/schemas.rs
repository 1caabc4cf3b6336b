//! The subjects of the schema registry, and one with its versions.

use maud::{Html, html};
use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::registry::{DEFAULT_CONTEXT, RegistryState, SubjectName, SubjectVersion};
use ottla_record_formats::schema_text::readable_schema;

use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::text::{shown, shown_lines};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, fact, link};
use crate::registry::config::{DEFAULT_LEVEL, LEVEL};

pub(super) const TEXT_BYTES_MAX: usize = 256 << 10;
/// Links on each side of the version that is shown.
const NEIGHBOURS_MAX: usize = 10;
const REFERENCES_MAX: usize = 100;

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let (registry, rights) = (visit.image.registry(), visit.subject_rights());
    let rows = registry.subjects().filter(|it| rights.shows(it));
    let rows = rows.filter_map(|subject| Some((subject, registry.latest(subject)?)));
    let columns: Vec<ListColumn<(&SubjectName, SubjectVersion)>> = vec![
        ListColumn::text("Subject").sorted(|a, b| a.0.cmp(b.0)),
        ListColumn::text("Type"),
        ListColumn::text("Compatibility"),
        ListColumn::number("Version").sorted(|a, b| a.1.version.cmp(&b.1.version)),
        ListColumn::number("ID").sorted(|a, b| a.1.id.cmp(&b.1.id)),
    ];
    let listing = Listing::new(visit, columns, rows, |it, fits| fits(it.0.as_str()));
    let body = listing.render("subject", html! {}, |(subject, latest)| {
        html! {
            td { (link(&paths::subject(subject.as_str()), subject.as_str())) }
            td { (badge(Tone::Plain, &registry.schema_of(subject, *latest).schema_type)) }
            td.whole { (level(registry, subject)) }
            td.number { (latest.version) }
            td.number { (latest.id) }
        }
    });
    let buttons = html! { a.button.primary href=(paths::REGISTER_SCHEMA) { "Register schema" } };
    let page = ConsolePage::new(ConsoleSection::Schemas, "Schemas", body);
    Ok(ConsolePage { buttons, ..page }.respond(visit))
}

/// With its latest version.
pub(in crate::console) fn visible_subject(
    visit: &PageRequest,
    name: &str,
) -> Result<(SubjectName, SubjectVersion), PageError> {
    let subject = SubjectName::parse(name, DEFAULT_CONTEXT);
    let is_readable = visit
        .subject_rights()
        .is_authorized(SubjectOperation::Read, &subject);
    let latest = visit
        .image
        .registry()
        .latest(&subject)
        .filter(|_| is_readable);
    Ok((
        subject,
        latest.ok_or_else(|| PageError::not_found("subject", name))?,
    ))
}

pub(in crate::console) fn level(registry: &RegistryState, subject: &SubjectName) -> String {
    let level = registry.effective_settings(subject).remove(LEVEL);
    level.unwrap_or_else(|| DEFAULT_LEVEL.to_owned())
}

pub(in crate::console) async fn subject(visit: &PageRequest) -> PageResult {
    let (subject, latest) = visible_subject(visit, visit.segment("subject")?)?;
    let registry = visit.image.registry();
    let versions: Vec<SubjectVersion> = registry.live_versions(&subject).collect();
    let asked = visit.query.get("version");
    let wanted = if asked.is_empty() {
        Ok(latest.version)
    } else {
        asked.parse()
    };
    let at = versions.iter().position(|it| Ok(it.version) == wanted);
    let at = at.ok_or_else(|| PageError::not_found("version", asked))?;
    let schema = registry.schema_of(&subject, versions[at]);
    let text = shown_lines(
        &readable_schema(&schema.schema_type, &schema.text, TEXT_BYTES_MAX + 4),
        TEXT_BYTES_MAX,
    );
    let body = html! {
        dl.facts {
            (fact("Version", versions[at].version))
            (fact("ID", versions[at].id))
            (fact("Compatibility", level(registry, &subject)))
            (fact("Mode", registry.mode(&subject).name()))
        }
        section.card {
            .toolbar { (version_links(visit, &versions, at)) button.small.count type="button" data-copy { "Copy" } }
            pre.source tabindex="0" { code { (text) } }
        }
        @if !schema.references.is_empty() {
            h2 { "References" }
            ul { @for reference in schema.references.iter().take(REFERENCES_MAX) {
                @let (other, version) = (reference.subject_from(subject.context()), reference.version.to_string());
                li {
                    code { (shown(&reference.name)) } ": "
                    (link(&paths::with_query(&paths::subject(other.as_str()), &[("version", &version)]), other.as_str()))
                    ", version " (version)
                }
            } }
        }
    };
    let may = |operation| visit.subject_rights().may(operation, &subject);
    let action = |action| paths::action_on(action, subject.as_str());
    let page = ConsolePage {
        is_detail: true,
        badges: badge(Tone::Plain, &schema.schema_type),
        buttons: html! {
            @if versions.len() > 1 {
                @let (old, new) = (versions[at.max(1) - 1].version.to_string(), versions[at.max(1)].version.to_string());
                a.button href=(paths::with_query(&(paths::subject(subject.as_str()) + "/compare"), &[("old", &old), ("new", &new)])) { "Compare versions" }
            }
            @if may(SubjectOperation::Register) {
                a.button href=(paths::with_query(paths::REGISTER_SCHEMA, &[("subject", subject.as_str())])) { "Register version" }
            }
            @if may(SubjectOperation::Configure) { a.button href=(action("set-compatibility")) { "Set compatibility" } }
            @if may(SubjectOperation::Delete) { a.button.danger href=(action("delete-subject")) { "Delete subject" } }
        },
        ..ConsolePage::new(ConsoleSection::Schemas, subject.as_str(), body)
    };
    Ok(page.respond(visit))
}

/// The first, the last, and those around the one that is shown.
fn version_links(visit: &PageRequest, versions: &[SubjectVersion], shown_at: usize) -> Html {
    let is_linked =
        |at: usize| at == 0 || at + 1 == versions.len() || at.abs_diff(shown_at) <= NEIGHBOURS_MAX;
    html! {
        nav.versions aria-label="Versions" {
            span.muted { "Versions" }
            @for (at, it) in versions.iter().enumerate().filter(|(at, _)| is_linked(*at)) {
                a href=(visit.link_with(&[("version", &it.version.to_string())]))
                    aria-current=[(at == shown_at).then_some("page")] { (it.version) }
            }
        }
    }
}
