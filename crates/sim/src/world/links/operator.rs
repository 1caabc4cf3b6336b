//! The steps of a run. The changes of roles are those of `ottla link`, and are interrupted and repeated at random.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::Client;
use ottla_client::admin::{AlterConfigOp, ConfigResource, LinkDescription};
use ottla_links::operator::{ChangeOptions, LinkHandle, Notifier, OperatorError, Switchover};
use ottla_protocol::extensions::links::{
    CLUSTER_ID, GROUPS, MirrorState, MirrorStatus, PRIMARY, ROLE, SERVERS, TOPICS,
};
use tokio::time::{sleep, timeout};

use super::clients::{self, INPUT, OUTPUT, repeat};
use super::regions::{Region, Stage};
use crate::link_history::LinkedLogs;
use crate::world::broker::CLIENT_PORT;
use crate::world::workload::{chance, client_config, random_duration};

const LINK: &str = "link";
const MIRRORS: [&str; 2] = [INPUT, OUTPUT];
const SWITCHOVERS: usize = 3;
/// The time limit for each step, during which faults can go on.
const STEP_MAX: Duration = Duration::from_secs(180);
/// The controller copies the offsets of groups about twice in this time.
const COPYING_MS_MAX: u64 = 12_000;
/// A command that is killed has run for at most this long.
const KILL_MS_MAX: u64 = 1_500;

type Outcome<T = ()> = Result<T, String>;

async fn step<T>(what: &str, work: impl Future<Output = T>) -> Outcome<T> {
    tracing::info!(what, "Operator");
    timeout(STEP_MAX, work)
        .await
        .map_err(|_| format!("not within {} s: {what}", STEP_MAX.as_secs()))
}

pub(super) async fn run(stage: Rc<Stage>, fails_over: bool) -> turmoil::Result {
    step("the topics are created", clients::create_topics()).await?;
    step("the links are created", async {
        create_link(Region::West, None).await;
        create_link(Region::East, Some(PRIMARY)).await;
        wait_for(Region::West, |it| it.state == MirrorState::Following).await;
    })
    .await?;
    stage.has_faults.set(true);
    let writers = async {
        tokio::join!(
            clients::write(&stage, Region::East),
            clients::write(&stage, Region::West)
        )
    };
    let incident = async {
        if fails_over {
            fail_over(&stage).await.map(Some)
        } else {
            switch_over_repeatedly(&stage).await.map(|()| None)
        }
    };
    let failover_offsets = tokio::select! {
        biased;
        _ = writers => unreachable!("the writers never stop"),
        offsets = incident => offsets?,
    };
    stage.has_faults.set(false);
    stage.is_east_lost.set(false);
    let input = step(
        "the input is read",
        read_both(INPUT, failover_offsets.map(|it| it[0])),
    )
    .await?;
    let output = step(
        "the output is read",
        read_both(OUTPUT, failover_offsets.map(|it| it[1])),
    )
    .await?;
    {
        let history = &mut stage.history.borrow_mut();
        (history.input, history.output) = (input, output);
    }
    if let Some([input_end, _]) = failover_offsets {
        stage.has_faults.set(true);
        rejoin(&stage, input_end).await?;
    }
    Ok(())
}

/// Runs the transactional application in the east until `work` is done.
async fn with_application<T>(stage: &Stage, work: impl Future<Output = T>) -> T {
    tokio::select! {
        biased;
        _ = async { tokio::join!(clients::process(stage), clients::hold_back_output(), clients::watch_positions(stage)) } => unreachable!("the clients never stop"),
        done = work => done,
    }
}

/// Returns where the mirrors ended.
async fn fail_over(stage: &Stage) -> Outcome<[i64; 2]> {
    with_application(
        stage,
        sleep(Duration::from_secs(3) + random_duration(COPYING_MS_MAX)),
    )
    .await;
    stage.is_east_lost.set(true);
    sleep(random_duration(1_000)).await;
    let ends = step("the west is promoted", promote(Region::West)).await?;
    // The first response counts, because a restart can forget a transaction that the promotion has left open.
    let offsets = repeat(Region::West, async |client| {
        let offset = clients::append(client, OUTPUT, "after the failover").await?;
        Some((offset, clients::stable_end(client, OUTPUT).await?))
    });
    let (offset, stable_end) = step("a new record is written", offsets).await?;
    if stable_end <= offset {
        return Err(format!(
            "after the failover, read_committed ends at offset {stable_end}, before the new record at {offset}"
        ));
    }
    Ok(ends)
}

async fn switch_over_repeatedly(stage: &Stage) -> Outcome {
    let first = async {
        sleep(random_duration(COPYING_MS_MAX)).await;
        switch_over(stage, Region::West).await
    };
    with_application(stage, first).await?;
    for standby in [Region::East, Region::West]
        .into_iter()
        .cycle()
        .take(SWITCHOVERS - 1)
    {
        sleep(random_duration(2_000)).await;
        switch_over(stage, standby).await?;
    }
    Ok(())
}

/// Runs a command for the link of a region until it succeeds. The first attempts may be killed at any point.
async fn command<T>(
    region: Region,
    mut work: impl AsyncFnMut(LinkHandle) -> Result<T, OperatorError>,
) -> T {
    let mut kills = if chance(2) { 2 } else { 0 };
    repeat(region, async |client| {
        let notify: Notifier = Arc::new(|line| tracing::info!(line, "Operator"));
        let now_ms = turmoil::sim_elapsed().unwrap_or_default().as_millis() as i64;
        let running = async {
            work(LinkHandle::open(client.clone(), LINK, STEP_MAX, (notify, now_ms)).await?).await
        };
        let limit = if kills > 0 {
            random_duration(KILL_MS_MAX)
        } else {
            STEP_MAX
        };
        kills -= 1;
        let outcome = timeout(limit, Box::pin(running)).await.ok()?;
        outcome
            .inspect_err(|error| tracing::info!(%error, "Operator: the command has failed"))
            .ok()
    })
    .await
}

