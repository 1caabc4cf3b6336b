//! `ottla serve` as a process of its own: signals, its log output, and its listeners.

use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::metrics_page::metric_at;
use ottla_tests::ports::free_port;
use ottla_tests::probe::answers_metadata;
use ottla_tests::process::ChildProcess;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool, wait};
use rustix::fs::{CWD, FileType, Mode, mknodat};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::product::common::run::{expect_usage_error, offline};

/// Longer than a start or a stop takes.
const START_OR_STOP_MAX: Duration = Duration::from_secs(30);

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "a_reachable_broker_without_seeds_founds_no_cluster",
        no_seeds,
    );
    if Path::new(FULL).exists() {
        suite.case("a_broker_whose_log_disk_is_full_serves", log_disk_is_full);
    }
    suite
        .case(
            "a_broker_whose_log_pipe_is_not_read_serves",
            log_pipe_is_not_read,
        )
        .case("a_broker_that_waits_for_others_is_alive", waits_for_others)
        .case("the_number_of_worker_threads_can_be_set", worker_threads)
        .standalone("a_check_names_what_would_stop_a_broker", check)
        .case("a_client_file_can_have_placeholders", client_placeholders)
        .case("sighup_shuts_a_broker_down", hangup)
        .case("nohup_keeps_a_broker_running", nohup);
    if can_create_network_namespaces() {
        suite.case(
            "an_empty_host_includes_ipv4_whatever_the_system_prefers",
            all_addresses,
        );
    }
}

/// Behaves like a file on a full disk.
const FULL: &str = "/dev/full";

/// A broker process with a directory of its own.
struct ServeProcess {
    process: ChildProcess,
    kafka: SocketAddr,
    http: String,
    log: PathBuf,
    _directory: TempDir,
}

impl ServeProcess {
    /// `shell` is a shell script that finally runs the broker with `"$@"`.
    fn start(shell: &str, arguments: &[&str], log: Option<&Path>) -> ServeProcess {
        let directory = tempfile::tempdir().expect("there is room for a folder");
        let kafka = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let http = format!("127.0.0.1:{}", free_port());
        let log = log.map_or_else(|| directory.path().join("log"), Path::to_path_buf);
        let mut command = Command::new("sh");
        command
            .args(["-c", shell, "sh"])
            .arg(ottla_program().expect("the program can be built"))
            .args(["serve", "--listen", &kafka.to_string()])
            .args(["--http", &http, "--peer-listen", "127.0.0.1:0"])
            .args(arguments)
            .arg("--data")
            .arg(directory.path().join("data"));
        ServeProcess {
            process: ChildProcess::spawn(&mut command, &log).expect("it can be run"),
            kafka,
            http,
            log,
            _directory: directory,
        }
    }

    fn wait_until_serving(&mut self) {
        wait::until("a broker responds", START_OR_STOP_MAX, || {
            assert_eq!(self.process.ended(), None, "{}", self.log_text());
            answers_metadata(self.kafka, Duration::from_secs(5)).then_some(())
        });
    }

    fn log_text(&self) -> String {
        let is_file = self.log.metadata().is_ok_and(|it| it.is_file());
        let read = is_file.then(|| std::fs::read_to_string(&self.log));
        read.and_then(Result::ok).unwrap_or_default()
    }
}

const DIRECTLY: &str = r#"exec "$@""#;
/// Also if the tests were started by nohup.
const HANGUP_ENDS: &str = r#"exec env --default-signal=HUP "$@""#;

fn log_disk_is_full(_: &BrokerProcess) {
    for format in ["text", "json"] {
        let arguments = ["--log-format", format];
        ServeProcess::start(DIRECTLY, &arguments, Some(Path::new(FULL))).wait_until_serving();
    }
}

fn log_pipe_is_not_read(_: &BrokerProcess) {
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let (path, mut pipe) = pipe(directory.path());
    let mut broker = ServeProcess::start(DIRECTLY, &[], Some(&path));
    broker.wait_until_serving();
    let lost_lines = |broker: &ServeProcess| {
        metric_at(&broker.http, "ottla_logging_lost_lines_total")
            .unwrap_or_else(|it| panic!("{it}"))
    };
    let fill_pipe = |broker: &ServeProcess| {
        let before = lost_lines(broker);
        wait::until("lines are lost", START_OR_STOP_MAX, || {
            (0..500).for_each(|_| cause_log_line(broker.kafka));
            (lost_lines(broker) > before).then_some(())
        });
    };
    fill_pipe(&broker);
    broker.wait_until_serving();
    let mut read = Vec::new();
    let mut buffer = [0; 64 * 1024];
    while !String::from_utf8_lossy(&read).contains("Log lines were lost") {
        cause_log_line(broker.kafka);
        let bytes = pipe.read(&mut buffer).expect("a pipe can be read");
        read.extend_from_slice(&buffer[..bytes]);
    }
    fill_pipe(&broker);
    broker.process.terminate();
    let ended = broker.process.wait(START_OR_STOP_MAX);
    assert!(ended.is_some_and(|it| it.success()), "{ended:?}");
}

