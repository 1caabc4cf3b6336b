//! Who a visitor is: signing in and out.

use axum::body::Body;
use axum::extract::Request;
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue, SET_COOKIE};
use hyper::{Method, Response, StatusCode, Uri};
use maud::{Html, html};
use ottla_network::http_port::{HttpCaller, HttpConnection, OPEN_ID_METHOD, SignInRejection};
use ottla_security::sasl::PlainLogin;

use super::cookies::ConsoleCookie;
use super::error::PageError;
use super::layout::{brand, document, html_response, redirect};
use super::shell_command::ShellCommand;
use super::visit::{FormFields, SMALL_FORM_BYTES_MAX};
use super::{paths, single_sign_on, widgets};
use crate::routes::HttpServices;

pub(super) const SIGN_IN: &str = "/ui/sign-in";
pub(super) const SIGN_OUT: &str = "/ui/sign-out";

/// By the cookie, or else as for the registry: a proxy may add a token, and a browser may have a certificate.
pub(super) async fn identify(
    services: &HttpServices,
    headers: &HeaderMap,
    connection: &HttpConnection,
) -> Option<HttpCaller> {
    if let Some(caller) = by_cookie(services, headers, connection) {
        return Some(caller);
    }
    let authorization = headers.get(AUTHORIZATION).map(HeaderValue::as_bytes);
    let identified = services.sign_in.identify(connection, authorization).await;
    match &identified {
        Ok(caller) => services.audit_sign_in(caller),
        Err(why) => services.audit_rejection(connection, why),
    }
    identified.ok()
}

fn by_cookie(
    services: &HttpServices,
    headers: &HeaderMap,
    connection: &HttpConnection,
) -> Option<HttpCaller> {
    let image = services.broker.metadata_cache.current();
    let (token, secret) = (
        ConsoleCookie::Session.read(services, headers, connection)?,
        image.cluster_secret()?,
    );
    let now_ms = services.broker.clock.now_ms();
    services
        .sign_in
        .resume_session(connection, token, &secret.0, now_ms, || {
            single_sign_on::named_groups(&image)
        })
}

/// Without a token, the session ends.
fn with_cookie(
    services: &HttpServices,
    connection: &HttpConnection,
    token: Option<&str>,
    mut response: Response<Body>,
) -> Response<Body> {
    let content = token.map_or(("", 0), |it| (it, services.broker.config.http.session_ms));
    response.headers_mut().insert(
        SET_COOKIE,
        ConsoleCookie::Session.header(services, connection, content),
    );
    response
}

/// The sign-in page, which then leads to `next`.
pub(super) fn sign_in_link(next: &Uri) -> String {
    let next = next.path_and_query().map_or("", |it| it.as_str());
    paths::with_query(SIGN_IN, &[("next", next.trim_end_matches('?'))])
}

pub(super) fn ask_to_sign_in(next: &Uri) -> Response<Body> {
    redirect(&sign_in_link(next))
}

/// For a change that arrives without a session. The page keeps what was typed, except for passwords.
pub(super) async fn ask_to_send_again(
    services: &HttpServices,
    target: &Uri,
    body: Body,
) -> Response<Body> {
    let form = FormFields::read(services, body, SMALL_FORM_BYTES_MAX).await;
    let body = html! {
        main.sign-in #content {
            (brand())
            .card.padded {
                h1 { "Nothing was changed" }
                (widgets::problem("You must sign in to make changes. If you were signed in, your session has ended."))
                p.buttons { a.button.primary href=(SIGN_IN) target="_blank" { "Sign in in a new tab" } }
                @if let Ok(form) = form {
                    form method="post" action=(target.path_and_query().map_or("", |it| it.as_str())) {
                        p { "This page keeps what you have entered. When you have signed in, send it again." }
                        @for (name, value) in form.0.iter().filter(|it| !it.0.ends_with("password")) { input type="hidden" name=(name) value=(value); }
                        button { "Send again" }
                    }
                } @else {
                    p { "When you have signed in, reload this page to send what you have entered again." }
                }
            }
        }
    };
    let mut response = html_response(document("Sign in", &[], body));
    *response.status_mut() = StatusCode::FORBIDDEN;
    response
}

/// A user who has come from an identity provider goes on to sign out there.
pub(super) fn sign_out(
    services: &HttpServices,
    headers: &HeaderMap,
    connection: &HttpConnection,
) -> Response<Body> {
    let next = match by_cookie(services, headers, connection).and_then(|it| it.method) {
        Some(OPEN_ID_METHOD) => single_sign_on::leading_to(single_sign_on::SIGN_OUT),
        _ => redirect(SIGN_IN),
    };
    with_cookie(services, connection, None, next)
}

