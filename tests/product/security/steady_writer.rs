//! Writes one record after the other while a cluster is being changed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use ottla_client::{Address, Client, ClientConfig, Producer, ProducerConfig, ProducerRecord};
use tokio::runtime::Runtime;

pub(crate) const TOPIC: &str = "steady";

/// What a writer has seen. No record has failed: that would have ended the test.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Written {
    pub(crate) records: i64,
    /// The longest time without an acknowledgement.
    pub(crate) longest_pause: Duration,
}

/// Writes in a thread of its own.
pub(crate) struct Writer {
    is_over: Arc<AtomicBool>,
    writing: JoinHandle<Written>,
}

impl Writer {
    pub(crate) fn start(config: ClientConfig) -> Writer {
        let is_over = Arc::new(AtomicBool::new(false));
        let end = Arc::clone(&is_over);
        let writing = thread::spawn(move || {
            let runtime = Runtime::new().expect("a runtime");
            runtime.block_on(write(config, &end))
        });
        Writer { is_over, writing }
    }

    pub(crate) fn stop(self) -> Written {
        self.is_over.store(true, Ordering::Relaxed);
        self.writing.join().expect("no record has failed")
    }
}

/// A client with these security settings.
pub(crate) fn secured_config(bootstrap: &str, security: &[(&str, &str)]) -> ClientConfig {
    let mut config = ClientConfig::new(Address::parse_list(bootstrap).expect("addresses"));
    for (name, value) in security {
        let is_known = config.security.set(name, value).expect("a valid setting");
        assert!(is_known, "{name}");
    }
    config
}

/// Writes to the first partition of [`TOPIC`] until `is_over`.
pub(crate) async fn write(config: ClientConfig, is_over: &AtomicBool) -> Written {
    let client = Client::connect(config).await.expect("it can connect");
    let producer = Producer::new(&client, ProducerConfig::default());
    let mut written = Written {
        records: 0,
        longest_pause: Duration::ZERO,
    };
    while !is_over.load(Ordering::Relaxed) {
        let started = Instant::now();
        let record = ProducerRecord {
            topic: TOPIC,
            partition: Some(0),
            value: Some(b"steady"),
            ..ProducerRecord::default()
        };
        let sent = producer.send(record).await.expect("there is room");
        sent.wait().await.expect("the record is acknowledged");
        written.records += 1;
        written.longest_pause = written.longest_pause.max(started.elapsed());
    }
    Client::close(&client);
    written
}
