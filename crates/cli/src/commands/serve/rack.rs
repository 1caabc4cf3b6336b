//! `ottla kubernetes-rack`: writes a label of a Kubernetes node to the file that `ottla.rack.file` names.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ottla_client::{Address, ClientConfig, HttpSecurity};
use ottla_http_client::{HeaderValue, parse_url, transfer};
use ottla_platform::files::read_limited;
use serde_json::Value;
use tokio::time::timeout;

use crate::escape::escaped;
use crate::failure::CommandError;

/// Kubernetes' store accepts no larger objects.
const NODE_BYTES_MAX: usize = 4 << 20;
const TOKEN_BYTES_MAX: u64 = 64 << 10;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Write the zone of a Kubernetes node to a file; the pods of the Helm chart use this command
#[derive(Args, Debug)]
pub(crate) struct KubernetesRackArgs {
    /// The name of the node
    #[arg(long)]
    node: String,
    /// The label whose value is the rack
    #[arg(long)]
    label: String,
    /// The directory with the files `token` and `ca.crt` of a service account
    #[arg(long, value_name = "DIR")]
    account: PathBuf,
    /// The host of the API server
    #[arg(long, env = "KUBERNETES_SERVICE_HOST")]
    api_host: String,
    /// The port of the API server
    #[arg(long, env = "KUBERNETES_SERVICE_PORT")]
    api_port: u16,
    /// The file to write; it is empty if the node does not have the label
    file: PathBuf,
}

impl KubernetesRackArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let (node, label) = (escaped(&self.node), escaped(&self.label));
        let described = self.describe_node().await.map_err(|error| {
            CommandError::Failed(format!(
                "cannot read the Kubernetes node {node}: {error}; to run without racks, set the chart's value rack.enabled to false"
            ))
        })?;
        let rack = described["metadata"]["labels"][&self.label].as_str();
        match rack {
            Some(rack) => message!("the rack is {}", escaped(rack)),
            None => message!("the broker has no rack, because node {node} has no label {label}"),
        }
        std::fs::write(&self.file, rack.unwrap_or_default())
            .map_err(|error| CommandError::Failed(format!("{}: {error}", self.file.display())))
    }

    async fn describe_node(&self) -> Result<Value, Box<dyn std::error::Error>> {
        let address = Address::new(&self.api_host, self.api_port);
        let url = parse_url(&format!("https://{address}/api/v1/nodes/{}", self.node))?;
        let mut config = ClientConfig::new(Vec::new());
        let certificate = self.account.join("ca.crt");
        config.set("ssl.ca.location", &certificate.to_string_lossy())?;
        let tls = HttpSecurity::open(&config.security, &url).await?.tls;
        let token = read_limited(&self.account.join("token"), TOKEN_BYTES_MAX)?;
        let bearer = HeaderValue::from_bytes(&[b"Bearer ", token.trim_ascii()].concat())?;
        let mut body = Vec::new();
        let request = transfer(&url, Some(&bearer), None, tls.as_ref(), |_, piece| {
            body.extend_from_slice(piece);
            body.len() < NODE_BYTES_MAX
        });
        let status = timeout(REQUEST_TIMEOUT, request).await??;
        if !status.is_success() {
            return Err(format!("the API server returned {status}").into());
        }
        Ok(serde_json::from_slice(&body)?)
    }
}
