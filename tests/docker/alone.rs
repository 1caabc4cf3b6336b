//! `docker run -p 9092:9092` without any other option: a broker at localhost:9092, whose data
//! survives the container.

use crate::clients::Clients;
use crate::container::TemporaryContainer;
use crate::image::TestImage;

const BOOTSTRAP: &str = "localhost:9092";
const TOPIC: &str = "greetings";
const VOLUME: &str = "ottla-proof";

pub(crate) fn test_single_container(image: &TestImage<'_>, clients: &Clients) {
    with_nothing_but_a_port(image, clients);
    on_a_volume(image, clients, "/data");
    on_a_volume(image, clients, "/var/lib/kafka/data");
    waiting_for_others(image);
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
