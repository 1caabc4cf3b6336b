//! docker/secure: three brokers with TLS, users and ACLs, made ready by its script as a reader would do it.

use std::fs;
use std::path::PathBuf;

use ottla_tests::metrics_page::http_get;
use ottla_tests::{Tool, folders};
use tempfile::TempDir;

use crate::docker::clients::{Clients, kafka};
use crate::docker::compose::Compose;
use crate::docker::container::Container;
use crate::docker::image::TestImage;

const SERVICES: [&str; 3] = ["broker-1", "broker-2", "broker-3"];
const BOOTSTRAP: &str = "localhost:29092";
const METRICS: [&str; 3] = ["localhost:29680", "localhost:29681", "localhost:29682"];
const TOPIC: &str = "secrets";

pub(crate) fn test_secured_cluster(
    image: &TestImage<'_>,
    compose: &Compose<'_>,
    clients: &Clients,
) {
    println!("secured cluster: by compose {}", compose.version);
    let directory = copied_directory();
    let path = |name: &str| directory.path().join(name);
    Tool::program(path("keys.sh")).succeed();
    let project = compose.up(image, path("compose.yaml"));
    let brokers = SERVICES.map(|service| project.container(service));
    brokers.iter().for_each(Container::wait_until_ready);

    let administrator = path("keys/admin.properties");
    let ottla = |arguments: &[&str]| {
        let tool = clients.ottla(arguments).arg("--command-config");
        tool.arg(&administrator)
    };
    ottla(&["topic", "create", TOPIC]).succeed();
    ottla(&["schema", "list"]).succeed();
    ottla(&["produce", TOPIC]).stdin("one\n").succeed();
    ottla(&["consume", TOPIC, "--from", "earliest", "--exit-at-end"])
        .succeed()
        .expect_lines(&["one"]);
    clients
        .ottla(&["topic", "list", "-b", BOOTSTRAP])
        .fail()
        .expect_error_text("set security.protocol to SSL or SASL_SSL");
    println!("secured cluster: the administrator signs in, and nobody else");

    if clients.has_kafka_tools {
        test_kafka_client(&administrator, &path("stranger.properties"));
        println!("secured cluster: so do Kafka's clients");
    }
    for address in METRICS {
        let response = http_get(address, "/metrics").expect("it answers");
        assert!(response.contains(" 401 "), "{response}");
        let response = http_get(address, "/topics").expect("it answers");
        assert!(response.contains("requires TLS"), "{response}");
    }
    println!("secured cluster: the metrics are for users");
}

/// A copy of docker/secure, since its reader may have keys there.
fn copied_directory() -> TempDir {
    let copy = tempfile::tempdir().expect("there is room for a folder");
    let original = folders::workspace().join("docker").join("secure");
    for name in ["compose.yaml", "keys.sh"] {
        fs::copy(original.join(name), copy.path().join(name)).expect("it can be copied");
    }
    copy
}

fn test_kafka_client(administrator: &PathBuf, stranger: &PathBuf) {
    let list = |file: &PathBuf| {
        let tool = kafka("TopicCommand", BOOTSTRAP).args(["--list", "--command-config"]);
        tool.arg(file)
    };
    list(administrator).succeed().expect_text(TOPIC);
    let settings = fs::read_to_string(administrator).expect("the script has written it");
    let settings = settings.replace("username=\"admin\"", "username=\"stranger\"");
    fs::write(stranger, settings).expect("the folder can be written");
    list(stranger)
        .fail()
        .expect_exception("SaslAuthenticationException", "Authentication failed");
}
