//! One live example of each kind of state, partly inside a tenant, with a model of what it has to be. The suite `lifecycle` uses,
//! changes and checks them around each of its operations.

use ottla_protocol::extensions::state::{CopyMethod, Coverage, StateKind};
use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::metrics_page::http_address;
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::{BrokerProcess, Tool};
use serde_json::json;
use tempfile::TempDir;

use crate::product::common::link_site::{self, Site};
use crate::product::common::run::{offline, ottla_at};
use crate::product::common::tiered_topic::{DirectoryStore, files_in};
use crate::product::tiering::tiered_restore::{RESTORE, owner_of};
use crate::product::tiering::tiered_safety::copy_directory;
use crate::product::upgrade::features::commands::{eventually, table};

const SASL_LISTENER: &str = "SASL_PLAINTEXT";
const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
pub(crate) const JOBS: [&str; 5] = [
    "acme.count",
    "acme.double",
    "acme.push",
    "acme.table",
    "forward.acme.later",
];
/// The number in the names of the first generation. It is also a valid `message.max.bytes`.
const FIRST_NAME: u32 = 2_000_100;

pub(crate) struct LiveCluster {
    pub(crate) broker: BrokerProcess,
    pub(crate) site: Site,
    pub(crate) folder: TempDir,
    store: DirectoryStore,
}

/// The commands for the thing of one kind that each generation replaces. `#` stands for the number in its name.
struct Specimen {
    create: &'static [&'static str],
    delete: &'static [&'static str],
    list: &'static str,
}

pub(crate) struct LiveState {
    endpoint: TestEndpoint,
    /// The records 0 to this one, exclusive, have been used.
    uses: u32,
    generation: u32,
    /// A crash may repeat a push, which is delivered at least once.
    pub(crate) has_crashed: bool,
}

fn specimen(kind: StateKind) -> Option<Specimen> {
    let (create, delete, list): (&[_], &[_], _) = match kind {
        StateKind::Topics => (
            &["topic create t#", "produce t# --value one"],
            &["topic delete t# --yes"],
            "topic describe t#",
        ),
        StateKind::Schemas => (
            &["schema register s# - --type avro"],
            &[
                "schema delete s# --yes",
                "schema delete s# --permanent --yes",
            ],
            "schema list",
        ),
        StateKind::Tenants => (
            &["tenant create n#"],
            &["tenant delete n# --yes"],
            "tenant list",
        ),
        StateKind::Acls => (
            &["acl create --allow User:a# --operation read --topic a#"],
            &["acl delete --topic a# --yes"],
            "acl list",
        ),
        StateKind::Users => (
            &["user create u# --iterations 4096"],
            &["user delete u# --yes"],
            "user list",
        ),
        StateKind::Quotas => (
            &["quota set --user q# --producer-byte-rate 1000"],
            &["quota delete --user q#"],
            "quota list",
        ),
        StateKind::BrokerDefaults => (
            &["config alter broker --default --set message.max.bytes=#"],
            &[],
            "config describe broker --default",
        ),
        StateKind::GroupConfigs => (
            &["config alter group c# --set share.auto.offset.reset=by_duration:PT#S"],
            &["config alter group c# --unset share.auto.offset.reset"],
            "config describe group c#",
        ),
        StateKind::Jobs => (
            &["function create f# --topic idle --to acme.side --jq ."],
            &["job delete f# --yes"],
            "job list",
        ),
        StateKind::Offsets => (
            &["group reset-offsets g# --topic acme.in --to 0 --execute"],
            &["group delete g# --yes"],
            "group list",
        ),
        // Each use writes records, and checks the signature of a push. The tenant has rules for topics.
        StateKind::Records | StateKind::JobSecrets | StateKind::TopicRules => return None,
        // No copy contains them.
        StateKind::DelegationTokens | StateKind::Links => return None,
    };
    Some(Specimen {
        create,
        delete,
        list,
    })
}

impl LiveCluster {
    pub(crate) fn registry(&self) -> String {
        format!(
            "http://{}",
            http_address(&self.broker).expect("the log names it")
        )
    }

    /// A schema that it registers has the number as its name.
    pub(crate) fn command(&self, template: &str, number: u32) -> Tool {
        let tool = self
            .site
            .tool(&template.replace('#', &(FIRST_NAME + number).to_string()));
        if !template.starts_with("schema") {
            return tool;
        }
        let schema = json!({"type": "fixed", "name": format!("n{number}"), "size": 1});
        tool.args(["--registry", &self.registry()])
            .stdin(schema.to_string())
    }

