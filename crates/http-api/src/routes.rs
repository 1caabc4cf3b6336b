//! The way of a request: the guard against other sites, sign-in, then its path.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::body::Body;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::{
    AUTHORIZATION, CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, HeaderValue, RETRY_AFTER,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Request, Response, Uri};
use ottla_broker_state::context::BrokerContext;
use ottla_client::Client;
use ottla_metadata::registry::{RegistryError, RegistryErrorCode};
use ottla_network::http_port::{
    HttpApplication, HttpBody, HttpCaller, HttpConnection, HttpSignIn, SignInRejection, SiteGuard,
    http_peer,
};
use ottla_network::server::SignIn;
use ottla_security::principal::Principal;
use ottla_service::Relay;
use tower_service::Service;

use crate::body::BodyMemory;
use crate::console;
use crate::console::StreamedPages;
use crate::gateway::{self, GatewayService};
use crate::kept_client::client_of;
use crate::registry;
use crate::reply::rejection;

/// Whatever users have put into a response, a browser does not run it, frame it or lend it to other sites. The console
/// has its own policy, and lets its assets be kept.
const SAFE_HEADERS: [(HeaderName, &str); 4] = [
    (CACHE_CONTROL, "no-store"),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (
        CONTENT_SECURITY_POLICY,
        "default-src 'none'; frame-ancestors 'none'",
    ),
    (
        HeaderName::from_static("cross-origin-resource-policy"),
        "same-origin",
    ),
];

/// Built at the first request: most brokers never get one.
static ROUTER: LazyLock<Router> = LazyLock::new(|| {
    let reject = |code, message: &str| rejection(&RegistryError::new(code, message));
    registry::router()
        .merge(gateway::router())
        .merge(crate::iceberg::router())
        .method_not_allowed_fallback(async move || {
            reject(
                RegistryErrorCode::MethodNotAllowed,
                "HTTP 405 Method Not Allowed",
            )
        })
        .fallback(async move || reject(RegistryErrorCode::NoSuchPath, "HTTP 404 Not Found"))
});

/// All paths of the HTTP port that need the running broker.
pub(crate) struct HttpRoutes(Arc<HttpServices>);

pub(crate) struct HttpServices {
    pub(crate) broker: Arc<BrokerContext>,
    pub(crate) body_memory: BodyMemory,
    pub(crate) changes: tokio::sync::Semaphore,
    pub(crate) gateway: Arc<GatewayService>,
    pub(crate) streamed_pages: Arc<StreamedPages>,
    relay: Relay,
    pub(crate) sign_in: Arc<HttpSignIn>,
    pub(crate) provider: console::IdentityProvider,
    pub(crate) guard: SiteGuard,
}

/// What a request that was let in takes to its path.
#[derive(Clone)]
pub(crate) struct Admission {
    pub(crate) services: Arc<HttpServices>,
    pub(crate) caller: Arc<HttpCaller>,
    pub(crate) connection: HttpConnection,
}

impl Admission {
    /// A client whose requests are those of the caller. Whoever keeps it longer than the request, or lets a broker
    /// wait, takes [`Client::with_own_connections`].
    pub(crate) fn client(&self) -> Client {
        client_of(&self.services.relay, &self.connection, &self.caller.peer)
    }

    /// Takes a request of the caller to its path, outside of the console.
    pub(crate) async fn send(self, mut request: Request<Body>) -> Response<Body> {
        request.extensions_mut().insert(self);
        let Ok(response) = ROUTER.clone().call(request).await;
        response
    }
}

impl HttpRoutes {
    pub(crate) fn new(
        broker: Arc<BrokerContext>,
        relay: Relay,
        sign_in: Arc<HttpSignIn>,
    ) -> HttpRoutes {
        let body_memory = BodyMemory::new(broker.config.memory);
        let streamed_pages = Arc::<StreamedPages>::default();
        let (measured, pages) = (body_memory.clone(), Arc::clone(&streamed_pages));
        let previews = Arc::clone(&broker.statuses.previews);
        broker.metrics.register_collector(move |page| {
            page.sample("ottla_http_open_previews", previews.count());
            page.sample("ottla_http_body_bytes", measured.used_bytes());
            page.sample("ottla_http_streamed_pages", pages.count());
        });
        HttpRoutes(Arc::new(HttpServices {
            provider: console::IdentityProvider::default(),
            guard: SiteGuard::new(&broker.config),
            changes: tokio::sync::Semaphore::new(registry::CHANGES_AT_ONCE_MAX),
            gateway: GatewayService::new(&broker),
            broker,
            body_memory,
            streamed_pages,
            relay,
            sign_in,
        }))
    }

