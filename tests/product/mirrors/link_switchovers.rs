//! A switchover happens completely or not at all.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};

use futures::FutureExt;
use ottla_client::admin::{AlterConfigOp, ConfigResource};
use ottla_client::{ProducerRecord, TopicPartition};
use ottla_links::operator::{ChangeOptions, LinkHandle, Notifier, OperatorError, Switchover};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::{
    CLAIM, MIRROR, MIRROR_CLAIM, PRIMARY, ROLE, SwitchoverStatus, SwitchoverStep,
};
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::{BrokerProcess, Suite, standalone_cases};
use tokio::sync::Notify;

use crate::product::common::link_site::{Site, settings, start};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::SETTLED_WITHIN;
use crate::product::common::tiered_topic::eventually;

const TOPICS: [&str; 2] = ["a", "b"];

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        an_interrupted_switchover_can_be_repeated_at_each_step,
        an_interrupted_switchover_can_be_reversed_at_each_step,
        a_promotion_that_arrives_after_the_reversal_is_rejected,
        a_failover_ends_an_interrupted_switchover,
        a_switchover_that_fails_reopens_the_primary,
        a_switchover_catches_up_before_it_closes_the_primary,
    );
}

fn start_pair() -> ([BrokerProcess; 2], [Site; 2]) {
    let ((one, east), (other, west)) = (start(settings()), start(settings()));
    east.run("topic create a b");
    east.run("produce a --value first");
    west.link_to(&east, "");
    east.link_to(&west, "--primary");
    ([one, other], [east, west])
}

/// What a switchover changes in one cluster.
#[derive(Clone, Debug, PartialEq)]
struct LinkState {
    status: SwitchoverStatus,
    is_primary: bool,
    mirrors: usize,
}

impl LinkState {
    fn of(access: &RecordAccess) -> LinkState {
        let link = access
            .runtime
            .block_on(access.client.admin().link_settings("dr"));
        let link = link.expect("the broker responds").expect("the link exists");
        LinkState {
            is_primary: link.settings.is_primary,
            mirrors: link.mirrors().count(),
            status: link.switchover.expect("the broker is of this release"),
        }
    }

    fn step(&self) -> Option<SwitchoverStep> {
        self.status.part.as_ref().map(|it| it.step)
    }
}

struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

/// The steps of `ottla link switchover`, which run only while the test lets them.
struct SteppedCommand {
    work: Pin<Box<dyn Future<Output = Result<(), OperatorError>>>>,
    wakeup: Arc<Wakeup>,
    /// The primary comes first.
    observers: [RecordAccess; 2],
}

impl SteppedCommand {
    fn new(primary: &Site, standby: &Site) -> SteppedCommand {
        let addresses = [primary, standby].map(|it| it.0.clone());
        let work = async move {
            let source = ottla_tests::client::connect_to(&addresses[0]).await;
            let client = ottla_tests::client::connect_to(&addresses[1]).await;
            let notify: Notifier = Arc::new(|_| {});
            let link = LinkHandle::open(client, "dr", SETTLED_WITHIN, (notify, 0)).await?;
            let mut switchover = Switchover::new(link, source, ChangeOptions::default()).await?;
            Box::pin(switchover.run()).await.map(drop)
        };
        SteppedCommand {
            work: Box::pin(work),
            wakeup: Arc::new(Wakeup(Notify::new())),
            observers: [primary, standby].map(|it| RecordAccess::at(&it.0)),
        }
    }

    fn states(&self) -> [LinkState; 2] {
        self.observers.each_ref().map(LinkState::of)
    }

    /// Stops before the command sees the response to the change that has led to such states. Returns its result if it ends first.
    fn run_until(
        &mut self,
        mut is_reached: impl FnMut([LinkState; 2]) -> bool,
    ) -> Option<Result<(), OperatorError>> {
        let waker = Waker::from(Arc::clone(&self.wakeup));
        let runtime = &self.observers[0].runtime;
        while !is_reached(self.states()) {
            // A response that has arrived meanwhile can belong to a change that the states lack.
            if self.wakeup.0.notified().now_or_never().is_some() {
                continue;
            }
            let polling = async { self.work.as_mut().poll(&mut Context::from_waker(&waker)) };
            if let Poll::Ready(result) = runtime.block_on(polling) {
                return Some(result);
            }
            runtime.block_on(self.wakeup.0.notified());
        }
        None
    }

    /// Returns whether the command has made that many changes without ending.
    fn make_changes(&mut self, mut count: usize) -> bool {
        let mut before = self.states();
        let ended = self.run_until(|now| {
            count -= usize::from(std::mem::replace(&mut before, now.clone()) != now);
            count == 0
        });
        ended.map(|it| it.expect("nothing disturbs it")).is_none()
    }