    /// A command of a user who authenticates.
    pub(crate) fn command_of(&self, user: &str, password: &str, line: &str) -> Tool {
        let settings = [
            ("security.protocol", SASL_LISTENER),
            ("sasl.mechanism", "SCRAM-SHA-512"),
            ("sasl.username", user),
            ("sasl.password", password),
        ];
        let tool = ottla_at(&self.broker.bootstrap_with(SASL_LISTENER), line);
        tool.args(settings.map(|(name, value)| format!("--property={name}={value}")))
    }

    /// No copy contains the secret of a job.
    pub(crate) fn set_push_secret(&self) {
        let file = self.folder.path().join("secret");
        std::fs::write(&file, format!("\u{feff}{SECRET}\r\n")).expect("there is room");
        self.site
            .tool("push rotate-secret acme.push")
            .arg("--secret-file")
            .arg(file)
            .succeed();
        self.site.run("push rotate-secret acme.push --finish");
    }
}

impl LiveState {
    pub(crate) fn new() -> LiveState {
        let endpoint = TestEndpoint::start(|_, _| status("204 No Content"));
        LiveState {
            endpoint,
            uses: 0,
            generation: 0,
            has_crashed: false,
        }
    }

    /// An empty cluster that can run the jobs.
    pub(crate) fn start_cluster(&self) -> LiveCluster {
        self.start_with(DirectoryStore::new(), None)
    }

    /// A new cluster that is restored from a copy of the object store of another.
    pub(crate) fn restore_store_of(&self, lost: &LiveCluster) -> LiveCluster {
        let name = |generation: u32| (FIRST_NAME + generation).to_string();
        let (new, old) = (name(self.generation), name(self.generation - 1));
        lost.site.run(&format!(
            "topic create last{new} -c remote.storage.enable=true"
        ));
        lost.site.run("store backup");
        eventually(&json!([true, true, false]), || {
            let dump = offline(&["dump", &lost.store.url()]).run().stdout;
            let files = files_in(&lost.store.0.path().join("v1/offsets")).into_iter();
            let offsets = files.filter_map(|it| std::fs::read(it.0).ok()).flatten();
            let offsets = String::from_utf8_lossy(&Vec::from_iter(offsets)).into_owned();
            json!([
                dump.contains(&format!("last{new}")),
                offsets.contains(&format!("g{new}")),
                offsets.contains(&format!("g{old}"))
            ])
        });
        let copy = DirectoryStore::new();
        lost.broker.pause();
        copy_directory(lost.store.0.path(), copy.0.path());
        lost.broker.unpause();
        let lost_id = owner_of(&copy);
        self.start_with(copy, Some(&lost_id))
    }

    fn start_with(&self, store: DirectoryStore, lost_id: Option<&str>) -> LiveCluster {
        let folder = tempfile::tempdir().expect("there is room");
        let mut settings = link_site::with_authorizer()
            .with_listener(SASL_LISTENER)
            .with("sasl.enabled.mechanisms", "SCRAM-SHA-512")
            .with_store(&store.url())
            .with("ottla.remote.backup", "true")
            // After a crash, the session of the push subscription has to expire.
            .with("group.share.min.session.timeout.ms", "10000")
            .with("group.share.session.timeout.ms", "10000")
            .with("ottla.http.access", "anonymous")
            .with(
                "ottla.capture.url",
                &format!("file://{}", folder.path().display()),
            )
            .with("ottla.push.allowed.urls", &self.endpoint.url);
        if let Some(id) = lost_id {
            settings = settings.with(RESTORE, id);
        }
        let (broker, site) = link_site::start(settings);
        LiveCluster {
            broker,
            site,
            folder,
            store,
        }
    }

    pub(crate) fn fill(&self, cluster: &LiveCluster) {
        for line in [
            "tenant create acme --admin User:ann --storage 1G --partitions 12 --require partitions<=4",
            "topic create acme.in acme.out acme.now acme.side idle",
            "config alter topic acme.in --set ottla.key.index=history",
            "topic create acme.later -c ottla.forward.to=acme.now",
            "config alter group acme.workers --set share.auto.offset.reset=earliest",
            "function create acme.double --topic acme.in --to acme.out --jq .value*=2",
            "function create acme.count --topic acme.in --to acme.counts --stateful --jq .value=(.previous//0)+1",
            &format!(
                "push create acme.push --topic acme.in --url {}",
                self.endpoint.url
            ),
            "capture create acme.table --topic acme.in --from earliest",
        ] {
            cluster.site.run(line);
        }
        cluster.set_push_secret();
    }