async fn switch_over(stage: &Stage, standby: Region) -> Outcome {
    let switching = command(standby, async |link| {
        let source = Client::connect(client_config(standby.other().hosts())).await?;
        Switchover::new(link, source, ChangeOptions::default())
            .await?
            .run()
            .await
    });
    step("the clusters switch over", switching).await?;
    step(
        "the offset of the application is read",
        expect_position(stage, standby),
    )
    .await?
}

/// The application runs only in the east, so its group must have the same offset on each new primary.
async fn expect_position(stage: &Stage, primary: Region) -> Outcome {
    let [here, before] = [
        clients::position(primary).await,
        clients::position(primary.other()).await,
    ];
    let expected = *stage.switched_position.get_or_init(|| before);
    if here != expected {
        return Err(format!(
            "after a switchover to {primary:?}, the group has offset {here:?} instead of {expected:?}"
        ));
    }
    Ok(())
}

async fn create_link(region: Region, role: Option<&str>) {
    let id = repeat(region.other(), async |client| {
        client.view().cluster_id.clone()
    })
    .await;
    let servers = Vec::from_iter(
        region
            .other()
            .hosts()
            .iter()
            .map(|it| format!("{it}:{CLIENT_PORT}")),
    )
    .join(",");
    // Mirrors get as many replicas as the cluster has brokers then.
    repeat(region, async |client| {
        (client.view().brokers.len() == region.hosts().len()).then_some(())
    })
    .await;
    let configs = [
        (SERVERS, Some(&*servers)),
        (CLUSTER_ID, Some(&*id)),
        (TOPICS, Some("*")),
        (GROUPS, Some("*")),
        (ROLE, role),
    ];
    alter(region, ConfigResource::Link(LINK.to_owned()), &configs).await;
}

/// Returns where the mirrors ended.
async fn promote(region: Region) -> [i64; 2] {
    command(region, async |mut link| {
        link.fail_over(&link.mirrors(&[])?, &ChangeOptions::default())
            .await
    })
    .await;
    wait_for(region, |it| it.state == MirrorState::Promoted).await
}

/// The east has to end up with the west's records, and must keep all that it has acknowledged in a topic of their own.
async fn rejoin(stage: &Stage, failover_offset: i64) -> Outcome {
    let rejoining = command(Region::East, async |mut link| {
        link.plan_rejoin(&[], true).await?;
        link.rejoin(&[]).await
    });
    step("the east rejoins", rejoining).await?;
    stage.has_faults.set(false);
    for topic in MIRRORS {
        let logs = step("the east catches up", read_both(topic, None)).await?;
        if logs.source != logs.mirror {
            return Err(format!(
                "after the rejoin, {topic} differs between the clusters"
            ));
        }
    }
    let unsent = step(
        "the unsent records are read",
        repeat(Region::East, async |client| {
            clients::read_set_aside(client, INPUT).await
        }),
    )
    .await?;
    let history = stage.history.borrow();
    let mut written = history.input.source.range(failover_offset..);
    written
        .find(|it| unsent.get(it.0) != Some(it.1))
        .map_or(Ok(()), |it| Err(format!("the rejoin has lost {it:?}")))
}

async fn alter(region: Region, resource: ConfigResource, configs: &[(&str, Option<&str>)]) {
    let changes = Vec::from_iter(
        configs
            .iter()
            .map(|(name, value)| AlterConfigOp::new(name, *value)),
    );
    repeat(region, async |client| {
        let outcome = client
            .admin()
            .alter_configs(&resource, &changes, false)
            .await;
        outcome
            .inspect_err(|error| tracing::info!(%error, "Operator: the change has failed"))
            .ok()
    })
    .await;
}

/// Waits until both mirrors have such a status, and returns their end offsets.
async fn wait_for(region: Region, is_met: impl Fn(&MirrorStatus) -> bool) -> [i64; 2] {
    let end = |link: &LinkDescription, topic| {
        Some(
            link.topics
                .get(topic)?
                .partitions
                .first()
                .filter(|it| is_met(it))?
                .end_offset
                .0,
        )
    };
    repeat(region, async |client| {
        let link = client.admin().describe_link(LINK).await.ok()??;
        tracing::debug!(?region, topics = ?link.topics, "Operator: the link is described");
        Some([end(&link, INPUT)?, end(&link, OUTPUT)?])
    })
    .await
}

/// Without a failover, it waits until the logs have the same length.
async fn read_both(topic: &'static str, failover_offset: Option<i64>) -> LinkedLogs {
    loop {
        let (source, epochs) = repeat(Region::East, async |client| {
            clients::read(client, topic).await
        })
        .await;
        let (mirror, _) = repeat(Region::West, async |client| {
            clients::read(client, topic).await
        })
        .await;
        let mut logs = LinkedLogs {
            source,
            mirror,
            failover_offset,
            ..LinkedLogs::default()
        };
        for epoch in epochs.into_iter().filter(|_| failover_offset.is_some()) {
            logs.epoch_ends.insert(
                epoch,
                repeat(Region::West, async |client| {
                    clients::end_of_epoch(client, topic, epoch).await
                })
                .await,
            );
        }
        if failover_offset.is_some() || logs.source.len() == logs.mirror.len() {
            return logs;
        }
        sleep(Duration::from_millis(500)).await;
    }
}
