//! The options of `ottla dev`, and the cluster that keeps its data.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ottla_platform::net;
use tokio::time::sleep;

use super::brokers::{ClusterPlan, DevBroker, HOST, Ports, wait_until_ready};
use super::temporary::TemporaryOptions;
use crate::commands::apply;
use crate::commands::serve::StopSignals;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;
use crate::version::unoptimized_warning;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The inter-broker ports follow the client ports at this distance.
const PEER_PORT_OFFSET: u16 = 100;
const BROKERS_MAX: u16 = 9;
const DEFAULT_REPLICAS: &str = "default.replication.factor";

/// Run a local cluster for development or for a test
///
/// The brokers listen on 127.0.0.1 only, without authentication. Each is a process of its own, so you can kill one to
/// see how your application handles a failure. The cluster runs until you press Ctrl-C. The data is kept, and the next start
/// continues with it. Delete the data directory to start again from nothing.
///
/// With --temporary, the cluster uses free ports and a temporary directory, and its groups form without delay. When it is ready,
/// the command prints the addresses as one line of JSON. It stops the brokers and deletes their data when it gets SIGTERM or
/// SIGINT, or when its parent process ends.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla dev
  ottla dev --topic orders:6 --topic customers:3:3:compact
  ottla dev --apply cluster.toml --data /tmp/shop --port 19092 --http-port 19680
  ottla dev --temporary --apply cluster.toml")]
pub(crate) struct DevArgs {
    /// The number of brokers [default: 3, or 1 with --temporary]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=i64::from(BROKERS_MAX)))]
    brokers: Option<u16>,

    /// The first broker's port for clients; the others use the next ports, and inter-broker ports are 100 higher
    #[arg(long, value_name = "PORT", default_value_t = 9092, value_parser = clap::value_parser!(u16).range(1..=65_400))]
    port: u16,

    /// The first broker's HTTP port; the others use the next ports
    #[arg(long, value_name = "PORT", default_value_t = 9680, value_parser = clap::value_parser!(u16).range(1..=65_500))]
    http_port: u16,

    /// Keep the brokers' data and log files in this directory
    #[arg(long, value_name = "DIR", default_value = "./ottla-dev")]
    data: PathBuf,

    /// Create this topic at the first start; may be repeated
    #[arg(long, value_name = "NAME[:PARTITIONS[:REPLICAS[:compact]]]")]
    topic: Vec<String>,

    /// Apply this file or directory at the first start, as `ottla apply` does; may be repeated
    #[arg(long, value_name = "PATH")]
    apply: Vec<String>,

    /// Override a setting of all brokers; may be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,

    /// Run a cluster for a test: on free ports, in a temporary directory, and only as long as the parent process
    #[arg(long, conflicts_with_all = ["port", "http_port", "data"])]
    temporary: bool,

    /// Read the commands `kill ID`, `restart ID` and `apply PATH` from standard input, and stop when it ends
    #[arg(long, requires = "temporary")]
    control: bool,
}

