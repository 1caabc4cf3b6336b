//! The program under the names of Kafka's tools. Its output is compared with that of the real tools.

use std::os::unix::fs::symlink;

use ottla_tests::broker::ottla_program;
use ottla_tests::metrics_page::http_address;
use ottla_tests::{BrokerProcess, Requirement, Suite, Tool, wait};
use tempfile::TempDir;

use crate::product::common::link_site::{start, with_authorizer};
use crate::product::common::run::{SETTLED_WITHIN, expect_usage_error};

const TOOLS: [(&str, &str); 9] = [
    ("topics", "TopicCommand"),
    ("configs", "ConfigCommand"),
    ("console-producer", "ConsoleProducer"),
    ("console-consumer", "consumer.ConsoleConsumer"),
    ("broker-api-versions", "BrokerApiVersionsCommand"),
    ("cluster", "ClusterTool"),
    ("acls", "AclCommand"),
    ("consumer-groups", "consumer.group.ConsumerGroupCommand"),
    ("metadata-quorum", "MetadataQuorumCommand"),
];

pub(crate) fn add(suite: &mut Suite) {
    suite
        .standalone_needing(
            &[Requirement::KafkaTools],
            "tools_print_what_kafkas_tools_print",
            same_output,
        )
        .standalone_needing(
            &[Requirement::KafkaTools],
            "tools_for_acls_groups_and_the_quorum_print_the_same_words",
            same_words,
        )
        .standalone("cub_waits_for_the_schema_registry", registry)
        .standalone(
            "the_console_consumer_continues_where_its_group_stopped",
            group,
        )
        .standalone(
            "tools_wait_for_the_broker_and_reject_what_they_cannot_do",
            errors,
        );
}

struct ToolLinks {
    directory: TempDir,
    broker: BrokerProcess,
}

impl ToolLinks {
    fn new() -> ToolLinks {
        let (directory, program) = (tempfile::tempdir().unwrap(), ottla_program().unwrap());
        for (name, _) in TOOLS {
            symlink(&program, directory.path().join(format!("kafka-{name}.sh"))).unwrap();
        }
        ToolLinks {
            directory,
            broker: start(with_authorizer()).0,
        }
    }

    /// A line starts with the tool's name, without `kafka-`.
    fn ours(&self, line: &str) -> Tool {
        self.with_arguments(line, |name| {
            Tool::program(self.directory.path().join(format!("kafka-{name}.sh")))
        })
    }

    fn kafkas(&self, line: &str) -> Tool {
        self.with_arguments(line, |name| {
            let (_, class) = TOOLS.iter().find(|it| it.0 == name).unwrap();
            Tool::kafka(&format!("org.apache.kafka.tools.{class}"))
        })
    }

    fn with_arguments(&self, line: &str, tool: impl Fn(&str) -> Tool) -> Tool {
        let mut words = line.split_whitespace();
        let (name, servers) = (
            words.next().unwrap(),
            ["--bootstrap-server", &self.broker.bootstrap()].map(str::to_owned),
        );
        match name {
            "metadata-quorum" => tool(name).args(servers).args(words),
            _ => tool(name).args(words).args(servers),
        }
    }
}

fn same_output() {
    let tools = ToolLinks::new();
    let create = "topics --create --topic t --partitions 1 --replication-factor 1 --config cleanup.policy=compact,delete";
    tools
        .ours(create)
        .succeed()
        .expect_lines(&["Created topic t."]);
    tools
        .ours("topics --alter --topic t --partitions 2")
        .succeed();
    let produce = "console-producer --topic t --property parse.key=true --property key.separator=: --property null.marker=-";
    tools.ours(produce).stdin("a:1\r\na:-\n").succeed();
    for line in [
        "topics --create --topic t --if-not-exists",
        "topics --describe --topic t",
        "topics --list --exclude-internal",
        "topics --delete --topic missing --if-exists",
        "configs --alter --entity-type topics --entity-name t --add-config retention.ms=99999999,cleanup.policy=[compact,delete]",
        "configs --describe --topic t",
        "configs --alter --entity-type users --entity-name ann --add-config SCRAM-SHA-512=[iterations=8192,password=p]",
        "configs --alter --user ann --add-config producer_byte_rate=10485760",
        "configs --describe --entity-type users",
        "configs --alter --entity-type brokers --entity-default --add-config log.retention.ms=99999999",
        "configs --describe --entity-type brokers --entity-default",
        "console-consumer --include t|u --from-beginning --max-messages 2 --formatter-property print.key=true \
         --formatter-property print.timestamp=true --formatter-property print.offset=true \
         --formatter-property print.partition=true --formatter-property print.headers=true",
        "broker-api-versions",
        "cluster cluster-id",
    ] {
        let (ours, kafkas) = (tools.ours(line).succeed(), tools.kafkas(line).succeed());
        assert_eq!(ours.stdout, kafkas.stdout, "{line}");
    }
}

/// Kafka's tools print ACLs in no particular order, and pad their columns differently.
fn words_of(tool: Tool) -> Vec<String> {
    let output = tool.succeed().stdout;
    let lines = output
        .lines()
        .map(|it| Vec::from_iter(it.split_whitespace()).join(" "));
    let mut lines = Vec::from_iter(lines.filter(|it| !it.is_empty()));
    lines.sort();
    lines
}

