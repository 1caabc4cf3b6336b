//! Restores of a topic to an earlier round of backups, and the positions that come back with a topic.

use ottla_client::OffsetSpec;
use ottla_platform::clock;
use ottla_protocol::Offset;
use ottla_tests::client::configure_group;
use ottla_tests::idle_member;
use ottla_tests::s3::{MINIO, S3Server};
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::{ClusterProcesses, Suite, standalone_cases};

use super::backups::{
    BACKUP, COMPACTED, INTERVAL, backup_files, group_offset, on_demand, run, start, table, write,
};
use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::{json_lines, offline, ottla_at, ottla_line};
use crate::product::common::tiered_topic::{
    DirectoryStore, TIERED, TestTopic, eventually, files_in,
};

const DELAY: &str = "ottla.remote.delete.delay.ms";
const HOUR: &str = "3600000";

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone_needing(
        &[MINIO],
        "mistakes_are_undone_for_each_kind_of_topic_with_the_offsets_of_groups",
        mistakes,
    );
    standalone_cases!(
        suite;
        a_deleted_topic_comes_back_with_the_positions_of_its_groups_and_jobs,
        a_restored_topic_waits_for_running_consumers_and_continues_its_queues,
        idle_rounds_take_no_room_and_all_rounds_expire,
        the_list_has_the_times_of_deleted_topics_and_a_repeated_restore_completes_the_first,
    );
}

/// Backs up, and returns a time at which that round is the last complete one.
fn moment(at: &str) -> i64 {
    ottla_at(at, "store backup").succeed();
    clock::system().now_ms()
}

fn mistakes() {
    let server = S3Server::start().expect("MinIO starts");
    let mut settings = on_demand(&DirectoryStore::new());
    settings.launch.environment = server.environment();
    let settings = settings
        .with_store(ottla_tests::s3::URL)
        .with(DELAY, HOUR)
        .with("log.cleaner.backoff.ms", "50");
    let cluster = ClusterProcesses::start(3, settings).expect("they start");
    let at = cluster.bootstrap();
    let run = |line: &str| ottla_at(&at, line).succeed();
    let logs = [("plain", "-c retention.ms=-1"), ("tiered", TIERED)]
        .map(|(name, options)| TestTopic::create(&at, name, options));
    run(&format!("topic create table {COMPACTED}"));
    logs.iter().for_each(|it| it.produce(0..250));
    logs[1].wait_for(OffsetSpec::EarliestLocal, 200);
    write(&at, "table", 0..100, "good");
    let (names, good) = (["plain", "tiered", "table"], table(&at, "table"));
    let move_groups = |offset: i64| {
        for name in names {
            run(&format!(
                "group reset-offsets of-{name} --topic {name} --to {offset} --execute"
            ));
        }
    };
    move_groups(60);
    let before = moment(&at);

    // A flood of bad records, a trim, and a wrong retention. Rounds back up each of them.
    logs.iter().for_each(|it| it.produce(5_000..5_150));
    (0..3).for_each(|_| write(&at, "table", 0..100, "bad"));
    move_groups(90);
    let flooded = moment(&at);
    for topic in &logs {
        run(&format!("topic trim {} --before 120 --yes", topic.name));
    }
    moment(&at);
    run(
        "config alter topic table --yes --set cleanup.policy=delete --set retention.bytes=0 --set retention.ms=1",
    );
    for topic in &logs {
        topic.set("retention.bytes=0 retention.ms=1").succeed();
        topic.wait_for(OffsetSpec::Earliest, 400);
    }
    moment(&at);
    moment(&at);
    run(&format!(
        "restore --topic tiered --time {flooded} --as beside"
    ));
    TestTopic::existing(&at, "beside").expect((0..250).chain(5_000..5_150));
    assert_eq!(group_offset(&at, "of-tiered"), Some(90));

    run("topic delete plain tiered table --yes");
    ottla_at(&at, "restore --topic plain --time -1d")
        .fail()
        .expect_error_text("which were complete between");
    for name in names {
        let plan = run(&format!("restore --topic {name} --time {before}"));
        assert!(
            !plan.stdout.contains(" retention.bytes=0"),
            "{}",
            plan.stdout
        );
        assert_eq!(group_offset(&at, &format!("of-{name}")), Some(60), "{name}");
    }
    TestTopic::existing(&at, "plain").expect(0..250);
    TestTopic::existing(&at, "tiered").expect(0..250);
    assert_eq!(table(&at, "table"), good);
    moment(&at);
}

fn a_deleted_topic_comes_back_with_the_positions_of_its_groups_and_jobs() {
    let store = DirectoryStore::new();
    let broker = JobBroker(start(on_demand(&store).with(DELAY, HOUR)));
    let at = broker.0.bootstrap();
    broker.run("topic create in out due");
    broker.run("topic create timers -c ottla.forward.to=due");
    broker
        .function("create f --topic in --to out", ".")
        .succeed();
    broker.feed("1\n2\n3");
    broker.run("produce timers --value first --delay 1ms");
    broker.expect_values("out", &["1", "2", "3"]);
    broker.expect_values("due", &["first"]);
    broker.run("group reset-offsets app --topic in --to 2 --execute");
    eventually("the jobs have saved their positions", || {
        group_offset(&at, "ottla.job.f") == Some(3)
            && group_offset(&at, "ottla.job.forward.timers").is_some()
    });
    moment(&at);
    broker.run("topic delete in timers --yes");
    // The last round no longer has these topics.
    moment(&at);
    eventually("the dump names the deleted topic", || {
        offline(&["dump", &store.url()])
            .succeed()
            .stdout
            .contains("topic timers was deleted at about")
    });

    broker
        .run("restore --topic in")
        .expect_text("continues at its restored position");
    broker.run("restore --topic timers");
    assert_eq!(group_offset(&at, "app"), Some(2));
    broker.run("job resume f");
    broker.run("job resume forward.timers");
    broker.feed("4");
    broker.run("produce timers --value second --delay 1ms");
    broker.expect_values("out", &["1", "2", "3", "4"]);
    broker.expect_values("due", &["first", "second"]);
}

