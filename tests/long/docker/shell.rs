//! The image with a shell, used as Testcontainers and Compose files use Kafka's images.

use std::time::Duration;

use ottla_tests::{folders, wait};

use crate::docker::clients::Clients;
use crate::docker::compose::Compose;
use crate::docker::container::{Container, TemporaryContainer};
use crate::docker::image::TestImage;

const READY_WITHIN: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// What the modules of Testcontainers run, and the message for which each waits.
const START_SCRIPTS: [(&str, &str); 3] = [
    (
        "/etc/kafka/docker/run",
        "Transitioning from RECOVERY to RUNNING",
    ),
    (
        "sed -i /ZOOKEEPER/d /etc/confluent/docker/configure \
         && echo kafka-storage format --ignore-formatted -t $(kafka-storage random-uuid) >> /etc/confluent/docker/configure \
         && hostname -i && . /etc/confluent/docker/bash-config && /etc/confluent/docker/configure \
         && /etc/confluent/docker/launch",
        "Kafka Server started",
    ),
    (
        "touch /opt/bitnami/kafka/config/jaas.conf && exec /entrypoint.sh /run.sh",
        "[KafkaServer id=1] started",
    ),
];

pub(crate) fn test_start_scripts(image: &TestImage<'_>, clients: &Clients) {
    for (script, message) in START_SCRIPTS {
        let run = [
            "run",
            "--detach",
            "--publish",
            "9092:9092",
            image.name(),
            "sh",
            "-c",
            script,
        ];
        let id = image.engine.docker(&run).succeed().stdout;
        let TemporaryContainer(broker) =
            &TemporaryContainer(Container::new(image.engine, id.trim()));
        broker.wait_for_log(message);
        clients.produce("localhost:9092", "greetings", &["one"]);
        clients.expect_lines("localhost:9092", "greetings", &["one"]);
    }
    println!("shell: the start scripts of Kafka's images start the broker");
}

pub(crate) fn test_kafka_style_file(image: &TestImage<'_>, compose: &Compose<'_>) {
    let project = compose.up(
        image,
        folders::workspace().join("tests/long/docker/kafka-style.yaml"),
    );
    let (set_up, broker) = (project.container("set-up"), project.container("kafka-2"));
    let has_ended = || (set_up.inspect("{{.State.Status}}") == "exited").then_some(());
    wait::poll_at(POLL_INTERVAL, READY_WITHIN, has_ended);
    assert_eq!(
        set_up.inspect("{{.State.Status}} {{.State.ExitCode}}"),
        "exited 0",
        "{}",
        set_up.log()
    );
    let consume = "/opt/kafka/bin/kafka-console-consumer.sh --bootstrap-server kafka-3:9092 --topic orders \
                   --from-beginning --max-messages 1 --property print.key=true";
    broker
        .exec(&["bash", "-c", consume])
        .succeed()
        .expect_lines(&["ann\tone"]);
    broker.wait_until_healthy();
    println!("shell: a Compose file for Kafka runs with its health checks and its set-up script");
}
