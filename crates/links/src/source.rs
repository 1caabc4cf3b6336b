//! The connection to the source of a link.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_client::backoff::Backoff;
use ottla_client::text::escape::escaped;
use ottla_client::{Address, Client, ClientConfig};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::LinkSettings;

pub(crate) const CLIENT_ID: &str = "ottla-link";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A partition without a leader must not hold up the others for long.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
const MESSAGE_CHARACTERS_MAX: usize = 300;

/// It connects when it is first used.
#[derive(Default)]
pub(crate) struct Source(Option<Client>);

impl Source {
    /// Returns a client that knows these topics, and the errors of those that it lacks.
    ///
    /// # Errors
    /// The source cannot be reached, or is another cluster.
    pub(crate) async fn look_up(
        &mut self,
        broker: &BrokerContext,
        link: &LinkSettings,
        topics: &[&str],
    ) -> Result<(Client, BTreeMap<Arc<str>, ErrorCode>), String> {
        let client = match self.0.take() {
            Some(client) => client,
            None => Client::connect(client_config(broker, link)?)
                .await
                .map_err(cannot_read)?,
        };
        let (client, errors) = client
            .with_current_topics(topics)
            .await
            .map_err(cannot_read)?;
        let found = client.view().cluster_id.clone().unwrap_or_default();
        if found != link.cluster_id {
            return Err(message(format!(
                "{} leads to cluster {found}, but the source is cluster {}",
                link.servers, link.cluster_id
            )));
        }
        self.0 = Some(client.clone());
        Ok((client, errors))
    }
}

fn client_config(broker: &BrokerContext, link: &LinkSettings) -> Result<ClientConfig, String> {
    let mut config = ClientConfig {
        client_id: CLIENT_ID.to_owned(),
        connect_timeout: CONNECT_TIMEOUT,
        request_timeout: REQUEST_TIMEOUT,
        call_timeout: CALL_TIMEOUT,
        topic_wait: Duration::ZERO,
        backoff: Backoff {
            initial: Duration::from_millis(20),
            max: Duration::from_millis(500),
        },
        seed: Some(broker.random.lock().next_u64()),
        ..ClientConfig::new(Address::parse_list(&link.servers).map_err(message)?)
    };
    for (name, value) in &link.client {
        if !config.security.set(name, value).map_err(message)? {
            return Err(message(format!(
                "the link's config {name} is not supported: remove it"
            )));
        }
    }
    Ok(config)
}

pub(crate) fn cannot_read(error: impl Display) -> String {
    message(format!("cannot read from the source: {error}"))
}

/// The text can come from the source, and goes to logs and reports.
pub(crate) fn message(text: impl Display) -> String {
    escaped(&text.to_string())
        .chars()
        .take(MESSAGE_CHARACTERS_MAX)
        .collect()
}
