//! The daily work of a team, without an operator, and under its rules and limits.

use std::fs;

use ottla_tests::metrics_page::http_address;
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::wait::until;
use ottla_tests::{Suite, standalone_cases};

use super::site::{OPERATOR, TenantSite, settings};
use crate::product::common::run::SETTLED_WITHIN;
use crate::product::registry::rights::{ADMIN, ANN};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_team_sees_its_own_sizes_and_metrics,
        a_team_owns_its_context_and_restores_its_own_backup,
        a_full_tenant_cannot_clone_but_can_trim,
        bounds_cannot_be_lifted_by_a_pretended_restore,
        mistakes_in_names_and_definitions_are_explained,
    );
}

fn a_team_sees_its_own_sizes_and_metrics() {
    let site = TenantSite::with_acme(settings().with_quick_groups(), "");
    site.run(OPERATOR, "tenant create beta");
    for name in ["acme", "beta"] {
        site.run(OPERATOR, &format!("topic create {name}.t"));
        site.produce(OPERATOR, &format!("{name}.t"), "1\n2\n");
        site.run(
            OPERATOR,
            &format!("consume {name}.t -f earliest -n 1 --group {name}.g"),
        );
    }
    assert!(
        !site
            .run("ann", "topic list --sort size")
            .stdout
            .contains('?')
    );
    let plan = site.run("ann", "plan capacity --sample 1s").stdout;
    assert!(plan.contains("acme.t") && !plan.contains("beta"), "{plan}");
    site.run("ann", "cluster describe")
        .expect_text("in service");
    let page = until("the metrics have the lag", SETTLED_WITHIN, || {
        let page = RegistryClient::of(&site.0)
            .with(ANN)
            .try_send("GET /metrics", b"")
            .unwrap()
            .body;
        (page.contains("ottla_group_lag_records{group=\"acme.g\"")
            && page.contains("limit=\"storage\""))
        .then_some(page)
    });
    assert!(
        page.lines()
            .all(|it| it.starts_with('#') || it.contains("acme"))
            && !page.contains("beta"),
        "{page}"
    );
    site.create_user("ann", "acme.app");
    site.expect_error("acme.app", "user password ann", "permission denied");
    site.tool("acme.app", "user password acme.app")
        .stdin("changed")
        .succeed();
    site.expect_error("ann", "user delete ann --yes", "can manage only users");
    site.tool("ann", "user password ann")
        .stdin("changed")
        .succeed();
    site.wait_for("ann", "topic list", "uthentication");
}

