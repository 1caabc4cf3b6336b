//! Tests of the handshake with a broker of a release before 0.3.0, whose side is played by hand.

use std::sync::Arc;

use ottla_platform::net::{Listener, connect};
use ottla_protocol::types::NodeId;
use uuid::Uuid;

use super::dial::ConnectionTarget;
use super::frame_reader::PeerFrameReader;
use super::handshake::{
    HandshakeDetails, HandshakeRequest, HandshakeResponse, HandshakeStatus, send, sized,
};
use super::limits::HANDSHAKE_BYTES_MAX;
use super::tests::{RunningEndpoint, identity};
use super::{BrokerIdentity, Channel};

/// Release 0.1.0 sends no details, and those of release 0.2.0 lack `accepts_bundles`.
fn old_brokers() -> [(BrokerIdentity, Option<&'static [u8]>); 2] {
    let without_details = BrokerIdentity {
        incarnation: Uuid::new_v4(),
        ..identity("c", 1)
    };
    let details = br#"{"status":"Accepted","host":"old","port":9093}"#;
    [(without_details, None), (identity("c", 1), Some(details))]
}

#[tokio::test]
async fn an_old_broker_that_calls_is_rejected() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    for (from, details) in old_brokers() {
        let socket = connect("127.0.0.1", served.port).await.unwrap();
        let (read, mut write) = tokio::io::split(socket);
        let mut read = PeerFrameReader::new(read, HANDSHAKE_BYTES_MAX);
        let (channel, to) = (Channel::Control, NodeId(2));
        let hello = HandshakeRequest { channel, to, from };
        send(&mut write, &hello.encode()).await.unwrap();
        let response = read.next().await.unwrap().unwrap();
        if let Some(details) = details {
            send(&mut write, &sized(details)).await.unwrap();
            let theirs = HandshakeDetails::decode(&read.next().await.unwrap().unwrap());
            assert_eq!(theirs.unwrap().status, HandshakeStatus::TooOld);
        } else {
            // The status follows the eight bytes of the magic.
            assert_eq!(response[8], HandshakeStatus::TooOld as u8);
        }
        assert_eq!(read.next().await.unwrap(), None, "the connection is closed");
    }
    assert!(served.endpoint.admission().take_addresses().is_empty());
}

#[tokio::test]
async fn a_broker_that_calls_an_old_one_names_the_upgrade_step() {
    for (from, details) in old_brokers() {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let target = ConnectionTarget {
            endpoint: std::sync::Weak::new(),
            relay_to: None,
            me: identity("c", 2),
            security: Arc::default(),
            to: NodeId(1),
            host: "127.0.0.1".to_owned(),
            port: listener.local_addr().unwrap().port(),
            directory: None,
            admission: Arc::default(),
            delays: Arc::default(),
            channel: Channel::Control,
            frame_bytes_max: 1 << 20,
        };
        let accepting = async {
            let (mut socket, _) = listener.accept().await.unwrap();
            let status = HandshakeStatus::Accepted;
            let response = HandshakeResponse { status, from }.encode();
            let frames = [response, details.map(sized).unwrap_or_default()].concat();
            send(&mut socket, &frames).await.unwrap();
            socket
        };
        let (_socket, opened) = tokio::join!(accepting, target.connect());
        let error = opened.err().expect("it is rejected").to_string();
        let step =
            "Upgrade all brokers to 0.3.0 first, or stop all brokers and upgrade them together";
        assert!(error.ends_with(step), "{error}");
    }
}
