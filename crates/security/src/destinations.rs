//! The URLs to which the brokers may push records.
//!
//! URLs are compared after parsing, by scheme, host, port and the first segments of the path. A host with a wildcard
//! allows only public addresses, so that a user cannot aim a broker at the services around it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use url::{Host, Url};

/// The value of `ottla.push.allowed.urls`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct AllowedUrls(Vec<Url>);

/// A URL that is allowed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Destination {
    pub url: Url,
    /// Only a wildcard allows the host, so a connection may go only to [public](is_public) addresses.
    pub must_be_public: bool,
}

impl AllowedUrls {
    /// Returns `None` if an item is not a URL without user, query and fragment, or has a wildcard elsewhere than as the
    /// first label of its host.
    pub fn parse<'a>(items: impl IntoIterator<Item = &'a str>) -> Option<AllowedUrls> {
        let parse = |text| {
            let url = parse_web_url(text).ok()?;
            let host = url.host_str()?;
            let fixed = if host == "*" {
                ""
            } else {
                host.strip_prefix("*.").unwrap_or(host)
            };
            (!fixed.contains('*') && !url.path().contains('*') && url.query().is_none())
                .then_some(url)
        };
        items
            .into_iter()
            .map(parse)
            .collect::<Option<_>>()
            .map(AllowedUrls)
    }

    /// # Errors
    /// Says why the URL is not allowed. The text has neither its path nor its query.
    pub fn check(&self, url: Url) -> Result<Destination, String> {
        if self.0.is_empty() {
            return Err("push is disabled: the operator must list the allowed destinations in the broker setting \
                        ottla.push.allowed.urls"
                .to_owned());
        }
        let fitting = self.0.iter().filter(|it| {
            (it.scheme(), it.port_or_known_default()) == (url.scheme(), url.port_or_known_default())
                && is_below(url.path(), it.path())
        });
        let must_be_public = fitting.filter_map(|it| match_host(it, &url)).min();
        let origin = url.origin().ascii_serialization();
        must_be_public
            .map(|must_be_public| Destination {
                url,
                must_be_public,
            })
            .ok_or_else(|| {
                format!(
                    "the broker setting ottla.push.allowed.urls does not allow this URL at {origin}"
                )
            })
    }
}

/// # Errors
/// The text is not a URL of HTTP or HTTPS, or has a user or a fragment.
pub fn parse_web_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).map_err(|why| format!("the URL is invalid: {why}"))?;
    if !matches!(url.scheme(), "http" | "https") {
        Err("the URL must begin with http:// or https://".to_owned())
    } else if !url.username().is_empty() || url.password().is_some() {
        Err("the URL must not have a user or a password: send credentials in a header".to_owned())
    } else if url.fragment().is_some() {
        Err("the URL must not have a fragment (#)".to_owned())
    } else {
        Ok(url)
    }
}

/// Returns whether it takes a wildcard to match the host, or `None` if it does not match.
fn match_host(allowed: &Url, url: &Url) -> Option<bool> {
    let Some(suffix) = allowed.host_str()?.strip_prefix('*') else {
        return (allowed.host() == url.host()).then_some(false);
    };
    let is_match = match url.host()? {
        Host::Domain(name) => name.len() > suffix.len() && name.ends_with(suffix),
        Host::Ipv4(address) => suffix.is_empty() && is_public(address.into()),
        Host::Ipv6(address) => suffix.is_empty() && is_public(address.into()),
    };
    is_match.then_some(true)
}

fn is_below(path: &str, prefix: &str) -> bool {
    let prefix = prefix.trim_end_matches('/');
    let Some(rest) = path.strip_prefix(prefix).map(str::to_ascii_lowercase) else {
        return false;
    };
    // Some servers decode or shorten a path before they resolve its dots.
    let may_escape = ["%2f", "%5c", "%2e", "%25", ".."]
        .iter()
        .any(|it| rest.contains(it));
    prefix.is_empty() || ((rest.is_empty() || rest.starts_with('/')) && !may_escape)
}

