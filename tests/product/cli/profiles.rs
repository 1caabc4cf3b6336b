//! `ottla profile`, and commands that use a profile.

use ottla_tests::ports::free_port;
use ottla_tests::{BrokerProcess, Suite};

use crate::product::common::run::{expect_usage_error, offline};

pub(crate) fn add(suite: &mut Suite) {
    suite.case("commands_use_the_cluster_of_a_profile", by_name);
    suite.case(
        "a_command_that_could_mean_two_clusters_is_rejected",
        ambiguous,
    );
}

fn by_name(broker: &BrokerProcess) {
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let file = directory.path().join("sub/config.toml");
    let ottla = |arguments: &[&str]| offline(arguments).env("OTTLA_PROFILES", &file);
    let unreachable = format!("127.0.0.1:{}", free_port());

    ottla(&["profile", "list"]).succeed().expect_lines(&[]);
    ottla(&[
        "profile",
        "set",
        "here",
        "--bootstrap-servers",
        &broker.bootstrap(),
    ])
    .succeed();
    let nowhere = [
        "profile",
        "set",
        "nowhere",
        "--bootstrap-servers",
        &unreachable,
        "--property",
        "client.id=x",
    ];
    ottla(&nowhere).succeed();
    ottla(&["--profile", "here", "health"]).succeed();
    ottla(&["health"]).env("OTTLA_PROFILE", "here").succeed();
    ottla(&["topic", "list", "--profile", "nowhere"])
        .fail()
        .expect_error_text("no broker can be reached")
        .expect_error_text(&unreachable);
    // An option overrides the profile.
    ottla(&["--profile", "nowhere", "health", "-b", &broker.bootstrap()]).succeed();
    expect_usage_error(ottla(&["--profile", "other", "health"]), "config.toml");

    ottla(&["profile", "use", "here"]).succeed();
    ottla(&["profile", "list"])
        .succeed()
        .expect_lines(&["here *", "nowhere"]);
    ottla(&["profile", "show", "nowhere"])
        .succeed()
        .expect_text("client.id=x");
    ottla(&["health"])
        .succeed()
        .expect_text(&broker.bootstrap());
    expect_usage_error(ottla(&["profile", "remove", "here"]), "--yes");
    ottla(&["profile", "remove", "here", "--yes"]).succeed();
    ottla(&["profile", "list"])
        .succeed()
        .expect_lines(&["nowhere"]);
}

fn ambiguous(broker: &BrokerProcess) {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let profiles = directory.path().join("config.toml");
    let file = directory.path().join("other.properties");
    let (here, other) = (broker.bootstrap(), format!("127.0.0.1:{}", free_port()));
    std::fs::write(&file, format!("bootstrap.servers={other}\n")).expect("it can be written");
    let ottla = |line: &str| {
        offline(&line.split(' ').collect::<Vec<_>>())
            .env("OTTLA_PROFILES", &profiles)
            .env("OTTLA_BOOTSTRAP_SERVERS", &here)
    };
    ottla("profile set here --bootstrap-servers")
        .arg(&here)
        .succeed();
    ottla("profile set other --bootstrap-servers")
        .arg(&other)
        .succeed();
    ottla("topic create twin").succeed();

    let delete = || ottla("topic delete twin --yes");
    let conflict =
        format!("OTTLA_BOOTSTRAP_SERVERS specifies {here} and profile other specifies {other}");
    expect_usage_error(delete().args(["--profile", "other"]), &conflict);
    expect_usage_error(delete().env("OTTLA_PROFILE", "other"), &conflict);
    expect_usage_error(
        delete().arg("--command-config").arg(&file),
        &format!("other.properties specifies {other}"),
    );
    expect_usage_error(
        ottla("schema export -b")
            .arg(&here)
            .env("OTTLA_REGISTRY_URL", &other),
        "both OTTLA_REGISTRY_URL and -b",
    );

    ottla("--profile other health -b").arg(&here).succeed();
    ottla("health").env("OTTLA_COMMAND_CONFIG", &file).succeed();
    ottla(&format!("health -X bootstrap.servers={here}"))
        .env("OTTLA_BOOTSTRAP_SERVERS", &other)
        .succeed();
    // This succeeds only if the topic still exists.
    delete().args(["--profile", "here"]).succeed();
}
