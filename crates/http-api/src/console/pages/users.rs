//! The users whose passwords the cluster has.

use std::collections::BTreeMap;

use maud::html;
use ottla_broker_state::authorizer::Operation;
use ottla_client::admin::ScramUser;
use ottla_metadata::acl::{AclEntry, Permission};

use super::acls::read_acls;
use crate::console::error::PageResult;
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::text::{counted, shown};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, link};
use crate::console::{paths, session};

const ROLES_NAMED_MAX: usize = 20;

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let users = visit.client().admin().describe_scram_users().await?;
    let acls = read_acls(visit).await?;
    let mut by_user: BTreeMap<&str, Vec<&AclEntry>> = BTreeMap::new();
    for acl in &acls {
        if let Some(name) = acl.principal.strip_prefix("User:") {
            by_user.entry(name).or_default().push(acl);
        }
    }
    let columns: Vec<ListColumn<ScramUser>> = vec![
        ListColumn::text("Name").sorted(|a, b| a.name.cmp(&b.name)),
        ListColumn::text("Mechanisms"),
        ListColumn::text("Roles"),
        ListColumn::text("Permissions"),
        ListColumn::text(""),
    ];
    let may_change = visit.may_administer(Operation::Alter);
    let listing = Listing::new(visit, columns, users, |it, fits| fits(&it.name));
    let table = listing.render("user", html! {}, |user| {
        let own = by_user.get(&*user.name).map_or(&[][..], Vec::as_slice);
        let roles = own.iter().filter(|it| it.permission == Permission::Allow).filter_map(|it| it.role());
        let principal = format!("User:{}", user.name);
        html! {
            td.name { (shown(&user.name)) }
            td.whole { @for mechanism in user.mechanisms.keys() { (badge(Tone::Plain, mechanism.name())) " " } }
            td.names { @for role in roles.take(ROLES_NAMED_MAX) { (link(&paths::acls_of(role), role)) " " } }
            td.whole { a href=(paths::acls_of(&principal)) { (counted(own.len(), "ACL")) } }
            td.number { @if may_change {
                a href=(paths::action_on("change-password", &user.name)) aria-label={ "Change the password of " (shown(&user.name)) } { "Change password" }
                " · "
                a.danger href=(paths::action_on("delete-user", &user.name)) aria-label={ "Delete " (shown(&user.name)) } { "Delete" }
            } }
        }
    });
    let body = if visit.admission.services.sign_in.has_users() {
        table
    } else {
        html! { .card.padded { (session::no_users(&visit.admission.services)) } }
    };
    let buttons = html! { @if may_change { a.button.primary href=(paths::action("create-user")) { "Create user" } } };
    let page = ConsolePage::new(ConsoleSection::Users, "Users", body);
    Ok(ConsolePage { buttons, ..page }.respond(visit))
}