impl DevArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let mut signals = StopSignals::listen().map_err(CommandError::failed)?;
        let count = self.brokers.unwrap_or(if self.temporary { 1 } else { 3 });
        self.check_replicas(count)?;
        self.check_topics_are_defined_once()?;
        // Otherwise the brokers apply the files themselves, which needs no credentials.
        let has_schemas = match apply::defines_schemas(&self.files()) {
            Err(CommandError::Usage(why)) if self.temporary => {
                return Err(CommandError::Failed(why));
            }
            found => found?,
        };
        // A setting cannot list a name with a comma.
        let needs_command = has_schemas || self.apply.iter().any(|it| it.contains(','));
        let settings = self.settings(if needs_command { &[] } else { &self.apply });
        if self.temporary {
            let options = TemporaryOptions {
                brokers: count.into(),
                settings,
                files: if needs_command {
                    self.apply
                } else {
                    Vec::new()
                },
                reads_commands: self.control,
            };
            return options.run(&mut signals).await;
        }
        let plan = ClusterPlan {
            data: self.data.clone(),
            ports: Vec::from_iter((0..count).map(|it| self.ports(it))),
            settings,
            hidden_variables: Vec::new(),
            peer_secret: ottla_config::generate_peer_secret(),
        };
        check_ports(&plan).await?;
        let is_new = self.check_directory(&plan)?;
        if let Some(warning) = unoptimized_warning() {
            message!("{warning}.");
        }
        let mut brokers = Vec::new();
        let running = async {
            message!("Starting {}", counted(plan.ports.len(), "broker"));
            for id in 1..=plan.ports.len() {
                brokers.push(plan.start(id)?);
            }
            wait_until_ready(&mut Vec::from_iter(&mut brokers), Duration::MAX).await?;
            if needs_command && is_new {
                brokers[0].apply(&self.apply).await.inspect_err(|_| {
                    let data = self.data.display();
                    message!("Correct the files of --apply, remove {data}, and start again.");
                })?;
            }
            print(&plan, &brokers)?;
            report_exits(&mut brokers).await
        };
        let result = tokio::select! {
            result = running => result,
            _ = signals.next() => Ok(()),
        };
        tokio::select! {
            () = stop(&mut brokers) => {}
            _ = signals.next() => brokers.iter_mut().for_each(DevBroker::kill),
        }
        result
    }

    fn ports(&self, index: u16) -> Ports {
        Ports {
            clients: self.port + index,
            peers: self.port + index + PEER_PORT_OFFSET,
            http: self.http_port + index,
        }
    }

    fn settings(&self, definitions: &[String]) -> Vec<String> {
        let initial = [("topics", &*self.topic), ("definitions", definitions)].into_iter();
        let initial = initial.filter(|(_, values)| !values.is_empty());
        let initial =
            initial.map(|(name, values)| format!("ottla.initial.{name}={}", values.join(",")));
        initial.chain(self.set.iter().cloned()).collect()
    }

    fn topics(&self) -> impl Iterator<Item = &str> {
        self.topic.iter().flat_map(|it| it.split(','))
    }

    fn files(&self) -> Vec<PathBuf> {
        self.apply.iter().map(PathBuf::from).collect()
    }

    /// The brokers would wait a minute for others to join.
    fn check_replicas(&self, brokers: u16) -> Result<(), CommandError> {
        let mut settings = self.set.iter().filter_map(|it| it.split_once('='));
        let default = settings.rfind(|it| it.0.trim() == DEFAULT_REPLICAS);
        for topic in self.topics() {
            let own = topic.split(':').nth(2).filter(|it| !it.is_empty());
            let replicas = own
                .or(default.map(|it| it.1))
                .map(|it| it.trim().parse::<u16>());
            if let Some(Ok(replicas)) = replicas
                && replicas > brokers
            {
                return Err(CommandError::Usage(format!(
                    "topic {topic} has {replicas} replicas, but the cluster has {}: start more brokers, or leave out {}",
                    counted(brokers, "broker"),
                    own.map_or(DEFAULT_REPLICAS, |_| "the number of replicas")
                )));
            }
        }
        Ok(())
    }

    /// A file would remove the configs that it does not list.
    fn check_topics_are_defined_once(&self) -> Result<(), CommandError> {
        if self.topic.is_empty() {
            return Ok(());
        }
        let defined = apply::defined_topics(&self.files())?;
        let mut names = self.topics().filter_map(|it| it.split(':').next());
        match names.find(|it| defined.iter().any(|name| name == it.trim())) {
            Some(name) => Err(CommandError::Usage(format!(
                "topic {name} is defined both as an option and in a file to apply: remove one of the definitions"
            ))),
            None => Ok(()),
        }
    }

    /// Returns whether the cluster is new.
    fn check_directory(&self, plan: &ClusterPlan) -> Result<bool, CommandError> {
        let exists = |id: &usize| plan.directory(*id).join("meta.properties").exists();
        match (1..=BROKERS_MAX.into()).rfind(exists) {
            Some(last) if last > plan.ports.len() => {
                return Err(CommandError::Usage(format!(
                    "{} holds a cluster of {last} brokers: use --brokers {last}, or another --data directory",
                    self.data.display()
                )));
            }
            Some(_) if !self.topic.is_empty() || !self.apply.is_empty() => message!(
                "the cluster already exists, and --topic and --apply take effect only at its first start"
            ),
            Some(_) | None => {}
        }
        Ok(!exists(&1))
    }
}

/// Otherwise another program on one of the ports could be mistaken for a broker of this cluster.
async fn check_ports(plan: &ClusterPlan) -> Result<(), CommandError> {
    let mut bound = Vec::new();
    for it in &plan.ports {
        for (port, flag) in [
            (it.clients, "--port"),
            (it.peers, "--port"),
            (it.http, "--http-port"),
        ] {
            bound.push(net::Listener::bind(HOST, port).await.map_err(|error| {
                CommandError::Failed(format!(
                    "cannot listen on port {port}: {error}. Stop the program that uses it, or choose other ports \
                     with {flag}"
                ))
            })?);
        }
    }
    Ok(())
}

fn print(plan: &ClusterPlan, brokers: &[DevBroker]) -> io::Result<()> {
    let http = plan.ports[0].http_url();
    let mut output = Output::new();
    output.line(&format!("Bootstrap servers  {}", plan.bootstrap_servers()))?;
    output.line(&format!("Console            {http}/ui/"))?;
    output.line(&format!("Schema registry    {http}"))?;
    for DevBroker {
        id, process, log, ..
    } in brokers
    {
        output.line(&format!(
            "Broker {id}           process {}, log {}",
            process.id(),
            log.display()
        ))?;
    }
    output.finish()?;
    message!("The cluster is ready. Press Ctrl-C to stop it.");
    Ok(())
}

/// The other brokers keep running when one exits.
async fn report_exits(brokers: &mut Vec<DevBroker>) -> Result<(), CommandError> {
    while !brokers.is_empty() {
        sleep(POLL_INTERVAL * 4).await;
        for DevBroker { id, log, .. } in brokers.extract_if(.., DevBroker::has_exited) {
            message!(
                "Broker {id} has exited; see {}. The next `ottla dev` starts it again.",
                log.display()
            );
        }
    }
    Err(CommandError::failed("all brokers have exited"))
}

async fn stop(brokers: &mut [DevBroker]) {
    if !brokers.iter_mut().all(DevBroker::has_exited) {
        message!("Stopping the brokers; press Ctrl-C again to kill them");
    }
    brokers
        .iter_mut()
        .for_each(|it| drop(it.process.stdin.take()));
    while !brokers.iter_mut().all(DevBroker::has_exited) {
        sleep(POLL_INTERVAL).await;
    }
}
