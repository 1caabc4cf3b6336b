//! Two tenants under the manual's rules run Kafka Streams, Kafka Connect, a function and a redrive. All of these create topics of
//! their own. Meanwhile, the operator prunes, backs up and restores.

use std::fs;
use std::path::Path;

use ottla_tests::compat::Toolchain;
use ottla_tests::metrics_page::http_address;
use ottla_tests::ports;
use ottla_tests::process::ChildProcess;
use ottla_tests::wait::poll;
use serde_json::json;

use crate::compat::frameworks::connect::ConnectWorker;
use crate::compat::frameworks::streams::TOPICS;
use crate::product::common::run::SETTLED_WITHIN;
use crate::product::tenants::site::{OPERATOR, TenantSite, settings};

struct Team<'a> {
    site: &'a TenantSite,
    name: &'static str,
    admin: &'static str,
    /// The user of its applications.
    member: String,
    /// The group protocol of its Streams application. With `streams`, the broker creates the internal topics.
    protocol: &'static str,
    folder: &'a Path,
}

pub(super) fn run() {
    let (site, folder) = (
        TenantSite::start(settings().with_quick_groups()),
        tempfile::tempdir().unwrap(),
    );
    let teams =
        [("acme", "ann", "classic"), ("beta", "bob", "streams")].map(|(name, admin, protocol)| {
            Team {
                site: &site,
                name,
                admin,
                member: format!("{name}.app"),
                protocol,
                folder: folder.path(),
            }
        });
    let file = folder.path().join("cluster.toml");
    fs::write(&file, teams.each_ref().map(Team::definition).concat()).unwrap();
    let apply = format!(
        "apply {} --yes --prune topics,groups,quotas,tenants",
        file.display()
    );
    site.run(OPERATOR, &apply);
    let running = teams.each_ref().map(Team::start);
    teams.iter().for_each(|it| it.work(1));

    eprint!(
        "{}",
        site.run(OPERATOR, &apply)
            .expect_error_text("not pruning")
            .stderr
    );
    let backup = folder.path().join("all.backup");
    let backup = |site: &TenantSite| {
        format!(
            "{} --registry http://{}",
            backup.display(),
            http_address(&site.0).unwrap()
        )
    };
    eprint!(
        "{}",
        site.run(OPERATOR, &format!("backup {} --data", backup(&site)))
            .stderr
    );
    site.run(
        OPERATOR,
        &format!(
            "restore {} --topic beta.files.copied --as beta.files.old",
            backup(&site)
        ),
    );
    teams.iter().for_each(|it| it.work(2));
    for team in &teams {
        let described = site
            .run(team.admin, &format!("tenant describe {}", team.name))
            .stdout;
        assert!(!described.contains("warning"), "{described}");
    }
    drop(running);

    let other = TenantSite::start(settings());
    eprint!(
        "{}",
        other
            .run(OPERATOR, &format!("restore {}", backup(&other)))
            .stderr
    );
    for team in &teams {
        let counts = format!(
            "consume {}.words.counts -f earliest -e --isolation read_committed",
            team.name
        );
        other.run(OPERATOR, &counts).expect_lines(&["1"]);
    }
}

