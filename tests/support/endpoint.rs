//! A web server on the loopback address, for push subscriptions and the catalogs of captures.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::wait::until;

const REQUEST_WITHIN: Duration = Duration::from_secs(90);

#[derive(Clone, Debug)]
pub struct PushedRequest {
    /// The method, the target and the version.
    pub line: String,
    pub headers: BTreeMap<String, String>,
    pub body: String,
}

pub struct TestEndpoint {
    pub url: String,
    requests: Arc<Mutex<Vec<PushedRequest>>>,
}

/// Returns a response without a body. Further headers can follow the status.
pub fn status(status: &str) -> String {
    format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n")
}

impl TestEndpoint {
    /// `respond` gets each request with the number of earlier ones that had its body, and returns the whole response.
    pub fn start(
        respond: impl Fn(&PushedRequest, usize) -> String + Send + Sync + 'static,
    ) -> TestEndpoint {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let (url, requests) = (
            format!(
                "http://{}/hook",
                listener.local_addr().expect("it is bound")
            ),
            Arc::<Mutex<Vec<PushedRequest>>>::default(),
        );
        let shared = Arc::new((Arc::clone(&requests), respond));
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (shared, mut stream) = (Arc::clone(&shared), BufReader::new(stream));
                std::thread::spawn(move || {
                    while let Ok(request) = read_request(&mut stream) {
                        let mut all = shared.0.lock().expect("no thread panics with the lock");
                        let earlier = all.iter().filter(|it| it.body == request.body).count();
                        all.push(request.clone());
                        drop(all);
                        let _ = stream
                            .get_mut()
                            .write_all(shared.1(&request, earlier).as_bytes());
                    }
                });
            }
        });
        TestEndpoint { url, requests }
    }

    pub fn requests_with(&self, body: &str) -> Vec<PushedRequest> {
        Vec::from_iter(
            self.requests
                .lock()
                .expect("no thread panics with the lock")
                .iter()
                .filter(|it| it.body == body)
                .cloned(),
        )
    }

    /// Waits for the first request with this body.
    pub fn wait_for(&self, body: &str) -> PushedRequest {
        until(&format!("{body:?} is pushed"), REQUEST_WITHIN, || {
            self.requests_with(body).into_iter().next()
        })
    }
}

fn read_request(stream: &mut BufReader<TcpStream>) -> io::Result<PushedRequest> {
    let mut lines = stream
        .lines()
        .map_while(Result::ok)
        .take_while(|it| !it.is_empty());
    let line = lines.next().ok_or(io::ErrorKind::UnexpectedEof)?;
    let headers = BTreeMap::from_iter(lines.filter_map(|it| {
        it.split_once(": ")
            .map(|it| (it.0.to_owned(), it.1.to_owned()))
    }));
    let length = headers.get("content-length");
    let mut body = vec![0; length.map_or(0, |it| it.parse().expect("the length is a number"))];
    stream.read_exact(&mut body)?;
    Ok(PushedRequest {
        line,
        headers,
        body: String::from_utf8_lossy(&body).into_owned(),
    })
}
