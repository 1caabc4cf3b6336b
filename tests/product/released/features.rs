//! The features of a program, as the running program reports them.

use std::collections::BTreeSet;
use std::time::Duration;

use ottla_client::{Address, BrokerConnection, ConnectionOptions, ConnectionSecurity};
use ottla_tests::broker::ottla_program;
use ottla_tests::{BrokerProcess, BrokerSettings, Tool, ToolOutput, metrics_page, wait};
use serde_json::Value;

use crate::product::released::{operations, services};

/// The time limit for the connection to a broker, and for each of its pages.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The pages of the HTTP port.
const PAGES: [&str; 5] = ["/", "/livez", "/metrics", "/readyz", "/readyz/replicas"];

/// Commands with `--json`, in an order in which each finds the topics and groups that it needs.
const WITH_JSON: [&[&str]; 26] = [
    &["topic", "create", "seen"],
    &["produce", "seen", "--partition", "0", "--key", "k"],
    &["topic", "list"],
    &["topic", "alter", "seen", "--partitions", "2"],
    &["topic", "describe", "seen"],
    &["consume", "seen", "--from", "earliest", "--exit-at-end"],
    &["get", "seen", "k"],
    &[
        "group",
        "reset-offsets",
        "g",
        "--topic",
        "seen",
        "--to",
        "earliest",
        "--execute",
    ],
    &["group", "list"],
    &["group", "describe", "g"],
    &["group", "lag", "g"],
    &["config", "describe", "broker", "1", "--all"],
    &[
        "config",
        "alter",
        "topic",
        "seen",
        "--set",
        "retention.ms=60000",
    ],
    &["config", "describe", "topic", "seen"],
    &["cluster", "describe"],
    &["cluster", "rebalance-leaders"],
    &["perf", "produce", "--topic", "load", "-n", "100"],
    &["perf", "consume", "--topic", "load", "-n", "100"],
    &["user", "create", "seen"],
    &["user", "list"],
    &["user", "delete", "seen", "--yes"],
    &[
        "quota",
        "set",
        "--user",
        "seen",
        "--request-percentage",
        "50",
    ],
    &["quota", "list"],
    &["quota", "delete", "--user", "seen"],
    &["group", "delete", "g", "--yes"],
    &["topic", "delete", "seen", "--yes"],
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FeatureKind {
    /// The API key, with the range of versions.
    Api,
    Command,
    /// The command, with the flag.
    Flag,
    /// The name, with the default.
    Setting,
    /// The type of resource and the name of a setting that DescribeConfigs lists. Those of topics
    /// and groups have their default.
    Config,
    /// An environment variable.
    Variable,
    /// The path, with the HTTP status.
    Page,
    /// The method and the path, with the HTTP status.
    Route,
    /// The name, with the type.
    Metric,
    /// The command or route, with the field's path and type.
    Field,
}

impl FeatureKind {
    const ALL: [FeatureKind; 10] = [
        FeatureKind::Api,
        FeatureKind::Command,
        FeatureKind::Flag,
        FeatureKind::Setting,
        FeatureKind::Config,
        FeatureKind::Variable,
        FeatureKind::Page,
        FeatureKind::Route,
        FeatureKind::Metric,
        FeatureKind::Field,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            FeatureKind::Api => "api",
            FeatureKind::Command => "command",
            FeatureKind::Flag => "flag",
            FeatureKind::Setting => "setting",
            FeatureKind::Config => "config",
            FeatureKind::Variable => "variable",
            FeatureKind::Page => "page",
            FeatureKind::Route => "route",
            FeatureKind::Metric => "metric",
            FeatureKind::Field => "field",
        }
    }
}

/// A feature: its kind, its name, and a detail that has to stay the same.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ReleasedFeature {
    pub(crate) kind: FeatureKind,
    pub(crate) name: String,
    pub(crate) detail: String,
}

impl ReleasedFeature {
    pub(crate) fn new(
        kind: FeatureKind,
        name: impl Into<String>,
        more: impl Into<String>,
    ) -> ReleasedFeature {
        ReleasedFeature {
            kind,
            name: name.into(),
            detail: more.into(),
        }
    }