/// A pipe whose reader is open but does not read.
fn pipe(directory: &Path) -> (PathBuf, File) {
    let path = directory.join("pipe");
    let mode = Mode::RUSR | Mode::WUSR;
    mknodat(CWD, &path, FileType::Fifo, mode, 0).expect("a pipe can be made");
    let both = OpenOptions::new().read(true).write(true).open(&path);
    (path, both.expect("a pipe can be opened"))
}

/// Sends invalid bytes, for which the broker closes the connection and logs a line.
fn cause_log_line(broker: SocketAddr) {
    let mut socket =
        TcpStream::connect_timeout(&broker, START_OR_STOP_MAX).expect("a broker accepts");
    let timed = socket.set_read_timeout(Some(START_OR_STOP_MAX));
    timed.expect("there is a time");
    socket.write_all(&[0xff; 4]).expect("it is sent");
    let mut response = Vec::new();
    // The connection may be closed with a reset.
    let _ = socket.read_to_end(&mut response);
    assert!(response.is_empty(), "{response:?}");
}

/// A broker that waits for others must not be restarted by a supervisor that checks its health.
fn waits_for_others(_: &BrokerProcess) {
    let unreachable = format!("127.0.0.1:{},127.0.0.1:{}", free_port(), free_port());
    let broker = ServeProcess::start(DIRECTLY, &["--join", &unreachable], None);
    let health = |probe: &[&str]| {
        offline(&["health", "--http", &broker.http])
            .args(probe)
            .run()
    };
    wait::until("a broker is alive", START_OR_STOP_MAX, || {
        (health(&["--live"]).code == Some(0)).then_some(())
    });
    assert_eq!(health(&[]).code, Some(1), "{}", broker.log_text());
}

fn no_seeds() {
    // This is 127.0.0.1, but the broker takes it for the name of a host that other machines can reach.
    let address = format!("127.1:{}", free_port());
    let settings = BrokerSettings::quick()
        .with("ottla.peer.listener", &address)
        .with("ottla.peer.seeds", &address);
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("it is the founder");
    broker.kill();
    broker.set_config("ottla.peer.seeds", "");
    broker.start_again().expect("with data, it needs no seeds");
    broker.kill();
    std::fs::remove_dir_all(broker.data_directory()).expect("it is emptied");
    broker.spawn().expect("it can be run");
    wait::until("the broker asks for seeds", START_OR_STOP_MAX, || {
        let log = broker.log_since_start();
        log.contains("does not found a new cluster, because it has no seeds")
            .then_some(())
    });
    assert!(!broker.data_directory().join("meta.properties").exists());
}

fn worker_threads(_: &BrokerProcess) {
    let threads = |workers: usize| {
        let setting = format!("ottla.worker.threads={workers}");
        let mut broker = ServeProcess::start(DIRECTLY, &["--set", &setting], None);
        broker.wait_until_serving();
        let tasks = std::fs::read_dir(format!("/proc/{}/task", broker.process.id()));
        tasks.expect("it runs").count()
    };
    assert!(threads(1) < 100 && threads(100) > 100);
}

fn hangup(_: &BrokerProcess) {
    let mut broker = ServeProcess::start(HANGUP_ENDS, &[], None);
    broker.wait_until_serving();
    broker.process.signal(Signal::HUP);
    let ended = broker.process.wait(START_OR_STOP_MAX);
    assert!(
        ended.is_some_and(|it| it.success()),
        "{ended:?}: {}",
        broker.log_text()
    );
}

