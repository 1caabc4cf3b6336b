//! `ottla link promote` and `ottla link failover`.

use std::time::Duration;

use clap::Args;
use ottla_client::admin::LinkDescription;
use ottla_client::text::durations::{format_seconds, parse_duration};
use ottla_client::text::quantities::counted;
use ottla_links::operator::{ChangeOptions, LinkHandle, OffsetChoice};
use ottla_protocol::extensions::links::MirrorStatus;

use super::handle::{ChangeArgs, LinkArgs, failed_with};
use super::show::describe_offsets;
use crate::confirm::ConfirmArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::output::Output;

/// Finish a migration: wait until everything is copied, and make the mirrors writable
///
/// Stop the producers and consumers of the source first. This command waits until the source has stopped growing and all its
/// records are here, copies the offsets of groups once more, and then promotes the mirrors to ordinary topics. If the
/// clusters differ in anything that the link copies, it names the differences and fails.
#[derive(Args, Debug)]
pub(crate) struct PromoteArgs {
    #[command(flatten)]
    change: ChangeArgs,

    /// How long the source must have had no new records
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration)]
    idle: Duration,

    /// Where groups continue that have read further here than in the source, for example in a rehearsal
    #[arg(long, value_name = "SIDE", value_parser = ["source", "here"])]
    offsets: Option<String>,

    /// Promote the mirrors even if the clusters differ
    #[arg(long)]
    accept_differences: bool,

    #[command(flatten)]
    link: LinkArgs,
}

/// Make the mirrors writable at once, because the source is gone
///
/// Records that were not copied are missing here, and transactions that are open are aborted. If the source still works, use
/// `ottla link switchover` or `ottla link promote`, which lose nothing.
#[derive(Args, Debug)]
pub(crate) struct FailoverArgs {
    #[command(flatten)]
    change: ChangeArgs,

    /// Fail over even if the link could not copy the source's schemas
    #[arg(long)]
    accept_differences: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    link: LinkArgs,
}

impl PromoteArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut link = self.link.open(self.change.timeout).await?;
        let options = ChangeOptions {
            accepts_differences: self.accept_differences,
            offsets: self.offsets.map(|it| {
                if it == "source" {
                    OffsetChoice::Source
                } else {
                    OffsetChoice::Here
                }
            }),
            ..self.change.options()
        };
        if self.change.dry_run {
            let differences = link.differences(&options).await?;
            let mirrors = link.mirrors(&options.topics)?;
            show_lag(&link.now, &mirrors)?;
            check_dry_run(&differences, &options)?;
            message!("would promote {}", named(&mirrors));
            return Ok(());
        }
        let mirrors = Box::pin(link.promote(&options, self.idle)).await?;
        message!("promoted {}", named(&mirrors));
        show_jobs(&link, &mirrors).await;
        Ok(())
    }
}

impl FailoverArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (mut link, options) = (
            self.link.open(self.change.timeout).await?,
            ChangeOptions {
                accepts_differences: self.accept_differences,
                ..self.change.options()
            },
        );
        let mirrors = link.mirrors(&options.topics)?;
        if !mirrors.is_empty() {
            link.check_failover(&options)?;
        }
        show_lag(&link.now, &mirrors)?;
        let report = link.now.report.clone().unwrap_or_default();
        describe_offsets(&report)
            .into_iter()
            .for_each(|it| message!("the offsets of groups are {}", escaped(&it)));
        for difference in report
            .differences
            .iter()
            .filter(|it| it.concerns(&options.topics))
        {
            message!("warning: {}", escaped(&difference.text));
        }
        if link
            .now
            .mirrors()
            .any(|it| mirrors.contains(it.0) && it.1.partitions.iter().any(|it| it.lag().is_some()))
        {
            message!(
                "warning: the source is still responding, so both clusters may take writes after a failover"
            );
        }
        if mirrors.is_empty() && link.now.settings.is_primary {
            message!(
                "warning: this cluster is already the primary, as far as it knows. If the other one has been promoted in the meantime, this one becomes read-only when that one returns, and `ottla link rejoin` then sets aside what is written here from now on"
            );
        }
        if self.change.dry_run {
            message!("would fail over {}", named(&mirrors));
            return Ok(());
        }
        if !mirrors.is_empty() {
            let question = format!(
                "fail over {} without the records that were not copied",
                counted(mirrors.len(), "topic")
            );
            self.confirm.ask_on_cluster(&link.client, &question)?;
        }
        Box::pin(link.fail_over(&mirrors, &options)).await?;
        message!("promoted {}", named(&mirrors));
        show_jobs(&link, &mirrors).await;
        Ok(())
    }
}

/// A dry run fails if the command would.
pub(super) fn check_dry_run(
    differences: &[String],
    options: &ChangeOptions,
) -> Result<(), CommandError> {
    if options.accepts_differences {
        differences
            .iter()
            .for_each(|it| message!("warning: {}", escaped(it)));
    } else if !differences.is_empty() {
        return Err(failed_with(
            differences,
            "the clusters differ, so the command would wait or fail",
        ));
    }
    Ok(())
}

/// The promotion has succeeded even if this fails.
pub(super) async fn show_jobs(link: &LinkHandle, topics: &[String]) {
    match Box::pin(link.jobs_of(topics)).await {
        Ok(jobs) => {
            if !jobs.running.is_empty() {
                message!(
                    "these jobs now run here: {}",
                    escaped(&some_of(&jobs.running))
                );
            }
            if !jobs.standing_by.is_empty() {
                message!(
                    "these jobs stand by until the topics that they write to are promoted too: {}",
                    escaped(&some_of(&jobs.standing_by))
                );
            }
            if !jobs.paused.is_empty() {
                message!(
                    "these jobs are paused; start each with `ottla job resume` unless it still runs elsewhere: {}",
                    escaped(&some_of(&jobs.paused))
                );
            }
        }
        Err(error) => message!(
            "warning: cannot list the jobs, so check them with `ottla job list`: {}",
            escaped(&error.to_string())
        ),
    }
}

pub(super) fn named(topics: &[String]) -> String {
    match topics {
        [] => "0 topics".to_owned(),
        _ => format!(
            "{}: {}",
            counted(topics.len(), "topic"),
            escaped(&some_of(topics))
        ),
    }
}

/// What the source had beyond the mirrors when it last responded. It may have got more since.
fn show_lag(link: &LinkDescription, mirrors: &[String]) -> Result<(), CommandError> {
    let rows = link
        .mirrors()
        .filter(|it| mirrors.contains(it.0))
        .map(|(name, topic)| {
            let lag: Option<u64> = topic
                .partitions
                .iter()
                .map(MirrorStatus::last_known_lag)
                .sum();
            let age_ms = topic
                .partitions
                .iter()
                .try_fold(0, |most, it| Some(it.contact_age_ms?.max(most)));
            let age = age_ms.map(|it| format!("{} ago", format_seconds(it as f64 / 1000.0)));
            vec![
                escaped(name),
                lag.map_or("unknown".to_owned(), |it| it.to_string()),
                age.unwrap_or("unknown".to_owned()),
            ]
        });
    let mut output = Output::new();
    output.table(
        &["TOPIC", ">LAST KNOWN LAG", ">AS OF"],
        &Vec::from_iter(rows),
    )?;
    Ok(output.finish()?)
}