fn a_team_owns_its_context_and_restores_its_own_backup() {
    let (site, folder) = (
        TenantSite::with_acme(settings(), "--require retention.ms<=30d"),
        tempfile::tempdir().unwrap(),
    );
    let (registry, schema) = (RegistryClient::of(&site.0), avro_record("Order", &[]));
    let own = registry.with(ANN);
    for subject in [
        "acme.t-value",
        "acme%2Fcommon%2Fmoney.proto",
        ":.acme:orders-value",
    ] {
        own.register(subject, &schema);
    }
    registry
        .with(ADMIN)
        .register("payroll-value", &avro_record("Salary", &[]));
    let status = |request| {
        own.try_send(request, br#"{"compatibility": "NONE"}"#)
            .unwrap()
            .status
    };
    assert_eq!(
        [
            "PUT /config/:.acme:",
            "PUT /config/:.beta:",
            "PUT /config",
            "GET /_schemas"
        ]
        .map(status),
        [200, 403, 403, 403]
    );
    site.run(OPERATOR, "topic create payroll");
    site.run("ann", "topic create acme.t");
    site.run("ann", "tenant create acme.prod");
    site.run("ann", "acl create --allow bob -o read --topic acme.t");
    site.produce("ann", "acme.t", "1\n2\n");
    let file = folder.path().join("acme.backup");
    let target = format!(
        "{} --registry http://{}",
        file.display(),
        http_address(&site.0).unwrap()
    );
    site.run("ann", &format!("backup {target} --data"))
        .expect_error_text("you are the admin of acme");
    let contents = String::from_utf8_lossy(&fs::read(&file).unwrap()).into_owned();
    assert!(
        contents.contains("money.proto")
            && !contents.contains("payroll")
            && !contents.contains("Salary")
    );
    for options in ["--topic acme.t", ""] {
        site.run("ann", "topic delete acme.t --yes");
        site.run("ann", format!("restore {target} {options}").trim());
        site.run("ann", "consume acme.t -f earliest -e")
            .expect_lines(&["1", "2"]);
    }
    // A copy gets the schema under its own subject, but the admin cannot import a schema that is new or not its own.
    site.run(
        "ann",
        &format!("restore {target} --topic acme.t --as acme.copy"),
    );
    assert_eq!(
        own.get("/subjects/acme.copy-value/versions/1")["id"],
        own.get("/subjects/acme.t-value/versions/1")["id"]
    );
    let salary = registry
        .with(ADMIN)
        .get("/subjects/payroll-value/versions/1");
    for id in [salary["id"].clone(), 77.into()] {
        let key = serde_json::json!({"keytype": "SCHEMA", "subject": "acme.x-value", "version": 1});
        let value = serde_json::json!({"subject": "acme.x-value", "version": 1, "id": id, "deleted": false, "schema": salary["schema"]});
        assert_eq!(
            own.try_send("POST /_schemas", format!("{key}\t{value}\n").as_bytes())
                .unwrap()
                .status,
            403
        );
    }
    site.run(
        OPERATOR,
        "acl create --allow User:ann --consumer --topic payroll --group shared",
    );
    site.run(
        "ann",
        "group reset-offsets acme.g --topic payroll --to 0 --execute",
    );
    site.run("ann", "plan capacity --sample 1s");
    std::fs::remove_file(&file).unwrap();
    site.run("ann", &format!("backup {target}"))
        .expect_error_text("in the topics of others: acme.g");
}

fn a_full_tenant_cannot_clone_but_can_trim() {
    let site = TenantSite::with_acme(settings(), "--storage 2M");
    site.run("ann", "topic create acme.t");
    site.tool("ann", "produce acme.t")
        .stdin(format!("{}\n", "x".repeat(1000)).repeat(3200))
        .run();
    site.wait_for("ann", "produce acme.t --value x", "has reached its limit");
    site.expect_error(
        "ann",
        "topic clone acme.t acme.copy",
        "has reached its limit",
    );
    site.run("ann", "topic trim acme.t --before 2000 --yes");
    site.wait_for("ann", "produce acme.t --value x --json", "\"offset\"");
}

fn bounds_cannot_be_lifted_by_a_pretended_restore() {
    let site = TenantSite::with_acme(settings(), "--require retention.ms<=30d");
    site.run("ann", "topic create acme.empty acme.used");
    site.produce("ann", "acme.used", "1\n");
    site.expect_error(
        "ann",
        "config alter topic acme.used --set ottla.restoring=true",
        "the topic has had records",
    );
    site.run(
        "ann",
        "config alter topic acme.empty --set ottla.restoring=true --set retention.ms=-1",
    );
    site.run("ann", "tenant describe acme")
        .expect_text("require        retention.ms<=30d")
        .expect_text("topic acme.empty breaks the rule retention.ms<=30d");
}

fn mistakes_in_names_and_definitions_are_explained() {
    let (site, folder) = (
        TenantSite::with_acme(settings(), ""),
        tempfile::tempdir().unwrap(),
    );
    site.run("ann", "topic create acme.in acme.out");
    for line in [
        "topic create orders",
        "function create big --topic acme.in --to acme.out --jq .",
    ] {
        site.expect_error(
            "ann",
            line,
            "the names that tenant acme owns begin with \"acme.\"",
        );
    }
    site.run(
        OPERATOR,
        "tenant create short --require retention.ms<=3d --admin user:ann",
    )
    .expect_error_text("the default retention.ms=7d breaks the rule retention.ms<=3d")
    .expect_error_text("write User:ann");
    let file = folder.path().join("cluster.toml");
    for (rule, text) in [
        (
            "require = ['partitions<=4']",
            "breaks the rule partitions<=4",
        ),
        ("require = ['retention.ms<=3d']", "with retention.ms=7d"),
        ("partitions = 4", "limit partitions=4"),
    ] {
        fs::write(
            &file,
            format!(
                "[[tenant]]\nname = 'beta'\n{rule}\n[[topic]]\nname = 'beta.t'\npartitions = 8\n"
            ),
        )
        .unwrap();
        site.expect_error(OPERATOR, &format!("apply {} --yes", file.display()), text);
    }
    site.expect_error(OPERATOR, "tenant describe beta", "does not exist");
}
