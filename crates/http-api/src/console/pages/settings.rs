//! The settings of a broker, a topic or a group. Those that differ from their defaults are first.

use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::admin::{ConfigEntry, ConfigResource, ConfigSource};
use ottla_client::text::durations::format_seconds;
use ottla_client::text::quantities::format_bytes;
use ottla_protocol::NodeId;

use super::group::{group_page, visible_group};
use super::topic::{topic_page, visible_topic};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::text::{DASH, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge};

pub(in crate::console) async fn of_broker(visit: &PageRequest) -> PageResult {
    let name = visit.segment("broker")?;
    let id = name
        .parse()
        .ok()
        .map(NodeId)
        .filter(|id| visit.image.broker(*id).is_some());
    let id = id.ok_or_else(|| PageError::not_found("broker", name))?;
    if !visit.broker().is_alive(id) {
        let message = format!("Broker {id} is not responding, so its settings cannot be shown.");
        return Err(PageError::new(
            hyper::StatusCode::SERVICE_UNAVAILABLE,
            message,
        ));
    }
    let body = table(
        visit,
        ConfigResource::Broker(id),
        AclResource::Cluster,
        ("broker", name),
    )
    .await?;
    let page = ConsolePage::new(
        ConsoleSection::Cluster,
        &format!("Settings of broker {id}"),
        body,
    );
    Ok(ConsolePage {
        is_detail: true,
        ..page
    }
    .respond(visit))
}

pub(in crate::console) async fn of_topic(visit: &PageRequest) -> PageResult {
    let name = visit.segment("topic")?;
    let topic = visible_topic(visit, name)?;
    let resource = ConfigResource::Topic(name.to_owned());
    let body = table(visit, resource, AclResource::Topic(name), ("topic", name)).await?;
    Ok(topic_page(visit, topic, body).respond(visit))
}

pub(in crate::console) async fn of_group(visit: &PageRequest) -> PageResult {
    let name = visit.segment("group")?;
    let group = visible_group(visit, name).await?;
    let resource = ConfigResource::Group(name.to_owned());
    let body = table(visit, resource, AclResource::Group(name), ("group", name)).await?;
    Ok(group_page(visit, &group, body).respond(visit))
}

async fn table(
    visit: &PageRequest,
    resource: ConfigResource,
    guarded_as: AclResource<'_>,
    (kind, name): (&str, &str),
) -> Result<Html, PageError> {
    let mut entries = visit
        .client()
        .admin()
        .describe_configs(&resource, false)
        .await?;
    // Brokers list these only where they are set, because Kafka's tools do not know them.
    for name in [
        "ottla.key.schema.validation",
        "ottla.value.schema.validation",
    ] {
        if matches!(resource, ConfigResource::Topic(_)) && entries.iter().all(|it| it.name != name)
        {
            entries.push(ConfigEntry {
                name: name.to_owned(),
                value: Some("none".to_owned()),
                source: ConfigSource::Default,
                is_read_only: false,
                is_sensitive: false,
                synonyms: Vec::new(),
                documentation: None,
            });
        }
    }
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    entries.sort_by_key(|it| it.source == ConfigSource::Default);
    let columns: Vec<ListColumn<ConfigEntry>> = ["Setting", "Value", "Source", ""]
        .map(ListColumn::text)
        .into();
    let listing = Listing::new(visit, columns, entries, |it, fits| fits(&it.name));
    let may_change = visit.may(Operation::AlterConfigs, guarded_as);
    let action = paths::action_on("change-setting", name);
    let table = listing.render("setting", html! {}, |entry| html! {
        td.wraps { code { (shown(&entry.name)) } }
        td.wraps { (value(entry)) }
        td.whole { (source(entry.source)) }
        td.number { @if may_change && !entry.is_read_only && !entry.is_sensitive {
            @let value = entry.value.as_deref().unwrap_or_default();
            @let kind = if entry.source == ConfigSource::DynamicBrokerDefault && kind == "broker" { "brokers" } else { kind };
            a href=(paths::with_query(&action, &[("kind", kind), ("setting", &entry.name), ("value", value)]))
                aria-label={ "Change " (shown(&entry.name)) } { "Change" }
        } }
    });
    Ok(html! {
        (table)
        @if may_change {
            p.footnote { a href=(paths::with_query(&action, &[("kind", kind)])) { "Change a setting by name" } }
        }
    })
}

fn value(entry: &ConfigEntry) -> Html {
    // Larger numbers stand for "no limit".
    let amount = entry.value.as_deref().and_then(|it| it.parse::<f64>().ok());
    let for_people = match amount.filter(|it| (1024.0..1e15).contains(it)) {
        Some(ms) if entry.name.ends_with(".ms") => Some(format_seconds(ms / 1000.0)),
        Some(bytes) if entry.name.ends_with(".bytes") => Some(format_bytes(bytes)),
        _ => None,
    };
    html! {
        @match &entry.value {
            _ if entry.is_sensitive => span.muted { "hidden" },
            Some(value) => code { (shown(value)) },
            None => span.muted { (DASH) },
        }
        @if let Some(text) = for_people { " " small.muted.whole { (text) } }
    }
}

fn source(source: ConfigSource) -> Html {
    match source {
        ConfigSource::Default => html! { span.muted { "default" } },
        ConfigSource::Topic => badge(Tone::Good, "this topic"),
        ConfigSource::Group => badge(Tone::Good, "this group"),
        ConfigSource::DynamicBroker => badge(Tone::Good, "this broker"),
        ConfigSource::DynamicBrokerDefault => badge(Tone::Good, "all brokers"),
        ConfigSource::StaticBroker => badge(Tone::Plain, "static config"),
        ConfigSource::BrokerLogger | ConfigSource::ClientMetrics | ConfigSource::Other(_) => {
            badge(Tone::Plain, "other")
        }
    }
}