pub(super) async fn sign_in(
    services: &HttpServices,
    request: Request,
    connection: &HttpConnection,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let query = FormFields::parse(head.uri.query().unwrap_or_default().as_bytes());
    let next = page_after_sign_in(&query);
    let (mut form, mut problem) = (FormFields::default(), None);
    if head.method == Method::POST {
        let begun = async {
            form = FormFields::read(services, body, SMALL_FORM_BYTES_MAX).await?;
            begin(
                services,
                connection,
                (form.get("user"), form.get("password")),
            )
            .await
        };
        match begun.await {
            Ok(token) => return with_cookie(services, connection, Some(&token), redirect(next)),
            Err(error) => problem = Some(error),
        }
    }
    let is_open = services.sign_in.identify(connection, None).await.is_ok();
    // A link from another site comes without the cookie.
    let may_have_session = head
        .headers
        .get("sec-fetch-site")
        .is_some_and(|it| it == "cross-site");
    let body = html! {
        main.sign-in #content {
            (brand())
            .card.padded {
                h1 { "Sign in" }
                @if let Some(done) = super::actions::done_message(query.get(paths::DONE)) { p.notice.good role="status" { (done) } }
                @if let Some(problem) = &problem { (widgets::problem(&problem.message)) }
                @if services.sign_in.lacks_certificate(connection) {
                    (widgets::problem(&SignInRejection::NoCertificate.to_string()))
                } @else if !services.sign_in.has_users() {
                    (no_users(services))
                } @else if !services.sign_in.takes_secrets(connection) {
                    (widgets::problem(&SignInRejection::NotEncrypted.to_string()))
                } @else if let Some(settings) = &services.broker.config.http.open_id {
                    @let start = paths::with_query(single_sign_on::START, &[("next", next)]);
                    p.buttons { a.button.primary href={ (settings.console_url) (start) } { "Sign in with single sign-on" } }
                    @if services.sign_in.has_passwords() { (password_form(form.get("user"), next)) }
                } @else {
                    (password_form(form.get("user"), next))
                }
            }
            @if may_have_session { a href=(next) { "Already signed in? Continue" } }
            @else if is_open { a href=(next) { "Browse without signing in" } }
        }
    };
    let mut response = html_response(document("Sign in", &[], body));
    *response.status_mut() = problem.map_or(StatusCode::OK, |it| it.status);
    response
}

/// The page that `next` names, if it belongs to the console. A link must not lead a user to another site.
pub(super) fn page_after_sign_in(query: &FormFields) -> &str {
    let next = query.get("next");
    let is_own = next.starts_with("/ui/") && next.bytes().all(|byte| byte.is_ascii_graphic());
    if is_own { next } else { paths::CLUSTER }
}

/// Returns the token.
pub(super) async fn begin(
    services: &HttpServices,
    connection: &HttpConnection,
    (user, password): (&str, &str),
) -> Result<String, PageError> {
    let login = PlainLogin::new(user, password);
    let login = login.map_err(|_| PageError::invalid("Enter a user name and a password."))?;
    let image = services.broker.metadata_cache.current();
    let secret = image.cluster_secret().ok_or_else(|| {
        let message = "You cannot sign in yet, because the cluster is still initializing. Try \
             again later.";
        PageError::new(StatusCode::SERVICE_UNAVAILABLE, message)
    })?;
    let now_ms = services.broker.clock.now_ms();
    match services
        .sign_in
        .begin_session(connection, login, &secret.0, now_ms)
        .await
    {
        Ok((caller, token)) => {
            services.audit_sign_in(&caller);
            Ok(token)
        }
        Err(why) => {
            services.audit_rejection(connection, &why);
            let status = match why {
                SignInRejection::TooManyFailures { .. } => StatusCode::TOO_MANY_REQUESTS,
                _ => StatusCode::FORBIDDEN,
            };
            Err(PageError::new(status, why.to_string()))
        }
    }
}

fn password_form(user: &str, next: &str) -> Html {
    html! {
        form.fields method="post" action=(paths::with_query(SIGN_IN, &[("next", next)])) {
            label {
                span { "User" }
                input name="user" value=(user) required autofocus[user.is_empty()] autocomplete="username"
                    autocapitalize="none" spellcheck="false";
            }
            label {
                span { "Password" }
                input type="password" name="password" required autofocus[!user.is_empty()]
                    autocomplete="current-password";
            }
            button.primary { "Sign in" }
        }
    }
}

pub(super) fn no_users(services: &HttpServices) -> Html {
    html! {
        p { "This cluster has no users yet. This command creates a user who can sign in, and prints the password:" }
        (widgets::command(&ShellCommand::new("ottla user create admin")))
        @if services.broker.security.authorizer.is_enabled() {
            p { "This command grants the user all permissions on the cluster, its topics and its groups:" }
            (widgets::command(&ShellCommand::new(
                "ottla acl create --allow User:admin --operation all --cluster --topic '*' --group '*'",
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signing_in_leads_only_to_pages_of_the_console() {
        for (query, expected) in [
            ("next=/ui/topics", "/ui/topics"),
            ("", paths::CLUSTER),
            ("next=/metrics", paths::CLUSTER),
            ("next=//other.example/ui/", paths::CLUSTER),
            ("next=https://other.example/ui/", paths::CLUSTER),
            ("next=/ui/%0D%0Aheader", paths::CLUSTER),
        ] {
            let fields = FormFields::parse(query.as_bytes());
            assert_eq!(page_after_sign_in(&fields), expected, "{query}");
        }
    }

    #[test]
    fn the_sign_in_link_leads_back_to_the_page_with_its_query() {
        let page = "/ui/topics?q=a%26b&page=2";
        let link = sign_in_link(&page.parse().unwrap());
        let (path, query) = link.split_once('?').unwrap();
        assert_eq!(path, SIGN_IN);
        assert_eq!(
            page_after_sign_in(&FormFields::parse(query.as_bytes())),
            page
        );
    }
}
