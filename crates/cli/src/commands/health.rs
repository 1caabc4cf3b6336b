//! `ottla health`: checks one broker, for one line and an exit status. Made for health checks of containers without
//! a shell.

use std::time::{Duration, Instant};

use clap::Args;
use ottla_client::{Address, BrokerConnection, ConnectionOptions, ConnectionSecurity};
use ottla_platform::net;
use ottla_protocol::messages::MetadataRequest;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::connect::{ConnectArgs, open_client};
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;

/// The longest response to /readyz that is read.
const HTTP_ANSWER_BYTES_MAX: u64 = 64 * 1024;
/// The largest Metadata response accepted; it lists no topics.
const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Check whether a broker is healthy: exit status 0 if it is, 1 if not
///
/// A broker is healthy if it responds to ApiVersions and Metadata requests in time, and its metadata lists at
/// least one broker. Of several addresses, only the first is checked; `ottla cluster health` checks a whole cluster.
/// With --http, the command queries the HTTP port instead, to check readiness (the broker can
/// serve clients) or, with --live, liveness (the broker does not need a restart). A broker that is waiting for
/// other brokers in its cluster is alive but not ready.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla health
  ottla health -b broker-1:9092 --timeout 2s
  ottla health --http 127.0.0.1:9680
  ottla health --http 127.0.0.1:9680 --live     for use as a liveness probe")]
pub(crate) struct HealthArgs {
    /// Query /readyz on this HTTP port, not the Kafka port
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,

    /// Query /livez instead of /readyz; this check fails when the broker needs a restart
    #[arg(long, requires = "http")]
    live: bool,

    /// Query /readyz/replicas instead of /readyz; this check also fails until the broker's replicas have caught up
    #[arg(long, requires = "http", conflicts_with = "live")]
    replicas: bool,

    /// The timeout for the whole check
    #[arg(short, long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    timeout: Duration,

    /// Print the result as a JSON object, even if the broker is unhealthy
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl HealthArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let begun = Instant::now();
        let (address, security) = match &self.http {
            Some(http) => (one_address(http)?, None),
            None => {
                // This checks one broker and not the cluster: the first one given.
                let (address, security) = self.connect.first_broker().await?;
                (address, Some(security))
            }
        };
        let asked = async {
            match security {
                None => query_http(&address, self.probe()).await,
                Some(security) => self.query_kafka(&address, security).await,
            }
        };
        let outcome = tokio::time::timeout(self.timeout, asked).await;
        let result = outcome.unwrap_or_else(|_| {
            Err(format!(
                "no response within {} ms",
                self.timeout.as_millis()
            ))
        });
        let ms = begun.elapsed().as_millis();
        let mut output = Output::new();
        let printed = match (&result, self.json) {
            (Ok(detail) | Err(detail), true) => output.json(&json!({
                "address": address.to_string(), "healthy": result.is_ok(), "detail": detail, "ms": ms,
            })),
            (Ok(detail), false) => output.line(&format!("{address} is healthy: {detail} ({ms} ms)")),
            (Err(_), false) => Ok(()),
        };
        let printed = printed.and_then(|()| output.finish());
        if let Err(reason) = result {
            let has_others = self.http.is_none() && self.connect.settings()?.bootstrap.len() > 1;
            let advice = if has_others {
                "; only the first address was checked: for the cluster, run `ottla cluster health`"
            } else {
                ""
            };
            return Err(CommandError::Failed(format!(
                "{address} is not healthy: {reason}{advice}"
            )));
        }
        if self.http.is_none() {
            // The broker is healthy, but its clients may need the warning about its advertised address.
            let left = self.timeout.saturating_sub(begun.elapsed());
            let opened = tokio::time::timeout(left, open_client(self.connect.settings()?));
            if let Ok(Err(error)) = opened.await {
                message!("warning: {}", escaped(&error.to_string()));
            }
        }
        Ok(printed?)
    }

    fn probe(&self) -> &'static Probe {
        match (self.live, self.replicas) {
            (true, _) => &LIVENESS,
            (_, true) => &REPLICA_READINESS,
            _ => &READINESS,
        }
    }

    async fn query_kafka(
        &self,
        address: &Address,
        security: ConnectionSecurity,
    ) -> Result<String, String> {
        match count_brokers(address, security, self.timeout).await? {
            0 => Err("the broker's metadata does not list any brokers yet".to_owned()),
            1 => Ok("the metadata lists 1 broker".to_owned()),
            count => Ok(format!("the metadata lists {count} brokers")),
        }
    }
}

