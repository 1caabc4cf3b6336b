//! New clients of librdkafka with default settings, and how long their work takes.

use std::time::{Duration, Instant, SystemTime};

use futures::executor::block_on;
use futures::future::join_all;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::{ClientContext, DefaultClientContext};
use rdkafka::config::{ClientConfig, RDKafkaLogLevel};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::producer::{FutureRecord, Producer};
use rdkafka::util::AsyncRuntime;
use rdkafka::{Offset, TopicPartitionList};

/// A topic with three replicas, to which only new clients write.
pub(super) const IDLE: &str = "idle";
pub(super) const PARTITIONS: usize = 15;
/// More than a small packet.
pub(super) const VALUE: [u8; 5_000] = [b'-'; 5_000];
/// Work that takes longer is named in the output.
const REMARKABLE: Duration = Duration::from_secs(6);
/// After this time, a client gives up.
const PATIENCE: Duration = Duration::from_secs(60);

pub(super) type FutureProducer = rdkafka::producer::FutureProducer<PrintsLog, NoRuntime>;

pub(super) struct PrintsLog;

impl ClientContext for PrintsLog {
    fn log(&self, _: RDKafkaLogLevel, facility: &str, message: &str) {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        println!("{:.3} {facility} {message}", now.as_secs_f64());
    }
}

pub(super) fn producer(bootstrap: &str, settings: &[(&str, &str)]) -> FutureProducer {
    let mut config = config(bootstrap, settings);
    if let Ok(debug) = std::env::var("OTTLA_CLIENT_DEBUG") {
        config
            .set("debug", debug)
            .set_log_level(RDKafkaLogLevel::Debug);
    }
    config
        .create_with_context(PrintsLog)
        .expect("the settings are valid")
}

/// The producer asks for a runtime, which only `send` uses.
pub(super) struct NoRuntime;

impl AsyncRuntime for NoRuntime {
    type Delay = std::future::Pending<()>;

    fn spawn<T: Future<Output = ()> + Send + 'static>(_task: T) {
        unreachable!("a producer starts no tasks");
    }

    fn delay_for(_duration: Duration) -> Self::Delay {
        std::future::pending()
    }
}

pub(super) fn config(bootstrap: &str, settings: &[(&str, &str)]) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", bootstrap);
    config.set_log_level(RDKafkaLogLevel::Emerg);
    for (key, value) in settings {
        config.set(*key, *value);
    }
    config
}

/// Writes a record to each partition of a topic, and waits for all of them.
pub(super) fn write_to_all(
    producer: &FutureProducer,
    topic: &str,
    count: usize,
) -> Result<(), KafkaError> {
    let send = |partition| {
        let record = FutureRecord::<(), _>::to(topic).payload(&VALUE[..]);
        let sent = producer.send_result(record.partition(partition));
        sent.map_err(|(error, _)| error)
    };
    let deliveries: Vec<_> = (0..).take(count).map(send).collect::<Result<_, _>>()?;
    for delivered in block_on(join_all(deliveries)) {
        let delivered = delivered.map_err(|_| KafkaError::Canceled)?;
        delivered.map_err(|(error, _)| error)?;
    }
    Ok(())
}

fn new_producer(bootstrap: &str, setting: (&str, &str)) -> FutureProducer {
    let timeout_ms = PATIENCE.as_millis().to_string();
    producer(bootstrap, &[setting, ("message.timeout.ms", &timeout_ms)])
}

/// How long a new idempotent producer needs to write to every partition.
pub(super) fn time_to_write(bootstrap: &str) -> Result<Duration, String> {
    let began = Instant::now();
    let producer = new_producer(bootstrap, ("enable.idempotence", "true"));
    let written = write_to_all(&producer, IDLE, PARTITIONS).map(|()| began.elapsed());
    written.map_err(|error| format!("a new producer cannot write: {error}"))
}

/// The longest time that a new client needs to write, to commit an offset, to finish a transaction, or to create a topic.
pub(super) fn time_for_everything(bootstrap: &str, name: &str) -> Result<Duration, String> {
    type Work = fn(&str, &str) -> Result<(), KafkaError>;
    let works: [(&str, Work); 3] = [
        ("commit an offset", commit),
        ("finish a transaction", transact),
        ("create a topic", create_topic),
    ];
    let time = |(what, work): (&str, Work)| {
        let began = Instant::now();
        loop {
            match work(bootstrap, name) {
                Ok(()) if began.elapsed() > REMARKABLE => {
                    println!("a new client needs {:.1?} to {what}", began.elapsed());
                    return Ok(began.elapsed());
                }
                Ok(()) => return Ok(began.elapsed()),
                Err(_) if began.elapsed() < PATIENCE => {}
                Err(error) => return Err(format!("a new client cannot {what}: {error}")),
            }
        }
    };
    std::thread::scope(|scope| {
        let clients = works.map(|it| scope.spawn(move || time(it)));
        let written = time_to_write(bootstrap)?;
        let mut times = clients.into_iter().map(|it| it.join().expect("no panic"));
        times.try_fold(written, |longest, it| Ok(longest.max(it?)))
    })
}

fn commit(bootstrap: &str, group: &str) -> Result<(), KafkaError> {
    let consumer: BaseConsumer = config(bootstrap, &[("group.id", group)]).create()?;
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(IDLE, 0, Offset::Offset(1))?;
    consumer.commit(&offsets, CommitMode::Sync)
}

fn transact(bootstrap: &str, id: &str) -> Result<(), KafkaError> {
    let producer = new_producer(bootstrap, ("transactional.id", id));
    producer.init_transactions(PATIENCE)?;
    // The second one begins only when the markers of the first have been written.
    for partitions in [PARTITIONS, 1] {
        producer.begin_transaction()?;
        write_to_all(&producer, IDLE, partitions)?;
        producer.commit_transaction(PATIENCE)?;
    }
    Ok(())
}

fn create_topic(bootstrap: &str, name: &str) -> Result<(), KafkaError> {
    let admin: AdminClient<DefaultClientContext> = config(bootstrap, &[]).create()?;
    let topic = NewTopic::new(name, 1, TopicReplication::Fixed(3));
    let options = AdminOptions::new().operation_timeout(Some(Duration::from_secs(5)));
    match block_on(admin.create_topics([&topic], &options))?.remove(0) {
        Ok(_) | Err((_, RDKafkaErrorCode::TopicAlreadyExists)) => Ok(()),
        Err((_, code)) => Err(KafkaError::AdminOp(code)),
    }
}
