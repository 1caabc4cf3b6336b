//! `ottla job list` and `ottla job describe`.

use clap::Args;
use ottla_client::admin::JobDescription;
use ottla_client::{Client, ClientError};
use ottla_platform::clock;
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::TableStatus;
use serde_json::{Value, json};

use super::run::JobArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::quantities::format_bytes;
use crate::timestamps::describe_timestamp;

/// List the jobs with their states and pending records
#[derive(Args, Debug)]
pub(crate) struct ListJobsArgs {
    /// Print one JSON object per job
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Show what a job is doing in each partition, and why it waits
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla job describe forward.orders.later")]
pub(crate) struct DescribeJobArgs {
    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    pub(super) job: JobArgs,
}

impl ListJobsArgs {
    /// Without a kind, it lists all jobs.
    pub(in crate::commands) async fn run(self, kind: Option<JobKind>) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let jobs = describe_all(&client, kind).await?;
        let (mut output, mut rows, mut reasons) = (Output::new(), Vec::new(), Vec::new());
        let result = report_each(jobs, |job| {
            if self.json {
                return Ok(output.json(&to_json(&job))?);
            }
            let (name, state, target) = (job.job.name.clone(), job.state().name(), job.target());
            reasons.extend(
                job.reason()
                    .map(|it| format!("{name} is waiting: {}", escaped(it))),
            );
            rows.push(vec![
                name,
                state.to_owned(),
                escaped(target),
                or_dash(job.pending_records()),
                due(job.next_due_ms()),
            ]);
            Ok(())
        });
        output.table(&["JOB", "STATE", "TARGET", ">PENDING", "NEXT DUE"], &rows)?;
        output.finish()?;
        reasons.iter().for_each(|it| message!("{it}"));
        result
    }
}

impl DescribeJobArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let ((_, job), mut output) = (self.job.find().await?, Output::new());
        if self.json {
            output.json(&to_json(&job))?;
            return Ok(output.finish()?);
        }
        let facts = [
            ("job", job.job.name.clone()),
            ("kind", job.job.kind.name().to_owned()),
            ("state", job.state().name().to_owned()),
            ("source", job.job.topic.to_string()),
            ("group", job.job.group()),
            ("principal", or_dash(job.principal())),
        ];
        let configs = job
            .job
            .configs
            .iter()
            .map(|(name, value)| ("config", format!("{name}={value}")));
        let of_table = job.table().into_iter().flat_map(table_facts);
        let missed: u64 = job.statuses().map(|it| it.missed_offsets).sum();
        let missed = (missed > 0).then(|| {
            (
                "missed",
                format!("{missed} offsets were deleted before the job had read them"),
            )
        });
        let held = Some(job.held_bytes()).filter(|it| *it > 0).map(|it| {
            (
                "held",
                format!(
                    "retention and compaction keep {} for the job",
                    format_bytes(it as f64)
                ),
            )
        });
        let redrives = job.job.redrive_topic.clone().map(|it| ("redrives", it));
        for (label, value) in facts
            .into_iter()
            .chain(redrives)
            .chain(held)
            .chain(missed)
            .chain(of_table)
            .chain(configs)
        {
            output.line(&format!("{label:10} {}", escaped(&value)))?;
        }
        output.line("")?;
        let rows = job.partitions.iter().enumerate().map(|(number, it)| {
            let (status, leader) = (&it.status, or_dash(it.leader));
            vec![
                number.to_string(),
                leader,
                status.state.name().to_owned(),
                or_dash(status.pending_records),
                due(status.next_due_ms),
            ]
        });
        output.table(
            &[
                if job.job.kind == JobKind::Capture {
                    ">WRITER"
                } else {
                    ">PARTITION"
                },
                ">LEADER",
                "STATE",
                ">PENDING",
                "NEXT DUE",
            ],
            &Vec::from_iter(rows),
        )?;
        let mut reasons = Vec::from_iter(job.statuses().filter_map(|it| it.reason.as_deref()));
        reasons.extend(job.reason().filter(|_| reasons.is_empty()));
        reasons.dedup();
        for reason in reasons {
            output.line(&format!("waiting: {}", escaped(reason)))?;
        }
        Ok(output.finish()?)
    }
}

/// Says which jobs lose records or stop if these topics are deleted. Errors are left to the deletion that follows.
pub(crate) async fn warn_of_pending_records(client: &Client, topics: &[&str]) {
    let jobs = client.admin().jobs().await.unwrap_or_default();
    for warning in client.admin().deletion_warnings(jobs, topics).await {
        message!("{warning}");
    }
}

async fn describe_all(
    client: &Client,
    kind: Option<JobKind>,
) -> Result<Vec<Result<JobDescription, ClientError>>, ClientError> {
    let admin = client.admin();
    let mut jobs = admin.jobs().await?;
    jobs.retain(|it| kind.is_none_or(|kind| kind == it.kind));
    Ok(admin.describe_jobs(jobs).await)
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or("-".to_owned(), |it| it.to_string())
}

fn due(ms: Option<i64>) -> String {
    or_dash(ms.map(|it| describe_timestamp(it, clock::system().now_ms())))
}

fn table_facts(table: &TableStatus) -> impl Iterator<Item = (&'static str, String)> {
    let rows = format!(
        "{}, of which {} have errors",
        or_dash(table.rows),
        table.error_rows
    );
    let counted = |count: u64, text| (count > 0).then(|| format!("{count} {text}"));
    let facts = [
        ("table", Some(table.location.clone())),
        ("committed", Some(due(Some(table.committed_ms)))),
        ("rows", Some(rows)),
        (
            "missed",
            counted(
                table.missed_offsets,
                "offsets were deleted before they were captured",
            ),
        ),
        ("files", table.data_files.map(|it| it.to_string())),
        (
            "expired",
            counted(
                table.expired_rows,
                "rows were deleted by the retention of the table",
            ),
        ),
        ("maintenance", table.maintenance_error.clone()),
    ];
    facts.into_iter().filter_map(|it| Some((it.0, it.1?)))
}

fn to_json(job: &JobDescription) -> Value {
    let partitions = job.partitions.iter().enumerate().map(|(number, it)| {
        let status = &it.status;
        json!({
            "partition": number, "leader": it.leader.map(|it| it.0), "state": status.state, "reason": status.reason,
            "rejected_offset": status.rejected_offset, "pending_records": status.pending_records, "next_due_ms": status.next_due_ms,
            "missed_offsets": status.missed_offsets, "missed": status.missed, "held_bytes": status.held_bytes,
        })
    });
    json!({
        "name": job.job.name.clone(), "kind": job.job.kind.name(), "state": job.state(), "source": &*job.job.topic, "target": job.target(),
        "group": job.job.group(), "principal": job.principal(), "configs": job.job.configs,
        "table": job.table(), "pending_records": job.pending_records(), "next_due_ms": job.next_due_ms(), "partitions": Vec::from_iter(partitions),
    })
}