fn nohup(_: &BrokerProcess) {
    let mut broker = ServeProcess::start(r#"trap "" HUP; exec "$@""#, &[], None);
    broker.wait_until_serving();
    broker.process.signal(Signal::HUP);
    broker.process.terminate();
    let ended = broker.process.wait(START_OR_STOP_MAX);
    assert!(ended.is_some_and(|it| it.success()), "{ended:?}");
    let log_text = broker.log_text();
    assert!(
        log_text.contains("SIGTERM") && !log_text.contains("SIGHUP"),
        "{log_text}"
    );
}

/// Whether this process may create network namespaces and has the programs for it.
fn can_create_network_namespaces() -> bool {
    let mut unshare = Command::new("unshare");
    let output = unshare
        .args(["--net", "ip", "link", "set", "lo", "up"])
        .output();
    output.is_ok_and(|it| it.status.success())
}

/// In a network namespace where IPv6 sockets do not accept IPv4 connections by default.
fn all_addresses(_: &BrokerProcess) {
    const SHELL: &str = "exec unshare --net sh -c \
        'ip link set lo up; echo 1 > /proc/sys/net/ipv6/bindv6only; exec \"$@\"' sh \"$@\"";
    let port = free_port();
    let listen = format!("ALL://:{port}");
    let advertise = format!("ALL://127.0.0.1:{port}");
    let arguments = ["--listen", &listen, "--advertise", &advertise];
    let broker = ServeProcess::start(SHELL, &arguments, None);
    for host in ["127.0.0.1", "[::1]"] {
        let responds = || {
            let inside = Tool::program("nsenter")
                .args(["--target", &broker.process.id().to_string(), "--net"])
                .arg(ottla_program().expect("the program can be built"))
                .args(["health", "-b", &format!("{host}:{port}")]);
            (inside.run().code == Some(0)).then_some(())
        };
        wait::until(host, START_OR_STOP_MAX, responds);
    }
}

fn check() {
    let directory = tempfile::tempdir().expect("there is room");
    let data = directory.path().join("data");
    let check = |settings: &[&str]| {
        let tool = offline(&["serve", "--check", "--data"]).arg(&data);
        tool.args(settings.iter().map(|it| format!("--set={it}")))
    };
    check(&[])
        .succeed()
        .expect_error_text("the settings are valid");
    let tls = [
        "listeners=SSL://127.0.0.1:9092",
        "ssl.keystore.location=/no/keys.pem",
    ];
    for (settings, reason) in [
        (&["log.retention.hour=1"][..], "log.retention.hours"),
        (
            &["ottla.initial.definitions=/no/topics.toml"],
            "/no/topics.toml",
        ),
        (&tls, "/no/keys.pem"),
    ] {
        let output = check(settings).run();
        assert_ne!(output.expect_error_text(reason).code, Some(0));
    }
    for (variable, reason) in [
        (
            "KAFKA_AUTHORIZER_CLASS_NAM",
            "did you mean KAFKA_AUTHORIZER_CLASS_NAME?",
        ),
        (
            "KAFKA_CFG_SSL_CLIENT_AUHT",
            "did you mean KAFKA_CFG_SSL_CLIENT_AUTH?",
        ),
        (
            "OTTLA_SSL_CLIENT_AUHT",
            "did you mean OTTLA_SSL_CLIENT_AUTH?",
        ),
        (
            "OTTLA_LISTENER_NAME_PLAINTEXT_SSL_CLIENT_AUHT",
            "did you mean ssl.client.auth?",
        ),
        ("OTTLA_PEER_SEED", "did you mean OTTLA_PEER_SEEDS?"),
        ("OTTLA_ENABLE_ACLS", "correct the variable or remove it"),
    ] {
        let output = check(&[]).env(variable, "x").run();
        assert_ne!(output.code, Some(0), "{variable}: {output}");
        output.expect_error_text(reason);
    }
    // Applications may share their environment with a broker.
    check(&[])
        .env("KAFKA_CLIENT_ID", "x")
        .env("KAFKA_SASL_MECHANISM", "x")
        .env("KAFKA_SECURITY_PROTOCOL", "x")
        .env("OTTLA_KEYSTORE_PASSWORD", "x")
        .env("OTTLA_URL", "x")
        .succeed();
    assert!(!data.exists());
}

fn client_placeholders(broker: &BrokerProcess) {
    let file = tempfile::NamedTempFile::new().expect("there is room");
    let text = "config.providers=env\n\
                config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
                bootstrap.servers=${env:SERVERS}\n";
    std::fs::write(&file, text).expect("there is room");
    let list = || offline(&["topic", "list", "--command-config"]).arg(file.path());
    let listed = list().env("SERVERS", broker.bootstrap()).succeed();
    assert!(!listed.stderr.contains("ignored"), "{listed}");
    expect_usage_error(
        list(),
        "bootstrap.servers: there is no environment variable SERVERS",
    );
}
