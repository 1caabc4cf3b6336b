//! Tenants together with `apply`, backups, links, tiering, the console and a failover.

use std::fs;

use ottla_tests::registry::RegistryClient;
use ottla_tests::{ClusterProcesses, Suite, standalone_cases};

use super::site::{OPERATOR, TenantSite, settings};
use crate::product::common::tiered_topic::{DirectoryStore, eventually, local_bytes};
use crate::product::registry::rights::ANN;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        limits_hold_after_the_controller_is_killed,
        apply_defines_tenants_and_keeps_their_defaults,
        a_restore_brings_back_a_tenant_that_breaks_its_rules,
        a_link_copies_tenants_with_the_acls,
        tiered_records_count_once_and_the_store_has_the_tenants,
        the_console_shows_an_admin_its_tenant,
    );
}

const DEFINITIONS: &str = r#"
[[tenant]]
name = "acme"
admin = ["User:ann"]
partitions = 6
storage = "1G"
default = ["retention.ms=1d"]

[[tenant]]
name = "acme.prod"
require = "partitions>=2"

[[topic]]
name = "acme.prod.orders"
partitions = 6
"#;

fn apply_defines_tenants_and_keeps_their_defaults() {
    let (site, directory) = (TenantSite::start(settings()), tempfile::tempdir().unwrap());
    let path = directory.path().join("cluster.toml");
    let apply = |text: &str, options: &str| {
        fs::write(&path, text).unwrap();
        site.tool(OPERATOR, &format!("apply {} {options}", path.display()))
    };
    apply(DEFINITIONS, "-y").succeed();
    site.run(OPERATOR, "topic describe acme.prod.orders")
        .expect_text("86400000");
    site.run(OPERATOR, "tenant suspend acme");
    apply(DEFINITIONS, "--check").succeed();
    // One run raises a limit and uses it.
    let larger = DEFINITIONS.replace("partitions = 6", "partitions = 8");
    apply(&larger, "-y").succeed();
    let exported = site.run(OPERATOR, "apply --export").stdout;
    assert!(exported.contains("storage = \"1G\""), "{exported}");
    apply(&exported, "--check --prune tenants").succeed();
    crate::product::common::run::expect_usage_error(
        apply(&DEFINITIONS.replace("storage", "disk"), "-y"),
        "\"disk\" is not an option of a tenant",
    );
    site.run(OPERATOR, "tenant create globex");
    apply(&larger, "-y --prune tenants")
        .succeed()
        .expect_text("- tenant globex");
    assert_eq!(site.json(OPERATOR, "tenant list")[0]["state"], "suspended");
}

fn a_restore_brings_back_a_tenant_that_breaks_its_rules() {
    let (old, new, directory) = (
        TenantSite::with_acme(settings(), ""),
        TenantSite::start(settings()),
        tempfile::tempdir().unwrap(),
    );
    old.run("ann", "topic create acme.Old -p 2");
    old.produce("ann", "acme.Old", "kept\n");
    old.run("ann", "tenant create acme.prod --storage 1G");
    old.run(OPERATOR, "tenant alter acme --partitions 1 --topic-pattern [a-z]+ --topic-example orders --default retention.ms=1");
    old.run(
        OPERATOR,
        "config alter broker --default --set ottla.topic.policy.bounds=partitions<=1",
    );
    let file = directory.path().join("cluster.backup");
    old.run(OPERATOR, &format!("backup --data {}", file.display()))
        .expect_error_text("2 tenants");
    new.run(OPERATOR, &format!("restore {}", file.display()));
    let export = |site: &TenantSite| site.run(OPERATOR, "apply --export").stdout;
    assert_eq!(export(&new), export(&old));
    new.run(OPERATOR, "consume acme.Old -f earliest -e")
        .expect_lines(&["kept"]);
    new.run(OPERATOR, "tenant describe acme")
        .expect_text("topic acme.Old breaks the rule partitions<=1 of the cluster");
}

