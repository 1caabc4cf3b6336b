//! The frame of every page: navigation, heading and who is signed in.

use axum::body::Body;
use hyper::header::{HeaderValue, LOCATION};
use hyper::{Response, StatusCode};
use maud::{DOCTYPE, Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_network::http_port::OPEN_ID_METHOD;

use super::text::shown;
use super::visit::PageRequest;
use super::{actions, assets, paths, session};
use crate::reply::response;

/// Where in the navigation a page belongs.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum ConsoleSection {
    None,
    Cluster,
    Topics,
    Groups,
    Jobs,
    Links,
    DeadLetters,
    Schemas,
    Charts,
    Tenants,
    Users,
    Acls,
    Quotas,
}

/// With its name, its link, and its icon as a path in a square of 24.
#[rustfmt::skip]
const NAVIGATION: &[(ConsoleSection, &str, &str, &str)] = &[
    (ConsoleSection::Cluster, "Cluster", paths::CLUSTER, "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01"),
    (ConsoleSection::Topics, "Topics", paths::TOPICS, "M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 17l9 5 9-5"),
    (ConsoleSection::Groups, "Groups", paths::GROUPS, "M9 3h6v6H9zM3 15h6v6H3zM15 15h6v6h-6zM12 9v3M6 15v-3h12v3"),
    (ConsoleSection::Jobs, "Jobs", paths::JOBS, "M12 3a9 9 0 100 18 9 9 0 000-18zM12 7v5l3 3"),
    (ConsoleSection::Links, "Links", paths::LINKS, "M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4"),
    (ConsoleSection::DeadLetters, "Dead letters", paths::DEAD_LETTERS, "M3 5h18v14H3zM3 6l9 7 9-7"),
    (ConsoleSection::Schemas, "Schemas", paths::SCHEMAS, "M9 4C6 4 7 8 7 9s-1 3-3 3c2 0 3 2 3 3s-1 5 2 5M15 4c3 0 2 4 2 5s1 3 3 3c-2 0-3 2-3 3s1 5-2 5"),
    (ConsoleSection::Charts, "Charts", paths::CHARTS, "M4 4v16h16M8 15l4-5 3 3 5-6"),
    (ConsoleSection::Tenants, "Tenants", paths::TENANTS, "M4 21V4h10v17M14 10h6v11M2 21h20M8 8h2M8 12h2M8 16h2"),
    (ConsoleSection::Users, "Users", paths::USERS, "M12 4a4 4 0 100 8 4 4 0 000-8zM4 21c1-4 4-6 8-6s7 2 8 6"),
    (ConsoleSection::Acls, "ACLs", paths::ACLS, "M12 3l8 3v6c0 4-3 8-8 9-5-1-8-5-8-9V6zM9 12l2 2 4-4"),
    (ConsoleSection::Quotas, "Quotas", paths::QUOTAS, "M4 18a9 9 0 1116 0zM12 14l4-5"),
];

pub(super) struct ConsolePage {
    pub(super) section: ConsoleSection,
    pub(super) title: String,
    /// Whether a link above the title leads to the section's list.
    pub(super) is_detail: bool,
    /// Beside the title.
    pub(super) badges: Html,
    pub(super) buttons: Html,
    /// Names and links. That of this page is marked.
    pub(super) tabs: Vec<(&'static str, String)>,
    /// Styles and scripts of its own, by their names in [`assets`].
    pub(super) assets: &'static [&'static str],
    /// Whether the script fetches it again every few seconds.
    pub(super) is_live: bool,
    pub(super) body: Html,
}

impl ConsolePage {
    pub(super) fn new(section: ConsoleSection, title: &str, body: Html) -> ConsolePage {
        ConsolePage {
            section,
            title: shown(title),
            is_detail: false,
            badges: Html::default(),
            buttons: Html::default(),
            tabs: Vec::new(),
            assets: &[],
            is_live: false,
            body,
        }
    }

    pub(super) fn respond(self, visit: &PageRequest) -> Response<Body> {
        html_response(self.markup(visit))
    }

