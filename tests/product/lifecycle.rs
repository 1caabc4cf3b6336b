//! Every kind of state, through every operation: use, change, operation, check. The state is that of
//! [`live`], in a primary with a standby.
//!
//! The other modules test features that meet on one topic.
//!
//! With `LIFECYCLE_SEED`, one more case runs a random sequence of operations. The suite `upgrade` covers upgrades.

mod conversions;
mod copies;
mod doubling;
mod event_store;
mod event_types;
mod hazards;
mod live;
mod pairs;
mod readers;
mod surroundings;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use ottla_platform::seed::Random;
use ottla_protocol::extensions::state::CopyMethod;
use ottla_tests::Suite;

use self::live::{JOBS, LiveCluster, LiveState};
use crate::product::common::tiered_topic::eventually;

const RANDOM_OPERATIONS: usize = 10;

#[derive(Clone, Copy, Debug)]
enum Operation {
    Crash,
    Switchover,
    FailoverAndRejoin,
    BackupAndRestore,
    RestoreFromStore,
    ExportAndPrune,
    GrowAndRecreateTopic,
    SuspendTenant,
    DeleteOwnerOfJob,
}

use Operation::*;

const OPERATIONS: [Operation; 9] = [
    Crash,
    Switchover,
    FailoverAndRejoin,
    BackupAndRestore,
    RestoreFromStore,
    ExportAndPrune,
    GrowAndRecreateTopic,
    SuspendTenant,
    DeleteOwnerOfJob,
];

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    doubling::add(&mut suite);
    event_store::add(&mut suite);
    event_types::add(&mut suite);
    pairs::add(&mut suite);
    readers::add(&mut suite);
    conversions::add(&mut suite);
    copies::add(&mut suite);
    hazards::add(&mut suite);
    suite.standalone("state_survives_five_switchovers_under_load", || {
        run(&[Switchover; 5])
    });
    suite.standalone("state_survives_failovers_and_rejoins", || {
        run(&[
            FailoverAndRejoin,
            Switchover,
            FailoverAndRejoin,
            FailoverAndRejoin,
            Switchover,
        ])
    });
    suite.standalone(
        "state_survives_a_crash_a_restore_and_changes_of_definitions",
        || {
            run(&[
                ExportAndPrune,
                GrowAndRecreateTopic,
                SuspendTenant,
                BackupAndRestore,
                Crash,
            ]);
        },
    );
    suite.standalone("state_survives_a_store_restore_and_a_deleted_user", || {
        run(&[DeleteOwnerOfJob, RestoreFromStore])
    });
    if let Ok(seed) = std::env::var("LIFECYCLE_SEED") {
        let mut random = Random::new(seed.parse().expect("LIFECYCLE_SEED is a number"));
        let operations = [(); RANDOM_OPERATIONS]
            .map(|()| OPERATIONS[random.next_u64() as usize % OPERATIONS.len()]);
        suite.standalone("state_survives_a_random_sequence", move || run(&operations));
    }
    suite
}

struct Pair {
    state: LiveState,
    primary: LiveCluster,
    standby: LiveCluster,
    /// What the load has written to the topic `load`.
    acknowledged: BTreeSet<String>,
    unsent_count: u32,
}

fn run(operations: &[Operation]) {
    let mut pair = Pair::start();
    for operation in operations {
        eprintln!("next operation: {operation:?}");
        pair.state.use_all(&pair.primary);
        pair.state.change_all(&pair.primary);
        pair.state.add_user(&pair.standby);
        // A standby follows the deletion of a user only if its link has seen the user on both clusters.
        if !matches!(operation, Switchover) {
            pair.wait_until_equal();
        }
        let method = match operation {
            Crash => pair.crash(),
            Switchover => pair.switch_over(),
            FailoverAndRejoin => pair.fail_over(),
            BackupAndRestore => pair.restore(),
            RestoreFromStore => pair.restore_from_store(),
            DeleteOwnerOfJob => pair.delete_owner_of_job(),
            ExportAndPrune => pair.export_and_prune(),
            GrowAndRecreateTopic => pair.grow_and_recreate(),
            SuspendTenant => pair.suspend_tenant(),
        };
        pair.state.check_definitions(&pair.primary, method);
        pair.state.check_results(&pair.primary);
    }
    pair.state.use_all(&pair.primary);
    pair.state.check_results(&pair.primary);
    pair.wait_until_equal();
    pair.state
        .check_definitions(&pair.standby, Some(CopyMethod::Link));
    let written = BTreeSet::from_iter(pair.primary.site.values("load"));
    assert!(pair.acknowledged.is_subset(&written));
    eprintln!(
        "{} records of the load were acknowledged, and none is lost",
        pair.acknowledged.len()
    );
}

