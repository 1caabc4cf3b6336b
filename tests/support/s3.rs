//! MinIO on the loopback address, behind a proxy that injects faults and counts requests.
//!
//! Like a real store, the proxy is some way off, and throttles a few requests.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use ottla_platform::seed::Random;
use tempfile::TempDir;

use crate::metrics_page::http_get;
use crate::process::ChildProcess;
use crate::{BrokerSettings, Requirement, ports, wait};

pub const MINIO: Requirement = Requirement::Program("minio");
pub const URL: &str = "s3://bucket/some/prefix";
const KEY: &str = "tester";
pub const SECRET: &str = "only-for-this-test";
const DELAY: Duration = Duration::from_secs(3);
const LATENCY: Duration = Duration::from_millis(25);
const THROTTLED_PERCENT: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreFault {
    Slow,
    Down,
    /// 500.
    Unavailable,
    /// 503 or 429.
    Throttled,
    /// 403.
    Denied,
    /// The request is carried out.
    AnswerLost,
    FlippedUpload,
    FlippedDownload,
    ShortDownload,
}

impl StoreFault {
    pub const ALL: [StoreFault; 9] = [
        Self::Slow,
        Self::Down,
        Self::Unavailable,
        Self::Throttled,
        Self::Denied,
        Self::AnswerLost,
        Self::FlippedUpload,
        Self::FlippedDownload,
        Self::ShortDownload,
    ];
}

#[derive(Debug, Default)]
pub struct ProxyState {
    /// With the share of the requests that have it, in percent.
    pub fault: Option<(StoreFault, u64)>,
    /// Only requests with this in their first line have the fault.
    pub only: &'static str,
    /// A write whose condition does not hold is reported as a success.
    pub ignores_conditions: bool,
    pub requests: u64,
    pub faulty_requests: u64,
    pub signed_requests: u64,
    pub uploaded_parts: u64,
    /// The multipart uploads that were begun.
    pub uploads: u64,
    /// The writes that were sent to the read-only port.
    pub denied_writes: u64,
}

pub struct S3Server {
    _process: ChildProcess,
    _directory: TempDir,
    port: u16,
    read_only_port: u16,
    state: Arc<Mutex<ProxyState>>,
}

impl S3Server {
    pub fn start() -> io::Result<S3Server> {
        let (directory, address) = (
            tempfile::tempdir()?,
            format!("127.0.0.1:{}", ports::free_port()),
        );
        std::fs::create_dir_all(directory.path().join("data/bucket"))?;
        let mut command = Command::new("minio");
        command.current_dir(directory.path()).args([
            "server",
            "data",
            "--certs-dir",
            "certs",
            "--address",
            &address,
        ]);
        command.envs([
            ("MINIO_ROOT_USER", KEY),
            ("MINIO_ROOT_PASSWORD", SECRET),
            ("MINIO_UPDATE", "off"),
            ("MINIO_BROWSER", "off"),
        ]);
        let process = ChildProcess::spawn(&mut command, &directory.path().join("log"))?;
        let is_ready = || {
            http_get(&address, "/minio/health/cluster")
                .ok()
                .filter(|it| it.contains(" 200 "))
        };
        wait::poll(Duration::from_secs(60), is_ready)
            .ok_or_else(|| io::Error::other(process.log()))?;
        let state = Arc::<Mutex<ProxyState>>::default();
        Ok(S3Server {
            _process: process,
            _directory: directory,
            port: listen(&address, &state, false)?,
            read_only_port: listen(&address, &state, true)?,
            state,
        })
    }

    pub fn proxy(&self) -> MutexGuard<'_, ProxyState> {
        self.state.lock().expect("nobody panics with it")
    }

    pub fn environment(&self) -> Vec<(String, String)> {
        S3Server::environment_for(self.port)
    }

    /// With it, each request that is not a read is denied, as with read-only credentials.
    pub fn read_only_environment(&self) -> Vec<(String, String)> {
        S3Server::environment_for(self.read_only_port)
    }

    fn environment_for(port: u16) -> Vec<(String, String)> {
        let endpoint = format!("http://127.0.0.1:{port}");
        let all = [
            ("AWS_ENDPOINT", &*endpoint),
            ("AWS_ALLOW_HTTP", "true"),
            ("AWS_ACCESS_KEY_ID", KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET),
            ("NO_PROXY", "127.0.0.1"),
        ];
        all.map(|(name, value)| (name.to_owned(), value.to_owned()))
            .to_vec()
    }

    pub fn broker_settings(&self) -> BrokerSettings {
        let mut settings = BrokerSettings::default().with_store(URL);
        settings.launch.environment = self.environment();
        settings
    }
}