    /// Stops when the primary is read-only, and the standby has this step.
    fn run_to(&mut self, step: SwitchoverStep) {
        let ended = self
            .run_until(|[primary, standby]| primary.mirrors > 0 && standby.step() == Some(step));
        assert!(ended.is_none(), "{ended:?}");
    }
}

/// Writes a record to each topic.
fn expect_only_primary(primary: &Site, standby: &Site, value: &str) {
    for topic in TOPICS {
        primary.run(&format!("produce {topic} --value {value}"));
        standby.expect_error(
            &format!("produce {topic} --value split"),
            "read-only mirror",
        );
    }
    assert_eq!(
        [primary, standby].map(|it| it.link()["role"].clone()),
        ["primary", "standby"]
    );
}

/// The interrupted command continues after the next one, like a process that was suspended, and must change nothing.
fn interrupt_each_step(is_repeated: bool) {
    let (_brokers, [mut primary, mut standby]) = start_pair();
    let mut written = Vec::new();
    for step in 1.. {
        let mut command = SteppedCommand::new(&primary, &standby);
        if !command.make_changes(step) {
            std::mem::swap(&mut primary, &mut standby);
            break;
        }
        if is_repeated {
            std::mem::swap(&mut primary, &mut standby);
        }
        let began = Instant::now();
        let output = primary.run("link switchover dr");
        eprintln!(
            "after change {step}, the next command took {:.1?}: {}",
            began.elapsed(),
            output.stderr.trim()
        );
        let late = command.run_until(|_| false);
        assert!(
            matches!(late, Some(Ok(()) | Err(OperatorError::TakenOver))),
            "{late:?}"
        );
        written.push(step.to_string());
        expect_only_primary(&primary, &standby, &step.to_string());
    }
    // Two claims, the steps Waiting and Closing, the mirrors, the step Promoting, the promotion and the role. On a busy
    // machine, two of them can be seen as one.
    assert!((7..=8).contains(&written.len()), "{written:?}");
    assert_eq!(primary.values("b"), written);
    TOPICS
        .iter()
        .for_each(|it| standby.expect_records_of(&primary, it));
    standby.wait_until_caught_up();
    standby.run("link verify dr");
}

fn an_interrupted_switchover_can_be_repeated_at_each_step() {
    interrupt_each_step(true);
}

fn an_interrupted_switchover_can_be_reversed_at_each_step() {
    interrupt_each_step(false);
}

fn a_promotion_that_arrives_after_the_reversal_is_rejected() {
    let (_brokers, [east, west]) = start_pair();
    let mut command = SteppedCommand::new(&east, &west);
    command.run_to(SwitchoverStep::Waiting);
    let claim = command.states()[1].status.claim.encode();
    for site in [&east, &west] {
        site.wait_for("link describe dr", "a switchover has not ended");
        site.tool("cluster health")
            .fail()
            .expect_text("CRITICAL  a switchover");
    }
    east.run("link switchover dr --dry-run")
        .expect_error_text("would undo");
    east.run("link switchover dr")
        .expect_error_text("has been undone");
    let access = &command.observers[1];
    for (resource, change, carrier) in [
        (
            ConfigResource::Topic("a".to_owned()),
            AlterConfigOp::new(MIRROR, None),
            MIRROR_CLAIM,
        ),
        (
            ConfigResource::Link("dr".to_owned()),
            AlterConfigOp::new(ROLE, Some(PRIMARY)),
            CLAIM,
        ),
    ] {
        let changes = [change, AlterConfigOp::new(carrier, Some(&claim))];
        let result = access.runtime.block_on(
            access
                .client
                .admin()
                .alter_configs(&resource, &changes, false),
        );
        assert_eq!(
            result.map_err(|it| it.code()),
            Err(Some(ErrorCode::InvalidUpdateVersion))
        );
    }
    expect_only_primary(&east, &west, "after");
}

/// The standby was about to be promoted when it was lost. No later command may complete that promotion.
fn a_failover_ends_an_interrupted_switchover() {
    let ([_one, mut other], [east, west]) = start_pair();
    SteppedCommand::new(&east, &west).run_to(SwitchoverStep::Promoting);
    other.kill();
    east.run("link failover dr --yes");
    east.run("produce b --value alone");
    other.start_again().expect("the broker starts again");
    east.run("link switchover dr")
        .expect_error_text("already the primary");
    expect_only_primary(&east, &west, "before");
    west.run("link switchover dr");
    expect_only_primary(&west, &east, "after");
    assert_eq!(west.values("b"), ["alone", "before", "after"]);
}