/// Each operation returns how the state has got to the cluster that is the primary afterward.
impl Pair {
    fn start() -> Pair {
        let state = LiveState::new();
        let [primary, standby] = [(); 2].map(|()| state.start_cluster());
        state.fill(&primary);
        primary.site.run("topic create load -p 3");
        let options = |source: &LiveCluster| {
            format!("--acls --quotas --source-registry {}", source.registry())
        };
        standby.site.link_to(&primary.site, &options(&primary));
        primary
            .site
            .link_to(&standby.site, &format!("{} --primary", options(&standby)));
        standby
            .site
            .expect_error("link switchover dr", "ottla push rotate-secret acme.push");
        standby.set_push_secret();
        Pair {
            state,
            primary,
            standby,
            acknowledged: BTreeSet::new(),
            unsent_count: 0,
        }
    }

    fn wait_until_equal(&self) {
        self.standby.site.wait_until_caught_up();
        // After a crash, the session of a push subscription has to expire first.
        eventually("the clusters agree", || {
            self.standby.site.tool("link verify dr").run().code == Some(0)
        });
    }

    /// The HTTP port of a test broker changes when it starts.
    fn update_registry_url(&self, of: &LiveCluster, on: &LiveCluster) {
        on.site.run(&format!(
            "link alter dr --source-registry {}",
            of.registry()
        ));
    }

    fn crash(&mut self) -> Option<CopyMethod> {
        self.state.has_crashed = true;
        self.primary.broker.kill();
        self.primary
            .broker
            .start_again()
            .expect("the broker starts again");
        self.update_registry_url(&self.primary, &self.standby);
        None
    }

