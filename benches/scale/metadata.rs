//! Clusters with much metadata.

use std::time::Duration;

use futures::future::try_join_all;
use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource, NewTopic};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::rig::{Outcome, Program, topic_name, topics, write};

const CHANGES: u32 = 80;
const CHANGE_INTERVAL: Duration = Duration::from_millis(500);
const LISTING_CLIENTS: usize = 200;
/// A Metadata request of version 4 for all topics, with its length and an empty client ID.
const ALL_METADATA: &[u8] = b"\0\0\0\x0f\0\x03\0\x04\0\0\0\x01\0\0\xff\xff\xff\xff\0";

/// The partitions are assigned to a broker that is not running, so that only their metadata exists.
pub(crate) async fn changes(program: &Program) -> Outcome {
    let configs = [
        ("broker.session.timeout.ms", "3000000"),
        ("ottla.replicas.max", "2000000"),
    ];
    for partitions in [20_000, 1_000_000].map(|it| it / program.divisor) {
        let mut rig = program.start(1, &configs).await?;
        rig.cluster.add_broker()?;
        rig.cluster.brokers()[1].kill();
        let topics = topics(partitions, &[2]);
        // Each request waits ten seconds for its replicas.
        let create = async |some: &[NewTopic]| {
            let client = rig.client.with_own_connections();
            let outcomes = client.admin().create_topics(some, false).await?;
            outcomes.into_iter().try_for_each(|it| it.map(drop))
        };
        for many in topics.chunks(2_500) {
            try_join_all(many.chunks(50).map(create)).await?;
        }
        rig.wait_until_quiet().await?;
        sleep(Duration::from_secs(20)).await;
        let idle = rig.cpu_during(CHANGE_INTERVAL * CHANGES).await?;
        let (topic, before) = (ConfigResource::Topic(topic_name(0)), rig.cpu()?);
        for number in 0..CHANGES {
            let change = AlterConfigOp {
                name: "retention.ms".to_owned(),
                operation: ConfigOperation::Set((1_000_000 + number).to_string()),
            };
            rig.client
                .admin()
                .alter_configs(&topic, &[change], false)
                .await?;
            sleep(CHANGE_INTERVAL).await;
        }
        let each = (rig.cpu()? - before).saturating_sub(idle) / CHANGES;
        let report =
            |figure, value| program.report(&format!("{partitions} partitions: {figure}"), value);
        report("CPU time of one change, ms", each.as_secs_f64() * 1000.0);
        report("memory, MiB", rig.memory_bytes()? / f64::from(1 << 20));
    }
    Ok(())
}

pub(crate) async fn listing(program: &Program) -> Outcome {
    let mut rig = program.start(1, &[]).await?;
    rig.create(&topics(20_000 / program.divisor, &[])).await?;
    let (producer, topic) = (rig.producer(), topic_name(0));
    let address = rig.cluster.brokers()[0].address();
    let connecting = (0..LISTING_CLIENTS).map(async |number| {
        // The listener has a short backlog.
        sleep(Duration::from_millis(number as u64 * 5)).await;
        TcpStream::connect(address).await
    });
    let mut connections = try_join_all(connecting).await?;
    let mut waits = Vec::new();
    for _ in 0..5 {
        write(&producer, &topic, 0, b"before").await?;
        rig.wait_until_quiet().await?;
        try_join_all(connections.iter_mut().map(|it| it.write_all(ALL_METADATA))).await?;
        let before = rig.cpu()?;
        write(&producer, &topic, 0, b"behind").await?;
        waits.push(rig.cpu()? - before);
        try_join_all(connections.iter_mut().map(read_response)).await?;
    }
    waits.sort_unstable();
    let figure = "a Produce request behind 200 for all metadata: median CPU time meanwhile, ms";
    program.report(figure, waits[waits.len() / 2].as_secs_f64() * 1000.0);
    Ok(())
}

async fn read_response(connection: &mut TcpStream) -> std::io::Result<u64> {
    let length = connection.read_u32().await?;
    tokio::io::copy(&mut connection.take(length.into()), &mut tokio::io::sink()).await
}