    pub(crate) fn line(&self) -> String {
        format!("{}\t{}\t{}", self.kind.name(), self.name, self.detail)
    }

    pub(crate) fn parse(line: &str) -> Option<ReleasedFeature> {
        let mut parts = line.splitn(3, '\t');
        let kind = parts.next()?;
        let kind = FeatureKind::ALL.into_iter().find(|it| it.name() == kind)?;
        Some(ReleasedFeature::new(kind, parts.next()?, parts.next()?))
    }
}

/// All features of the current program, or of the one in `OTTLA_BIN`.
pub(crate) fn all() -> BTreeSet<ReleasedFeature> {
    let mut offers = BTreeSet::new();
    commands(&mut Vec::new(), &mut offers);
    settings(&mut offers);
    let broker = BrokerProcess::start(ottla_tests::BrokerKind::Ottla, BrokerSettings::default());
    let broker = broker.unwrap_or_else(|error| panic!("{error}"));
    apis(&broker, &mut offers);
    fields(&broker, &mut offers);
    pages(&broker, &mut offers);
    drop(broker);
    services::collect(&mut offers);
    operations::collect(&mut offers);
    assert_all_commands_have_fields(&offers);
    offers
}

/// Otherwise a release could be recorded without the fields of a new command.
fn assert_all_commands_have_fields(offers: &BTreeSet<ReleasedFeature>) {
    let of_kind = |kind| offers.iter().filter(move |it| it.kind == kind);
    let with_json = of_kind(FeatureKind::Flag).filter(|it| it.detail == "--json");
    let missing = with_json.filter(|command| {
        let prefix = format!("{} ", command.name);
        !of_kind(FeatureKind::Field)
            .any(|it| it.name == command.name || it.name.starts_with(&prefix))
    });
    let missing = Vec::from_iter(missing.map(|it| &it.name));
    assert!(
        missing.is_empty(),
        "this suite has to run these commands with --json: {missing:?}"
    );
}

pub(crate) fn ottla(arguments: &[&str]) -> Tool {
    let program = ottla_program().expect("the program can be built");
    Tool::program(program).args(arguments)
}

/// Reads the flags, their environment variables and the subcommands from a command's help.
fn commands(command: &mut Vec<String>, offers: &mut BTreeSet<ReleasedFeature>) {
    let line: Vec<&str> = command.iter().map(String::as_str).collect();
    let help = ottla(&[&line[..], &["--help"]].concat()).succeed().stdout;
    let name = line.join(" ");
    offers.insert(ReleasedFeature::new(FeatureKind::Command, &name, ""));
    // The program's own help lists the commands in groups, between the usage and the options.
    let (start, end) = if command.is_empty() {
        ("Usage:", "Options:")
    } else {
        ("Commands:", "")
    };
    let subcommands = help.lines().skip_while(|line| !line.starts_with(start));
    let subcommands = subcommands.skip(1).take_while(|line| *line != end);
    let subcommands = subcommands.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let subcommands: Vec<String> = subcommands
        .filter(|name| !name.is_empty() && *name != "help")
        .map(str::to_owned)
        .collect();
    for line in help.lines() {
        let line = line.trim_start();
        let flags = line.split([' ', ',', '=']).take_while(|word| {
            word.is_empty() || word.starts_with('-') && !word.starts_with("---")
        });
        // A line of a description can begin with the end of a quoted command.
        for flag in flags.filter(|flag| flag.len() > 1 && !flag.contains('`')) {
            offers.insert(ReleasedFeature::new(FeatureKind::Flag, &name, flag));
        }
        if let Some((_, variable)) = line.split_once("[env: ") {
            let variable = variable.split(['=', ']']).next().unwrap_or_default();
            offers.insert(ReleasedFeature::new(FeatureKind::Variable, variable, ""));
        }
    }
    for name in subcommands {
        command.push(name);
        commands(command, offers);
        command.pop();
    }
}

fn settings(offers: &mut BTreeSet<ReleasedFeature>) {
    let output = ottla(&["serve", "--print-config"]).succeed();
    for line in output.lines() {
        if let Some((key, value)) = line.split_once('=') {
            let value = value.split("  #").next().unwrap_or(value).trim_end();
            offers.insert(ReleasedFeature::new(FeatureKind::Setting, key, value));
        }
    }
}

