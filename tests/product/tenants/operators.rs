//! What an operator does to the whole cluster, and what one tenant does, leaves the tenants that are not meant alone.

use ottla_tests::Suite;

use super::site::{OPERATOR, TenantSite, settings};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("pruning_spares_the_tenants_that_it_does_not_name", pruning);
    suite.standalone(
        "a_tenant_cannot_deny_its_topics_to_the_backup_of_an_operator",
        denied_backup,
    );
    suite.standalone("an_admin_does_not_own_what_is_shared_with_it", shared_topic);
    suite.standalone("rules_leave_room_for_old_names_and_retries", later_rules);
    suite.standalone(
        "pruning_spares_new_tenants_and_fails_if_it_cannot_see_tenants",
        unseen_tenants,
    );
    suite.standalone("a_suspension_leaves_an_admin_its_other_tenant", two_tenants);
}

fn pruning() {
    let (site, folder) = (
        TenantSite::with_acme(settings(), ""),
        tempfile::tempdir().unwrap(),
    );
    site.run(OPERATOR, "topic create own stale");
    site.run("ann", "tenant create acme.prod");
    site.run("ann", "topic create acme.a acme.b dlq.acme.a acme.prod.c");
    site.run(
        "ann",
        "config alter group acme.g --set share.delivery.count.limit=3",
    );
    site.run("ann", "quota set --user acme.app --producer-byte-rate 1M");
    site.run(
        "ann",
        "acl create --allow User:bob --topic acme.a --operation read",
    );
    let apply = |user, text: &str, options: &str| {
        let file = folder.path().join("cluster.toml");
        std::fs::write(&file, text).unwrap();
        site.tool(user, &format!("apply --yes {options}"))
            .arg(file)
            .succeed()
    };
    let topics = || {
        let listed = site.json(OPERATOR, "topic list");
        Vec::from_iter(listed.iter().filter_map(|it| it["name"].as_str())).join(" ")
    };
    let own = "[[tenant]]\nname = 'acme'\nadmin = ['User:ann']\n[[topic]]\nname = 'own'\n";
    apply(OPERATOR, own, "--prune topics,groups,quotas,tenants")
        .expect_error_text("not pruning 6 resources of tenant acme,")
        .expect_error_text("not pruning 1 resource of tenant acme.prod,");
    let without_tenants = "[[topic]]\nname = 'own'\n";
    apply(OPERATOR, without_tenants, "--prune tenants")
        .expect_error_text("tenant acme is not pruned, because it has namespaces");
    apply("ann", "[[topic]]\nname = 'acme.a'\n", "--prune tenants")
        .expect_error_text("tenant acme.prod is not pruned, because it owns resources");
    assert_eq!(topics(), "acme.a acme.b acme.prod.c dlq.acme.a own");
    apply(
        "ann",
        "[[topic]]\nname = 'acme.a'\n[[topic]]\nname = 'acme.b'\n",
        "--prune topics",
    );
    assert_eq!(topics(), "acme.a acme.b acme.prod.c own");
    apply(
        OPERATOR,
        "[[topic]]\nname = 'acme.a'\n",
        "--prune topics,acls --tenant acme",
    )
    .expect_text("- ACL");
    assert_eq!(topics(), "acme.a acme.prod.c own");
    site.run(OPERATOR, "acl list").expect_text("User:admin");
}

fn denied_backup() {
    let (site, folder) = (
        TenantSite::with_acme(settings(), ""),
        tempfile::tempdir().unwrap(),
    );
    site.run("ann", "topic create acme.t");
    site.produce("ann", "acme.t", "1\n2\n");
    site.run(
        "ann",
        "acl create --deny User:* --operation all --topic acme.t",
    );
    site.wait_for("ann", "topic describe acme.t", "authorized");
    let backup = site.json(
        OPERATOR,
        &format!(
            "backup {} --data --skip schemas",
            folder.path().join("all").display()
        ),
    );
    assert_eq!(backup[0]["offsets"], 2);
    site.run(OPERATOR, "acl explain User:admin read topic:acme.t")
        .expect_text("allowed");
}