fn same_words() {
    let (one, other) = (ToolLinks::new(), ToolLinks::new());
    for tools in [&one, &other] {
        tools
            .ours("console-producer --topic t")
            .stdin("1\n2\n3\n")
            .succeed();
    }
    for line in [
        "acls --add --allow-principal User:ann --producer --idempotent --consumer --topic t --group g --transactional-id x",
        "acls --add --allow-principal User:ann --deny-principal User:bob --deny-host 10.0.0.1 --operation Read --topic t",
        "acls --add --allow-principal User:bob --topic t --resource-pattern-type PREFIXED --cluster",
        "acls --remove --force --allow-principal User:ann --operation Write --topic t",
        "acls --remove --force --group g",
        "acls --list",
        "acls --list --topic t2 --resource-pattern-type match --principal User:bob",
        "consumer-groups --reset-offsets --group g --topic t --to-offset 2 --execute",
        "consumer-groups --reset-offsets --all-groups --all-topics --shift-by -1 --dry-run",
        "consumer-groups --describe --group g",
        "consumer-groups --list",
        "consumer-groups --delete --group g",
    ] {
        assert_eq!(
            words_of(one.ours(line)),
            words_of(other.kafkas(line)),
            "{line}"
        );
    }
    for line in [
        "metadata-quorum describe --status",
        "metadata-quorum describe --replication",
    ] {
        let [ours, kafkas] = [one.ours(line), one.kafkas(line)].map(|tool| {
            let starts = words_of(tool).into_iter();
            Vec::from_iter(starts.map(|it| Vec::from_iter(it.split(' ').take(2)).join(" ")))
        });
        assert_eq!(ours, kafkas, "{line}");
    }
}

fn registry() {
    let mut tools = ToolLinks::new();
    let (cub, address) = (
        tools.directory.path().join("cub"),
        http_address(&tools.broker).unwrap(),
    );
    symlink(ottla_program().unwrap(), &cub).unwrap();
    let wait = |seconds| {
        Tool::program(&cub)
            .arg("sr-ready")
            .args(address.split(':'))
            .arg(seconds)
    };
    wait("60").succeed();
    tools.broker.kill();
    wait("1")
        .fail()
        .expect_error_text("was not ready after 1 s");
}

fn group() {
    let tools = ToolLinks::new();
    tools
        .ours("console-producer --topic t --sync --request-required-acks -1")
        .stdin("1\n2\n3\n4\n")
        .succeed();
    let consume = |more: &str| {
        tools
            .ours(&format!("console-consumer --topic t {more}"))
            .succeed()
    };
    consume("--group g --from-beginning --max-messages 1")
        .expect_lines(&["1"])
        .expect_error_text("a total of 1 messages");
    consume("--consumer-property group.id=g --max-messages 2").expect_lines(&["2", "3"]);
    consume("--partition 0 --offset 1 --max-messages 1").expect_lines(&["2"]);
    consume("--timeout-ms 300").expect_lines(&[]);

    let log = tools.directory.path().join("consumer.log");
    let mut running = tools
        .ours("console-consumer --topic t --group g")
        .spawn(&log)
        .unwrap();
    wait::until("the last record is printed", SETTLED_WITHIN, || {
        (running.log() == "4\n").then_some(())
    });
    running.terminate();
    assert_eq!(running.wait(SETTLED_WITHIN).unwrap().code(), Some(0));
    tools
        .ours("console-producer --topic t")
        .stdin("5\n")
        .succeed();
    consume("--group g --max-messages 1").expect_lines(&["5"]);
}

fn errors() {
    let mut tools = ToolLinks::new();
    tools
        .ours("topics --describe --topic missing")
        .fail()
        .expect_error_text("does not exist");
    tools
        .ours("topics --list --command-property no.such=1")
        .succeed()
        .expect_error_text("ignored: no.such");
    for (line, reason) in [
        ("topics --list --zookeeper z:2181", "does not use ZooKeeper"),
        ("topics --list --partitions 3", "cannot be used with"),
        (
            "configs --alter --entity-type topics --add-config a=1",
            "--entity-name",
        ),
        (
            "configs --alter --user a --add-config SCRAM-SHA-256=[secret]",
            "[password=PASSWORD]",
        ),
        (
            "console-producer --topic t --property parse.headers=true",
            "parse.headers is not supported",
        ),
        (
            "console-consumer --topic t --formatter Other",
            "DefaultMessageFormatter",
        ),
    ] {
        expect_usage_error(tools.ours(line), reason);
    }

    tools.broker.kill();
    tools.ours("broker-api-versions").fail();
    let log = tools.directory.path().join("waiting.log");
    let mut waiting = tools
        .ours("topics --create --topic late")
        .spawn(&log)
        .unwrap();
    wait::until("the tool waits", SETTLED_WITHIN, || {
        waiting.log().contains("retrying").then_some(())
    });
    tools.broker.start_again().unwrap();
    assert_eq!(
        waiting.wait(SETTLED_WITHIN).unwrap().code(),
        Some(0),
        "{}",
        waiting.log()
    );
}
