//! How exactly a tenant keeps to its rate, and what a tenant that sends as fast as it can does to a quiet one.

use std::thread::sleep;
use std::time::{Duration, Instant};

use ottla_tests::broker::ottla_program;
use ottla_tests::metrics_page::metric;
use ottla_tests::{BrokerSettings, ClusterProcesses, Tool};
use serde_json::Value;
use tempfile::TempDir;

const MIB: f64 = (1 << 20) as f64;
const WARM_UP: Duration = Duration::from_secs(10);
const MEASURED: Duration = Duration::from_secs(20);

/// Three brokers. The anonymous user is a super user, and the tenants `noisy` and `quiet` each have the user `NAME.app`.
struct TenantCluster {
    cluster: ClusterProcesses,
    directory: TempDir,
}

pub(crate) fn rate() {
    let mut tenants = TenantCluster::start();
    for (name, limit, assignment, expected) in [
        ("one broker", "5M", "1:2:3,1:2:3,1:2:3", 5.0),
        ("three brokers", "5M", "1:2:3,2:3:1,3:1:2", 5.0),
        ("three brokers, a range", "2M..8M", "1:2:3,2:3:1,3:1:2", 8.0),
    ] {
        let topic = format!("noisy.{}", name.replace([' ', ','], "-"));
        tenants.run(&format!("tenant alter noisy --produce-rate {limit}"));
        tenants.run(&format!(
            "topic create {topic} --replica-assignment {assignment}"
        ));
        let settings = tenants.directory.path().join("noisy.properties");
        let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
        let text = format!(
            "bootstrap.servers={}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n\
             sasl.jaas.config={module} required username=\"noisy.app\" password=\"secret\";",
            tenants.sasl_address()
        );
        std::fs::write(&settings, text).expect("it can be written");
        let options = format!(
            "--topic {topic} --num-records 100000000 --record-size 1024 --throughput -1 --command-config {}",
            settings.display()
        );
        let producer =
            Tool::kafka("org.apache.kafka.tools.ProducerPerformance").args(options.split(' '));
        let _running = producer
            .spawn(&tenants.directory.path().join("producer.log"))
            .expect("it starts");
        sleep(WARM_UP);
        let (before, began) = (tenants.stored_bytes(&topic), Instant::now());
        sleep(MEASURED);
        let rate = (tenants.stored_bytes(&topic) - before) / began.elapsed().as_secs_f64() / MIB;
        println!(
            "{name}: {rate:.2} MiB/s with a limit of {limit}, {:+.1} %",
            (rate / expected - 1.0) * 100.0
        );
    }
}

pub(crate) fn neighbor(limit: &str) {
    let mut tenants = TenantCluster::start();
    tenants.run(&format!("tenant alter noisy --produce-rate {limit}"));
    tenants.run("topic create noisy.load quiet.load -p 3 -r 3");
    let (quiet, noisy) = (
        "perf produce --topic quiet.load --rate 500 --linger-ms 0 --json --records",
        "perf produce --topic noisy.load --records 100000000",
    );
    tenants
        .as_member("quiet", &format!("{quiet} 10000"))
        .succeed();
    let (mut alone, mut beside) = (Vec::new(), Vec::new());
    for _ in 0..3 {
        let p99 = |tenants: &mut TenantCluster| {
            let summary: Value = serde_json::from_str(
                &tenants
                    .as_member("quiet", &format!("{quiet} 7500"))
                    .succeed()
                    .stdout,
            )
            .expect("it is JSON");
            summary["latency_ms"]["p99"]
                .as_f64()
                .expect("it has percentiles")
        };
        alone.push(p99(&mut tenants));
        let log = tenants.directory.path().join("noisy.log");
        let _running = tenants
            .as_member("noisy", noisy)
            .spawn(&log)
            .expect("it starts");
        sleep(Duration::from_secs(2));
        beside.push(p99(&mut tenants));
    }
    alone.sort_by(f64::total_cmp);
    beside.sort_by(f64::total_cmp);
    println!(
        "p99 of the quiet tenant: {alone:.2?} ms alone, {beside:.2?} ms beside a tenant with a limit of {limit}; the medians differ by {:.2}x",
        beside[1] / alone[1]
    );
}

impl TenantCluster {
    fn start() -> TenantCluster {
        let settings = BrokerSettings::default()
            .with_listener("SASL_PLAINTEXT")
            .with("sasl.enabled.mechanisms", "SCRAM-SHA-512")
            .with("super.users", "User:ANONYMOUS")
            .with("ottla.http.authentication", "none")
            .with("ottla.capacity.produce.bytes.per.second", "50000000")
            .with(
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            );
        let cluster = ClusterProcesses::start(3, settings).expect("the brokers start");
        let tenants = TenantCluster {
            cluster,
            directory: tempfile::tempdir().expect("there is room for a folder"),
        };
        for name in ["noisy", "quiet"] {
            tenants.run(&format!("tenant create {name} --admin {name}.app"));
            tenants.run(&format!("user create {name}.app --password-file -"));
        }
        tenants
    }

    fn run(&self, line: &str) {
        ottla(&format!("{line} -b {}", self.cluster.bootstrap()))
            .stdin("secret")
            .succeed();
    }

    fn sasl_address(&mut self) -> String {
        self.cluster.brokers()[0].bootstrap_with("SASL_PLAINTEXT")
    }

    fn as_member(&mut self, tenant: &str, line: &str) -> Tool {
        let login = format!(
            "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username={tenant}.app -X sasl.password=secret"
        );
        ottla(&format!("{line} {login} -b {}", self.sasl_address()))
    }

    /// What the leaders have appended to a topic. It does not come from the meter that enforces the rate.
    fn stored_bytes(&mut self, topic: &str) -> f64 {
        let series = format!("ottla_topic_produced_bytes_total{{topic=\"{topic}\"}}");
        self.cluster
            .brokers()
            .iter()
            .map(|it| metric(it, &series).expect("each broker has a replica"))
            .sum()
    }
}

fn ottla(line: &str) -> Tool {
    Tool::program(ottla_program().expect("the program can be built")).args(line.split(' '))
}
