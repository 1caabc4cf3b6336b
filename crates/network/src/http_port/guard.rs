//! Keeps the pages of other sites out. Their scripts run in the browsers of people who can reach this port.
//!
//! - They cannot write: browsers say in `Sec-Fetch-Site` or `Origin` whose page sends a request.
//! - They cannot read, since no response allows other origins to. A site could point its own name at this port (DNS
//!   rebinding), so browsers have to use a known name. Browsers are known by `Accept-Language`, which scripts cannot remove.
//!   Headless Chromium sends none, and is known by its `User-Agent`.

use std::net::IpAddr;

use hyper::header::{ACCEPT_LANGUAGE, HOST, HeaderMap, ORIGIN, USER_AGENT};
use hyper::{Method, Uri};
use ottla_config::Config;
use ottla_metadata::registry::{RegistryError, RegistryErrorCode};

pub struct SiteGuard {
    known_hosts: Vec<String>,
}

impl SiteGuard {
    pub fn new(config: &Config) -> SiteGuard {
        let advertised = config.listeners.iter().map(|it| it.advertised(0).host);
        let bound = config.http.addresses.iter().map(|it| it.bind.host.clone());
        let console = config.http.open_id.iter().map(|it| &it.console_url);
        let named = config
            .http
            .hosts
            .iter()
            .chain(console)
            .filter_map(|it| host_of(it));
        SiteGuard {
            known_hosts: advertised.chain(bound).chain(named).collect(),
        }
    }

    /// # Errors
    /// The request may come from the page of another site.
    pub fn check(&self, method: &Method, headers: &HeaderMap) -> Result<(), RegistryError> {
        let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        let host = text(HOST.as_str()).unwrap_or_default();
        let (site, origin) = (text("sec-fetch-site"), text(ORIGIN.as_str()));
        let is_chromium = text(USER_AGENT.as_str()).is_some_and(|it| it.contains("Chrome/"));
        let is_browser =
            headers.contains_key(ACCEPT_LANGUAGE) || is_chromium || site.or(origin).is_some();
        if is_browser && !host_of(host).is_some_and(|host| self.is_known(&host)) {
            let message =
                "This host name is not allowed for browser requests. Add it to ottla.http.hosts.";
            return Err(RegistryError::new(RegistryErrorCode::UnknownHost, message));
        }
        let is_own = match (site, origin) {
            (Some(site), _) => matches!(site, "same-origin" | "none"),
            (None, Some(origin)) => origin
                .split_once("://")
                .is_some_and(|it| it.1.eq_ignore_ascii_case(host)),
            (None, None) => true,
        };
        if !is_own && !matches!(*method, Method::GET | Method::HEAD) {
            let message = "Cross-origin requests are not allowed to make changes.";
            return Err(RegistryError::new(RegistryErrorCode::Denied, message));
        }
        Ok(())
    }

    fn is_known(&self, host: &str) -> bool {
        let mut known = self.known_hosts.iter();
        host.parse::<IpAddr>().is_ok()
            || host.eq_ignore_ascii_case("localhost")
            || known.any(|known| known.eq_ignore_ascii_case(host))
    }
}

/// Without a scheme, a port and the brackets of an IPv6 address.
fn host_of(text: &str) -> Option<String> {
    let uri: Uri = text.parse().ok()?;
    Some(uri.host()?.trim_matches(['[', ']']).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(method: Method, headers: &[(&'static str, &'static str)]) -> u16 {
        let guard = SiteGuard {
            known_hosts: vec!["broker.example".into()],
        };
        let headers = headers
            .iter()
            .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
        let checked = guard.check(&method, &headers.collect());
        checked.map_or_else(|error| error.code.http_status(), |()| 200)
    }

    #[test]
    fn browsers_need_a_known_name_and_other_clients_do_not() {
        for (host, expected) in [
            ("Broker.Example:9680", 200),
            ("localhost:9680", 200),
            ("10.0.0.1", 200),
            ("[::1]:9680", 200),
            ("other.example:9680", 421),
            ("localhost.other.example", 421),
            ("", 421),
        ] {
            let browser = [("host", host), ("accept-language", "*")];
            assert_eq!(status(Method::GET, &browser), expected, "{host}");
            let headless = [("host", host), ("user-agent", "HeadlessChrome/156")];
            assert_eq!(status(Method::GET, &headless), expected, "{host}");
            assert_eq!(status(Method::GET, &browser[..1]), 200, "{host}");
        }
    }

    #[test]
    fn only_its_own_pages_may_change_something() {
        for (header, expected) in [
            (("sec-fetch-site", "same-origin"), 200),
            (("sec-fetch-site", "same-site"), 403),
            (("sec-fetch-site", "cross-site"), 403),
            (("origin", "http://localhost:9680"), 200),
            (("origin", "http://localhost:3000"), 403),
            (("origin", "null"), 403),
        ] {
            let headers = [("host", "localhost:9680"), header];
            assert_eq!(status(Method::POST, &headers), expected, "{header:?}");
            assert_eq!(status(Method::GET, &headers), 200, "{header:?}");
        }
    }
}
