//! Serves the schema registry, the console and the gateway as a service of the broker.

use std::sync::Arc;

use futures::FutureExt;
use ottla_service::{Service, ServiceContext, StopService};

use crate::routes::HttpRoutes;

/// The service that handles the paths of the HTTP port. It does nothing if the port is disabled.
pub struct HttpService;

impl Service for HttpService {
    fn name(&self) -> &'static str {
        "HTTP routes"
    }

    fn start(&self, context: ServiceContext) -> StopService {
        let Some(port) = context.http_port else {
            return std::future::ready(()).boxed();
        };
        let routes = Arc::new(HttpRoutes::new(context.broker, context.relay, port.sign_in));
        *port.application.lock() = Some(Arc::clone(&routes) as _);
        async move { routes.stop().await }.boxed()
    }
}
