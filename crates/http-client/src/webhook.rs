//! Posts to one endpoint on connections that are kept open. It uses no proxy and follows no redirect.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use hyper::header::RETRY_AFTER;
use ottla_platform::{clock, net};
use ottla_security::destinations::{Destination, is_public};
use ottla_security::tls::ClientConfig;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, redirect, retry};
use tokio::time::{Instant, timeout_at};

use crate::error::HttpError;
use crate::request::WebhookResponse;
use crate::transport::{root_cause, translate, with_tls};

/// The connection of a longer response is closed. An access token fits.
const RESPONSE_BYTES_MAX: usize = 32 << 10;
const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);
/// Many servers close an idle connection after five seconds, which would fail a request that is sent at that moment.
const IDLE_TIME_MAX: Duration = Duration::from_secs(4);

pub struct Webhook {
    client: Client,
    url: reqwest::Url,
    timeout: Duration,
}

/// Returns only public addresses, so the address that is checked is the one that is used.
struct PublicResolver;

impl Webhook {
    /// # Errors
    /// The TLS configuration cannot be used.
    pub fn new(
        destination: Destination,
        timeout: Duration,
        tls: Option<&ClientConfig>,
    ) -> Result<Webhook, HttpError> {
        let mut builder = Client::builder()
            .user_agent(concat!("ottla/", env!("CARGO_PKG_VERSION")))
            .no_proxy()
            .redirect(redirect::Policy::none())
            .retry(retry::never())
            .http1_only()
            .pool_idle_timeout(IDLE_TIME_MAX)
            .connect_timeout(CONNECT_TIME_MAX.min(timeout / 2));
        if destination.must_be_public {
            builder = builder.dns_resolver(Arc::new(PublicResolver));
        }
        let client = with_tls(builder, tls).map_err(|error| HttpError::Tls(root_cause(&error)))?;
        Ok(Webhook {
            client,
            url: destination.url,
            timeout,
        })
    }

    /// # Errors
    /// There is no response. [`HttpError::Connect`] and [`HttpError::Tls`] mean that nothing was sent.
    pub async fn post(
        &self,
        headers: Vec<(String, String)>,
        body: Bytes,
    ) -> Result<WebhookResponse, HttpError> {
        let mut request = self
            .client
            .post(self.url.clone())
            .header("content-length", body.len())
            .body(body);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let deadline = Instant::now() + self.timeout;
        let sent = timeout_at(deadline, request.send())
            .await
            .map_err(|_| HttpError::TimedOut(self.timeout))?;
        let mut response = sent.map_err(translate)?;
        let retry_after = response
            .headers()
            .get(RETRY_AFTER)
            .and_then(|it| it.to_str().ok());
        let mut summary = WebhookResponse {
            body: Vec::new(),
            status: response.status().as_u16(),
            retry_after_ms: retry_after.and_then(|it| delay_ms(it, clock::system().now_ms())),
        };
        // The connection can be used again only after the end of the body.
        while summary.body.len() <= RESPONSE_BYTES_MAX
            && let Ok(Ok(Some(piece))) = timeout_at(deadline, response.chunk()).await
        {
            summary.body.extend_from_slice(&piece);
        }
        Ok(summary)
    }
}

/// The header `Retry-After` has a number of seconds or a date.
fn delay_ms(retry_after: &str, now_ms: i64) -> Option<u64> {
    if let Ok(seconds) = retry_after.parse::<u64>() {
        return Some(seconds.saturating_mul(1000));
    }
    let date = httpdate::parse_http_date(retry_after)
        .ok()?
        .duration_since(UNIX_EPOCH)
        .ok()?;
    Some((date.as_secs() * 1000).saturating_sub(now_ms.unsigned_abs()))
}

fn only_public(mut addresses: Vec<SocketAddr>) -> io::Result<Vec<SocketAddr>> {
    addresses.retain(|it| is_public(it.ip()));
    let reason =
        "the host has no public address, and a wildcard in ottla.push.allowed.urls allows no other";
    if addresses.is_empty() {
        Err(io::Error::other(reason))
    } else {
        Ok(addresses)
    }
}

impl Resolve for PublicResolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            Ok(Box::new(only_public(net::resolve(name.as_str()).await?)?.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_a_number_of_seconds_or_a_date() {
        let delays = [
            "7",
            "Thu, 01 Jan 1970 00:00:09 GMT",
            "Thu, 01 Jan 1970 00:00:01 GMT",
            "-1",
            "soon",
        ];
        assert_eq!(
            delays.map(|it| delay_ms(it, 2000)),
            [Some(7000), Some(7000), Some(0), None, None]
        );
    }

    #[test]
    fn a_name_with_several_addresses_is_reached_only_at_the_public_ones() {
        let [local, public]: [SocketAddr; 2] =
            ["127.0.0.1:0", "8.8.8.8:0"].map(|it| it.parse().unwrap());
        assert_eq!(only_public(vec![local, public]).unwrap(), [public]);
        assert!(only_public(vec![local]).is_err());
    }
}
