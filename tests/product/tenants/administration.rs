//! What the admin of a tenant may do, and what it may not.

use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{BrokerSettings, Requirement, Suite, Tool, standalone_cases};

use super::site::{OPERATOR, TenantSite, settings};
use crate::product::common::run::ottla_line;
use crate::product::registry::rights::ANN;

pub(super) fn add(suite: &mut Suite) {
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "administration::an_admin_works_with_kafkas_tools",
        with_kafkas_tools,
    );
    standalone_cases!(suite;
        an_admin_manages_its_tenant_and_nothing_else,
        bad_definitions_are_rejected_with_the_rule,
        a_tenant_adopts_resources_and_is_deleted_without_them,
        a_suspended_tenant_has_no_sessions_and_no_jobs,
        resources_without_acls_are_not_open_across_tenants,
    );
}

fn with_kafkas_tools() {
    let (site, directory) = (
        TenantSite::with_acme(settings(), ""),
        tempfile::tempdir().unwrap(),
    );
    site.create_user(OPERATOR, "globex.billing");
    let file = directory.path().join("ann.properties");
    std::fs::write(&file, TenantSite::java_settings("ann").join("\n")).unwrap();
    let tool = |class, line: &str| {
        Tool::kafka(class)
            .args(["--bootstrap-server", &site.bootstrap(), "--command-config"])
            .arg(&file)
            .args(line.split(' '))
    };
    let (configs, acls) = (
        "org.apache.kafka.tools.ConfigCommand",
        "org.apache.kafka.tools.AclCommand",
    );
    tool(
        configs,
        "--alter --user acme.billing --add-config SCRAM-SHA-512=[password=secret]",
    )
    .succeed();
    tool(acls, "--add --allow-principal User:acme.billing --producer --topic acme. --resource-pattern-type prefixed").succeed();
    site.produce("acme.billing", "acme.orders", "x\n");
    let listed = tool(configs, "--describe --entity-type users")
        .succeed()
        .stdout
        + &tool(acls, "--list").succeed().stdout;
    assert!(
        listed.contains("user-principal 'acme.billing'") && listed.contains("name=acme."),
        "{listed}"
    );
    assert!(
        !listed.contains("globex") && !listed.contains("User:admin"),
        "{listed}"
    );
}

fn an_admin_manages_its_tenant_and_nothing_else() {
    let site = TenantSite::with_acme(
        settings().with("super.users", "User:acme.root"),
        "--partitions 10",
    );
    site.run(OPERATOR, "tenant create globex");
    site.create_user(OPERATOR, "acme.auditor");
    site.run(
        OPERATOR,
        "acl create --allow acme.auditor -o read --topic *",
    );
    site.run(
        OPERATOR,
        "acl create --allow Role:acme.wide -o alter --cluster",
    );
    site.create_user("ann", "acme.billing");
    site.create_user("ann", "acme.prod.boss");
    for line in [
        "topic create acme.orders acme.copies",
        "acl create --allow Role:acme.writers --producer --topic acme.*",
        "role grant acme.writers acme.billing",
        "quota set --user acme.billing --producer-byte-rate 10M",
        "tenant create acme.prod --admin acme.prod.boss --partitions 2 -y",
        "function create acme.copy --topic acme.orders --to acme.copies --jq .",
    ] {
        site.run("ann", line);
    }
    site.produce("acme.billing", "acme.orders", "1\n");
    site.wait_for("ann", "consume acme.copies -f earliest -e", "1");
    RegistryClient::of(&site.0)
        .with(ANN)
        .register("acme.orders-value", &avro_record("Order", &[]));
    site.run("ann", "job list").expect_text("acme.copy");
    site.run("ann", "acl explain ann delete topic:acme.orders")
        .expect_text("is an admin of tenant acme");
    site.run("acme.prod.boss", "topic create acme.prod.orders");
    expect_denials(&site);
    assert_eq!(site.json("ann", "tenant list").len(), 2);
    // A DENY still wins.
    site.run(OPERATOR, "acl create --deny ann -o delete --topic *");
    site.tool("ann", "topic delete acme.orders -y").fail();
    site.run(OPERATOR, "topic list").expect_text("acme.orders");
}

fn expect_denials(site: &TenantSite) {
    let (outside, above, privileged) = (
        "whose names begin with \"acme.\"",
        "only the namespaces of its tenant",
        "has permissions beyond your tenant",
    );
    for (user, line, text) in [
        ("ann", "tenant alter acme --partitions 11", above),
        ("ann", "tenant delete acme --keep-resources -y", above),
        ("ann", "tenant describe globex", "only its own tenant"),
        (
            "ann",
            "tenant alter acme.prod --prefix globex.x.",
            "must be longer than a prefix of tenant acme",
        ),
        (
            "ann",
            "acl create --allow ann -o read --topic globex.orders",
            outside,
        ),
        (
            "ann",
            "acl create --allow ann -o read --topic acm*",
            outside,
        ),
        ("ann", "acl create --allow ann -o read --topic *", outside),
        ("ann", "acl create --allow ann -o alter --cluster", outside),
        (
            "ann",
            "acl create --allow ann -o create-tokens --user acme.auditor",
            "no other permission on a user",
        ),
        ("ann", "role grant acme.wide ann", privileged),
        ("ann", "user create globex.spy --password-file -", outside),
        ("ann", "user create acme.root --password-file -", privileged),
        (
            "ann",
            "user password acme.auditor --password-file -",
            privileged,
        ),
        (
            "ann",
            "quota set --default-user --producer-byte-rate 1",
            outside,
        ),
        (
            "ann",
            "config alter group acme.workers --set errors.deadletterqueue.topic.name=dlq.globex.workers",
            "requires the WRITE permission",
        ),
        (
            "acme.prod.boss",
            "tenant alter acme.prod --partitions 3",
            above,
        ),
        (
            "acme.prod.boss",
            "user create acme.other --password-file -",
            "whose names begin with \"acme.prod.\"",
        ),
    ] {
        site.expect_error(user, line, text);
    }
}

