//! The cost and the latency of functions, and the rate of push subscriptions.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use ottla_client::{Client, Consumer, ConsumerConfig, StartFrom, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::client::{configure_group, connect_to, end_offsets};
use ottla_tests::process::ResourceUsage;
use ottla_tests::{BrokerKind, BrokerSettings, ClusterProcesses, Tool};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, interval, sleep};

use crate::{append, create};

const FILTER: &str = "select(.value.total >= 50)";
const BATCH_RECORDS: u64 = 500;

/// About 1 KiB of JSON with 35 members. The filter keeps half of these records.
fn order(number: u64) -> String {
    let item = |it| {
        format!(
            r#"{{"sku":"SKU-{:08}","name":"{:-<60}","quantity":{it},"price":19.99}}"#,
            number + it,
            "item"
        )
    };
    let items = Vec::from_iter((0..7).map(item)).join(",");
    format!(
        r#"{{"id":{number},"total":{},"region":"eu","paid":true,"email":"c{number}@example.com","note":"{:.<70}","items":[{items}]}}"#,
        number % 100,
        ""
    )
}

pub(crate) async fn start(
    kind: BrokerKind,
    settings: BrokerSettings,
) -> (ClusterProcesses, Client) {
    let cluster = tokio::task::block_in_place(|| ClusterProcesses::start_kind(kind, 3, settings))
        .expect("the brokers start");
    let client = connect_to(&cluster.bootstrap()).await;
    (cluster, client)
}

async fn fill(client: &Client, partition: &TopicPartition, records: u64) {
    let (mut builder, now_ms) = (
        BatchBuilder::new(Compression::None),
        ottla_platform::clock::system().now_ms(),
    );
    (0..BATCH_RECORDS).for_each(|it| builder.push(now_ms, None, Some(order(it).as_bytes()), &[]));
    let batch = builder.build().expect("it is not compressed");
    for _ in 0..records / BATCH_RECORDS {
        client
            .admin()
            .append_batch(partition, &batch)
            .await
            .expect("the batch is appended");
    }
}

pub(crate) async fn define(client: &Client, program: &str) {
    let configs = [
        ("ottla.function.topic", "in"),
        ("ottla.function.to", "out"),
        ("ottla.function.jq", program),
    ];
    configure_group(client, "ottla.job.measured", &configs).await;
}

/// The first half of the records warms up the programs.
pub(crate) async fn filter(records: u64) {
    let mut rates = Vec::new();
    for kind in [BrokerKind::Kafka, BrokerKind::Ottla] {
        let (mut cluster, client) = start(kind, BrokerSettings::default()).await;
        create(&client, "out", &[]).await;
        fill(&client, &create(&client, "in", &[]).await, records).await;
        let directory = tempfile::tempdir().expect("there is room for a directory");
        let streams = (kind == BrokerKind::Kafka).then(|| {
            let tool = Tool::java("StreamsFilter")
                .arg(cluster.bootstrap())
                .arg(directory.path());
            tool.spawn(&directory.path().join("log"))
                .expect("Java starts")
        });
        if streams.is_none() {
            define(&client, FILTER).await;
        }
        let label = format!("{kind:?}");
        rates.push(
            rate(
                &label,
                (&mut cluster, &client),
                streams.as_ref().map(|it| it.id()),
                (records, 2),
            )
            .await,
        );
    }
    println!(
        "records of {} bytes; ratio {:.2}",
        order(records).len(),
        rates[1] / rates[0]
    );
}

/// Prints and returns the records per CPU second in the second half of a backlog. One in `share` records reaches the topic `out`.
pub(crate) async fn rate(
    label: &str,
    (cluster, client): (&mut ClusterProcesses, &Client),
    streams: Option<u32>,
    (records, share): (u64, u64),
) -> f64 {
    let mut sample = async |percent: u64| loop {
        let done = share * end_offsets(client, "out", 1).await[0].unsigned_abs();
        if done * 100 >= records * percent {
            let brokers = cluster.brokers();
            let workers = brokers.iter().flat_map(|it| it.children()).chain(streams);
            let of_program: Duration = workers
                .filter_map(|it| ResourceUsage::of(it).ok())
                .map(|it| it.cpu)
                .sum();
            let of_brokers: Duration = brokers
                .iter()
                .filter_map(|it| it.usage().ok())
                .map(|it| it.cpu)
                .sum();
            break (done, Instant::now(), of_brokers, of_program);
        }
        sleep(Duration::from_millis(200)).await;
    };
    let (first, last) = (sample(50).await, sample(95).await);
    let (count, brokers, program) = (
        (last.0 - first.0) as f64,
        last.2.saturating_sub(first.2),
        last.3.saturating_sub(first.3),
    );
    let (rate, speed) = (
        count / (brokers + program).as_secs_f64(),
        count / (last.1 - first.1).as_secs_f64(),
    );
    println!(
        "{label}: {rate:.0} records per CPU second (brokers {brokers:.1?}, program {program:.1?}), {speed:.0} records/s"
    );
    rate
}

fn report(what: &str, mut times: Vec<Duration>) {
    times.sort_unstable();
    let [median, p99, most] = [50, 99, 100].map(|it| times[(times.len() - 1) * it / 100]);
    println!(
        "{what}: {} records, p50 {median:.1?}, p99 {p99:.1?}, most {most:.1?}",
        times.len()
    );
}

