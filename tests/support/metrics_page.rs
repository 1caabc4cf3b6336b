//! Reads a broker's metrics, as Prometheus does.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use crate::{BrokerProcess, wait};

const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The value of a series, given by its name with its labels.
///
/// # Errors
/// The broker does not respond, or has no such series.
pub fn metric(broker: &BrokerProcess, series: &str) -> Result<f64, String> {
    metric_at(&http_address(broker)?, series)
}

/// The same with the address of an HTTP port.
///
/// # Errors
/// Nothing responds there, or there is no such series.
pub fn metric_at(address: &str, series: &str) -> Result<f64, String> {
    let page = http_get(address, "/metrics").map_err(|error| format!("{address}: {error}"))?;
    let lines = page.lines();
    let mut samples = lines.filter_map(|line| line.rsplit_once(' '));
    let found = samples.find(|(name, _)| *name == series);
    crate::wait::note_seen(format_args!("{series}: {:?}", found.map(|it| it.1)));
    let value = found.and_then(|(_, value)| value.parse().ok());
    value.ok_or_else(|| format!("{address} has no metric {series}"))
}

/// The address of the broker's HTTP port without TLS, which the system chooses: the broker logs it.
/// It changes with each restart.
///
/// # Errors
/// The log has no line with it.
pub fn http_address(broker: &BrokerProcess) -> Result<String, String> {
    // The log is written by a thread of its own, so the broker may respond before.
    wait::poll(READ_TIMEOUT, || {
        logged_http_address(&broker.log_since_start())
    })
    .ok_or_else(|| format!("no line with the HTTP port: {}", broker.log()))
}

fn logged_http_address(log: &str) -> Option<String> {
    let (_, rest) = log.rsplit_once("metrics on http://")?;
    Some(rest.split_once("/metrics")?.0.to_owned())
}

/// Requests a page of the HTTP port. Returns the response with its headers.
///
/// # Errors
/// Nothing responds there.
pub fn http_get(address: &str, path: &str) -> std::io::Result<String> {
    http_get_with(address, path, "Accept: */*")
}

/// The same with another header, as `Name: value`.
///
/// # Errors
/// Nothing responds there.
pub fn http_get_with(address: &str, path: &str, header: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    write!(
        stream,
        "GET {path} HTTP/1.0\r\nHost: {address}\r\n{header}\r\n\r\n"
    )?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::logged_http_address;

    #[test]
    fn no_beginning_of_the_log_gives_another_address() {
        let log = "INFO Serving metrics on https://127.0.0.1:40001/metrics\n\
                   INFO Serving metrics on http://127.0.0.1:40002/metrics\n\
                   WARN Cannot reach http://127.0.0.1:40003/v1/traces\n";
        let mut found: Vec<_> = (0..=log.len())
            .map(|end| logged_http_address(&log[..end]))
            .collect();
        found.dedup();
        assert_eq!(found, [None, Some("127.0.0.1:40002".to_owned())]);
    }
}
