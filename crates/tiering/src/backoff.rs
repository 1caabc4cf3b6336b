//! Repeats the HTTP requests that a store has throttled, with a growing pause.
//!
//! The library has one policy for all errors. That policy gives up quickly, so that a broker soon reports a store that is
//! down. A throttled request is repeated below the library instead, so a part of an upload is repeated like any other request.

use std::time::Duration;

use futures::future::BoxFuture;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use ottla_platform::seed::Random;
use tokio::time::{Instant, sleep};

/// No request is repeated after this time, so that a call ends with the store's error instead of its own timeout.
pub(crate) const RETRY_TIME_MAX: Duration = Duration::from_secs(40);
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(8);
/// Too Many Requests, and Service Unavailable, which S3 calls SlowDown and Azure calls ServerBusy.
const THROTTLED: [u16; 2] = [429, 503];

#[derive(Debug)]
pub(crate) struct BackoffConnector;

impl HttpConnector for BackoffConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let client = ReqwestConnector::default().connect(options)?;
        Ok(HttpClient::new(BackoffClient(client)))
    }
}

#[derive(Debug)]
struct BackoffClient(HttpClient);

impl HttpService for BackoffClient {
    fn call<'a, 'future>(
        &'a self,
        request: HttpRequest,
    ) -> BoxFuture<'future, Result<HttpResponse, HttpError>>
    where
        'a: 'future,
        Self: 'future,
    {
        Box::pin(async move {
            let (began_at, mut pause) = (Instant::now(), PAUSE_MIN);
            loop {
                let response = self.0.execute(request.clone()).await?;
                if !THROTTLED.contains(&response.status().as_u16())
                    || began_at.elapsed() >= RETRY_TIME_MAX
                {
                    return Ok(response);
                }
                drop(response);
                // The requests that were throttled together must not return together.
                let percent = 50 + Random::from_system().below(51) as u32;
                sleep(pause * percent / 100).await;
                pause = PAUSE_MAX.min(pause * 2);
            }
        })
    }
}
