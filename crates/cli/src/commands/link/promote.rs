//! `ottla link promote` and `ottla link failover`.

use std::time::Duration;

use clap::Args;
use ottla_client::admin::LinkDescription;
use ottla_client::text::durations::{format_seconds, parse_duration};
use ottla_client::text::quantities::counted;
use ottla_protocol::Offset;
use ottla_protocol::extensions::links::{FAILOVER_REQUEST, LinkReport, MirrorStatus};
use tokio::time::Instant;

use super::handle::{ChangeArgs, Link, LinkArgs, not_following, warn_of};
use super::show::describe_time_left;
use crate::confirm::ConfirmArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::output::Output;

/// Finish a migration: wait until everything is copied, and make the mirrors writable
///
/// Stop the producers and consumers of the source first. This command waits until the source has stopped growing and all its
/// records are here, copies the offsets of groups once more, and then promotes the mirrors to ordinary topics.
#[derive(Args, Debug)]
pub(crate) struct PromoteArgs {
    #[command(flatten)]
    change: ChangeArgs,

    /// How long the source must have had no new records
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration)]
    idle: Duration,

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

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    link: LinkArgs,
}

impl PromoteArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut link = self.link.open(self.change.timeout).await?;
        if self.change.dry_run {
            link.now.report.iter().for_each(warn_of);
            show_lag(&link.now, &self.change.mirrors(&link.now)?)?;
            eprintln!("would promote {}", named(&self.change.mirrors(&link.now)?));
            return Ok(());
        }
        let mirrors = loop {
            let mirrors = self.change.mirrors(&link.now)?;
            if mirrors.is_empty() {
                break mirrors;
            }
            self.wait_until_idle(&mut link, &mirrors).await?;
            let ends = source_ends(&link.now, &mirrors);
            let report = copy_offsets(&mut link).await?;
            if ends == source_ends(&link.now, &self.change.mirrors(&link.now)?) {
                warn_of(&report);
                if !report.active_in_source.is_empty() {
                    let groups = escaped(&report.active_in_source.join(", "));
                    eprintln!(
                        "warning: these groups still have members in the source, and will repeat here what they process there from now on: {groups}"
                    );
                }
                break mirrors;
            }
        };
        link.promote(&mirrors, &self.change).await?;
        eprintln!("promoted {}", named(&mirrors));
        Ok(())
    }

    async fn wait_until_idle(
        &self,
        link: &mut Link,
        mirrors: &[String],
    ) -> Result<(), CommandError> {
        let (mut ends, mut changed_at, mut first) = (Vec::new(), Instant::now(), None);
        link.wait(|link| {
            let now = source_ends(link, mirrors);
            let obstacle = not_following(link, mirrors)?;
            if obstacle.is_some() || now != ends {
                (ends, changed_at) = (now, Instant::now());
            }
            let lag: u64 = partitions(link, mirrors)
                .filter_map(MirrorStatus::lag)
                .sum();
            Ok(obstacle.or_else(|| {
                let (before, began) = *first.get_or_insert((lag, Instant::now()));
                if lag > 0 {
                    return Some(format!(
                        "{} to copy; time left: {}",
                        counted(lag, "offset"),
                        describe_time_left((before, lag), began.elapsed())
                    ));
                }
                (changed_at.elapsed() < self.idle).then(|| {
                    format!(
                        "the source must have no new records for {}",
                        format_seconds(self.idle.as_secs_f64())
                    )
                })
            }))
        })
        .await
    }
}

impl FailoverArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut link = self.link.open(self.change.timeout).await?;
        let mirrors = self.change.mirrors(&link.now)?;
        show_lag(&link.now, &mirrors)?;
        if partitions(&link.now, &mirrors).any(|it| it.lag().is_some()) {
            eprintln!(
                "warning: the source is still responding, so both clusters may take writes after a failover"
            );
        }
        if self.change.dry_run {
            eprintln!("would fail over {}", named(&mirrors));
            return Ok(());
        }
        if !mirrors.is_empty() {
            self.confirm.ask_on_cluster(
                &link.client,
                &format!(
                    "fail over {} without the records that were not copied",
                    counted(mirrors.len(), "topic")
                ),
            )?;
            if !link.now.settings.is_paused {
                warn_of(&link.round(FAILOVER_REQUEST).await?);
            }
        }
        link.promote(&mirrors, &self.change).await?;
        eprintln!("promoted {}", named(&mirrors));
        Ok(())
    }
}

/// Repeats rounds until one has copied the current offsets of all groups.
pub(super) async fn copy_offsets(link: &mut Link) -> Result<LinkReport, CommandError> {
    let began = Instant::now();
    loop {
        let report = link.round("promote").await?;
        if report.has_copied_offsets {
            return Ok(report);
        }
        let why = report.source_error.or(report.problems.last().cloned());
        let why = escaped(
            why.as_deref()
                .unwrap_or("a mirror is behind, or has an open transaction"),
        );
        if began.elapsed() > link.timeout {
            return Err(CommandError::Failed(format!(
                "timed out: the offsets of groups are not copied: {why}"
            )));
        }
        eprintln!("waiting: the offsets of groups are not copied yet: {why}");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

pub(super) fn partitions<'a>(
    link: &'a LinkDescription,
    mirrors: &'a [String],
) -> impl Iterator<Item = &'a MirrorStatus> {
    mirrors
        .iter()
        .filter_map(|it| link.topics.get(it))
        .flat_map(|it| &it.partitions)
}

fn source_ends(link: &LinkDescription, mirrors: &[String]) -> Vec<Option<Offset>> {
    partitions(link, mirrors)
        .map(|it| it.source_end_offset)
        .collect()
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