    fn switch_over(&mut self) -> Option<CopyMethod> {
        let (is_done, first) = (AtomicBool::new(false), self.acknowledged.len() * 1000);
        let sites = [&self.primary.site, &self.standby.site]
            .into_iter()
            .cycle()
            .zip(first..);
        let (result, acknowledged) = std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                let attempts = sites.take_while(|_| !is_done.load(Ordering::Relaxed));
                let accepted = attempts.filter(|(site, it)| {
                    site.tool(&format!("produce load --key {it} --value {it}"))
                        .run()
                        .code
                        == Some(0)
                });
                Vec::from_iter(accepted.map(|it| it.1.to_string()))
            });
            let result = self
                .standby
                .site
                .tool("link switchover dr --timeout 60s")
                .run();
            is_done.store(true, Ordering::Relaxed);
            (result, writer.join().expect("it does not panic"))
        });
        assert_eq!(result.code, Some(0), "{result}");
        result.expect_error_text("these jobs now run here: acme.count, acme.double, acme.push");
        eprint!("{}", result.stderr);
        self.acknowledged.extend(acknowledged);
        std::mem::swap(&mut self.primary, &mut self.standby);
        Some(CopyMethod::Link)
    }

    /// The primary gets a record and a schema that the standby never does.
    fn fail_over(&mut self) -> Option<CopyMethod> {
        self.state.check_results(&self.primary);
        self.wait_until_equal();
        // Like the standby's link, that of the primary has had a round since the last change.
        self.primary.site.run("link verify dr");
        self.state.has_crashed = true;
        self.unsent_count += 1;
        self.standby.site.run("link pause dr");
        self.standby.site.wait_for("link describe dr", "paused");
        self.primary.site.run("produce acme.side --value unsent");
        self.primary
            .command(
                "schema register lost - --type avro",
                1000 + self.unsent_count,
            )
            .succeed();
        self.primary.broker.kill();
        self.standby.site.run("link failover dr --yes");
        self.standby.site.run("link resume dr");
        std::mem::swap(&mut self.primary, &mut self.standby);
        self.primary.site.run("produce acme.side --value sent");
        self.state.change_all(&self.primary);
        self.standby
            .broker
            .start_again()
            .expect("the broker starts again");
        self.update_registry_url(&self.standby, &self.primary);
        self.state.add_user(&self.standby);
        let rejoined = self.standby.site.run("link rejoin dr --yes");
        eprint!("{}", rejoined.stderr);
        let aside = rejoined.stderr.lines().find_map(|it| {
            it.strip_prefix("note: the records of acme.side that the source lacks are in ")
        });
        assert_eq!(
            self.standby.site.values(aside.expect("it names the topic")),
            ["unsent"]
        );
        self.standby
            .command("schema list", 0)
            .succeed()
            .expect_text("lost.ottla-unsent");
        self.wait_until_equal();
        self.state
            .check_definitions(&self.standby, Some(CopyMethod::Link));
        // The topic counts toward the tenant's partitions.
        self.standby
            .site
            .run(&format!("topic delete {} --yes", aside.unwrap_or_default()));
        Some(CopyMethod::Link)
    }

    /// The restored cluster is only checked, because it has no standby.
    fn restore(&mut self) -> Option<CopyMethod> {
        self.state.check_results(&self.primary);
        let (restored, file) = (
            self.state.start_cluster(),
            self.primary.folder.path().join("all.backup"),
        );
        let backup = self
            .primary
            .site
            .tool("backup --data --force")
            .args(["--registry", &self.primary.registry()])
            .arg(&file)
            .succeed();
        backup.expect_error_text(&CopyMethod::Backup.left_out());
        restored
            .site
            .tool("restore")
            .args(["--registry", &restored.registry()])
            .arg(&file)
            .succeed();
        restored.set_push_secret();
        restored
            .site
            .run("job resume acme.table --from earliest --yes");
        JOBS.iter()
            .for_each(|it| _ = restored.site.run(&format!("job resume {it}")));
        self.state
            .check_definitions(&restored, Some(CopyMethod::Backup));
        self.state.check_results(&restored);
        None
    }

    /// The restored cluster has the records and the positions of the jobs, so they continue without repeating anything.
    fn restore_from_store(&mut self) -> Option<CopyMethod> {
        self.state.check_results(&self.primary);
        let restored = self.state.restore_store_of(&self.primary);
        self.state
            .check_definitions(&restored, Some(CopyMethod::ObjectStore));
        let site = &restored.site;
        for job in ["acme.count", "acme.double", "forward.acme.later"] {
            site.wait_for(&format!("job describe {job}"), "paused");
            site.run(&format!("job resume {job}"));
        }
        site.run("produce acme.in --key use --value 21");
        site.run("produce acme.later --value due --delay 1s");
        let count = (self.primary.site.values("acme.counts").len() + 1).to_string();
        for (topic, value) in [
            ("acme.counts", &*count),
            ("acme.out", "42"),
            ("acme.now", "due"),
        ] {
            let expected = [self.primary.site.values(topic), vec![value.to_owned()]].concat();
            eventually("the job continues", || site.values(topic) == expected);
        }
        None
    }

    /// The job must not run on either cluster until another user takes it over, and then continues where it has stopped.
    fn delete_owner_of_job(&mut self) -> Option<CopyMethod> {
        let site = &self.primary.site;
        site.run("topic create owned.in owned.out");
        site.run("acl create --allow User:owner --operation all --topic * --group *");
        self.standby.site.run("user create owner --iterations 4096");
        let password = site.run("user create owner --iterations 4096").stdout;
        let create = "function create owned --topic owned.in --to owned.out --jq .";
        let creation = self.primary.command_of("owner", password.trim(), create);
        creation.succeed();
        site.run("produce owned.in --value 11");
        site.wait_for("consume owned.out -f earliest -e", "11");
        self.wait_until_equal();
        site.run("user delete owner --yes");
        let stopped = "the user User:owner has been deleted";
        site.wait_for("job describe owned", stopped);
        site.run("produce owned.in --value 22");
        let method = self.switch_over();
        let site = &self.primary.site;
        site.wait_for("job describe owned", stopped);
        assert_eq!(site.values("owned.out"), ["11"]);
        site.run("job transfer owned");
        eventually("the job continues", || {
            site.values("owned.out") == ["11", "22"]
        });
        site.run("job delete owned --yes");
        site.run("acl delete --allow User:owner --topic * --group * --yes");
        site.run("topic delete owned.in owned.out --yes");
        method
    }

    fn export_and_prune(&mut self) -> Option<CopyMethod> {
        let (site, file) = (
            &self.primary.site,
            self.primary.folder.path().join("cluster.toml"),
        );
        std::fs::write(&file, site.run("apply --export").stdout).expect("there is room");
        site.tool("apply --check --prune topics,acls,quotas,groups,tenants")
            .arg(&file)
            .succeed();
        site.tool("apply --yes --prune topics,acls,quotas,groups,tenants")
            .arg(&file)
            .succeed();
        None
    }

    /// A function reads the topic.
    fn grow_and_recreate(&mut self) -> Option<CopyMethod> {
        self.primary.site.run("topic alter idle --partitions 2");
        self.wait_until_equal();
        self.primary.site.run("topic delete idle --yes");
        self.primary.site.run("topic create idle");
        self.wait_until_equal();
        self.standby.site.run("topic describe idle");
        None
    }

    fn suspend_tenant(&mut self) -> Option<CopyMethod> {
        self.primary.site.run("tenant suspend acme");
        self.standby
            .site
            .wait_for("tenant describe acme", "uspended");
        self.primary.site.run("tenant resume acme");
        None
    }
}
