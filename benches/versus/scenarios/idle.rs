//! The resource usage of idle brokers.

use std::time::{Duration, Instant};

use ottla_client::{Address, BrokerConnection, Client, ConnectionOptions, ConnectionSecurity};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::common_figures::mib;
use crate::brokers::{ContenderBrokers, MeasuredUsage};
use crate::figures::{Figure, MeasuredFigures, lower_is_better};
use crate::load::topics::create_many;

const STARTED: Figure = lower_is_better("time to the first response, s");
const RESIDENT: Figure = lower_is_better("idle memory, MiB");
const ANONYMOUS: Figure = lower_is_better("idle anonymous memory, MiB");
const CPU: Figure = lower_is_better("idle CPU time, % of a core");
const CREATED: Figure = lower_is_better("time to create the topics, s");

/// The time for a broker to become idle, and the duration of the measurement.
const IDLE_AFTER: Duration = Duration::from_secs(5);
const MEASURED_FOR: Duration = Duration::from_secs(10);

pub(crate) async fn start(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let mut turn = vec![(STARTED, brokers.start_took().as_secs_f64())];
    let idle = measure_idle(brokers).await?;
    add_idle(&mut turn, &idle);
    Ok(turn)
}

pub(crate) async fn topics(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    const TOPICS: usize = 1_000;
    let client = brokers.connect().await;
    let begun = Instant::now();
    create_many(&client, TOPICS).await;
    let mut turn = vec![(CREATED, begun.elapsed().as_secs_f64())];
    Client::close(&client);
    let idle = measure_idle(brokers).await?;
    add_idle(&mut turn, &idle);
    Ok(turn)
}

pub(crate) async fn connections(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    const SOME: (usize, Figure, Figure) = (
        1_000,
        lower_is_better("anonymous memory for each of 1,000, KiB"),
        lower_is_better("CPU time with 1,000, % of a core"),
    );
    const MANY: (usize, Figure, Figure) = (
        10_000,
        lower_is_better("anonymous memory for each of 10,000, KiB"),
        lower_is_better("CPU time with 10,000, % of a core"),
    );
    let before = measure_idle(brokers).await?.after.anonymous_bytes;
    let mut turn = MeasuredFigures::new();
    let mut open = Vec::new();
    for (count, each, cpu) in [SOME, MANY] {
        open.extend(connect(brokers, count - open.len()).await?);
        let idle = measure_idle(brokers).await?;
        let additional_bytes = idle.after.anonymous_bytes.saturating_sub(before);
        turn.push((each, additional_bytes as f64 / 1024.0 / count as f64));
        turn.push((cpu, idle.cpu_percent()));
    }
    Ok(turn)
}

pub(super) async fn connect(
    brokers: &ContenderBrokers,
    count: usize,
) -> Result<Vec<BrokerConnection>, String> {
    const AT_ONCE: usize = 50;
    const PATIENCE: Duration = Duration::from_secs(30);
    let addresses = Address::parse_list(&brokers.all()[0].bootstrap());
    let address = addresses.map_err(|error| error.to_string())?.remove(0);
    let options = ConnectionOptions {
        client_id: "idle".to_owned(),
        connect_timeout: PATIENCE,
        request_timeout: PATIENCE,
        response_bytes_max: 64 << 20,
        security: ConnectionSecurity::default(),
    };
    let mut open = Vec::new();
    let mut connecting = JoinSet::new();
    let mut left = count;
    while open.len() < count {
        while left > 0 && connecting.len() < AT_ONCE {
            let address = address.clone();
            let options = options.clone();
            connecting.spawn(async move { BrokerConnection::connect(&address, options).await });
            left -= 1;
        }
        let connected = connecting.join_next().await.expect("some are connecting");
        let connected = connected.expect("connecting does not panic");
        open.push(connected.map_err(|error| format!("connection {}: {error}", open.len()))?);
    }
    Ok(open)
}

pub(super) async fn measure_idle(brokers: &ContenderBrokers) -> Result<MeasuredUsage, String> {
    sleep(IDLE_AFTER).await;
    let idle_time = async {
        sleep(MEASURED_FOR).await;
        Ok(())
    };
    Ok(brokers.measure(idle_time).await?.1)
}

fn add_idle(turn: &mut MeasuredFigures, idle: &MeasuredUsage) {
    turn.push((RESIDENT, mib(idle.after.resident_bytes)));
    turn.push((ANONYMOUS, mib(idle.after.anonymous_bytes)));
    turn.push((CPU, idle.cpu_percent()));
}