/// Starts a proxy, and returns its port.
fn listen(server: &str, state: &Arc<Mutex<ProxyState>>, is_read_only: bool) -> io::Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (port, server, state) = (
        listener.local_addr()?.port(),
        server.to_owned(),
        Arc::clone(state),
    );
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (server, state) = (server.clone(), Arc::clone(&state));
            std::thread::spawn(move || forward(&client, &server, &state, is_read_only));
        }
    });
    Ok(port)
}

/// Serves one request.
fn forward(
    mut client: &TcpStream,
    server: &str,
    state: &Mutex<ProxyState>,
    is_read_only: bool,
) -> io::Result<()> {
    let (mut from, mut head) = (BufReader::new(client), String::new());
    while from.read_line(&mut head)? > 2 {}
    let length = head
        .lines()
        .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    from.read_exact(&mut body)?;
    let (line, mut random) = (
        head.lines().next().unwrap_or_default(),
        Random::from_system(),
    );
    let fault = {
        let mut state = state.lock().expect("nobody panics with it");
        let fault = state
            .fault
            .filter(|it| line.contains(state.only) && random.chance(it.1, 100));
        state.requests += 1;
        state.faulty_requests += u64::from(fault.is_some());
        state.signed_requests += u64::from(head.contains("AWS4-HMAC-SHA256"));
        state.uploaded_parts += u64::from(line.contains("partNumber="));
        let usual = random
            .chance(THROTTLED_PERCENT, 100)
            .then_some(StoreFault::Throttled);
        let is_denied = is_read_only && !line.starts_with("GET ") && !line.starts_with("HEAD ");
        state.denied_writes += u64::from(is_denied);
        let fault = is_denied
            .then_some(StoreFault::Denied)
            .or(fault.map(|it| it.0))
            .or(usual);
        state.uploads += u64::from(line.contains("?uploads") && fault.is_none());
        fault
    };
    std::thread::sleep(LATENCY);
    let throttled = if random.chance(1, 2) {
        "503 Slow Down"
    } else {
        "429 Too Many Requests"
    };
    let mut reject = |status| {
        write!(
            client,
            "HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
        )
    };
    let mut flip = |bytes: &mut [u8]| {
        if !bytes.is_empty() {
            bytes[random.below(bytes.len() as u64) as usize] ^= 1;
        }
    };
    match fault {
        Some(StoreFault::Down) => return Ok(()),
        Some(StoreFault::Unavailable) => return reject("500 Internal Server Error"),
        Some(StoreFault::Throttled) => return reject(throttled),
        Some(StoreFault::Denied) => return reject("403 Forbidden"),
        Some(StoreFault::Slow) => std::thread::sleep(DELAY),
        Some(StoreFault::FlippedUpload) => flip(&mut body),
        _ => {}
    }
    let (mut server, mut answer) = (TcpStream::connect(server)?, Vec::new());
    server.write_all(format!("{}\r\nconnection: close\r\n\r\n", head.trim_end()).as_bytes())?;
    server.write_all(&body)?;
    server.read_to_end(&mut answer)?;
    if answer.starts_with(b"HTTP/1.1 412") && state.lock().is_ok_and(|it| it.ignores_conditions) {
        return reject("200 OK\r\netag: \"1\"");
    }
    let body_at = answer
        .windows(4)
        .position(|it| it == b"\r\n\r\n")
        .map_or(0, |at| at + 4);
    match fault {
        Some(StoreFault::AnswerLost) => answer.clear(),
        Some(StoreFault::FlippedDownload) => flip(&mut answer[body_at..]),
        Some(StoreFault::ShortDownload) => answer.truncate(body_at.midpoint(answer.len())),
        _ => {}
    }
    client.write_all(&answer)
}