fn a_restored_topic_waits_for_running_consumers_and_continues_its_queues() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store).with(DELAY, HOUR));
    let topic = TestTopic::create(&broker.bootstrap(), "t", "-c retention.ms=-1");
    let other = TestTopic::create(&topic.at, "other", "-c retention.ms=-1");
    topic.produce(0..10);
    other.produce(0..10);
    let earliest = [("share.auto.offset.reset", "earliest")];
    topic
        .runtime
        .block_on(configure_group(&topic.client, "queue", &earliest));
    let mut member = ShareMember::join(&broker, "queue", "t");
    member.answer(10, |_| ShareAnswer::Accept);
    member.leave();
    topic.produce(10..20);
    run(
        &broker,
        "group reset-offsets app --topic other --to 5 --execute",
    );
    moment(&topic.at);
    idle_member::join_as_consumer(&broker, "app", "t");
    run(&broker, "topic delete t other --yes");

    ottla_line(&broker, "restore --topic other")
        .fail()
        .expect_error_text("group app has members");
    run(&broker, "restore --topic other --skip groups");
    run(&broker, "restore --topic t");
    let starts = topic
        .runtime
        .block_on(topic.client.admin().share_offsets("queue"))
        .expect("it responds");
    assert_eq!(
        Vec::from_iter(starts.into_values().map(|it| it.start)),
        [Some(Offset(10))]
    );
}

fn the_list_has_the_times_of_deleted_topics_and_a_repeated_restore_completes_the_first() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store).with(DELAY, HOUR));
    let topic = TestTopic::create(&broker.bootstrap(), "t", "-c retention.ms=-1");
    run(&broker, &format!("topic create scratch -c {BACKUP}=false"));
    run(
        &broker,
        "topic create doubled -c ottla.earlier.partition.counts=1 --partitions 2",
    );
    topic.produce(0..10);
    let early = moment(&topic.at);
    topic.produce(10..20);
    run(
        &broker,
        "group reset-offsets app --topic t --to 15 --execute",
    );
    moment(&topic.at);
    run(&broker, "topic delete t --yes");
    run(&broker, "restore --list --topic scratch").expect_text("the store has no backup of it");
    let listed = json_lines(&run(&broker, "restore --list --topic t --json"));
    assert_eq!(listed[0]["state"], "Deleted");
    assert!(listed[0]["rounds"]["first_ms"].as_i64() <= Some(early));
    offline(&["restore", &store.url(), "--list"])
        .succeed()
        .expect_text(listed[0]["id"].as_str().expect("an ID"));
    ottla_line(
        &broker,
        "restore --topic doubled --as table -c cleanup.policy=compact",
    )
    .fail()
    .expect_error_text("has doubled");

    // This leaves what a command leaves that is killed before it has set the offsets.
    run(&broker, "restore --topic t --skip groups");
    moment(&topic.at);
    assert_eq!(group_offset(&topic.at, "app"), None);
    run(&broker, "restore --topic t").expect_error_text("already been restored");
    assert_eq!(group_offset(&topic.at, "app"), Some(15));
    ottla_line(&broker, &format!("restore --topic t --time {early}"))
        .fail()
        .expect_error_text("already exists");
}

#[allow(clippy::print_stdout, reason = "it shows what was proven")]
fn idle_rounds_take_no_room_and_all_rounds_expire() {
    let store = DirectoryStore::new();
    let mut broker = start(
        store
            .settings()
            .with(BACKUP, "true")
            .with(INTERVAL, "100")
            .with(DELAY, HOUR),
    );
    let topic = TestTopic::create(&broker.bootstrap(), "t", "-c retention.ms=-1");
    run(
        &broker,
        "group reset-offsets app --topic t --to 0 --execute",
    );
    let empty = moment(&topic.at);
    topic.produce(0..10);
    moment(&topic.at);
    let rounds = || files_in(&store.0.path().join("v1/rounds"));
    let bytes = || {
        let all = rounds()
            .into_iter()
            .chain(files_in(&store.0.path().join("v1/backups")));
        all.filter(|it| !it.0.to_string_lossy().contains('#'))
            .map(|it| it.1)
            .sum::<u64>()
    };
    let (count, before) = (rounds().len(), bytes());
    eventually("ten further rounds are complete", || {
        rounds().len() >= count + 10
    });
    assert_eq!(bytes(), before);
    println!("ten idle rounds have added no byte to {before}");
    assert!(backup_files(&store, ".manifest").len() > 1);

    broker.set_config(DELAY, "0");
    broker.restart().expect("it starts");
    eventually("only the newest state is left", || {
        rounds().is_empty() && backup_files(&store, ".manifest").len() == 1
    });
    ottla_line(
        &broker,
        &format!("restore --topic t --as old --time {empty}"),
    )
    .fail()
    .expect_error_text("No round");
}