fn apis(broker: &BrokerProcess, offers: &mut BTreeSet<ReleasedFeature>) {
    let runtime = tokio::runtime::Runtime::new().expect("there are threads");
    let connection = runtime.block_on(async {
        let address = Address::new("127.0.0.1", broker.port());
        let options = ConnectionOptions {
            client_id: "released".to_owned(),
            connect_timeout: TIMEOUT,
            request_timeout: TIMEOUT,
            response_bytes_max: 1 << 20,
            security: ConnectionSecurity::default(),
        };
        BrokerConnection::connect(&address, options).await
    });
    let connection = connection.expect("the broker answers");
    for (key, first, last) in connection.versions().iter() {
        let versions = format!("{first}-{last}");
        offers.insert(ReleasedFeature::new(
            FeatureKind::Api,
            key.to_string(),
            versions,
        ));
    }
}

fn pages(broker: &BrokerProcess, offers: &mut BTreeSet<ReleasedFeature>) {
    let address = metrics_page::http_address(broker).expect("the log names it");
    for path in PAGES {
        // A probe fails while a partition that was just created has no leader.
        let response = wait::until(&format!("{path} is available"), TIMEOUT, || {
            let response = metrics_page::http_get(&address, path).expect("it answers");
            (response.split(' ').nth(1) != Some("503")).then_some(response)
        });
        let status = response.split(' ').nth(1).unwrap_or_default();
        offers.insert(ReleasedFeature::new(FeatureKind::Page, path, status));
        metrics(&response, offers);
    }
}

/// Adds the metrics of a page in the text format of Prometheus.
pub(crate) fn metrics(page: &str, offers: &mut BTreeSet<ReleasedFeature>) {
    let types = page.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    for (name, kind) in types.filter_map(|line| line.split_once(' ')) {
        offers.insert(ReleasedFeature::new(FeatureKind::Metric, name, kind));
    }
}

fn fields(broker: &BrokerProcess, offers: &mut BTreeSet<ReleasedFeature>) {
    let bootstrap = broker.bootstrap();
    for command in WITH_JSON {
        let tool = ottla(command).args(["--json", "-b", &bootstrap]);
        let finished = match command[0] {
            "produce" => tool.stdin("{\"key\":\"k\",\"value\":\"v\"}\n").succeed(),
            _ => tool.succeed(),
        };
        objects(command, &finished, offers);
    }
    ottla(&["user", "create", "ann", "-b", &bootstrap]).succeed();
    let command = ["user", "password", "ann"];
    let tool = ottla(&command).args(["--json", "-b", &bootstrap]);
    objects(&command, &tool.stdin("secret\n").succeed(), offers);
    let directory = broker.data_directory().join("load-0");
    let directory = directory.display().to_string();
    let dumped = ottla(&["dump", &directory, "--records", "--json"]).succeed();
    objects(&["dump"], &dumped, offers);
}

fn objects(command: &[&str], finished: &ToolOutput, offers: &mut BTreeSet<ReleasedFeature>) {
    let words = command.iter().take_while(|word| !word.starts_with('-'));
    let name = words.copied().take(2).collect::<Vec<_>>().join(" ");
    for line in finished.lines() {
        let value: Value = serde_json::from_str(line).unwrap_or_else(|_| panic!("{line:?}"));
        walk(&name, String::new(), &value, offers);
    }
}

/// A field that may be null has the type of its other values, if there are any.
pub(crate) fn walk(
    command: &str,
    path: String,
    value: &Value,
    offers: &mut BTreeSet<ReleasedFeature>,
) {
    let kind = match value {
        Value::Null => return,
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            let path = format!("{path}[]");
            items
                .iter()
                .for_each(|item| walk(command, path.clone(), item, offers));
            "array"
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                walk(command, format!("{path}.{name}"), field, offers);
            }
            "object"
        }
    };
    offers.insert(ReleasedFeature::new(
        FeatureKind::Field,
        command,
        format!("{path} {kind}"),
    ));
}
