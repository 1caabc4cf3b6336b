//! The client connections of one broker, for which Kafka's protocol has no field. A DescribeCluster request with the
//! tagged field [`CONNECTION_REPORT_TAG`] gets this as JSON in the same field of the response. Kafka ignores it.

use serde::{Deserialize, Serialize};

pub const CONNECTION_REPORT_TAG: i32 = 10_000;
pub const REPORTED_CONNECTIONS_MAX: usize = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionReport {
    /// The oldest [`REPORTED_CONNECTIONS_MAX`] connections.
    pub connections: Vec<ReportedConnection>,
    /// The number of connections that are not listed.
    pub omitted: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedConnection {
    pub address: String,
    pub listener: String,
    pub principal: String,
    /// The client ID of the first request that has been answered.
    pub client_id: Option<String>,
    pub software_name: String,
    pub software_version: String,
    pub age_ms: u64,
    /// The time since the last response.
    pub idle_ms: u64,
    pub requests: u64,
    pub request_bytes: u64,
    pub response_bytes: u64,
    /// The time for which quotas have held it up.
    #[serde(default)]
    pub throttled_ms: u64,
}