    /// The broker must still handle Kafka requests, so that the gateway's consumers can leave their groups.
    pub(crate) async fn stop(&self) {
        self.0.gateway.stop().await;
    }
}

impl HttpApplication for HttpRoutes {
    fn respond(
        &self,
        request: Request<Incoming>,
        connection: &HttpConnection,
    ) -> BoxFuture<'static, Response<HttpBody>> {
        let (services, connection) = (Arc::clone(&self.0), connection.clone());
        let responding = async move {
            let mut response = services.route(request, &connection).await;
            for (name, value) in SAFE_HEADERS {
                let value = HeaderValue::from_static(value);
                response.headers_mut().entry(name).or_insert(value);
            }
            response.map(|body| body.map_err(axum::Error::into_inner).boxed_unsync())
        };
        responding.boxed()
    }
}

impl HttpServices {
    async fn route(
        self: Arc<Self>,
        request: Request<Incoming>,
        connection: &HttpConnection,
    ) -> Response<Body> {
        let (mut head, body) = request.into_parts();
        if let Err(error) = self.guard.check(&head.method, &head.headers) {
            return rejection(&error);
        }
        head.uri = without_empty_segments(head.uri);
        if console::serves(head.uri.path()) {
            let request = Request::from_parts(head, Body::new(body));
            return console::respond(self, request, connection).await;
        }
        let authorization = head.headers.get(AUTHORIZATION).map(HeaderValue::as_bytes);
        let caller = match self.sign_in.identify(connection, authorization).await {
            Ok(caller) => Arc::new(caller),
            Err(why) => return self.reject_sign_in(connection, &why),
        };
        self.audit_sign_in(&caller);
        let admission = Admission {
            services: self,
            caller,
            connection: connection.clone(),
        };
        admission
            .send(Request::from_parts(head, Body::new(body)))
            .await
    }

    pub(crate) fn audit_sign_in(&self, caller: &HttpCaller) {
        if let Some(method) = caller.method {
            let sign_in = SignIn {
                user: &caller.peer.principal.name,
                method,
                rejection: None,
            };
            self.broker.security.audit.sign_in(&caller.peer, &sign_in);
        }
    }

    pub(crate) fn audit_rejection(&self, connection: &HttpConnection, why: &SignInRejection) {
        let (user, method) = match why {
            SignInRejection::WrongPassword { user } => (&**user, "Basic"),
            SignInRejection::InvalidToken(_) => ("", "Bearer"),
            _ => return,
        };
        let peer = http_peer(connection.address, Principal::anonymous());
        let sign_in = SignIn {
            user,
            method,
            rejection: Some(&why.to_string()),
        };
        self.broker.security.audit.sign_in(&peer, &sign_in);
    }

    fn reject_sign_in(&self, connection: &HttpConnection, why: &SignInRejection) -> Response<Body> {
        self.audit_rejection(connection, why);
        let code = match why {
            SignInRejection::NoCredentials
            | SignInRejection::WrongPassword { .. }
            | SignInRejection::InvalidToken(_) => RegistryErrorCode::Unauthenticated,
            SignInRejection::TooManyFailures { .. } => RegistryErrorCode::TooManyFailures,
            SignInRejection::NotEncrypted | SignInRejection::NoCertificate => {
                RegistryErrorCode::Denied
            }
        };
        let mut response = rejection(&RegistryError::new(code, why.to_string()));
        if let SignInRejection::TooManyFailures { wait } = why {
            let seconds = wait.as_secs() + 1;
            response.headers_mut().insert(RETRY_AFTER, seconds.into());
        }
        response
    }
}

/// Clients join a URL that ends with a slash to a path that begins with one, and scripts end paths with one.
fn without_empty_segments(uri: Uri) -> Uri {
    let path = uri.path();
    if !path.ends_with('/') && !path.contains("//") {
        return uri;
    }
    let segments: Vec<_> = path.split('/').filter(|it| !it.is_empty()).collect();
    let tidy = format!(
        "/{}?{}",
        segments.join("/"),
        uri.query().unwrap_or_default()
    );
    tidy.parse().unwrap_or(uri)
}
