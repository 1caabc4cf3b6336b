//! Has the HTTP port ask for the cluster's users before it shows metrics (`ottla.http.authentication`).

use std::sync::Arc;

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::BrokerContext;
use ottla_config::Config;
use ottla_network::http_port::{HttpPasswords, MetricsAccess, MetricsUsers};
use ottla_network::server::StoredUsers;

pub(super) fn metrics_access(
    config: &Config,
    passwords: &Arc<HttpPasswords>,
) -> Arc<MetricsAccess> {
    // A broker that waits for others needs to be watched. Without SASL there are hardly any users.
    let is_open_at_start = config
        .listeners
        .iter()
        .all(|listener| listener.sasl.is_none());
    Arc::new(if config.http.metrics_need_user {
        MetricsAccess::for_users(is_open_at_start, Arc::clone(passwords))
    } else {
        MetricsAccess::open()
    })
}

/// Lets those users read the metrics who may describe the cluster. Does not keep the broker alive.
pub(super) fn admit_users(broker: &Arc<BrokerContext>, access: &MetricsAccess) {
    let weak_broker = Arc::downgrade(broker);
    access.set_users(MetricsUsers {
        users: Arc::clone(&broker.stored_users) as _,
        is_authorized: Box::new(move |peer| {
            weak_broker.upgrade().is_some_and(|broker| {
                let authorizer = &broker.authorizer;
                authorizer.is_trial()
                    || authorizer.allows(peer, Operation::Describe, AclResource::Cluster)
            })
        }),
    });
}

/// Logs once that monitoring needs a user: at the start, or when the cluster gets its first one.
pub(super) async fn announce_users(broker: Arc<BrokerContext>) {
    if broker.config.http.addresses.is_empty() || !broker.config.http.metrics_need_user {
        return;
    }
    let mut images = broker.metadata_cache.subscribe();
    let has_users = images.wait_for(|_| broker.stored_users.any_exists());
    if has_users.await.is_ok() {
        tracing::info!(
            "/metrics requires a user name and password, because the cluster has users; configure basic_auth \
             in Prometheus, or set ottla.http.authentication=none"
        );
    }
}

#[cfg(test)]
mod tests {
    use ottla_platform::net::connect;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use crate::node::testing::TestNode;

    const FOUNDER: [&str; 3] = [
        "ottla.http.address=127.0.0.1:0",
        "ottla.founding.user=ann",
        "ottla.founding.password=secret",
    ];
    const AUTHORIZER: &str =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

    /// The status of /metrics, with this header.
    async fn status(node: &TestNode, header: &str) -> String {
        let port = node.node.http_addresses()[0].0.port();
        let mut stream = connect("127.0.0.1", port).await.unwrap();
        let request = format!("GET /metrics HTTP/1.0\r\n{header}\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response.split(' ').nth(1).unwrap().to_owned()
    }

    #[tokio::test]
    async fn metrics_are_for_users_who_may_describe_the_cluster() {
        let node = TestNode::start(&[&FOUNDER[..], &[AUTHORIZER]].concat()).await;
        assert_eq!(status(&node, "").await, "401");
        let ann = "Authorization: Basic YW5uOnNlY3JldA==\r\n"; // ann:secret
        assert_eq!(status(&node, ann).await, "200");
        node.stop().await;
    }

    #[tokio::test]
    async fn the_setting_keeps_metrics_open() {
        let open = "ottla.http.authentication=none";
        let node = TestNode::start(&[&FOUNDER[..], &[open]].concat()).await;
        assert_eq!(status(&node, "").await, "200");
        node.stop().await;
    }
}
