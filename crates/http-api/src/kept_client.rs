//! Keeps the Kafka connections of an HTTP connection from one request to the next.

use ottla_client::Client;
use ottla_network::http_port::HttpConnection;
use ottla_network::server::ClientPeer;
use ottla_service::Relay;

/// The client id in quotas, metrics and logs.
const CLIENT_ID: &str = "ottla-http";

/// The client of an HTTP connection's last request. The next request can use it, because they arrive one at a time.
#[derive(Clone)]
struct KeptClient {
    user: ClientPeer,
    client: Client,
}

/// A client that acts as `user`. It knows the brokers and nothing else, so that no request sees stale topics or
/// permissions.
pub(crate) fn client_of(relay: &Relay, connection: &HttpConnection, user: &ClientPeer) -> Client {
    let mut kept = connection.kept.lock();
    let is_same = |kept: &&KeptClient| {
        kept.user.principal == user.principal && kept.user.groups.current() == user.groups.current()
    };
    if let Some(kept) = kept.get::<KeptClient>().filter(is_same) {
        return relay.refreshed(&kept.client);
    }
    let client = relay.client_for(user, CLIENT_ID);
    kept.insert(KeptClient {
        user: user.clone(),
        client: client.clone(),
    });
    client
}
