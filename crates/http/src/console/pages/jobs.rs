//! The jobs, and the partitions of one.

use futures::StreamExt;
use maud::{Markup, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::admin::{JobDescription, JobPartition, WaitingTopic};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_metadata::image::TopicImage;
use ottla_protocol::jobs::{FORWARD_PREFIX, FORWARD_TO, JobState, RETRY_GROUP, is_job_config};

use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::{DASH, number_or_dash, shown, shown_message};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, command, fact, link, time};

/// The jobs whose topic and group configs the visitor may describe.
pub(in crate::console) fn visible_sources(
    visit: &PageRequest,
) -> impl Iterator<Item = WaitingTopic> {
    visit
        .image
        .job_topics()
        .filter_map(|it| visible_source(visit, it))
}

pub(super) fn visible_source(visit: &PageRequest, topic: &TopicImage) -> Option<WaitingTopic> {
    let configs = topic
        .configs
        .iter()
        .filter(|it| is_job_config(it.0) && it.0 != ottla_metadata::config::JOB_PRINCIPAL);
    let configs = configs.map(|(name, value)| (name.clone(), value.trim().to_owned()));
    let source = WaitingTopic {
        name: topic.name.clone(),
        configs: configs.collect(),
    };
    let group = source.group();
    let is_visible = visit.may(Operation::Describe, AclResource::Topic(&topic.name))
        && [AclResource::Topic(&topic.name), AclResource::Group(&group)]
            .into_iter()
            .all(|it| visit.may(Operation::DescribeConfigs, it));
    (is_visible && !source.target().is_empty()).then_some(source)
}

pub(in crate::console) fn visible_job(
    visit: &PageRequest,
    name: &str,
) -> Result<WaitingTopic, PageError> {
    let topic = name
        .strip_prefix(FORWARD_PREFIX)
        .and_then(|it| visit.image.topic(it));
    topic
        .and_then(|it| visible_source(visit, it))
        .ok_or_else(|| PageError::not_found("job", name))
}

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let admin = visit.client().admin();
    let described = Vec::from_iter(visible_sources(visit).map(|it| admin.describe_job(it)));
    let described: Vec<_> = futures::stream::iter(described)
        .buffered(GROUPS_IN_FLIGHT_MAX)
        .collect()
        .await;
    let columns: Vec<ListColumn<JobDescription>> = vec![
        ListColumn::text("Job").sorted(|a, b| a.source.name.cmp(&b.source.name)),
        ListColumn::text("State").sorted(|a, b| b.state().cmp(&a.state())),
        ListColumn::number("Pending").sorted(|a, b| a.pending_records().cmp(&b.pending_records())),
        ListColumn::text("Next due"),
        ListColumn::text("Target"),
    ];
    let jobs = described.into_iter().collect::<Result<Vec<_>, _>>()?;
    let listing = Listing::new(visit, columns, jobs, |it, fits| {
        fits(&it.source.job_name()) || fits(it.source.target())
    });
    let example = ShellCommand::new("ottla topic create")
        .name("TOPIC.later")
        .option("--config", format!("{FORWARD_TO}=TOPIC"));
    let body = html! {
        (listing.render("job", html! {}, |job| html! {
            td { (link(&paths::job(&job.source.job_name()), &job.source.job_name())) }
            td { (state_badge(job.state())) }
            td.number { (number_or_dash(job.pending_records())) }
            td.whole { (time(job.next_due_ms().unwrap_or(-1))) }
            td { (link(&paths::topic(job.source.target()), job.source.target())) }
        }))
        p.footnote { "A job delivers delayed records or retries. To delay records, create a topic that forwards them:" }
        (command(&example))
    };
    Ok(ConsolePage {
        is_live: true,
        ..ConsolePage::new(ConsoleSection::Jobs, "Jobs", body)
    }
    .respond(visit))
}

pub(in crate::console) async fn partitions(visit: &PageRequest) -> PageResult {
    let name = visit.segment("job")?;
    let job = visit
        .client()
        .admin()
        .describe_job(visible_job(visit, name)?)
        .await?;
    let (source, group) = (&job.source, job.source.group());
    let columns: Vec<ListColumn<(usize, &JobPartition)>> = vec![
        ListColumn::number("Partition").sorted(|a, b| a.0.cmp(&b.0)),
        ListColumn::text("State").sorted(|a, b| b.1.status.state.cmp(&a.1.status.state)),
        ListColumn::number("Pending")
            .sorted(|a, b| a.1.status.pending_records.cmp(&b.1.status.pending_records)),
        ListColumn::text("Next due"),
        ListColumn::number("Leader"),
        ListColumn::number("Rejected offset"),
    ];
    let listing = Listing::new(
        visit,
        columns,
        job.partitions.iter().enumerate(),
        |it, fits| fits(&it.0.to_string()) || fits(it.1.status.state.name()),
    );
    let body = html! {
        @if let Some(reason) = job.reason() { p.notice.warning { "The job is waiting: " @for (index, part) in shown_message(reason).split('`').enumerate() { @if index % 2 == 1 { code { (part) } } @else { (part) } } } }
        dl.facts {
            (fact("Source", link(&paths::topic(&source.name), &source.name)))
            (fact("Target", link(&paths::topic(source.target()), source.target())))
            @if let Some(topic) = source.dead_letter_topic() {
                (fact("Dead letters", link(&paths::dead_letters(source.configs.get(RETRY_GROUP).unwrap_or(&group)), topic)))
            }
            (fact("Pending", number_or_dash(job.pending_records())))
        }
        (listing.render("partition", html! {}, |(number, JobPartition { leader, status })| html! {
            td.number { (number) }
            td { (state_badge(status.state)) }
            td.number { (number_or_dash(status.pending_records)) }
            td.whole { (time(status.next_due_ms.unwrap_or(-1))) }
            td.number { (number_or_dash(leader.map(|it| it.0))) }
            td.number {
                @if let Some(offset) = status.rejected_offset { a href=(paths::record(&source.name, *number as i32, offset)) { (offset.0) } } @else { (DASH) }
            }
        }))
        @if let Some(principal) = job.principal() { p.footnote { "The job has the permissions of " (shown(principal)) "." } }
    };
    let is_paused = ottla_broker_state::jobs::is_paused(&visit.image, &group);
    let (action, label) = if is_paused {
        ("resume-job", "Resume")
    } else {
        ("pause-job", "Pause")
    };
    let page = ConsolePage {
        is_detail: true,
        is_live: true,
        badges: state_badge(job.state()),
        buttons: html! {
            @if visit.may(Operation::AlterConfigs, AclResource::Group(&group)) { a.button href=(paths::action_on(action, name)) { (label) } }
        },
        ..ConsolePage::new(ConsoleSection::Jobs, name, body)
    };
    Ok(page.respond(visit))
}

fn state_badge(state: JobState) -> Markup {
    match state {
        JobState::Running => badge(Tone::Good, "Running"),
        JobState::Starting => badge(Tone::Plain, "Starting"),
        JobState::Paused => badge(Tone::Warning, "Paused"),
        JobState::Waiting => badge(Tone::Bad, "Waiting"),
    }
}
