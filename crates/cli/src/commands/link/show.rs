//! `ottla link list` and `ottla link describe`.

use std::time::Duration;

use clap::Args;
use ottla_client::admin::LinkDescription;
use ottla_client::text::durations::format_seconds;
use ottla_links::operator::names_of_links;
use ottla_protocol::extensions::links::{LinkReport, PRIMARY, REQUEST, STANDBY};
use ottla_protocol::extensions::state::CopyMethod;
use serde_json::{Value, json};

use super::handle::LinkArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::output::Output;

const WAIT_MAX: Duration = Duration::from_secs(1);
const UNFINISHED: &str = "a switchover has not ended: unless it is still running, run it again on the cluster that is to be the primary";

/// List the links with their states and lag
#[derive(Args, Debug)]
pub(crate) struct ListLinksArgs {
    /// Print one JSON object per link
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Show the lag of each mirror, the time left, and why a partition waits
#[derive(Args, Debug)]
pub(crate) struct DescribeLinkArgs {
    /// Print a JSON object, with the status of each partition
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    link: LinkArgs,
}

impl ListLinksArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, mut links) = (self.connect.client_without_settings().await?, Vec::new());
        for name in names_of_links(&client).await? {
            links.extend(client.admin().describe_link(&name).await?);
        }
        let mut output = Output::new();
        if self.json {
            links.iter().try_for_each(|it| output.json(&to_json(it)))?;
        } else {
            let rows = links.iter().map(|it| {
                let (state, mirrors) = (it.state().name().to_owned(), it.mirrors().count());
                vec![
                    it.name.clone(),
                    role(it).to_owned(),
                    state,
                    mirrors.to_string(),
                    or_unknown(it.lag(), mirrors > 0),
                    escaped(&it.settings.servers),
                ]
            });
            output.table(
                &["LINK", "ROLE", "STATE", ">MIRRORS", ">LAG", "SOURCE"],
                &Vec::from_iter(rows),
            )?;
        }
        Ok(output.finish()?)
    }
}

impl DescribeLinkArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut link = self.link.open(WAIT_MAX).await?;
        let time_left = if self.json || !link.is_behind() {
            None
        } else {
            link.time_left().await?
        };
        let (link, mut output) = (link.now, Output::new());
        if self.json {
            output.json(&to_json(&link))?;
            return Ok(output.finish()?);
        }
        let facts = [
            ("link", link.name.clone()),
            ("role", role(&link).to_owned()),
            ("state", link.state().name().to_owned()),
        ];
        let configs = link.configs.iter().filter(|it| it.0 != REQUEST);
        let configs = configs.map(|(name, value)| {
            (
                "config",
                format!("{name}={}", value.as_deref().unwrap_or("(hidden)")),
            )
        });
        for (label, value) in facts
            .into_iter()
            .chain(time_left.map(|it| ("time left", it)))
            .chain(
                link.report
                    .as_ref()
                    .and_then(describe_offsets)
                    .map(|it| ("offsets", it)),
            )
            .chain([("not copied", CopyMethod::Link.left_out())])
            .chain(configs)
        {
            output.line(&format!("{label:10} {}", escaped(&value)))?;
        }
        output.line("")?;
        let rows = link.topics.iter().map(|(name, it)| {
            let behind = or_unknown(
                it.lag_ms().map(|ms| format_seconds(ms as f64 / 1000.0)),
                it.is_mirror,
            );
            vec![
                escaped(name),
                it.partitions.len().to_string(),
                it.state().name().to_owned(),
                or_unknown(it.lag(), it.is_mirror),
                behind,
            ]
        });
        output.table(
            &["TOPIC", ">PARTITIONS", "STATE", ">LAG", ">BEHIND"],
            &Vec::from_iter(rows),
        )?;
        let reasons = link
            .reasons()
            .into_iter()
            .map(|(reason, partitions)| format!("{}: {reason}", some_of(&partitions)));
        let report = link.report.clone().unwrap_or_default();
        let problems = report
            .source_error
            .iter()
            .chain(&report.problems)
            .map(String::as_str)
            .chain(link.is_switching_over().then_some(UNFINISHED))
            .map(|it| format!("problem: {it}"));
        let active =
            (!report.active_here.is_empty() && report.is_paired != Some(true)).then(|| {
                format!(
                    "these groups have members here, so their offsets are not copied: {}",
                    report.active_here.join(", ")
                )
            });
        for line in reasons.chain(problems).chain(
            report
                .notes
                .iter()
                .chain(&active)
                .map(|it| format!("note: {it}")),
        ) {
            output.line(&escaped(&line))?;
        }
        Ok(output.finish()?)
    }
}

/// How old the copied offsets are, and what newer ones wait for.
pub(super) fn describe_offsets(report: &LinkReport) -> Option<String> {
    let age = format_seconds(report.offsets_age_ms? as f64 / 1000.0);
    let obstacle = report
        .offsets_obstacle
        .as_ref()
        .map(|it| format!(", because {it}"));
    let age = if report.knows_offsets_age {
        format!("{age} old")
    } else {
        format!("of unknown age, and not copied for at least {age}")
    };
    Some(age + &obstacle.unwrap_or_default())
}

fn role(link: &LinkDescription) -> &'static str {
    if link.settings.is_primary {
        PRIMARY
    } else {
        STANDBY
    }
}

fn or_unknown(value: Option<impl ToString>, is_expected: bool) -> String {
    value.map_or(if is_expected { "unknown" } else { "-" }.to_owned(), |it| {
        it.to_string()
    })
}

fn to_json(link: &LinkDescription) -> Value {
    let topics = link.topics.iter().map(|(name, topic)| {
        let partitions = topic.partitions.iter().enumerate().map(|(number, it)| {
            json!({
                "partition": number, "state": it.state, "reason": it.reason, "end_offset": it.end_offset,
                "source_end_offset": it.source_end_offset, "lag": it.lag(), "lag_ms": it.lag_ms,
            })
        });
        json!({"name": name, "is_mirror": topic.is_mirror, "state": topic.state(), "lag": topic.lag(), "partitions": Vec::from_iter(partitions)})
    });
    let report = link.report.clone().unwrap_or_default();
    json!({
        "name": link.name, "role": role(link), "state": link.state(), "configs": link.configs, "lag": link.lag(), "lag_ms": link.lag_ms(),
        "topics": Vec::from_iter(topics), "source_error": report.source_error, "problems": report.problems, "notes": report.notes,
        "differences": report.differences, "offsets_age_ms": report.offsets_age_ms,
    })
}
