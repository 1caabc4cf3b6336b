//! The command: runs a node until it is stopped.

use std::fmt;
use std::future::Future;
use std::sync::Arc;

use clap::Args;
use ottla_broker::node::{Node, NodeOptions};
use ottla_broker_state::loggers::Loggers;
use ottla_config::{BuiltConfig, template};
use ottla_http_api::HttpService;
use ottla_job_runner::{JobService, SystemHost};
use ottla_links::LinkService;
use ottla_platform::disk;
use ottla_platform::work::runtime_builder;
use tracing_subscriber::fmt::writer::BoxMakeWriter;

use super::SettingsArgs;
use super::signals::StopSignals;
use crate::commands::apply::InitialDefinitions;
use crate::failure::CommandError;
use crate::log_writer::LogWriter;
use crate::logging::{self, LogFormat};
use crate::output::Output;
use crate::version::{unoptimized_warning, version};

const FAILED_WRITE_ADVICE: &str = "ottla: a write to the disk failed, so the page cache may hold data that is not on \
    the disk: reboot the machine or replace the disk before you start the broker again\n";

/// Run a broker
///
/// By default, this runs a single broker on 127.0.0.1:9092, with its data in ./ottla-data and its console on
/// 127.0.0.1:9680. Settings use Kafka's names. Flags override environment variables (OTTLA_LOG_RETENTION_MS
/// sets log.retention.ms), which override the configuration file. SIGTERM, SIGINT and SIGHUP shut the broker
/// down gracefully; a second signal stops it immediately. Under nohup, SIGHUP is ignored. To change settings
/// and log levels at run time, use `ottla config alter`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla serve
  ottla serve --listen 0.0.0.0:9092 --advertise broker1.example.org:9092 --data /var/lib/ottla
  ottla serve --node-id 1 --peer-listen 10.0.0.1:9093 --join 10.0.0.1:9093,10.0.0.2:9093,10.0.0.3:9093
  ottla serve --config server.properties --set log.retention.hours=24
  ottla serve --config server.properties --check
  ottla serve --config server.properties --print-config")]
pub(crate) struct ServeArgs {
    #[command(flatten)]
    settings: SettingsArgs,

    /// Print every setting with its value and source, and exit
    #[arg(long)]
    print_config: bool,

    /// Check the settings, the initial definitions and the files with keys, and exit; this does not affect a running broker
    #[arg(long, conflicts_with_all = ["print_config", "print_template"])]
    check: bool,

    /// Print a server.properties template with every setting commented out, and exit
    #[arg(long)]
    print_template: bool,

    /// Format of log lines; OTTLA_LOG sets the log level (info, debug, ottla_storage=trace, …)
    #[arg(
        long,
        value_name = "FORMAT",
        env = "OTTLA_LOG_FORMAT",
        default_value = "text"
    )]
    log_format: LogFormat,

    /// When the broker is ready, also log the messages for which Testcontainers and scripts for Kafka wait
    #[arg(long)]
    kafka_startup_messages: bool,

    /// Shut down when standard input ends, so that the broker does not outlive `ottla dev`
    #[arg(long, hide = true)]
    stop_at_end_of_input: bool,
}

/// What a broker does besides serving.
struct ServeOptions {
    initial: InitialDefinitions,
    has_kafka_startup_messages: bool,
    stops_at_end_of_input: bool,
}

impl ServeArgs {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        if self.print_template {
            let mut output = Output::new();
            output.bytes(template().as_bytes())?;
            return Ok(output.finish()?);
        }
        let (print_config, log_format) = (self.print_config, self.log_format);
        let built = self.settings.build()?;
        if print_config || self.check {
            built.notes.iter().for_each(|note| message!("{note}"));
            let warnings = built.warnings.iter();
            warnings.for_each(|warning| message!("warning: {warning}"));
        }
        if self.check {
            InitialDefinitions::read(&built.config)?;
            Node::check_keys(&built.config).map_err(CommandError::failed)?;
            message!("the settings are valid");
            return Ok(());
        }
        if print_config {
            let mut output = Output::new();
            output.bytes(built.config.print().as_bytes())?;
            return Ok(output.finish()?);
        }
        let options = ServeOptions {
            initial: InitialDefinitions::read(&built.config)?,
            has_kafka_startup_messages: self.kafka_startup_messages,
            stops_at_end_of_input: self.stop_at_end_of_input,
        };
        let lines = LogWriter::to_standard_error().map_err(CommandError::failed)?;
        let writer = BoxMakeWriter::new(Arc::clone(&lines));
        let loggers = logging::start(log_format, "info", writer).with_writer_stats(lines.counts());
        let served = run(built, loggers, options);
        if let Err(reason) = &served {
            // Written like the log lines: a direct write to standard error could block for ever.
            lines.push(format!("ottla: {reason}\n").as_bytes());
        }
        let failure = if served.is_err() && disk::has_failed_write() {
            lines.push(FAILED_WRITE_ADVICE.as_bytes());
            CommandError::DiskFailed
        } else {
            CommandError::PartlyFailed
        };
        lines.finish();
        served.map_err(|_logged| failure)
    }
}

fn run(built: BuiltConfig, loggers: Loggers, options: ServeOptions) -> Result<(), String> {
    let runtime = runtime_builder(built.config.worker_threads)
        .build()
        .map_err(text)?;
    runtime.block_on(serve(built, loggers, options))
}

