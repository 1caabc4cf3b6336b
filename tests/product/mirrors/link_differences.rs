//! What links and their commands do when the clusters differ.

use std::time::Duration;

use ottla_tests::metrics_page::{http_address, metric};
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::poll_at;
use ottla_tests::{ClusterProcesses, Suite};

use crate::product::common::link_site::{Site, settings, start, with_authorizer};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{expect_numbers, produce_numbers};
use crate::product::common::tiered_topic::{DirectoryStore, TIERED, TestTopic, eventually};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "link_restores_a_deleted_group_and_names_a_rehearsal",
        rehearsal,
    );
    suite.standalone("link_copies_a_reset_that_it_has_not_seen", reset);
    suite.standalone(
        "link_copies_offsets_past_a_transaction_and_a_deleted_topic",
        unrelated_topic,
    );
    suite.standalone(
        "link_copies_no_offsets_past_a_partition_without_a_leader",
        unrelated_offline_partition,
    );
    suite.standalone("link_keeps_an_unchanged_offset_from_expiring", quiet_offset);
    suite.standalone(
        "link_names_a_topic_in_its_way_and_copies_a_mirror",
        in_the_way,
    );
    suite.standalone(
        "link_sets_aside_the_topics_that_its_primary_deletes",
        deletions,
    );
    suite.standalone("link_rejoins_a_tiered_topic_with_its_local_configs", tiered);
    suite.standalone(
        "link_rejoins_inside_an_open_transaction_and_a_full_tenant",
        open_transaction,
    );
    suite.standalone(
        "link_rejoins_with_a_partition_a_commit_and_a_job_that_were_never_sent",
        never_sent,
    );
    suite.standalone(
        "link_notices_two_failovers_without_a_rejoin_between_them",
        two_failovers,
    );
    suite.standalone(
        "link_promotes_the_target_of_a_job_before_its_source",
        target_first,
    );
    suite.standalone(
        "link_holds_a_capture_that_may_have_unsent_records",
        unsent_rows,
    );
    suite.standalone(
        "link_lets_a_promoted_topic_change_its_schema",
        partial_promotion,
    );
    suite.standalone("link_lets_a_job_be_defined_in_advance", job_in_advance);
    suite.standalone(
        "link_copies_a_topic_with_two_underscores_if_it_is_named",
        underscores,
    );
}

fn pair(primary: &Site, standby: &Site, options: &str) {
    standby.link_to(primary, options);
    primary.link_to(standby, format!("{options} --primary").trim());
}

fn rehearsal() {
    let ((_source, old), (_broker, new)) = (start(settings()), start(settings()));
    produce_numbers(&old.0, "t", 0..100);
    old.run("consume t -f earliest -g app -n 50");
    old.run("consume t -f earliest -g quiet -n 7");
    new.link_to(&old, "");
    eventually("the offset is copied", || new.offset_of("quiet") == Some(7));
    new.run("group delete quiet --yes");
    new.run("consume t -g app -n 50");
    let ahead = "group app is at offset 100 of t-0 here, but at 50 in the source";
    for command in [
        "verify dr",
        "promote dr --dry-run",
        "promote dr --idle 100ms",
    ] {
        new.expect_error(&format!("link {command}"), ahead);
    }
    new.run("link promote dr --idle 100ms --offsets source");
    assert_eq!(
        ["app", "quiet"].map(|it| new.offset_of(it)),
        [Some(50), Some(7)]
    );
}

fn reset() {
    let ((_one, east), (mut broker, west)) = (start(settings()), start(settings()));
    produce_numbers(&east.0, "t", 0..20);
    east.run("consume t -f earliest -g app -n 10");
    pair(&east, &west, "");
    eventually("the offset is copied", || west.offset_of("app") == Some(10));
    broker.kill();
    east.run("group reset-offsets app --topic t --to 5 --execute");
    broker.start_again().expect("the broker starts again");
    west.run("link switchover dr");
    assert_eq!(west.offset_of("app"), Some(5));
}