/// Sends 1,000 records each second, whose values are the microseconds since `begun`. Returns the times of the appends.
async fn produce(
    client: &Client,
    partition: &TopicPartition,
    begun: Instant,
    seconds: u64,
) -> Vec<Duration> {
    let writer = async |number: u64| {
        sleep(Duration::from_millis(2 * number)).await;
        let (mut ticks, mut times) = (interval(Duration::from_millis(20)), Vec::new());
        for _ in 0..seconds * 50 {
            let (due, now_ms) = (ticks.tick().await, ottla_platform::clock::system().now_ms());
            let value = format!("{:<1000}", (due - begun).as_micros());
            append(client, partition, |batch| {
                (0..2).for_each(|_| batch.push(now_ms, None, Some(value.as_bytes()), &[]))
            })
            .await;
            times.extend([due.elapsed(); 2]);
        }
        times
    };
    join_all((0..10).map(writer)).await.concat()
}

pub(crate) async fn latency() {
    const SECONDS: u64 = 20;
    /// The brokers create their write-ahead logs during this time.
    const WARM_UP: u64 = 20;
    let (_cluster, client) = start(BrokerKind::Ottla, BrokerSettings::default()).await;
    let (source, target) = (
        create(&client, "in", &[]).await,
        create(&client, "out", &[]).await,
    );
    define(&client, ".").await;
    let mut consumer = Consumer::new(
        &client,
        ConsumerConfig::default(),
        [(target, StartFrom::Offset(Offset::ZERO))],
    );
    let (begun, mut times) = (Instant::now(), Vec::new());
    let reading = async {
        while (times.len() as u64) < (SECONDS + WARM_UP) * 1000 {
            for record in consumer
                .next()
                .await
                .expect("the target can be read")
                .records()
                .flatten()
            {
                let micros = String::from_utf8_lossy(&record.value.unwrap_or_default())
                    .trim()
                    .parse()
                    .expect("it is a number");
                times.push((begun + Duration::from_micros(micros)).elapsed());
            }
        }
    };
    tokio::join!(produce(&client, &source, begun, SECONDS + WARM_UP), reading);
    report(
        "from the producer of the source to the consumer of the target",
        times.split_off(WARM_UP as usize * 1000),
    );

    let other = create(&client, "other", &[]).await;
    report(
        "appends without a loop",
        produce(&client, &other, begun, SECONDS).await,
    );
    create(&client, "dlq.measured", &[]).await;
    configure_group(
        &client,
        "ottla.job.measured",
        &[("errors.deadletterqueue.topic.name", "dlq.measured")],
    )
    .await;
    define(&client, "last(repeat(1))").await;
    sleep(Duration::from_secs(1)).await;
    fill(&client, &source, BATCH_RECORDS).await;
    report(
        "appends while a function loops",
        produce(&client, &other, begun, SECONDS).await,
    );
    println!(
        "the loop has failed on {} records",
        end_offsets(&client, "dlq.measured", 1).await[0] / 2
    );
}

pub(crate) async fn push(records: u64) {
    let listener = TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a port is free");
    let (url, count) = (
        format!("http://{}", listener.local_addr().expect("it is bound")),
        Arc::new(AtomicU64::new(0)),
    );
    let counted = Arc::clone(&count);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(accept_all(BufReader::new(stream), Arc::clone(&counted)));
        }
    });
    let (_cluster, client) = start(
        BrokerKind::Ottla,
        BrokerSettings::default().with("ottla.push.allowed.urls", &url),
    )
    .await;
    create(
        &client,
        "dlq.measured",
        &[("errors.deadletterqueue.group.enable", "true")],
    )
    .await;
    fill(&client, &create(&client, "in", &[]).await, records).await;
    let configs = [
        ("ottla.push.topic", "in"),
        ("ottla.push.url", &url),
        (
            "ottla.push.secret",
            "whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
        ),
        ("errors.deadletterqueue.topic.name", "dlq.measured"),
    ];
    configure_group(&client, "ottla.job.measured", &configs).await;
    let sample = async |wanted| {
        while count.load(Ordering::Relaxed) < wanted {
            sleep(Duration::from_millis(10)).await;
        }
        (count.load(Ordering::Relaxed), Instant::now())
    };
    let (first, last) = (sample(records / 10).await, sample(records).await);
    println!(
        "{} requests, {:.0} each second",
        last.0,
        (last.0 - first.0) as f64 / (last.1 - first.1).as_secs_f64()
    );
}

async fn accept_all(
    mut stream: BufReader<TcpStream>,
    count: Arc<AtomicU64>,
) -> std::io::Result<()> {
    let (mut line, mut body) = (String::new(), Vec::new());
    while stream.read_line(&mut line).await? > 0 {
        if let Some(length) = line.strip_prefix("content-length: ") {
            body.resize(length.trim().parse().expect("it is a number"), 0);
        } else if line == "\r\n" {
            stream.read_exact(&mut body).await?;
            stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await?;
            count.fetch_add(1, Ordering::Relaxed);
        }
        line.clear();
    }
    Ok(())
}
