//! The jobs of a cluster that was made from copied log directories.

use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::{Suite, standalone_cases};

use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::offline;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        recovery_of_a_copy_pauses_its_jobs_and_links,
    );
}

fn recovery_of_a_copy_pauses_its_jobs_and_links() {
    let endpoint = TestEndpoint::start(|_, _| status("200 OK"));
    let mut broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run(&format!(
        "push create hook --topic in --url {}",
        endpoint.url
    ));
    broker
        .function("create f --topic in --to out", ".")
        .succeed();
    broker.run("topic create timers -c ottla.forward.to=in");
    let source = JobBroker::with_settings(&[]);
    broker.run(&format!(
        "link create dr --source {} --topic other",
        source.0.bootstrap()
    ));
    broker.0.terminate().expect("it stops");
    offline(&[
        "recover",
        "copy",
        "--cluster-id",
        "drill",
        "--yes",
        "--data",
    ])
    .arg(broker.0.data_directory())
    .succeed()
    .expect_text("jobs will be paused");
    broker.0.start_again().expect("it starts");

    broker.run("link describe dr").expect_text("paused");
    broker.feed("1");
    for job in ["hook", "f", "forward.timers"] {
        broker.expect_job(job, "paused");
    }
    // The function reads the record that the subscription would have pushed.
    broker.run("group reset-offsets ottla.job.f --topic in --to earliest --execute");
    broker.run("job resume f");
    broker.expect_values("out", &["1"]);
    assert!(endpoint.requests_with("1").is_empty());
}
