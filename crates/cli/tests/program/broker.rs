//! A broker as a child process, with a temporary directory.
//!
//! A broker stops when its standard input ends, so none outlives the test, however the test ends.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use tempfile::TempDir;

use crate::command::{Ottla, program, until};

/// A broker keeps its ports over a restart. These are below the ports of outgoing connections, and below those of the suites.
const PORTS: Range<u32> = 10_000..11_000;
/// New groups form at once, and the internal topics are small.
const SETTINGS: [&str; 4] = [
    "group.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "share.coordinator.state.topic.num.partitions=1",
];

pub(crate) struct Broker {
    pub(crate) id: usize,
    pub(crate) address: SocketAddr,
    pub(crate) http: SocketAddr,
    peer: SocketAddr,
    seeds: Option<String>,
    process: Option<Child>,
    pub(crate) directory: TempDir,
}

impl Broker {
    pub(crate) fn start() -> Broker {
        let mut broker = Broker::stopped(1);
        broker.start_again();
        broker
    }

    /// Starts brokers with the IDs 1 to 3, and waits until each has registered.
    pub(crate) fn start_three() -> [Broker; 3] {
        let mut brokers = [1, 2, 3].map(Broker::stopped);
        let seeds = brokers.each_ref().map(|it| it.peer.to_string()).join(",");
        for broker in &mut brokers {
            broker.seeds = Some(seeds.clone());
            broker.spawn();
        }
        brokers.iter_mut().for_each(Broker::wait_until_ready);
        brokers
    }

    fn stopped(id: usize) -> Broker {
        Broker {
            id,
            address: free_address(),
            http: free_address(),
            peer: free_address(),
            seeds: None,
            process: None,
            directory: tempfile::tempdir().unwrap(),
        }
    }

    pub(crate) fn start_again(&mut self) {
        self.spawn();
        self.wait_until_ready();
    }

    fn spawn(&mut self) {
        assert!(self.process.is_none(), "the broker is already running");
        let log = self.directory.path().join("log");
        let log = File::options().create(true).append(true).open(log).unwrap();
        let mut serve = program();
        serve
            .args(["serve", "--stop-at-end-of-input"])
            .arg(format!("--node-id={}", self.id))
            .arg(format!("--listen={}", self.address))
            .arg(format!("--advertise={}", self.address))
            .arg(format!("--peer-listen={}", self.peer))
            .arg(format!("--http={}", self.http))
            .args(self.seeds.iter().map(|it| format!("--join={it}")))
            .args(SETTINGS.map(|it| format!("--set={it}")))
            .arg("--data")
            .arg(self.directory.path().join("data"))
            .stdin(Stdio::piped())
            .stderr(log);
        self.process = Some(serve.spawn().unwrap());
    }

    fn wait_until_ready(&mut self) {
        let health = format!("health --http {}", self.http);
        let process = self.process.as_mut().unwrap();
        until("the broker is ready", || {
            assert_eq!(process.try_wait().unwrap(), None, "the broker has exited");
            Ottla::new(&health).run().succeeded.then_some(())
        });
    }

    /// Sends SIGKILL, and waits until the process is gone.
    pub(crate) fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }

    /// A command that connects to this broker.
    pub(crate) fn ottla(&self, line: &str) -> Ottla {
        Ottla::new(&format!("{line} --bootstrap-server {}", self.address))
    }

    /// Writes one record for each number.
    pub(crate) fn produce(&self, topic: &str, numbers: Range<u32>) {
        let input = numbers_as_lines(numbers);
        self.ottla(&format!("produce {topic}"))
            .stdin(input)
            .succeed();
    }

    /// Returns the values of all records, one on each line.
    pub(crate) fn consume(&self, topic: &str) -> String {
        let line = format!("consume {topic} --from earliest --exit-at-end");
        self.ottla(&line).succeed().stdout
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).unwrap_or_default()
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            eprintln!("The log of broker {}:\n{}", self.id, self.log());
        }
    }
}

pub(crate) fn numbers_as_lines(numbers: Range<u32>) -> String {
    numbers.map(|number| format!("{number}\n")).collect()
}

/// No two calls return the same port. Each process begins its search at a different one.
fn free_address() -> SocketAddr {
    static TRIED: AtomicU32 = AtomicU32::new(0);
    let count = PORTS.end - PORTS.start;
    let first = std::process::id() % count * 97;
    loop {
        let tried = TRIED.fetch_add(1, Ordering::Relaxed);
        assert!(tried < count, "none of the ports {PORTS:?} is free");
        let port = u16::try_from(PORTS.start + (first + tried) % count).unwrap();
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if TcpListener::bind(address).is_ok() {
            return address;
        }
    }
}