fn a_link_copies_tenants_with_the_acls() {
    let open = settings().with("super.users", "User:ANONYMOUS");
    let (source, standby) = (
        TenantSite::with_acme(open, "--storage 1G"),
        TenantSite::start(settings()),
    );
    source.produce("ann", "acme.Old", "mirrored\n");
    source.run("ann", "tenant create acme.prod");
    source.run(
        OPERATOR,
        "tenant alter acme --topic-pattern [a-z]+ --topic-example orders",
    );
    source.run(OPERATOR, "tenant create globex --users 5");
    standby.run(OPERATOR, "tenant create globex --users 9");
    standby.run(
        OPERATOR,
        &format!(
            "link create dr --source {} --topic * --acls",
            source.0.bootstrap()
        ),
    );
    standby.wait_for(OPERATOR, "tenant list", "acme.prod");
    standby.wait_for(OPERATOR, "consume acme.Old -f earliest -e", "mirrored");
    source.run("ann", "tenant delete acme.prod -y");
    source.run(OPERATOR, "tenant alter acme --storage 2G");
    standby.wait_for(OPERATOR, "tenant describe acme", "2.0 GiB");
    standby.wait_for(OPERATOR, "tenant describe acme.prod", "does not exist");
    standby.wait_for(
        OPERATOR,
        "link describe dr",
        "tenant globex is not copied, because it has been defined here",
    );
}

fn tiered_records_count_once_and_the_store_has_the_tenants() {
    const BYTES: u64 = 3_000_000;
    let store = DirectoryStore::new();
    let tiered = || settings().with_store(&store.url());
    let mut site = TenantSite::with_acme(tiered(), "--storage 1G");
    site.run("ann", "topic create acme.history -c remote.storage.enable=true -c segment.bytes=1048576 -c local.retention.bytes=1");
    site.produce(
        "ann",
        "acme.history",
        &format!("{}\n", "x".repeat(100_000)).repeat(30),
    );
    eventually("most records are only in the store", || {
        local_bytes(&site.0, "acme.history") < BYTES / 2
    });
    let used = || {
        site.json("ann", "tenant describe acme")[0]["used"]["storage"]
            .as_u64()
            .unwrap_or(0)
    };
    eventually("each record is counted once", || {
        (BYTES..BYTES + 50_000).contains(&used())
    });
    let id = site.json(OPERATOR, "cluster describe")[0]["cluster_id"]
        .as_str()
        .unwrap()
        .to_owned();
    site.0.terminate().unwrap();
    let restored = TenantSite::start(tiered().with("ottla.remote.restore.cluster.id", &id));
    restored.wait_for("ann", "tenant describe acme", "1.0 GiB");
}

fn the_console_shows_an_admin_its_tenant() {
    let site = TenantSite::with_acme(
        settings(),
        "--partitions 77 --topic-pattern [a-z<>]+ --topic-example orders",
    );
    let get = |path: &str| {
        RegistryClient::of(&site.0)
            .with(ANN)
            .try_send(&format!("GET {path}"), b"")
            .unwrap()
    };
    let (list, page) = (get("/ui/tenants").body, get("/ui/tenants/acme").body);
    assert!(
        list.contains("/ui/tenants/acme") && list.contains("/ui/acls"),
        "{list}"
    );
    assert!(
        page.contains(">77<") && page.contains("[a-z&lt;&gt;]+"),
        "{page}"
    );
    assert_eq!(
        ["/ui/users", "/ui/acls", "/ui/charts"].map(|it| get(it).status),
        [200, 200, 403]
    );
}

fn limits_hold_after_the_controller_is_killed() {
    let brokers = ClusterProcesses::start(3, settings())
        .expect("the brokers start")
        .into_brokers();
    let mut sites = Vec::from_iter(brokers.into_iter().map(TenantSite));
    sites[0].create_user(OPERATOR, "ann");
    sites[0].run(
        OPERATOR,
        "tenant create acme --admin ann --storage 100K --partitions 3",
    );
    sites[0].run("ann", "topic create acme.big -p 3 -r 3");
    sites[0].produce("ann", "acme.big", &format!("{}\n", "x".repeat(200_000)));
    sites
        .iter()
        .for_each(|it| it.wait_for("ann", "tenant list", "full"));
    let controller = sites[0].json(OPERATOR, "cluster describe")[0]["metadata"]["leader"]
        .as_u64()
        .unwrap();
    sites.remove(controller as usize - 1).0.kill();
    sites[0].wait_for("ann", "topic create acme.more -r 1", "limit partitions=3");
    // Only the new controller can report what is written from now on. Three replicas count once.
    sites[0].run(OPERATOR, "tenant alter acme --storage 300K");
    sites
        .iter()
        .for_each(|it| it.wait_for("ann", "tenant list", "active"));
    sites[0].produce("ann", "acme.big", &format!("{}\n", "x".repeat(200_000)));
    sites
        .iter()
        .for_each(|it| it.wait_for("ann", "tenant list", "full"));
    eventually("both records are counted once", || {
        (400_000..410_000).contains(
            &sites[1].json("ann", "tenant describe acme")[0]["used"]["storage"]
                .as_u64()
                .unwrap_or(0),
        )
    });
}
