//! ACLs, and the roles that they make.

use maud::{Html, html};
use ottla_broker_state::authorizer::Operation;
use ottla_client::admin::AclBinding;
use ottla_metadata::acl::{self, AclEntry, AclHost, PatternType, Permission, ResourceType, Role};

use crate::console::actions::acls::{acl_word, removal_link};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::text::{counted, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, link, warning};

const MEMBERS_NAMED_MAX: usize = 50;

pub(in crate::console) async fn read_acls(visit: &PageRequest) -> Result<Vec<AclEntry>, PageError> {
    if !visit.broker().security.authorizer.is_enabled() {
        return Ok(Vec::new());
    }
    let entry = |acl: AclBinding| {
        Some(AclEntry {
            resource_type: ResourceType::from_code(acl.resource_type)?,
            pattern_type: PatternType::from_code(acl.pattern_type)?,
            resource_name: acl.resource_name,
            principal: acl.principal,
            host: AclHost::new(acl.host),
            operation: Operation::from_code(acl.operation)?,
            permission: Permission::from_code(acl.permission)?,
        })
    };
    let described = visit.client().admin().describe_acls().await?;
    let mut acls: Vec<AclEntry> = described.into_iter().filter_map(entry).collect();
    acls.sort();
    Ok(acls)
}

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let mut acls = read_acls(visit).await?;
    let principal = visit.query.get("principal");
    acls.retain(|it| principal.is_empty() || it.principal == principal);
    let columns: Vec<ListColumn<AclEntry>> = vec![
        ListColumn::text("Principal").sorted(|a, b| a.principal.cmp(&b.principal)),
        ListColumn::text("Permission").sorted(|a, b| a.permission.cmp(&b.permission)),
        ListColumn::text("Operation").sorted(|a, b| a.operation.name().cmp(b.operation.name())),
        ListColumn::text("Resource").sorted(|a, b| {
            (a.resource_type, &a.resource_name).cmp(&(b.resource_type, &b.resource_name))
        }),
        ListColumn::text("Host"),
        ListColumn::text(""),
    ];
    let listing = Listing::new(visit, columns, acls, |it, fits| {
        fits(&it.principal) || fits(&it.resource_name)
    });
    let filters = html! {
        @if !principal.is_empty() {
            label.switch { input type="checkbox" name="principal" value=(principal) checked; "Only " (shown(principal)) }
        }
    };
    let may_change = visit.may_administer(Operation::Alter);
    let body = listing.render("ACL", filters, |acl| {
        html! {
            (acl_cells(acl))
            td.number { @if may_change { a.danger href=(removal_link(acl)) { "Remove" } } }
        }
    });
    Ok(page(visit, body))
}

pub(in crate::console) fn acl_cells(acl: &AclEntry) -> Html {
    let tone = if acl.permission == Permission::Allow {
        Tone::Good
    } else {
        Tone::Bad
    };
    html! {
        td { (link(&paths::acls_of(&acl.principal), &acl.principal)) }
        td { (badge(tone, &acl_word(acl.permission.name()))) }
        td.whole { (acl_word(acl.operation.name())) }
        td {
            span.muted { (acl_word(acl.resource_type.name())) " " }
            @if acl.pattern_type == PatternType::Prefixed { span.muted { "beginning with " } }
            @if acl.resource_type != ResourceType::Cluster { code { (shown(&acl.resource_name)) } }
        }
        td { @if acl.host.as_str() == "*" { span.muted { "anywhere" } } @else { code { (shown(acl.host.as_str())) } } }
    }
}

pub(in crate::console) async fn roles(visit: &PageRequest) -> PageResult {
    let acls = read_acls(visit).await?;
    let columns: Vec<ListColumn<(&str, Role)>> = vec![
        ListColumn::text("Role").sorted(|a, b| a.0.cmp(b.0)),
        ListColumn::text("Members"),
        ListColumn::text("Permissions"),
    ];
    let listing = Listing::new(visit, columns, acl::roles(&acls), |(name, role), fits| {
        fits(name) || role.members.iter().any(|it| fits(it))
    });
    let table = listing.render("role", html! {}, |(name, role)| html! {
        td.name { (shown(name)) }
        td {
            @for member in role.members.iter().take(MEMBERS_NAMED_MAX) { (badge(Tone::Plain, member)) " " }
            @if role.members.len() > MEMBERS_NAMED_MAX { span.muted { "and " (role.members.len() - MEMBERS_NAMED_MAX) " more " } }
            @for member in role.excluded.iter().take(MEMBERS_NAMED_MAX) { (badge(Tone::Bad, &format!("{member} (excluded)"))) " " }
        }
        td.whole { a href=(paths::acls_of(name)) { (counted(role.acls, "ACL")) } }
    });
    let body = html! {
        (table)
        p.footnote {
            "A user is a member of a role if an ACL allows the user the operation " code { "all" } " on the user resource " code { "Role:NAME" } ". "
            code { "ottla role grant" } " adds that ACL."
        }
    };
    Ok(page(visit, body))
}

fn page(visit: &PageRequest, body: Html) -> hyper::Response<axum::body::Body> {
    let authorizer = &visit.broker().security.authorizer;
    let body = html! {
        @if !authorizer.is_enabled() { (warning("Authorization is disabled on this broker, so \
             every client has full access.")) }
        @else if authorizer.is_trial() { (warning("ACLs are not enforced: operations that they \
             would deny are logged but still allowed.")) }
        (body)
    };
    let may_change = authorizer.is_enabled() && visit.may_administer(Operation::Alter);
    let page = ConsolePage {
        buttons: html! { @if may_change { a.button.primary href=(paths::action("add-acl")) { "Add ACL" } } },
        tabs: vec![
            ("ACLs", paths::ACLS.to_owned()),
            ("Roles", paths::ROLES.to_owned()),
        ],
        ..ConsolePage::new(ConsoleSection::Acls, "ACLs and roles", body)
    };
    page.respond(visit)
}
