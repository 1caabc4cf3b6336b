//! A backup of running jobs, and its restore.

use std::sync::atomic::{AtomicBool, Ordering};

use ottla_client::ProducerRecord;
use ottla_platform::clock;
use ottla_tests::Suite;

use crate::product::common::job_broker::JobBroker;
use crate::product::common::records::RecordAccess;
use crate::product::common::run::expect_numbers;

const BATCH: u32 = 50;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "job_is_backed_up_while_it_runs_and_repeats_nothing_after_a_restore",
        backup_and_restore,
    );
}

/// Records go from `later` through `soon` to `now`. Markers and deleted records give all three other offsets.
fn backup_and_restore() {
    let (old, new, directory) = (
        JobBroker::start(),
        JobBroker::start(),
        tempfile::tempdir().unwrap(),
    );
    let file = directory.path().join("jobs.backup").display().to_string();
    old.run("topic create now -p 3");
    old.run("topic create soon -p 2 -c ottla.forward.to=now");
    old.run("topic create later");
    old.tool("produce later")
        .stdin("deleted\n".repeat(777))
        .succeed();
    old.run("topic trim later --before latest --yes");
    old.run("config alter topic later --set ottla.forward.to=soon");
    let (access, is_done) = (RecordAccess::at(&old.0.bootstrap()), AtomicBool::new(false));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for first in (0..)
                .step_by(BATCH as usize)
                .take_while(|_| !is_done.load(Ordering::Relaxed))
            {
                let (now_ms, texts) = (
                    clock::system().now_ms(),
                    Vec::from_iter((first..first + BATCH).map(|it| it.to_string())),
                );
                let records = (0..).zip(&texts).map(|(index, text)| ProducerRecord {
                    topic: "later",
                    key: Some(text.as_bytes()),
                    value: Some(text.as_bytes()),
                    timestamp: Some(now_ms + (index * 37 % 50 - 10) * 100),
                    ..ProducerRecord::default()
                });
                access.write(&[], records);
            }
        });
        old.run("consume now -f earliest -n 1000");
        let finished = old.tool(&format!("backup {file} --data")).run();
        is_done.store(true, Ordering::Relaxed);
        assert_eq!(finished.code, Some(0), "{finished}");
    });

    new.expect_error(
        &format!("restore {file} --topic soon"),
        "forwards its records to now",
    );
    new.run(&format!("restore {file}"))
        .expect_error_text("these jobs are restored paused");
    let (all, delivered) = (new.values("later").len(), new.values("now").len());
    assert!((1000..all).contains(&delivered), "{delivered} of {all}");
    for topic in ["later", "soon"] {
        new.wait_for(topic, "state", "paused");
        new.run(&format!("job resume forward.{topic}"));
        new.wait_for(topic, "pending_records", 0);
    }
    expect_numbers(&new.0.bootstrap(), "now", 0..all as u32);
    eprintln!(
        "the backup had {all} records, of which {delivered} were delivered; each has arrived once"
    );

    new.run(&format!("restore {file} --topic later --as copy"))
        .expect_error_text("without its job");
    new.expect_error("job describe forward.copy", "does not exist");
}