/// How many brokers this one lists in its metadata.
async fn count_brokers(
    address: &Address,
    security: ConnectionSecurity,
    timeout: Duration,
) -> Result<usize, String> {
    let options = ConnectionOptions {
        client_id: "ottla-health".to_owned(),
        connect_timeout: timeout,
        request_timeout: timeout,
        response_bytes_max: RESPONSE_BYTES_MAX,
        security,
    };
    let connection = BrokerConnection::connect(address, options);
    let connection = connection.await.map_err(|error| error.to_string())?;
    let no_topics = |_| MetadataRequest::default().with_topics(Some(Vec::new()));
    let response = connection.call_with(no_topics).await;
    Ok(response.map_err(|error| error.to_string())?.brokers.len())
}

/// How many brokers this one lists for a client that does not authenticate, if it responds.
pub(super) async fn listed_brokers(address: &Address, timeout: Duration) -> Option<usize> {
    count_brokers(address, ConnectionSecurity::default(), timeout)
        .await
        .ok()
}

/// An endpoint of the HTTP port, and the meaning of its status 200.
struct Probe {
    path: &'static str,
    yes: &'static str,
}

const LIVENESS: Probe = Probe {
    path: "/livez",
    yes: "alive",
};
const READINESS: Probe = Probe {
    path: "/readyz",
    yes: "ready",
};
const REPLICA_READINESS: Probe = Probe {
    path: "/readyz/replicas",
    yes: "ready, and its replicas have caught up",
};

fn one_address(text: &str) -> Result<Address, CommandError> {
    let addresses =
        Address::parse_list(text).map_err(|error| CommandError::Usage(error.to_string()))?;
    match <[Address; 1]>::try_from(addresses) {
        Ok([address]) => Ok(address),
        Err(_) => Err(CommandError::Usage(
            "--http requires exactly one HOST:PORT".to_owned(),
        )),
    }
}

async fn query_http(address: &Address, probe: &Probe) -> Result<String, String> {
    let mut socket = net::connect(&address.host, address.port)
        .await
        .map_err(|error| format!("cannot connect: {error}"))?;
    let path = probe.path;
    let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    let mut answer = Vec::new();
    let exchanged = async {
        socket.write_all(request.as_bytes()).await?;
        let mut limited = socket.take(HTTP_ANSWER_BYTES_MAX);
        limited.read_to_end(&mut answer).await
    };
    exchanged
        .await
        .map_err(|error| format!("the connection was lost: {error}"))?;
    judge_http(&String::from_utf8_lossy(&answer), probe)
}

/// Whether the broker with this HTTP port can serve clients.
pub(super) async fn is_ready(address: &Address) -> bool {
    query_http(address, &READINESS).await.is_ok()
}

/// Status 200 is success; otherwise the body has the reason.
fn judge_http(answer: &str, probe: &Probe) -> Result<String, String> {
    let status = answer.split_whitespace().nth(1).unwrap_or_default();
    let body = answer.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    match (answer.starts_with("HTTP/1."), status) {
        (true, "200") => Ok(probe.yes.to_owned()),
        (true, status) => Err(format!(
            "{} returned {status}: {}",
            probe.path,
            body.trim().replace('\n', "; ")
        )),
        (false, _) => Err("the response is not HTTP".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_200_is_ready() {
        let judge = |answer| judge_http(answer, &READINESS);
        assert!(judge("HTTP/1.1 200 OK\r\n\r\nok").is_ok());
        let reason = judge("HTTP/1.1 503 Service Unavailable\r\n\r\nno controller\n");
        assert_eq!(
            reason,
            Err("/readyz returned 503: no controller".to_owned())
        );
        assert!(judge("\0\0\0").is_err());
        assert!(judge("").is_err());
    }
}
