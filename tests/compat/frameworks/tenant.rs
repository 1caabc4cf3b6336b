//! Kafka Streams and Kafka Connect as the member of a tenant that has naming rules. Both create topics of their own.

use std::fs;

use ottla_tests::compat::Toolchain;
use ottla_tests::ports;
use ottla_tests::process::ChildProcess;
use serde_json::json;

use crate::compat::frameworks::connect::ConnectWorker;
use crate::compat::frameworks::streams::TOPICS;
use crate::product::tenants::site::{TenantSite, settings};

const MEMBER: &str = "acme.app";

fn start_tenant() -> TenantSite {
    let options = r"--prefix connect-acme. --prefix connect-cluster-acme. --topic-pattern [a-z]+\.[a-z]+ --topic-example orders.created --require partitions<=8";
    let site = TenantSite::with_acme(settings().with_quick_groups(), options);
    site.create_user("ann", MEMBER);
    site.run("ann", "acl create --allow acme.app -o all --topic acme.* --group acme.* --transactional-id acme.*");
    site.run("ann", "acl create --allow acme.app -o all --group connect-acme.* --transactional-id connect-cluster-acme.*");
    site
}

/// One application for each group protocol. With `streams`, the broker creates the internal topics.
pub(super) fn streams() {
    let (site, directory) = (start_tenant(), tempfile::tempdir().unwrap());
    let toolchain = Toolchain::find_with_suites().unwrap_or_else(|reason| panic!("{reason}"));
    let protocols = ["classic", "streams"];
    let _instances = protocols.map(|protocol| {
        let prefix = format!("acme.{protocol}.");
        site.run(
            "ann",
            &format!(
                "topic create {}",
                TOPICS.map(|it| format!("{prefix}{it}")).join(" ")
            ),
        );
        site.produce(MEMBER, &format!("{prefix}lines"), "tenant tenant\n");
        let state = directory.path().join(protocol);
        let mut command = toolchain.java(
            toolchain.suites_classpath(),
            &["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"],
            "StreamsJob",
        );
        command
            .args([site.bootstrap(), format!("acme.{protocol}")])
            .arg(&state)
            .arg(protocol);
        command
            .args([
                &format!("job.topic.prefix={prefix}"),
                "replication.factor=1",
                "num.stream.threads=1",
            ])
            .args(TenantSite::java_settings(MEMBER));
        ChildProcess::spawn(&mut command, &state.with_extension("log")).unwrap()
    });
    for protocol in protocols {
        site.wait_for(
            MEMBER,
            &format!("consume acme.{protocol}.counts -f earliest -e --isolation read_committed"),
            "1\n2\n",
        );
        site.run("ann", "topic list")
            .expect_text(&format!("acme.{protocol}-counted-changelog"));
    }
}

pub(super) fn connect() {
    let (site, directory) = (start_tenant(), tempfile::tempdir().unwrap());
    let [original, copied, settings] =
        ["in.txt", "out.txt", "worker.properties"].map(|it| directory.path().join(it));
    fs::write(&original, "one\ntwo\n").unwrap();
    let (address, converter) = (
        format!("127.0.0.1:{}", ports::free_port()),
        "org.apache.kafka.connect.storage.StringConverter",
    );
    let mut lines = vec![format!(
        "bootstrap.servers={}\ngroup.id=acme.connect\nlisteners=http://{address}\nkey.converter={converter}\nvalue.converter={converter}\n\
         exactly.once.source.support=enabled\nplugin.discovery=only_scan\noffset.flush.interval.ms=500\noffset.storage.partitions=3",
        site.bootstrap()
    )];
    lines.extend(["config", "offset", "status"].map(|it| {
        format!("{it}.storage.topic=acme.connect.{it}\n{it}.storage.replication.factor=1")
    }));
    for client in ["", "producer.", "consumer.", "admin."] {
        lines.extend(TenantSite::java_settings(MEMBER).map(|it| format!("{client}{it}")));
    }
    fs::write(&settings, lines.join("\n")).unwrap();
    site.run("ann", "topic create acme.files.copied");
    let worker = ConnectWorker { address, settings };
    let running = worker.start();
    let source = json!({"connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "topic": "acme.files.copied", "file": original});
    let sink = json!({"connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector", "topics": "acme.files.copied", "file": copied});
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        worker.put("acme.source", &source, &running).await;
        worker.put("acme.sink", &sink, &running).await;
    });
    let is_copied = || {
        fs::read_to_string(&copied)
            .is_ok_and(|it| it.contains("one\ntwo\n"))
            .then_some(())
    };
    assert!(
        ottla_tests::wait::poll(crate::product::common::run::SETTLED_WITHIN, is_copied).is_some(),
        "{}",
        running.log()
    );
}
