//! A listener on a free port whose responses a test scripts.

use std::sync::Arc;
use std::time::Duration;

use ottla_platform::net::{Listener, Socket};
use ottla_security::tls::{self, MaybeTlsStream};
use tokio::task::JoinHandle;

use super::fake_response::FakeResponse;
use super::peer::{FakePeer, ReceivedRequest, versions_response};
use super::security::{FakeSecurity, FakeSession};
use crate::Address;
use crate::wire::messages::ApiVersionsRequest;

/// How long an empty poll takes.
const POLL: Duration = Duration::from_millis(2);

type ResponseScript = dyn Fn(&ReceivedRequest) -> FakeResponse + Send + Sync;

/// Stops when dropped.
pub(crate) struct FakeBroker {
    pub(crate) address: Address,
    accepting: JoinHandle<()>,
}

impl FakeBroker {
    /// Reserves a port, so that scripts can name it before they run.
    pub(crate) async fn listener() -> (Listener, Address) {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        (listener, Address::new("127.0.0.1", port))
    }

    /// Serves `apis` on `listener`. `script` answers all requests but version negotiation.
    pub(crate) fn start(
        listener: Listener,
        apis: &'static [(i16, i16, i16)],
        script: impl Fn(&ReceivedRequest) -> FakeResponse + Send + Sync + 'static,
    ) -> Self {
        FakeBroker::start_secured(listener, apis, FakeSecurity::default(), script)
    }

    /// As [`start`](Self::start), for clients that authenticate themselves.
    pub(crate) fn start_secured(
        listener: Listener,
        apis: &'static [(i16, i16, i16)],
        security: FakeSecurity,
        script: impl Fn(&ReceivedRequest) -> FakeResponse + Send + Sync + 'static,
    ) -> Self {
        let port = listener.local_addr().unwrap().port();
        let script: Arc<ResponseScript> = Arc::new(script);
        let accepting = tokio::spawn(async move {
            let mut connections = tokio::task::JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(serve(stream, apis, security.clone(), script.clone()));
            }
        });
        FakeBroker {
            address: Address::new("127.0.0.1", port),
            accepting,
        }
    }
}

impl Drop for FakeBroker {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn serve(
    stream: Socket,
    apis: &'static [(i16, i16, i16)],
    security: FakeSecurity,
    script: Arc<ResponseScript>,
) {
    let stream = match security.tls {
        None => MaybeTlsStream::Plain(stream),
        Some(config) => match tls::accept(stream, config).await {
            Ok(stream) => stream,
            Err(_) => return,
        },
    };
    let mut session = security.sasl.map(FakeSession::new);
    let mut peer = FakePeer::new(stream);
    while let Some(request) = peer.next().await {
        let response = if request.is::<ApiVersionsRequest>() {
            FakeResponse::Frame(
                request.encode_response::<ApiVersionsRequest>(&versions_response(apis)),
            )
        } else if let Some(response) = session.as_mut().and_then(|it| it.answer(&request)) {
            response
        } else {
            script(&request)
        };
        match response {
            FakeResponse::Frame(frame) => peer.send(&frame).await,
            FakeResponse::Poll(frame) => {
                tokio::time::sleep(POLL).await;
                peer.send(&frame).await;
            }
            FakeResponse::Silence => {}
            FakeResponse::Close => return,
        }
    }
}
