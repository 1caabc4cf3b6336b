//! The cookies of the console. Scripts cannot read them.

use hyper::header::{COOKIE, HeaderMap, HeaderValue};
use ottla_network::http_port::HttpConnection;

use super::paths;
use crate::routes::HttpServices;

#[derive(Clone, Copy)]
pub(super) enum ConsoleCookie {
    Session,
    /// It has to come along when the identity provider sends the browser back.
    PendingSignIn,
    /// Some providers need it back to end their own session.
    IdToken,
}

impl ConsoleCookie {
    pub(super) fn read<'h>(
        self,
        services: &HttpServices,
        headers: &'h HeaderMap,
        connection: &HttpConnection,
    ) -> Option<&'h str> {
        let name = self.name(services, connection);
        // Cookies of other programs on this host need not be ASCII.
        let lines = headers.get_all(COOKIE).iter();
        let cookies = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        let mut cookies =
            cookies.filter_map(|it| std::str::from_utf8(it).ok()?.trim().split_once('='));
        cookies.find(|(own, _)| *own == name).map(|it| it.1)
    }

    /// The value of `Set-Cookie`. A lifetime of 0 removes the cookie.
    pub(super) fn header(
        self,
        services: &HttpServices,
        connection: &HttpConnection,
        (token, lifetime_ms): (&str, i64),
    ) -> HeaderValue {
        let (name, seconds) = (self.name(services, connection), lifetime_ms / 1000);
        let scope = if uses_https(services, connection) {
            "Path=/; Secure"
        } else {
            "Path=/ui"
        };
        let same_site = match self {
            ConsoleCookie::Session | ConsoleCookie::IdToken => "Strict",
            ConsoleCookie::PendingSignIn => "Lax",
        };
        let cookie =
            format!("{name}={token}; Max-Age={seconds}; {scope}; HttpOnly; SameSite={same_site}");
        HeaderValue::try_from(cookie).expect("all its parts are encoded")
    }

    /// Browsers do not tell ports apart, so clusters on one host need different names.
    fn name(self, services: &HttpServices, connection: &HttpConnection) -> String {
        let image = services.broker.metadata_cache.current();
        let cluster = paths::encoded(image.cluster_id().unwrap_or_default());
        let prefix = if uses_https(services, connection) {
            "__Host-"
        } else {
            ""
        };
        let suffix = match self {
            ConsoleCookie::Session => "",
            ConsoleCookie::PendingSignIn => "-oidc",
            ConsoleCookie::IdToken => "-id",
        };
        format!("{prefix}ottla-{cluster}{suffix}")
    }
}

/// Whether the browser does, although a proxy may have ended TLS.
fn uses_https(services: &HttpServices, connection: &HttpConnection) -> bool {
    let url = services.broker.config.http.console_url.as_ref();
    connection.is_encrypted || url.is_some_and(|it| it.starts_with("https:"))
}