/// The standby has not seen the primary since the reopening, and its failover must still win.
fn a_switchover_that_fails_reopens_the_primary() {
    let ([mut one, _other], [east, west]) = start_pair();
    let mut command = SteppedCommand::new(&east, &west);
    let ended = command.run_until(|[primary, _]| primary.step() == Some(SwitchoverStep::Closing));
    assert!(ended.is_none());
    west.run("link pause dr");
    west.wait_for("link describe dr", "paused");
    east.transaction("open", "b", None);
    let ended = command.run_until(|_| false);
    assert!(
        matches!(ended, Some(Err(OperatorError::Paused(_)))),
        "{ended:?}"
    );
    expect_only_primary(&east, &west, "reopened");
    assert_eq!(east.values("b"), ["reopened"]);
    one.kill();
    west.run("link failover dr --yes");
    west.run("link resume dr");
    one.start_again().expect("the broker starts again");
    east.run("link rejoin dr --yes");
    expect_only_primary(&west, &east, "after");
    assert_eq!(east.values("a.unsent"), ["reopened"]);
}

/// Writes to whichever cluster accepts it. Returns the number of records, and the longest time between two of them.
fn write_until(is_done: &AtomicBool, sites: [&Site; 2]) -> (usize, Duration) {
    let sides = sites.map(|it| RecordAccess::at(&it.0));
    let (mut builder, partition) = (
        BatchBuilder::new(Compression::None),
        TopicPartition::new("b", 0),
    );
    builder.push(
        ottla_platform::clock::system().now_ms(),
        None,
        Some(b"probe"),
        &[],
    );
    let batch = builder.build().expect("it is not compressed");
    let (mut count, mut longest, mut last) = (0, Duration::ZERO, Instant::now());
    let mut ticks = sides[0]
        .runtime
        .block_on(async { tokio::time::interval(Duration::from_millis(20)) });
    loop {
        sides[0].runtime.block_on(ticks.tick());
        let is_last = is_done.load(Ordering::Relaxed);
        let accepts = |side: &RecordAccess| {
            let client = side.client.with_call_timeout(Duration::from_millis(1));
            side.runtime
                .block_on(client.admin().append_batch(&partition, &batch))
                .is_ok()
        };
        if sides.iter().any(accepts) {
            longest = longest.max(std::mem::replace(&mut last, Instant::now()).elapsed());
            count += 1;
        }
        if is_last {
            return (count, longest);
        }
    }
}

/// It prints the pause that a producer has seen. `OTTLA_SECONDS_BEHIND` sets the lag at the beginning.
fn a_switchover_catches_up_before_it_closes_the_primary() {
    const RECORDS_PER_SECOND: usize = 30;
    const VALUE: &[u8] = &[b'v'; 10_000];
    let seconds =
        std::env::var("OTTLA_SECONDS_BEHIND").map_or(10, |it| it.parse().expect("it is a number"));
    let (_brokers, [east, west]) = start_pair();
    let set_rate =
        |records: usize| west.run(&format!("link alter dr --rate {}", records * VALUE.len()));
    set_rate(1);
    let record = |_| ProducerRecord {
        topic: "a",
        value: Some(VALUE),
        ..ProducerRecord::default()
    };
    RecordAccess::at(&east.0).write(
        &[("batch.size", "16384"), ("compression.type", "none")],
        (0..seconds * RECORDS_PER_SECOND).map(record),
    );
    eventually("the link has seen the records", || {
        west.link()["lag"].as_u64() > Some(100)
    });
    west.run("link switchover dr --dry-run")
        .expect_error_text("would first catch up")
        .expect_error_text("writes would pause for about 1 s");
    west.expect_error("link switchover dr --timeout 1s", "timed out");
    assert_eq!(east.link()["topics"], serde_json::json!([]));

    set_rate(RECORDS_PER_SECOND);
    let is_done = AtomicBool::new(false);
    let (output, (count, pause)) = std::thread::scope(|scope| {
        let writer = scope.spawn(|| write_until(&is_done, [&east, &west]));
        let output = west
            .tool("link switchover dr")
            .within(Duration::from_secs(600))
            .run();
        is_done.store(true, Ordering::Relaxed);
        (output, writer.join().expect("it does not panic"))
    });
    assert_eq!(output.code, Some(0), "{output}");
    eprintln!(
        "{seconds} s behind: writes paused for {pause:.2?}\n{}",
        output.stderr
    );
    assert_eq!(west.values("a").len(), 1 + seconds * RECORDS_PER_SECOND);
    assert!(west.values("b").len() >= count);
}