/// Whether an address is on the internet, according to IANA's registries of special-purpose addresses.
pub fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => is_public_v4(address),
        IpAddr::V6(address) => is_public_v6(address),
    }
}

fn is_public_v4(address: Ipv4Addr) -> bool {
    let is_special = matches!(
        address.octets(),
        [0 | 224.., ..] | [100, 64..=127, ..] | [192, 0, 0, _] | [198, 18 | 19, ..]
    );
    !(is_special
        || address.is_private()
        || address.is_loopback()
        || address.is_link_local()
        || address.is_documentation())
}

fn is_public_v6(address: Ipv6Addr) -> bool {
    match address.segments() {
        // NAT64 leads to the IPv4 address in the last 32 bits.
        [0x64, 0xff9b, 0, 0, 0, 0, ..] => {
            is_public_v4(Ipv4Addr::from_bits(address.to_bits() as u32))
        }
        // These are for tunnels and for documentation.
        [0x2001, ..0x200 | 0xdb8, ..] | [0x2002, ..] => false,
        [first, ..] => (0x2000..0x3fff).contains(&first),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the address must be public, or `None` if the URL is not allowed.
    fn check(allowed: &str, url: &str) -> Option<bool> {
        let allowed = AllowedUrls::parse(allowed.split_whitespace()).unwrap();
        parse_web_url(url)
            .and_then(|it| allowed.check(it))
            .ok()
            .map(|it| it.must_be_public)
    }

    #[test]
    fn scheme_host_port_and_whole_path_segments_must_match() {
        let allowed = "https://ship.example/hooks";
        for url in [
            "https://ship.example/hooks",
            "HTTPS://Ship.Example:443/hooks/a?b=c",
        ] {
            assert_eq!(check(allowed, url), Some(false), "{url}");
            assert_eq!(check("", url), None);
        }
        for url in [
            "http://ship.example/hooks",
            "https://ship.example:8443/hooks",
            "https://ship.example.other.example/hooks",
            "https://ship.example@other.example/hooks",
            "https://ship.example/hooks2",
            "https://ship.example/hooks/../admin",
            "https://ship.example/hooks/%2e%2e/admin",
            "https://ship.example/hooks/..%2Fadmin",
            "https://ship.example/hooks/..;/admin",
            "https://ship.example/",
            "file:///hooks",
        ] {
            assert_eq!(check(allowed, url), None, "{url}");
        }
    }

    #[test]
    fn a_wildcard_allows_only_public_addresses() {
        assert_eq!(
            check("https://*.ship.example", "https://a.b.ship.example/"),
            Some(true)
        );
        assert_eq!(
            check("https://*.ship.example", "https://ship.example/"),
            None
        );
        assert_eq!(
            check("https://*.ship.example", "https://worship.example/"),
            None
        );
        assert_eq!(
            check("https://* https://ship.example", "https://ship.example/"),
            Some(false)
        );
        assert_eq!(
            check("http://127.0.0.1:8000", "http://127.0.0.1:8000/a"),
            Some(false)
        );
        for host in ["8.8.8.8", "[2606:4700::1]", "[64:ff9b::808:808]"] {
            assert_eq!(
                check("http://*", &format!("http://{host}/")),
                Some(true),
                "{host}"
            );
        }
        let hosts = "127.0.0.1 2130706433 0x7f.1 0.0.0.0 10.1.2.3 172.16.0.1 192.168.0.1 169.254.1.1 100.64.0.1 224.0.0.1 \
                     [::1] [::] [::ffff:10.0.0.1] [fe80::1] [fd00::1] [64:ff9b::a00:1] [2002:a00:1::]";
        for host in hosts.split_whitespace() {
            assert_eq!(
                check("http://*", &format!("http://{host}/")),
                None,
                "{host}"
            );
        }
    }

    #[test]
    fn an_item_that_would_not_work_as_it_looks_is_rejected() {
        for item in [
            "ship.example",
            "https://a*.example",
            "https://a.example/*",
            "https://a.example/?b",
            "https://u@a.example",
        ] {
            assert_eq!(AllowedUrls::parse([item]), None, "{item}");
        }
    }
}