fn unrelated_topic() {
    let ((_source, old), (broker, new)) = (start(settings()), start(settings()));
    old.run("topic create a open gone");
    produce_numbers(&old.0, "a", 0..100);
    ["open", "gone"]
        .into_iter()
        .for_each(|it| old.transaction(it, it, None));
    new.link_to(&old, "");
    new.wait_until_caught_up();
    old.run("topic delete gone --yes");
    old.run("consume a -f earliest -g app -n 90");
    new.run("link promote dr --topic a --idle 100ms --timeout 30s");
    assert_eq!(new.offset_of("app"), Some(90));
    assert!(metric(&broker, r#"ottla_link_offsets_age_seconds{link="dr"}"#).is_ok());
    new.expect_error(
        "link promote dr --topic open --idle 100ms --timeout 10s",
        "open-0 has an open transaction",
    );
    new.expect_error("link verify dr", "the source has deleted topic gone");
}

fn unrelated_offline_partition() {
    let mut cluster = ClusterProcesses::start(3, settings()).expect("the cluster starts");
    let (old, (_broker, new)) = (Site(cluster.bootstrap()), start(settings()));
    old.run("topic create a -r 3");
    old.run("topic create single -p 3 -r 1");
    produce_numbers(&old.0, "a", 0..100);
    old.run("consume a -f earliest -g app -n 10");
    new.link_to(&old, "");
    eventually("the offset is copied", || new.offset_of("app") == Some(10));
    cluster.brokers()[2].kill();
    old.run("consume a -g app -n 80");
    // The application may have written its output to that partition.
    let offset = poll_at(Duration::from_millis(500), Duration::from_secs(90), || {
        let is_blocked = new.run("link describe dr").stdout.contains("is blocked");
        new.offset_of("app").filter(|it| is_blocked || *it != 10)
    });
    assert_eq!(offset, Some(10));
    new.run("link promote dr --topic a --idle 100ms --timeout 30s");
    assert_eq!(new.offset_of("app"), Some(90));
}

/// The offset of a group that exists only on the standby shows when the copied one would have expired.
fn quiet_offset() {
    let expiring = settings()
        .with("offsets.retention.minutes", "1")
        .with("offsets.retention.check.interval.ms", "1000");
    let ((_one, east), (_other, west)) = (start(settings()), start(expiring));
    produce_numbers(&east.0, "t", 0..20);
    east.run("consume t -f earliest -g app -n 7");
    west.run(&format!(
        "link create dr --source {} --topic * --group app",
        east.0
    ));
    eventually("the offset is copied", || west.offset_of("app") == Some(7));
    west.run("consume t -f earliest -g local -n 1");
    let expiry = poll_at(Duration::from_secs(1), Duration::from_secs(120), || {
        west.offset_of("local").is_none().then_some(())
    });
    assert!(expiry.is_some(), "the local offset does not expire");
    west.run("link promote dr --idle 100ms");
    assert_eq!(west.offset_of("app"), Some(7));
}

fn in_the_way() {
    let [(_first, a), (_second, b), (_third, c)] = [(); 3].map(|()| start(settings()));
    produce_numbers(&a.0, "t", 0..100);
    b.run("topic create t");
    b.link_to(&a, "");
    for command in ["verify dr", "promote dr --idle 100ms"] {
        b.expect_error(
            &format!("link {command}"),
            "topic t is not copied, because it already exists here",
        );
    }
    b.run("topic delete t --yes");
    b.expect_records_of(&a, "t");
    c.link_to(&b, "");
    c.expect_records_of(&a, "t");
}

fn deletions() {
    let ((_one, east), (_other, west)) = (start(settings()), start(settings()));
    ["gone", "again"]
        .into_iter()
        .for_each(|it| _ = east.run(&format!("produce {it} --value old")));
    pair(&east, &west, "");
    west.wait_until_caught_up();
    east.run("topic delete gone again --yes");
    east.run("produce again --value new");
    west.run("link switchover dr");
    assert_eq!(
        ["again", "again.deleted", "gone.deleted"].map(|it| west.values(it)),
        [["new"], ["old"], ["old"]]
    );
    west.expect_error("topic describe gone", "gone");
    east.run("link verify dr");
    east.expect_error("topic describe gone.deleted", "gone.deleted");
}

fn tiered() {
    let stores = [(); 2].map(|()| DirectoryStore::new());
    let [(mut source, east), (_broker, west)] = stores.each_ref().map(|it| start(it.settings()));
    let topic = TestTopic::create(&east.0, "t", &format!("{TIERED} -c ottla.flush=async"));
    topic.produce(0..500);
    pair(&east, &west, "");
    west.expect_records_of(&east, "t");
    west.run("config describe topic t")
        .expect_text("remote.storage.enable");
    west.run("link pause dr");
    west.wait_for("link describe dr", "paused");
    east.run("produce t --value unsent");
    source.restart().expect("the broker restarts");
    west.run("link failover dr --yes");
    TestTopic::existing(&west.0, "t").produce(500..600);
    east.run("link rejoin dr --yes");
    assert_eq!(east.values("t.unsent"), ["unsent"]);
    east.run("link switchover dr");
    TestTopic::existing(&east.0, "t").expect(0..600);
    east.run("config describe topic t")
        .expect_text("async")
        .expect_text("local.retention.bytes");
    west.run("link verify dr");
    west.expect_error("topic describe t.unsent", "t.unsent");
}

fn open_transaction() {
    let ((source, east), (_broker, west)) = (start(with_authorizer()), start(settings()));
    east.run("tenant create acme --partitions 1");
    east.run("topic create acme.t");
    produce_numbers(&east.0, "acme.t", 0..5000);
    east.transaction("x", "acme.t", None);
    pair(&east, &west, "");
    west.wait_for("link describe dr --json", r#""end_offset":5001,"#);
    west.run("link pause dr");
    west.wait_for("link describe dr", "paused");
    east.run("produce acme.t --value unsent");
    east.run("produce acme.t --value unsent");
    west.run("link failover dr --yes");
    produce_numbers(&west.0, "acme.t", 5000..5010);
    let id = || {
        east.run("topic describe acme.t --json")
            .stdout
            .split("\"id\"")
            .nth(1)
            .map(|it| it[..24].to_owned())
    };
    let before = id();
    east.run("link rejoin dr --yes");
    east.wait_until_caught_up();
    assert_eq!(east.values("acme.t.unsent"), ["unsent"; 2]);
    expect_numbers(&east.0, "acme.t", 0..5010);
    assert!(before.is_some() && id() == before);
    assert!(metric(&source, "ottla_link_bytes_total").is_ok_and(|it| it < 2000.0));
}

fn never_sent() {
    let ((mut source, east), (_broker, west)) = (start(settings()), start(settings()));
    east.run("topic create grown paid out");
    produce_numbers(&east.0, "grown", 0..10);
    let access = RecordAccess::at(&east.0);
    let mut producer = access.runtime.block_on(async {
        let producer = TestTransactionalProducer::begin(&access.client, "x", "paid", 0).await;
        producer.write(1, b"committed").await;
        producer
    });
    pair(&east, &west, "");
    west.wait_for(
        "link describe dr --json",
        r#""name":"paid","partitions":[{"end_offset":1,"#,
    );
    west.expect_records_of(&east, "grown");
    west.run("link pause dr");
    west.wait_for("link describe dr", "paused");
    access.runtime.block_on(producer.end(true));
    east.run("topic alter grown --partitions 2");
    east.run("produce grown --partition 1 --value unsent");
    east.run("function create new --topic grown --to out --jq .");
    source.kill();
    west.run("link failover dr --yes");
    west.run("link resume dr");
    source.start_again().expect("the broker starts again");
    east.run("link rejoin dr --yes --timeout 60s");
    assert_eq!(
        ["grown.unsent", "paid.unsent"].map(|it| east.values(it)),
        [["unsent"], ["committed"]]
    );
    expect_numbers(&east.0, "grown", 0..10);
    east.run("link switchover dr")
        .expect_error_text("still runs elsewhere: new");
    assert_eq!(east.offset_of("ottla.job.new"), Some(10));
}

fn two_failovers() {
    let ((mut one, east), (mut other, west)) = (start(settings()), start(settings()));
    east.run("produce t --value shared");
    east.run("consume t -f earliest -g app -n 1");
    pair(&east, &west, "");
    west.expect_records_of(&east, "t");
    west.run("link pause dr");
    west.wait_for("link describe dr", "paused");
    east.run("produce t --value east");
    one.kill();
    west.run("link failover dr --yes");
    west.run("link resume dr");
    west.run("produce t --value west");
    west.run("consume t -f earliest -g app -e");
    one.start_again().expect("the broker starts again");
    east.wait_for(
        "link describe dr",
        "t-0: it has records that the source lacks",
    );
    east.expect_error("link verify dr", "the offsets of group app are held back");
    other.kill();
    east.run("link failover dr --yes");
    assert_eq!(east.offset_of("app"), Some(1));
    east.run("produce t --value last");
    other.start_again().expect("the broker starts again");
    west.run("link rejoin dr --yes");
    west.expect_records_of(&east, "t");
    assert_eq!(west.values("t.unsent"), ["shared", "west"]);
}

fn target_first() {
    let ((_source, old), (_broker, new)) = (start(settings()), start(settings()));
    old.run("topic create in out");
    old.run("function create copy --topic in --to out --jq .");
    new.link_to(&old, "");
    new.run("link promote dr --topic out --idle 100ms");
    new.run("link promote dr --idle 100ms")
        .expect_error_text("still runs elsewhere: copy");
}

fn unsent_rows() {
    let folders = [(); 2].map(|()| tempfile::tempdir().expect("there is room"));
    let [(_one, east), (_other, west)] = folders.each_ref().map(|it| {
        start(settings().with(
            "ottla.capture.url",
            &format!("file://{}", it.path().display()),
        ))
    });
    east.run("produce t --value 1");
    east.run("capture create table --topic t");
    pair(&east, &west, "");
    west.run("link verify dr");
    west.expect_records_of(&east, "t");
    west.run("link pause dr");
    west.wait_for("link describe dr", "paused");
    east.run("produce t --value 2");
    east.run("capture flush table");
    west.run("link failover dr --yes");
    west.run("link resume dr");
    west.run("produce t --value 3");
    east.run("link rejoin dr --yes");
    east.expect_error("link switchover dr", "ottla job resume table --from");
    east.run("job resume table --from earliest --yes");
    east.run("link switchover dr")
        .expect_error_text("these jobs now run here: table");
}

fn partial_promotion() {
    let ((source, old), (broker, new)) = (start(settings()), start(settings()));
    let [old_url, new_url] = [&source, &broker]
        .map(|it| format!("http://{}", http_address(it).expect("the log names it")));
    let register = |site: &Site, url: &str, subject: &str, schema: &str| {
        site.tool(&format!(
            "schema register {subject} - --type avro --registry {url}"
        ))
        .stdin(schema)
    };
    old.run("topic create moved stays");
    register(&old, &old_url, "moved-value", r#""int""#).succeed();
    new.link_to(&old, &format!("--source-registry {old_url}"));
    new.run("link promote dr --topic moved --idle 100ms");
    register(&new, &new_url, "moved-value", r#""long""#)
        .succeed()
        .expect_text("0001");
    register(&new, &new_url, "stays-value", r#""long""#)
        .fail()
        .expect_error_text("read-only while link dr");
    register(&old, &old_url, "stays-value", r#""string""#)
        .succeed()
        .expect_text("schema 2");
    new.run("link verify dr");
    new.run(&format!("schema get --id 2 --registry {new_url}"))
        .expect_text("string");
}

fn job_in_advance() {
    let ((_source, old), (_broker, new)) = (start(settings()), start(settings()));
    old.run("topic create in out");
    old.run("function create double --topic in --to out --jq .value*=2");
    old.run("produce in --value 1");
    eventually("the function has run", || old.values("out") == ["2"]);
    old.run("job pause double");
    old.wait_for("job list", "paused");
    old.run("produce in --value 2");
    new.run(&format!("link create dr --source {} --topic *", old.0));
    // An offset beyond the end of the mirror would be lowered.
    ["in", "out"]
        .into_iter()
        .for_each(|it| new.expect_records_of(&old, it));
    new.run("group reset-offsets ottla.job.double --topic in --to 1 --execute");
    new.run("function create double --topic in --to out --jq .value*=2")
        .expect_error_text("continues at its stored position");
    new.wait_for("job describe double", "stands by");
    new.run("link promote dr --idle 100ms")
        .expect_error_text("these jobs now run here: double");
    eventually("it continues", || new.values("out") == ["2", "4"]);
}

fn underscores() {
    let ((_source, old), (_broker, new)) = (start(settings()), start(settings()));
    old.run("produce __mine --value 1");
    old.run("produce __other --value 2");
    old.run("consume __mine -f earliest -g app -n 1");
    new.run(&format!(
        "link create dr --source {} --topic *,__mine",
        old.0
    ))
    .expect_error_text("with their two underscores: __other\n");
    new.expect_records_of(&old, "__mine");
    new.expect_error("topic describe __other", "__other");
}