    /// Sends one record through each feature. The groups have to continue at exactly that record.
    pub(crate) fn use_all(&mut self, cluster: &LiveCluster) {
        let (site, number) = (&cluster.site, self.uses);
        self.uses += 1;
        site.run(&format!(
            "produce acme.in --key use --value {}",
            FIRST_NAME + number
        ));
        site.run(&format!("produce acme.later --value {number} --delay 2s"));
        let consumed = site.run("consume acme.in -f earliest -g acme.billing -n 1");
        assert_eq!(consumed.stdout.trim(), (FIRST_NAME + number).to_string());
        let mut worker = ShareMember::join(&cluster.broker, "acme.workers", "acme.in");
        worker.answer(1, |offset| {
            assert_eq!(offset, i64::from(number));
            ShareAnswer::Accept
        });
        worker.leave();
    }

    /// Replaces the thing of each kind by a new one.
    pub(crate) fn change_all(&mut self, cluster: &LiveCluster) {
        self.generation += 1;
        for specimen in StateKind::ALL.into_iter().filter_map(specimen) {
            for line in specimen.create {
                cluster.command(line, self.generation).succeed();
            }
            for line in specimen.delete.iter().filter(|_| self.generation > 1) {
                cluster.command(line, self.generation - 1).succeed();
            }
        }
    }

    /// Passwords cannot be copied, so a standby has to be given the newest user.
    pub(crate) fn add_user(&self, standby: &LiveCluster) {
        for line in specimen(StateKind::Users)
            .into_iter()
            .flat_map(|it| it.create)
        {
            standby.command(line, self.generation).succeed();
        }
    }

    /// The newest thing of each kind exists, and no earlier one has come back. `method` is how the state has got here.
    pub(crate) fn check_definitions(&self, cluster: &LiveCluster, method: Option<CopyMethod>) {
        for (kind, specimen) in StateKind::ALL
            .into_iter()
            .filter_map(|it| Some((it, specimen(it)?)))
        {
            let lacks_passwords = (method, kind) == (Some(CopyMethod::Backup), StateKind::Users);
            if lacks_passwords
                || method.is_some_and(|it| matches!(it.coverage(kind), Coverage::LeftOut(_)))
            {
                continue;
            }
            let exists = |number: &u32| {
                let (listed, name) = (
                    cluster.command(specimen.list, *number).run(),
                    (FIRST_NAME + number).to_string(),
                );
                // A former primary cannot tell a schema that was deleted after a failover from one that was never sent.
                listed
                    .lines()
                    .iter()
                    .any(|it| it.contains(&name) && !it.contains(".ottla-unsent"))
            };
            let found = Vec::from_iter((1..=self.generation).filter(exists));
            assert_eq!(
                found,
                [self.generation],
                "the generations of the {}",
                kind.name()
            );
        }
    }

    /// Each job has handled each record exactly once.
    pub(crate) fn check_results(&self, cluster: &LiveCluster) {
        let (site, inputs) = (&cluster.site, FIRST_NAME..FIRST_NAME + self.uses);
        let doubled = Vec::from_iter(inputs.clone().map(|it| (2 * it).to_string()));
        eventually(&json!(doubled), || json!(site.values("acme.out")));
        let counts = Vec::from_iter((1..=self.uses).map(|it| it.to_string()));
        eventually(&json!(counts), || json!(site.values("acme.counts")));
        let history = site.run("get acme.in use --history --after -1 --partition 0");
        assert_eq!(
            (history.stdout, &*history.stderr),
            (
                String::from_iter(inputs.clone().map(|it| format!("{it}\n"))),
                ""
            )
        );
        let delivered = Vec::from_iter((0..self.uses).map(|it| it.to_string()));
        eventually(&json!(delivered), || json!(site.values("acme.now")));
        for body in inputs.map(|it| it.to_string()) {
            assert!(
                self.endpoint
                    .wait_for(&body)
                    .headers
                    .contains_key("webhook-signature")
            );
            assert!(
                self.has_crashed || self.endpoint.requests_with(&body).len() == 1,
                "{body} was pushed twice"
            );
        }
        eventually(&json!([[self.uses]]), || {
            site.tool("capture flush acme.table").run();
            table(site.tool("job describe acme.table"), &["/table/rows"])
        });
        site.expect_error("topic create acme.wide --partitions 5", "POLICY_VIOLATION");
    }
}