async fn serve(built: BuiltConfig, loggers: Loggers, serving: ServeOptions) -> Result<(), String> {
    // Signals that arrive while the node starts are handled as well.
    let mut signals = StopSignals::listen().map_err(text)?;
    if serving.stops_at_end_of_input {
        signals.watch_input().map_err(text)?;
    }
    tracing::info!(version = version(), "Starting ottla");
    if let Some(warning) = unoptimized_warning() {
        tracing::warn!("{warning}");
    }
    built.notes.iter().for_each(|note| tracing::info!("{note}"));
    built
        .warnings
        .iter()
        .for_each(|warning| tracing::warn!("{warning}"));
    let (is_broker, node_id) = (built.config.is_broker, built.config.node_id);
    let mut options = NodeOptions::system(Arc::new(built.config), loggers);
    // A controller has no listeners, whose security the console, the registry and the gateway would follow.
    if is_broker {
        options.services.push(Box::new(HttpService));
        options
            .services
            .push(Box::new(JobService(Arc::new(SystemHost))));
        options.services.push(Box::new(LinkService {
            parse_schemas: crate::commands::schema::imports_in_parts,
        }));
    }
    let node = tokio::select! {
        node = Node::start(options) => node.map_err(text)?,
        signal = signals.next() => {
            tracing::info!(signal, "Stopped by a signal during startup");
            return Ok(());
        }
    };
    log_addresses(&node, is_broker);
    let failure = async {
        if let Err(reason) = serving.initial.apply(&node).await {
            return reason;
        }
        node.set_ready();
        if serving.has_kafka_startup_messages {
            tracing::info!(
                "Ready. For tools that wait for Kafka's messages: Transitioning from RECOVERY to RUNNING; \
                 [KafkaServer id={node_id}] started; Kafka Server started"
            );
        }
        std::future::pending().await
    };
    let asked_to_stop = async {
        let signal = signals.next().await;
        tracing::info!(
            signal,
            "Stopping; another signal ends the wait for other replicas, or else stops the broker immediately"
        );
        tokio::select! {
            biased;
            () = node.wait_until_dispensable() => {}
            signal = signals.next() => tracing::warn!(signal, "The shutdown no longer waits for other replicas"),
        }
    };
    let mut result = Ok(());
    tokio::select! {
        () = asked_to_stop => {}
        reason = node.failed() => result = Err(reason),
        reason = failure => result = Err(reason),
    }
    stop(node.shutdown(), signals.next()).await.and(result)
}

fn log_addresses(node: &Node, is_broker: bool) {
    for (name, address) in node.listeners() {
        tracing::info!("Serving Kafka clients on {name}://{address}");
    }
    for (address, is_encrypted) in node.http_addresses() {
        let scheme = if *is_encrypted { "https" } else { "http" };
        tracing::info!("Serving metrics on {scheme}://{address}/metrics");
        if !is_broker {
            continue;
        }
        tracing::info!("Serving the schema registry on {scheme}://{address}");
        tracing::info!("Serving the REST gateway on {scheme}://{address}/topics");
        tracing::info!("Serving the console on {scheme}://{address}/ui/");
    }
}

/// Waits until the node has stopped, or until a second signal stops it at once.
async fn stop<E: fmt::Display>(
    stopping: impl Future<Output = Result<(), E>>,
    at_once: impl Future<Output = &'static str>,
) -> Result<(), String> {
    tokio::select! {
        stopped = stopping => {
            stopped.map_err(text)?;
            tracing::info!("Stopped");
            Ok(())
        }
        signal = at_once => Err(format!("the graceful shutdown was aborted by a second signal ({signal})")),
    }
}

fn text(error: impl fmt::Display) -> String {
    error.to_string()
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct ServeLine {
        #[command(flatten)]
        serve: ServeArgs,
    }

    fn parse(line: &str) -> ServeArgs {
        ServeLine::try_parse_from(format!("serve {line}").split_whitespace())
            .unwrap()
            .serve
    }

    #[test]
    fn flags_reach_the_configuration_as_they_are() {
        let serve =
            parse("--listen A://h:1 --listen B://h:2 --data d --http none --set a=b --set c=d");
        let flags = serve.settings.sources().unwrap().flags;
        assert_eq!(flags.listen, ["A://h:1", "B://h:2"]);
        assert_eq!(
            (flags.data.as_deref(), flags.http.as_deref()),
            (Some("d"), Some("none"))
        );
        assert_eq!(flags.set, ["a=b", "c=d"]);
    }

    #[test]
    fn a_file_that_is_not_there_is_wrong_usage() {
        let error = parse("--config /no/such/file")
            .settings
            .sources()
            .unwrap_err();
        assert!(matches!(error, CommandError::Usage(_)));
    }

    #[tokio::test]
    async fn a_node_that_stops_ends_well_and_a_second_signal_does_not_wait_for_it() {
        type Stopped = Result<(), String>;
        let stopped = || std::future::ready::<Stopped>(Ok(()));
        assert!(stop(stopped(), std::future::pending()).await.is_ok());
        let failing = std::future::ready::<Stopped>(Err("no".to_owned()));
        assert!(stop(failing, std::future::pending()).await.is_err());
        let endless = std::future::pending::<Stopped>();
        let at_once = std::future::ready("SIGINT");
        assert!(stop(endless, at_once).await.is_err());
    }
}