    pub(super) fn markup(self, visit: &PageRequest) -> Html {
        let parent = NAVIGATION
            .iter()
            .find(|it| self.is_detail && it.0 == self.section);
        let body = html! {
            a.skip href="#content" { "Skip to the content" }
            (sidebar(visit, self.section))
            main #content tabindex="-1" data-live[self.is_live] {
                @if let Some(done) = actions::done_message(visit.query.get(paths::DONE)) {
                    p.notice.good role="status" { (done) }
                }
                header.heading {
                    div {
                        @if let Some((_, name, link, _)) = parent { a.parent href=(link) { (name) } }
                        .title { h1 { (self.title) } (self.badges) }
                    }
                    .buttons { (self.buttons) }
                }
                @if !self.tabs.is_empty() {
                    nav.tabs aria-label="Page tabs" {
                        @for (name, link) in &self.tabs {
                            a href=(link) aria-current=[(link == visit.head.uri.path()).then_some("page")] { (name) }
                        }
                    }
                }
                (self.body)
            }
        };
        let title = match &visit.broker().config.http.cluster_name {
            Some(name) => format!("{} · {}", self.title, shown(name)),
            None => self.title,
        };
        document(&title, self.assets, body)
    }
}

fn sidebar(visit: &PageRequest, current: ConsoleSection) -> Html {
    let sees_rights = visit.may(Operation::Describe, AclResource::Cluster);
    let is_offered = |section| match section {
        ConsoleSection::Charts => sees_rights,
        ConsoleSection::Tenants | ConsoleSection::Users | ConsoleSection::Acls => {
            visit.may_administer(Operation::Describe)
        }
        ConsoleSection::Quotas => visit.may_administer(Operation::DescribeConfigs),
        _ => true,
    };
    let (caller, settings) = (&visit.admission.caller, &visit.broker().config.http);
    html! {
        header.sidebar {
            (brand())
            @if let Some(name) = &settings.cluster_name {
                p class={ "cluster-name " (settings.cluster_color) } { (shown(name)) }
            }
            form.find role="search" aria-label="Topics" action=(paths::TOPICS) {
                input type="search" name="q" placeholder="Find a topic" aria-label="Find a topic" autocomplete="off";
            }
            nav aria-label="Sections" {
                @for (section, name, link, icon) in NAVIGATION.iter().filter(|it| is_offered(it.0)) {
                    a href=(link) aria-current=[(*section == current).then_some("page")] {
                        svg.icon viewBox="0 0 24 24" aria-hidden="true" { path d=(icon) {} }
                        (name)
                    }
                }
            }
            .account {
                @if visit.is_signed_in() {
                    span.who title=(shown(&caller.peer.principal.to_string())) { (shown(&caller.peer.principal.name)) }
                    @if caller.method == Some("Session") {
                        a.password href=(paths::action_on("change-password", &caller.peer.principal.name)) { "Password" }
                    }
                    @if matches!(caller.method, Some("Session" | OPEN_ID_METHOD)) {
                        form method="post" action=(session::SIGN_OUT) { button.small { "Sign out" } }
                    }
                } @else if visit.may_make_changes() {
                    span.who.muted { "No sign-in needed" }
                } @else {
                    span.who.muted { "Read only" }
                    a.button.small href=(session::sign_in_link(&visit.head.uri)) { "Sign in" }
                }
            }
        }
    }
}

pub(super) fn brand() -> Html {
    html! { a.brand href=(paths::CLUSTER) { img src=(assets::url("icon.svg")) alt="" width="28" height="28"; "Ottla" } }
}

pub(super) fn document(title: &str, own_assets: &[&str], body: Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · Ottla" }
                link rel="icon" href=(assets::url("icon.svg"));
                @for name in ["console.css", "console.js"].iter().chain(own_assets) {
                    @if name.ends_with(".css") { link rel="stylesheet" href=(assets::url(name)); }
                    @else { script type="module" src=(assets::url(name)) {} }
                }
            }
            body { (body) }
        }
    }
}

pub(super) fn html_response(markup: Html) -> Response<Body> {
    response("text/html; charset=utf-8", markup.into_string())
}

pub(super) fn redirect(link: &str) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::SEE_OTHER;
    let link = HeaderValue::try_from(link).unwrap_or(HeaderValue::from_static(paths::CLUSTER));
    response.headers_mut().insert(LOCATION, link);
    response
}
