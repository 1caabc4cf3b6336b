//! Protects the metrics like the other paths of the HTTP port (`ottla.http.authentication`).

use std::sync::Arc;

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::BrokerContext;
use ottla_config::Config;
use ottla_network::http_port::{HttpAccess, HttpSignIn, MetricsAccess, MetricsUsers};

pub(super) fn metrics_access(config: &Config, access: &HttpAccess) -> Arc<MetricsAccess> {
    // A broker that waits for others needs to be watched, but it cannot check ACLs yet.
    let is_enforcing = config.authorizer.as_ref().is_some_and(|it| !it.is_trial);
    Arc::new(if !config.http.metrics_need_user {
        MetricsAccess::open()
    } else if is_enforcing {
        MetricsAccess::for_users(HttpAccess::Authenticated)
    } else {
        MetricsAccess::for_users(access.clone())
    })
}

/// Lets those users read the metrics who may describe the cluster. Does not keep the broker alive.
pub(super) fn admit_users(
    broker: &Arc<BrokerContext>,
    sign_in: Arc<HttpSignIn>,
    access: &MetricsAccess,
) {
    let weak_broker = Arc::downgrade(broker);
    let for_filter = Arc::downgrade(broker);
    access.set_users(MetricsUsers {
        series_filter: Box::new(move |peer| for_filter.upgrade()?.series_of_member(peer)),
        sign_in,
        is_authorized: Box::new(move |peer| {
            weak_broker.upgrade().is_some_and(|broker| {
                let authorizer = &broker.security.authorizer;
                authorizer.is_trial()
                    || authorizer.allows(peer, Operation::Describe, AclResource::Cluster)
            })
        }),
    });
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
        let node = TestNode::start(&[&FOUNDER[..], &[AUTHORIZER, open]].concat()).await;
        assert_eq!(status(&node, "").await, "200");
        node.stop().await;
    }
}
