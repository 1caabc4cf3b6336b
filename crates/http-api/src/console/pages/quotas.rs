//! The quotas of users, client IDs and addresses.

use maud::html;
use ottla_client::text::quantities::{format_bytes, format_quantity};

use crate::console::error::PageResult;
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::shell_command::ShellCommand;
use crate::console::text::shown;
use crate::console::visit::PageRequest;
use crate::console::widgets::command;

struct QuotaRow {
    entity: String,
    name: String,
    value: f64,
}

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let quotas = visit.client().admin().describe_client_quotas().await?;
    let rows = quotas.into_iter().flat_map(|it| {
        let entity = it.entity.to_string();
        it.values.into_iter().map(move |(name, value)| QuotaRow {
            entity: entity.clone(),
            name,
            value,
        })
    });
    let columns: Vec<ListColumn<QuotaRow>> = vec![
        ListColumn::text("Applies to").sorted(|a, b| a.entity.cmp(&b.entity)),
        ListColumn::text("Quota").sorted(|a, b| a.name.cmp(&b.name)),
        ListColumn::number("Limit").sorted(|a, b| a.value.total_cmp(&b.value)),
    ];
    let listing = Listing::new(visit, columns, rows, |it, fits| {
        fits(&it.entity) || fits(&it.name)
    });
    let example = ShellCommand::new("ottla quota set")
        .option("--user", "NAME")
        .option("--producer-byte-rate", "10M");
    let body = html! {
        (listing.render("quota", html! {}, |row| html! {
            td.name { (shown(&row.entity)) }
            td.whole { (shown(&row.name)) }
            td.number { @if row.name.ends_with("_byte_rate") { (format_bytes(row.value)) "/s" } @else { (format_quantity(row.value)) } }
        }))
        p.footnote { "A quota applies separately on each broker. This command sets one:" }
        (command(&example))
    };
    Ok(ConsolePage::new(ConsoleSection::Quotas, "Quotas", body).respond(visit))
}
