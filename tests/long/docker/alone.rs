//! `docker run -p 9092:9092` without any other option: a broker at localhost:9092, whose data
//! survives the container.

use crate::docker::clients::Clients;
use crate::docker::container::TemporaryContainer;
use crate::docker::image::TestImage;

const BOOTSTRAP: &str = "localhost:9092";
const TOPIC: &str = "greetings";
const VOLUME: &str = "ottla-proof";

pub(crate) fn test_single_container(image: &TestImage<'_>, clients: &Clients) {
    with_nothing_but_a_port(image, clients);
    on_a_volume(image, clients, "/data");
    on_a_volume(image, clients, "/var/lib/kafka/data");
    waiting_for_others(image);
    with_an_object_store_and_little_memory(image);
    on_a_volume_of_another_user(image);
}

/// The client of an object store cannot be created without CA certificates. Nothing listens at the store's address.
fn with_an_object_store_and_little_memory(image: &TestImage<'_>) {
    let options = "--memory 512m --env OTTLA_REMOTE_URL=s3://bucket/prefix --env AWS_ENDPOINT=https://127.0.0.1:9 \
                   --env AWS_ACCESS_KEY_ID=test --env AWS_SECRET_ACCESS_KEY=test";
    let TemporaryContainer(broker) =
        &TemporaryContainer::run(image, &Vec::from_iter(options.split_whitespace()));
    broker.wait_until_ready();
    println!("alone: starts with an object store");
    // Docker drops the limit on a machine without the memory controller.
    if broker.inspect("{{.HostConfig.Memory}}") != "0" {
        let settings = broker.ottla(&["serve", "--print-config"]);
        assert!(
            settings
                .iter()
                .any(|it| it.contains("ottla.remote.cache.bytes=33554432")),
            "{settings:?}"
        );
        println!("alone: fits its caches to the memory limit");
    }
}

fn on_a_volume_of_another_user(image: &TestImage<'_>) {
    let run = [
        "run",
        "--rm",
        "--tmpfs",
        "/logs:mode=755",
        "--env",
        "KAFKA_LOG_DIRS=/logs",
        image.name(),
    ];
    let failed = image.engine.docker(&run).fail();
    failed
        .expect_error_text("KAFKA_LOG_DIRS")
        .expect_error_text("10001");
    println!("alone: explains a volume that it cannot write to");
}

/// A supervisor that restarts unhealthy containers must not restart a broker that waits for its
/// cluster.
fn waiting_for_others(image: &TestImage<'_>) {
    let unreachable_peers = "OTTLA_PEER_SEEDS=127.0.0.1:9093,127.0.0.1:9";
    let TemporaryContainer(broker) = &TemporaryContainer::run(image, &["--env", unreachable_peers]);
    broker.wait_until_healthy();
    println!("alone: healthy while it waits for other brokers");
}

fn with_nothing_but_a_port(image: &TestImage<'_>, clients: &Clients) {
    let TemporaryContainer(broker) = &TemporaryContainer::run(image, &["--publish", "9092:9092"]);
    broker.wait_until_ready();
    broker.expect_image_user();
    println!("alone: healthy, and runs as user 10001");

    let mut lines = vec!["one", "two"];
    clients.produce(BOOTSTRAP, TOPIC, &lines);
    if clients.has_kafka_tools {
        clients.kafka_produces(BOOTSTRAP, TOPIC, &["three", "four"]);
        lines.extend(["three", "four"]);
        clients.kafka_expects_lines(BOOTSTRAP, TOPIC, &lines);
    }
    clients.expect_lines(BOOTSTRAP, TOPIC, &lines);
    println!("alone: serves {BOOTSTRAP}");

    broker.docker_command("restart");
    broker.wait_until_ready();
    clients.expect_lines(BOOTSTRAP, TOPIC, &lines);
    println!("alone: has its records after a restart");

    broker.docker_command("stop");
    assert_eq!(
        broker.inspect("{{.State.ExitCode}}"),
        "0",
        "a clean shutdown"
    );
    println!("alone: shuts down cleanly");
}

/// A container is killed, and another one continues with its data.
fn on_a_volume(image: &TestImage<'_>, clients: &Clients, directory: &str) {
    let volume = format!("{VOLUME}:{directory}");
    let options = ["--publish", "9092:9092", "--volume", &volume];
    let _volume = DockerVolume(image);
    let lines = ["kept"];
    {
        let TemporaryContainer(broker) = &TemporaryContainer::run(image, &options);
        broker.wait_until_ready();
        clients.produce(BOOTSTRAP, TOPIC, &lines);
        broker.docker_command("kill");
    }
    let TemporaryContainer(broker) = &TemporaryContainer::run(image, &options);
    broker.wait_until_ready();
    clients.expect_lines(BOOTSTRAP, TOPIC, &lines);
    println!("alone: another container continues with the volume at {directory}");
}

struct DockerVolume<'a>(&'a TestImage<'a>);

impl Drop for DockerVolume<'_> {
    fn drop(&mut self) {
        let DockerVolume(image) = self;
        image.engine.docker(&["volume", "rm", VOLUME]).run();
    }
}
