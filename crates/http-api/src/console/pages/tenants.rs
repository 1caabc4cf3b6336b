//! The tenants, and what one of them uses of its limits.

use std::collections::BTreeSet;

use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::text::tenant_limits::{format_limit, format_use};
use ottla_metadata::tenant::Tenant;
use ottla_protocol::extensions::tenants::{
    POLICY_BOUNDS, POLICY_DEFAULTS, POLICY_EXAMPLE, POLICY_MODE, POLICY_PATTERN, TenantLimit,
    TenantStatus, list_items, with_unit,
};

use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::shown_message;
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, command, fact, link, problem};

const LISTED_LIMITS: [(&str, TenantLimit); 4] = [
    ("Partitions", TenantLimit::Partitions),
    ("Storage", TenantLimit::Storage),
    ("Produced", TenantLimit::ProduceRate),
    ("Consumed", TenantLimit::ConsumeRate),
];
const RULES: [(&str, &str); 5] = [
    ("Topic pattern", POLICY_PATTERN),
    ("Example", POLICY_EXAMPLE),
    ("Topic defaults", POLICY_DEFAULTS),
    ("Bounds", POLICY_BOUNDS),
    ("Mode of the rules", POLICY_MODE),
];

fn visible_tenants(visit: &PageRequest) -> impl Iterator<Item = &Tenant> {
    let (sees_all, scope) = (
        visit.may(Operation::DescribeConfigs, AclResource::Cluster),
        visit.tenant_scope(),
    );
    let all = visit.image.tenants().iter().map(|it| &**it);
    all.filter(move |it| sees_all || scope.includes(&it.name))
}

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let tenants = visit
        .broker()
        .tenant_statuses(&visit.image, visible_tenants(visit));
    let mut columns: Vec<ListColumn<(&Tenant, TenantStatus)>> = vec![
        ListColumn::text("Tenant").sorted(|a, b| a.0.name.cmp(&b.0.name)),
        ListColumn::text("State"),
    ];
    columns.extend(LISTED_LIMITS.map(|(title, _)| ListColumn::number(title)));
    let listing = Listing::new(visit, columns, tenants, |it, fits| fits(&it.0.name));
    let example = ShellCommand::new("ottla tenant create")
        .name("NAME")
        .option("--admin", "User:NAME");
    let body = html! {
        (listing.render("tenant", html! {}, |(tenant, status)| html! {
            td { (link(&paths::tenant(&tenant.name), &tenant.name)) }
            td { (state_badge(visit, tenant, status)) }
            @for (_, limit) in LISTED_LIMITS { td.number { (format_use(limit, status)) } }
        }))
        p.footnote { "A tenant owns the names that begin with its prefixes, and has its own admins and limits:" }
        (command(&example))
    };
    Ok(ConsolePage {
        is_live: true,
        ..ConsolePage::new(ConsoleSection::Tenants, "Tenants", body)
    }
    .respond(visit))
}

pub(in crate::console) async fn detail(visit: &PageRequest) -> PageResult {
    let name = visit.segment("tenant")?;
    let tenant = visible_tenants(visit)
        .find(|it| *it.name == *name)
        .ok_or_else(|| PageError::not_found("tenant", name))?;
    let status = visit.broker().tenant_status(&visit.image, tenant);
    let owners = [
        ("Prefixes", &tenant.prefixes),
        ("Admins", &tenant.admins),
        ("Further members", &tenant.members),
    ];
    let owners = owners
        .into_iter()
        .map(|(label, items)| (label, items.join(", ")));
    let rules = RULES.into_iter().filter_map(|(label, config)| {
        Some((
            label,
            Vec::from_iter(list_items(tenant.configs.get(config)?).map(with_unit)).join("; "),
        ))
    });
    let columns: Vec<ListColumn<TenantLimit>> = vec![
        ListColumn::text("Resource"),
        ListColumn::number("Used"),
        ListColumn::number("Limit"),
    ];
    let listing = Listing::new(visit, columns, TenantLimit::ALL, |it, fits| fits(it.name()));
    let topics = paths::with_query(paths::TOPICS, &[("tenant", name)]);
    let body = html! {
        @if let Some(stop) = stop_of(visit, tenant, &status) { (problem(&stop.reason)) }
        @for warning in &status.warnings { p.notice.warning { (shown_message(warning)) } }
        dl.facts {
            @for (label, text) in owners.chain(rules).filter(|it| !it.1.is_empty()) { (fact(label, html! { small { (shown_message(&text)) } })) }
        }
        (listing.render("limit", html! {}, |limit| html! {
            td { (limit.name()) }
            td.number { (format_use(*limit, &status)) }
            td.number { (format_limit(*limit, tenant.limit(*limit).map(|it| (it.reserved, it.ceiling)))) }
        }))
        p.footnote { "The limit of connections applies to each broker. All other limits apply to the whole cluster." }
    };
    let page = ConsolePage {
        is_detail: true,
        is_live: true,
        badges: state_badge(visit, tenant, &status),
        buttons: html! { a.button href=(topics) { "Topics" } },
        ..ConsolePage::new(ConsoleSection::Tenants, name, body)
    };
    Ok(page.respond(visit))
}

/// Why the clients of a tenant cannot work.
struct TenantStop {
    state: &'static str,
    reason: String,
}

/// The state of a tenant also binds its namespaces.
fn stop_of(visit: &PageRequest, tenant: &Tenant, status: &TenantStatus) -> Option<TenantStop> {
    let (state, reason) = if tenant.is_suspended {
        ("Suspended", format!("The {tenant} is suspended."))
    } else if status.is_full {
        (
            "Full",
            format!("The {tenant} has reached its storage limit, so its topics accept no records."),
        )
    } else {
        let parent = visit.image.tenants().get(tenant.parent()?)?;
        let (_, status) = visit
            .broker()
            .tenant_statuses(&visit.image, [&**parent])
            .pop()?;
        return stop_of(visit, parent, &status);
    };
    Some(TenantStop { state, reason })
}

/// For the first page of a tenant's admin.
pub(super) fn own_stops(visit: &PageRequest) -> BTreeSet<String> {
    let scope = visit.tenant_scope();
    if scope.is_empty() {
        return BTreeSet::new();
    }
    let own = visible_tenants(visit).filter(|it| scope.includes(&it.name));
    let statuses = visit.broker().tenant_statuses(&visit.image, own);
    statuses
        .iter()
        .filter_map(|(tenant, status)| Some(stop_of(visit, tenant, status)?.reason))
        .collect()
}

fn state_badge(visit: &PageRequest, tenant: &Tenant, status: &TenantStatus) -> Html {
    stop_of(visit, tenant, status).map_or_else(
        || badge(Tone::Good, "Active"),
        |it| badge(Tone::Bad, it.state),
    )
}