fn shared_topic() {
    let (site, folder) = (
        TenantSite::with_acme(settings(), ""),
        tempfile::tempdir().unwrap(),
    );
    site.run(OPERATOR, "tenant alter acme --require retention.ms<=7d");
    site.run(OPERATOR, "topic create read all");
    for name in ["read", "all"] {
        let line = format!("acl create --allow User:ann --operation {name} --topic {name}");
        site.run(OPERATOR, &line);
    }
    site.run("ann", "topic create acme.t dlq.acme.t");
    site.run("ann", "topic create dlq.acme.t.handled -c retention.ms=-1");
    let exported = site.run("ann", "apply --export").stdout;
    assert_eq!(exported.matches("[[topic]]").count(), 3, "{exported}");
    let (backup, file) = (folder.path().join("acme"), folder.path().join("a.toml"));
    let (backup, options) = (backup.display(), "--skip schemas");
    site.run("ann", &format!("backup {backup} --data {options}"));
    std::fs::write(&file, "[[tenant]]\nname = 'acme.new'\n").unwrap();
    let prune = format!("apply {} --yes --prune topics", file.display());
    site.run("ann", &prune);
    assert_eq!(site.json(OPERATOR, "topic list").len(), 2);
    site.run("ann", &format!("restore {backup} {options}"));
    assert_eq!(site.json(OPERATOR, "topic list").len(), 5);
}

fn two_tenants() {
    let site = TenantSite::with_acme(settings(), "");
    site.run(OPERATOR, "tenant create beta --admin ann");
    site.run(OPERATOR, "tenant suspend acme");
    site.run("ann", "topic create beta.t");
    site.expect_error("ann", "topic create acme.t", "authorized");
    site.run(OPERATOR, "tenant suspend beta");
    site.wait_for("ann", "topic list", "suspended");
}

fn later_rules() {
    let (site, folder) = (
        TenantSite::with_acme(settings(), ""),
        tempfile::tempdir().unwrap(),
    );
    let backup = folder.path().join("acme");
    let (backup, options) = (backup.display(), "--skip schemas");
    site.run("ann", "topic create acme.Old");
    site.run("ann", &format!("backup {backup} --data {options}"));
    site.run("ann", "topic delete acme.Old --yes");
    site.run(
        OPERATOR,
        "tenant alter acme --topic-pattern [a-z]+ --topic-example orders --require retention.ms<=7d \
         --require max.message.bytes<=1048588",
    );
    site.expect_error(
        "ann",
        &format!("restore {backup} {options}"),
        "only an operator",
    );
    site.run(
        OPERATOR,
        &format!("restore {backup} {options} --topic acme.Old"),
    );
    site.run("ann", "retry create acme.g --topic acme.Old");
    site.expect_error(
        "ann",
        "topic create acme.h.retry -c max.message.bytes=1100000",
        "breaks the rule",
    );
    site.expect_error("ann", "topic create acme.Other.handled", "naming rule");
    site.run("ann", "topic create acme.mine.handled -c retention.ms=-1");
    site.run("ann", "config describe topic acme.mine.handled")
        .expect_text("604800000");
}

fn unseen_tenants() {
    let (site, folder) = (
        TenantSite::with_acme(settings(), ""),
        tempfile::tempdir().unwrap(),
    );
    site.run(OPERATOR, "topic create gamma.t");
    let file = folder.path().join("cluster.toml");
    std::fs::write(&file, "[[tenant]]\nname = 'gamma'\n").unwrap();
    let prune = format!("apply {} --yes --prune topics", file.display());
    site.run(OPERATOR, &prune)
        .expect_error_text("not pruning 1 resource of tenant gamma");
    site.create_user(OPERATOR, "ci");
    site.run(
        OPERATOR,
        "acl create --allow User:ci --operation all --topic * --group *",
    );
    std::fs::write(&file, "[[topic]]\nname = 'own'\n").unwrap();
    site.wait_for("ci", "topic list", "gamma.t");
    site.expect_error("ci", &prune, "the cluster has tenants");
    site.run(OPERATOR, "topic describe gamma.t");
}