fn bad_definitions_are_rejected_with_the_rule() {
    let site = TenantSite::with_acme(settings(), "--prefix connect-acme.");
    for (line, text) in [
        ("create acme", "already exists"),
        ("create Globex", "lowercase letters"),
        (
            "create globex --prefix acme.x-",
            "overlaps the prefix \"acme.\" of tenant acme",
        ),
        (
            "create globex --prefix connect-",
            "overlaps the prefix \"connect-acme.\" of tenant acme",
        ),
        (
            "create globex --prefix globe",
            "must end with a dot or a dash",
        ),
        ("create dlq", "reserved"),
        ("create globex.prod", "tenant globex does not exist"),
        (
            "create globex --admin User:*",
            "cannot be an admin or a member",
        ),
        (
            "create globex --produce-rate 2M..1M",
            "begins with the smaller one",
        ),
        (
            "create globex --produce-rate 1M..2M",
            "needs the broker setting ottla.capacity.produce.bytes.per.second",
        ),
        ("create globex --storage lots", "is not a number"),
        (
            "create globex --topic-pattern [a-z --topic-example a",
            "is not a valid regular expression",
        ),
        (
            "create globex --require retention<=1",
            "is not a topic config",
        ),
        ("alter globex --users 1", "does not exist"),
        ("alter acme --remove admin=bob", "is not set"),
    ] {
        site.expect_error(OPERATOR, &format!("tenant {line}"), text);
    }
    let open = TenantSite::start(BrokerSettings::quick());
    ottla_line(&open.0, "tenant create acme")
        .fail()
        .expect_error_text("authorizer.class.name");
}

fn a_tenant_adopts_resources_and_is_deleted_without_them() {
    let site = TenantSite::start(settings());
    site.produce(OPERATOR, "acme.orders", "kept\n");
    site.expect_error(
        OPERATOR,
        "tenant create acme",
        "would own these existing topics: acme.orders",
    );
    site.run(OPERATOR, "tenant create acme -y");
    site.run(OPERATOR, "tenant create acme.prod");
    site.expect_error(
        OPERATOR,
        "tenant delete acme -y --keep-resources",
        "delete its namespaces first",
    );
    site.run(OPERATOR, "tenant delete acme.prod -y");
    site.expect_error(
        OPERATOR,
        "tenant delete acme -y",
        "still owns resources (partitions=1)",
    );
    site.run(OPERATOR, "tenant delete acme -y --keep-resources");
    assert!(site.json(OPERATOR, "tenant list").is_empty());
    site.run(OPERATOR, "consume acme.orders -f earliest -e")
        .expect_lines(&["kept"]);
}

fn a_suspended_tenant_has_no_sessions_and_no_jobs() {
    let (site, directory) = (
        TenantSite::with_acme(settings(), "--admin admin"),
        tempfile::tempdir().unwrap(),
    );
    site.run("ann", "topic create acme.in acme.out");
    site.run(
        "ann",
        "function create acme.copy --topic acme.in --to acme.out --jq .",
    );
    site.produce("ann", "acme.in", "1\n");
    let mut reader = site
        .tool("ann", "consume acme.in -f earliest")
        .spawn(&directory.path().join("reader.log"))
        .unwrap();
    crate::product::common::tiered_topic::eventually("the reader has a record", || {
        reader.log().contains('1')
    });
    // The operator is an admin too, but does not lock itself out.
    site.run(OPERATOR, "tenant suspend acme");
    assert!(
        reader
            .wait(crate::product::common::run::SETTLED_WITHIN)
            .is_some(),
        "{}",
        reader.log()
    );
    site.expect_error("ann", "topic list", "tenant acme is suspended");
    assert_eq!(
        RegistryClient::of(&site.0)
            .with(ANN)
            .try_send(
                "POST /subjects/acme.a/versions",
                br#"{"schema": "\"int\""}"#
            )
            .unwrap()
            .status,
        403
    );
    site.wait_for(
        OPERATOR,
        "job describe acme.copy",
        "tenant acme is suspended",
    );
    site.produce(OPERATOR, "acme.in", "2\n");
    site.run(OPERATOR, "tenant resume acme");
    site.wait_for("ann", "consume acme.out -f earliest -e", "1\n2\n");
}

fn resources_without_acls_are_not_open_across_tenants() {
    let site = TenantSite::with_acme(
        settings().with("allow.everyone.if.no.acl.found", "true"),
        "",
    );
    site.create_user(OPERATOR, "bob");
    site.run("ann", "topic create acme.orders");
    site.run("bob", "topic create public");
    let names = |user| {
        Vec::from_iter(
            site.json(user, "topic list")
                .iter()
                .map(|it| it["name"].to_string()),
        )
    };
    assert_eq!(
        (names("ann"), names("bob")),
        (
            vec!["\"acme.orders\"".to_owned()],
            vec!["\"public\"".to_owned()]
        )
    );
    // An ACL shares a topic.
    site.run("ann", "acl create --allow bob -o read --topic acme.orders");
    assert_eq!(names("bob").len(), 2);
}