impl Team<'_> {
    fn definition(&self) -> String {
        let Team { name, admin, .. } = self;
        format!(
            "[[tenant]]\nname = '{name}'\nadmin = ['User:{admin}']\nprefix = ['connect-{name}.', 'connect-cluster-{name}.']\n\
             storage = '1T'\nproduce-rate = '20M'\nrequire = ['retention.ms<=30d', 'partitions<=48']\n\
             topic-pattern = '[a-z]+\\.[a-z-]+'\ntopic-example = 'orders.created'\n"
        )
    }

    fn start(&self) -> [ChildProcess; 2] {
        let Team {
            site,
            name,
            admin,
            member,
            ..
        } = self;
        site.create_user(OPERATOR, admin);
        site.create_user(admin, member);
        let topics = TOPICS.map(|it| format!("{name}.words.{it}")).join(" ");
        for line in [
            format!(
                "acl create --allow {member} -o all --topic {name}.* --group {name}.* --transactional-id {name}.*"
            ),
            format!(
                "acl create --allow {member} -o all --group connect-{name}.* --transactional-id connect-cluster-{name}.*"
            ),
            format!(
                "topic create {topics} {name}.files.copied {name}.orders.new {name}.orders.big"
            ),
            format!(
                "function create {name}.big --topic {name}.orders.new --to {name}.orders.big --dead-letters dlq.{name}.big --jq .value.total+=1"
            ),
        ] {
            site.run(admin, &line);
        }
        [self.start_streams(), self.start_connect()]
    }

    fn start_streams(&self) -> ChildProcess {
        let Team { site, name, .. } = self;
        let (toolchain, state) = (
            Toolchain::find_with_suites().unwrap_or_else(|reason| panic!("{reason}")),
            self.folder.join(name),
        );
        let options = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
        let mut command = toolchain.java(toolchain.suites_classpath(), &options, "StreamsJob");
        command
            .args([site.bootstrap(), format!("{name}.words")])
            .arg(&state)
            .arg(self.protocol);
        command
            .args([
                &format!("job.topic.prefix={name}.words."),
                "replication.factor=1",
                "num.stream.threads=1",
            ])
            .args(TenantSite::java_settings(&self.member));
        ChildProcess::spawn(&mut command, &state.with_extension("log")).unwrap()
    }

    fn start_connect(&self) -> ChildProcess {
        let (name, address) = (self.name, format!("127.0.0.1:{}", ports::free_port()));
        let [original, copied, settings] =
            ["in", "out", "worker"].map(|it| self.folder.join(format!("{name}-{it}.txt")));
        let converter = "org.apache.kafka.connect.storage.StringConverter";
        let mut lines = vec![format!(
            "bootstrap.servers={}\ngroup.id={name}.connect\nlisteners=http://{address}\nkey.converter={converter}\nvalue.converter={converter}\n\
             exactly.once.source.support=enabled\nplugin.discovery=only_scan\noffset.flush.interval.ms=500\noffset.storage.partitions=3",
            self.site.bootstrap()
        )];
        lines.extend(["config", "offset", "status"].map(|it| {
            format!("{it}.storage.topic={name}.connect.{it}\n{it}.storage.replication.factor=1")
        }));
        for client in ["", "producer.", "consumer.", "admin."] {
            lines.extend(TenantSite::java_settings(&self.member).map(|it| format!("{client}{it}")));
        }
        fs::write(&settings, lines.join("\n")).unwrap();
        let (worker, topic) = (
            ConnectWorker { address, settings },
            format!("{name}.files.copied"),
        );
        let running = worker.start();
        let source = json!({"connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "topic": topic, "file": original});
        let sink = json!({"connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector", "topics": topic, "file": copied});
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            worker
                .put(&format!("{name}.source"), &source, &running)
                .await;
            worker.put(&format!("{name}.sink"), &sink, &running).await;
        });
        running
    }

    /// Gives each program one more record.
    fn work(&self, round: usize) {
        let Team {
            site,
            name,
            admin,
            member,
            ..
        } = self;
        let numbers = String::from_iter((1..=round).map(|it| format!("{it}\n")));
        fs::write(self.folder.join(format!("{name}-in.txt")), &numbers).unwrap();
        site.produce(member, &format!("{name}.words.lines"), "tenant\n");
        site.produce(
            member,
            &format!("{name}.orders.new"),
            &format!("{{\"total\":{round}}}\n{{\"total\":\"bad\"}}\n"),
        );
        let read =
            |topic| format!("consume {name}.{topic} -f earliest -e --isolation read_committed");
        site.wait_for(member, &read("words.counts"), &numbers);
        site.wait_for(
            member,
            &read("orders.big"),
            &format!("{{\"total\":{}}}", round + 1),
        );
        let copied = self.folder.join(format!("{name}-out.txt"));
        let is_copied = || {
            fs::read_to_string(&copied)
                .is_ok_and(|it| it == numbers)
                .then_some(())
        };
        assert!(
            poll(SETTLED_WITHIN, is_copied).is_some(),
            "Connect has not copied the file of {name}"
        );
        let redriven = site.run(
            admin,
            &format!("group dead-letters redrive ottla.job.{name}.big --execute"),
        );
        eprint!(
            "round {round} of {name}: Streams, Connect and the function have written their results; {}",
            redriven.stderr
        );
    }
}
