//! A broker of any make that the user has started. It serves all measurements, so their topics are deleted after each.

use std::time::{Duration, Instant};

use ottla_client::{Address, Client, ClientConfig};
use ottla_tests::process::ResourceUsage;

use crate::load::topics::{TOPIC, WARM_UP};

const DELETED_WITHIN: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub(crate) struct PeerBroker {
    pub(crate) address: String,
    pub(crate) process_id: u32,
}

impl PeerBroker {
    pub(crate) fn usage(&self) -> Result<ResourceUsage, String> {
        let id = self.process_id;
        ResourceUsage::of(id).map_err(|error| {
            format!("--peer-pid {id} has to be a process on this machine: {error}")
        })
    }

    /// Checks that it runs, and has no topic that a measurement would write to and delete.
    pub(crate) async fn check(&self) -> Result<(), String> {
        self.usage()?;
        let client = self.connect().await?;
        let found = used_topic(&client).await?;
        Client::close(&client);
        found.map_or(Ok(()), |name| {
            Err(format!(
                "the peer has a topic {name} already: delete it, or start an empty broker"
            ))
        })
    }

    pub(crate) async fn delete_topics(&self) -> Result<(), String> {
        let client = self.connect().await?;
        // Not every scenario creates both.
        let deleted = client.admin().delete_topics(&[WARM_UP, TOPIC]).await;
        deleted.map_err(|error| format!("cannot delete the peer's topics: {error}"))?;
        let deadline = Instant::now() + DELETED_WITHIN;
        while let Some(name) = used_topic(&client).await? {
            if Instant::now() > deadline {
                return Err(format!("the peer does not delete the topic {name}"));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Client::close(&client);
        Ok(())
    }

    async fn connect(&self) -> Result<Client, String> {
        let address = &self.address;
        let addresses =
            Address::parse_list(address).map_err(|error| format!("--peer {address}: {error}"))?;
        let client = Client::connect(ClientConfig::new(addresses)).await;
        client.map_err(|error| format!("--peer {address}: {error}"))
    }
}

/// One of the measurements' topics, if the broker has it.
async fn used_topic(client: &Client) -> Result<Option<&'static str>, String> {
    let topics = client.admin().list_topics().await;
    let topics = topics.map_err(|error| format!("cannot list the peer's topics: {error}"))?;
    let exists = |name: &&str| topics.iter().any(|topic| *topic.name == **name);
    Ok([WARM_UP, TOPIC].into_iter().find(exists))
}

#[cfg(test)]
mod tests {
    use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings};

    use super::*;
    use crate::load::topics::create;

    #[tokio::test]
    async fn a_peer_keeps_its_own_topics() {
        let broker = BrokerProcess::start(BrokerKind::Ottla, BrokerSettings::default()).unwrap();
        let peer = PeerBroker {
            address: broker.bootstrap(),
            process_id: std::process::id(),
        };
        let client = peer.connect().await.unwrap();
        for topic in ["orders", TOPIC] {
            peer.check().await.unwrap();
            create(&client, topic, 1, &[]).await;
        }
        assert!(
            peer.check()
                .await
                .unwrap_err()
                .contains("has a topic measured")
        );
        peer.delete_topics().await.unwrap();
        peer.check().await.unwrap();
        client.admin().describe_topic("orders").await.unwrap();
        let ended = PeerBroker {
            process_id: u32::MAX,
            ..peer
        };
        assert!(ended.check().await.unwrap_err().contains("--peer-pid"));
    }
}
