//! Pages that arrive piece by piece, while their work is done. The work ends when nobody waits for the page any more.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use hyper::header::{CONTENT_DISPOSITION, CONTENT_LENGTH, HeaderValue};
use hyper::{Response, StatusCode};
use maud::{Html, html};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, sleep_until, timeout};

use super::assets;
use super::error::{PageError, PageResult};
use super::layout::ConsolePage;
use super::visit::PageRequest;
use super::widgets::problem;
use crate::reply::response;

const PAGES_MAX: usize = 8;
/// What all searches of a broker read together.
const READ_BYTES_PER_SECOND: f64 = (50 << 20) as f64;
/// A connection that is about to be closed gives its last response a minute.
const PAGE_TIME_MAX: Duration = Duration::from_secs(55);
/// After this, work that can be continued on another page should end.
pub(super) const WORK_TIME_MAX: Duration = Duration::from_secs(40);
/// How long a browser may leave a piece unread.
const UNREAD_MAX: Duration = Duration::from_secs(10);
const PIECE_BYTES_MAX: usize = 32 << 10;
/// Others' text cannot contain it, since that is escaped.
const PLACE: &str = "<template></template>";

/// What the streamed pages of a broker share.
pub(crate) struct StreamedPages {
    places: Arc<Semaphore>,
    /// When all that was read may have been read at the allowed rate.
    read_until: Mutex<Instant>,
}

pub(super) struct PageStream(mpsc::Sender<Vec<u8>>);

impl Default for StreamedPages {
    fn default() -> Self {
        StreamedPages {
            places: Arc::new(Semaphore::new(PAGES_MAX)),
            read_until: Mutex::new(Instant::now()),
        }
    }
}

impl StreamedPages {
    pub(crate) fn count(&self) -> usize {
        PAGES_MAX - self.places.available_permits()
    }

    /// Waits until these bytes are within the rate. A tenth of a second is free, so that short pages do not wait.
    pub(super) async fn pace(&self, read_bytes: usize) {
        let due = {
            let (mut until, now) = (self.read_until.lock(), Instant::now());
            let free_since = now.checked_sub(Duration::from_millis(100)).unwrap_or(now);
            *until = free_since.max(*until)
                + Duration::from_secs_f64(read_bytes as f64 / READ_BYTES_PER_SECOND);
            *until
        };
        if due > Instant::now() {
            sleep_until(due).await;
        }
    }
}

impl PageStream {
    pub(super) async fn send(&self, piece: Html) -> Result<(), PageError> {
        self.send_text(piece.into_string()).await
    }

    /// Replaces the last such line.
    pub(super) async fn progress(&self, text: &str) -> Result<(), PageError> {
        self.send(progress(text)).await
    }

    /// The text must be escaped HTML, or a file. It is sent in copies of small pieces:
    /// all that a browser which has stopped reading can hold on to.
    pub(super) async fn send_text(&self, text: String) -> Result<(), PageError> {
        for piece in text.as_bytes().chunks(PIECE_BYTES_MAX) {
            if self
                .0
                .send_timeout(piece.to_vec(), UNREAD_MAX)
                .await
                .is_err()
            {
                let message = "Timed out sending the page to the browser.";
                return Err(PageError::new(StatusCode::REQUEST_TIMEOUT, message));
            }
        }
        Ok(())
    }
}

pub(super) fn progress(text: &str) -> Html {
    html! { p.progress { span { (text) } button.small type="button" data-stop { "Stop" } } }
}

pub(super) fn take_place(visit: &PageRequest) -> Result<OwnedSemaphorePermit, PageError> {
    let places = Arc::clone(&visit.admission.services.streamed_pages.places);
    places.try_acquire_owned().map_err(|_| {
        let message = format!(
            "This broker has reached its limit of {PAGES_MAX} concurrent searches and dead-letter pages. Try again later."
        );
        PageError::new(StatusCode::SERVICE_UNAVAILABLE, message)
    })
}

/// Sends a file for the browser to save. It keeps its place until it is sent, so the places bound the memory.
pub(super) fn send_file(
    place: OwnedSemaphorePermit,
    (name, content_type): (&str, &'static str),
    text: String,
) -> Response<Body> {
    let (sender, mut pieces) = mpsc::channel(1);
    let body = futures::stream::poll_fn(move |context| {
        pieces
            .poll_recv(context)
            .map(|it| it.map(Ok::<_, Infallible>))
    });
    let mut response = response(content_type, Body::from_stream(body));
    let disposition = HeaderValue::try_from(format!("attachment; filename=\"{name}\""));
    let headers = response.headers_mut();
    headers.insert(
        CONTENT_DISPOSITION,
        disposition.unwrap_or(HeaderValue::from_static("attachment")),
    );
    headers.insert(CONTENT_LENGTH, text.len().into());
    tokio::spawn(async move {
        // The browser sees by the length that a file was cut off.
        let _ = timeout(PAGE_TIME_MAX, PageStream(sender).send_text(text)).await;
        drop(place);
    });
    response
}

/// Sends the page, and below its body what `work` sends.
pub(super) fn streamed<F>(
    visit: &PageRequest,
    page: ConsolePage,
    work: impl FnOnce(PageStream) -> F,
) -> PageResult
where
    F: Future<Output = Result<(), PageError>> + Send + 'static,
{
    let place = take_place(visit)?;
    let body = html! {
        (page.body)
        // The other scripts wait for the end of the page.
        script type="module" async src=(assets::url("stream.js")) {}
        .stream { template {} span.ended {} }
    };
    let whole = ConsolePage {
        body,
        assets: &["records.css", "records.js"],
        ..page
    }
    .markup(visit)
    .into_string();
    let (head, tail) = whole.split_once(PLACE).expect("it was put there");
    let (head, tail) = (head.as_bytes().to_vec(), tail.to_owned());
    let (sender, mut pieces) = mpsc::channel(1);
    let (work, stream) = (work(PageStream(sender.clone())), PageStream(sender));
    tokio::spawn(async move {
        let ended = tokio::select! {
            ended = timeout(PAGE_TIME_MAX, work) => ended,
            () = stream.0.closed() => return,
        };
        drop(place);
        let last = match ended {
            Ok(Ok(())) => Html::default(),
            Ok(Err(error)) => problem(&error.message),
            Err(_) => problem(
                "The operation exceeded the console's time limit. Use the ottla command \
                     line instead.",
            ),
        };
        // Nobody may be there any more.
        let _ = stream.send_text(last.into_string() + &tail).await;
    });
    let rest = futures::stream::poll_fn(move |context| pieces.poll_recv(context));
    let all = futures::StreamExt::chain(futures::stream::iter([head]), rest);
    let all = futures::StreamExt::map(all, Ok::<_, Infallible>);
    let mut response = response("text/html; charset=utf-8", Body::from_stream(all));
    // Otherwise nginx holds back the progress, and the button that stops the work.
    let no = HeaderValue::from_static("no");
    response.headers_mut().insert("x-accel-buffering", no);
    Ok(response)
}
