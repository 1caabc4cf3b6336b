//! `ottla capture view`.

use std::io::IsTerminal;

use clap::{Args, ValueEnum};
use ottla_client::Client;
use ottla_client::admin::{Job, JobDescription};
use ottla_iceberg::view::{SqlDialect, StateView};
use ottla_metadata::config::is_true;
use ottla_protocol::extensions::job_definition::{CAPTURE_CATALOG, CAPTURE_RETENTION};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::PAUSED;
use tokio::time::{Instant, sleep};

use super::run::{CHECK_INTERVAL, WAITING_TIME_MAX};
use crate::commands::job::JobArgs;
use crate::escape::{escaped, escaped_lines};
use crate::failure::CommandError;
use crate::output::Output;

/// Print the SQL view that has the newest row of each key, without the keys that were deleted
///
/// For the change events of Debezium, the view has the columns of the database table. Print it again when those have changed.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla capture view customers > customers.sql
  ottla capture view customers --engine spark --table kafka.ottla.customers")]
pub(crate) struct ViewCaptureArgs {
    #[command(flatten)]
    job: JobArgs,

    /// The engine whose SQL is printed
    #[arg(long, value_enum, ignore_case = true, default_value = "duckdb")]
    engine: Engine,

    /// How the engine names the table, such as CATALOG.ottla.NAME; Spark and an outside catalog need it [default: the table's location]
    #[arg(long, value_name = "SQL", required_if_eq("engine", "spark"))]
    table: Option<String>,

    /// The name of the view [default: the name of the capture, followed by _current]
    #[arg(long = "name", value_name = "NAME")]
    view_name: Option<String>,

    /// A column of the database has been renamed, so its earlier values belong to the new one; may be repeated
    #[arg(long, value_name = "OLD=NEW")]
    renamed: Vec<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Engine {
    Duckdb,
    Spark,
}

impl ViewCaptureArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, job) = self.job.open_as(JobKind::Capture).await?;
        let (described, scan, mut view) = wait_for_view(&client, &job).await?;
        let name = &job.name;
        for pair in &self.renamed {
            if !pair
                .split_once('=')
                .is_some_and(|(old, new)| view.rename(old, new))
            {
                return Err(CommandError::Usage(format!(
                    "--renamed {pair:?} must have the form OLD=NEW, where the newest change event has NEW but no longer has OLD"
                )));
            }
        }
        if let dropped @ [_, ..] = &view.dropped_columns()[..] {
            message!(
                "warning: the view leaves out these columns, which the database no longer has: {}. If one was renamed, add --renamed \
                 OLD=NEW, or else the rows that have not changed since lack its value",
                escaped(&dropped.join(", "))
            );
        }
        let dialect = match self.engine {
            Engine::Duckdb => SqlDialect::DuckDb,
            Engine::Spark => SqlDialect::Spark,
        };
        if self.table.is_none() && is_true(job.configs.get(CAPTURE_CATALOG)) {
            return Err(CommandError::Usage(format!(
                "the table of {name} is in an outside catalog, so a view of its location would never show a newer row: add \
                 --table with the name that the engine uses for it, such as CATALOG.NAMESPACE.{name}"
            )));
        }
        let source = self.table.unwrap_or(scan);
        if described
            .job
            .configs
            .get(CAPTURE_RETENTION)
            .is_some_and(|it| it != "-1")
        {
            return Err(CommandError::Failed(format!(
                "capture {name} has a retention, so the view would lack keys, or show their earlier rows: create a capture \
                 without --retention for the view"
            )));
        }
        let view_name = self
            .view_name
            .unwrap_or_else(|| format!("{}_current", name.replace(['.', '-'], "_")));
        let mut output = Output::new();
        let sql = view.sql(dialect, &view_name, &source);
        // The names of columns can have control characters, which a query needs as they are.
        output.line(&if std::io::stdout().is_terminal() {
            escaped_lines(&sql)
        } else {
            sql
        })?;
        Ok(output.finish()?)
    }
}

/// Returns the job, the SQL that scans its table, and its view. A writer that has just started needs a moment to load the table.
async fn wait_for_view(
    client: &Client,
    job: &Job,
) -> Result<(JobDescription, String, StateView), CommandError> {
    let (begun, name) = (Instant::now(), &job.name);
    loop {
        let described = client.admin().describe_job(job.clone()).await?;
        let writers = described
            .partitions
            .iter()
            .filter_map(|it| it.leader.zip(it.status.table.as_ref()));
        let problem = if let Some((broker, table)) = writers.max_by_key(|it| it.1.committed_ms) {
            let view = client.admin().table_view(job, broker).await?;
            if let Some(view) = view.and_then(|it| serde_json::from_str(&it).ok()) {
                let scan = table.scan();
                return Ok((described, scan, view));
            }
            format!(
                "broker {broker} cannot describe the columns of {name}: check that it runs this release, and that the table \
                 still has the columns that begin with an underscore"
            )
        } else {
            format!(
                "job {name} has not loaded its table since it has started: resume it if it is paused, or see why it waits with \
                 `ottla job describe {name}`"
            )
        };
        if job.configs.contains_key(PAUSED) || begun.elapsed() >= WAITING_TIME_MAX {
            return Err(CommandError::Failed(problem));
        }
        sleep(CHECK_INTERVAL).await;
    }
}
