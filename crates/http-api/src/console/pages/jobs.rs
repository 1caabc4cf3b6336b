//! The jobs, and the partitions of one.

use std::collections::BTreeSet;
use std::time::Duration;

use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::admin::{Job, JobDescription, JobPartition, JobSkip};
use ottla_client::text::durations::format_seconds;
use ottla_client::text::escape::escaped_lines;
use ottla_client::text::quantities::format_bytes;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::function_state::state_retention_ms;
use ottla_protocol::extensions::job_definition::{FUNCTION_JQ, FUNCTION_WASM};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{FORWARD_TO, JobState, RETRY_GROUP};
use tokio::time::timeout;

use crate::console::dead_letters::counts::{OpenLetters, open_letters};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::{DASH, number, number_or_dash, shown, shown_message};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, command, fact, link, time, warning, with_code};

const LOG_WAIT_MAX: Duration = Duration::from_secs(2);

/// The jobs whose topic and configs the visitor may describe.
pub(in crate::console) fn visible_jobs(visit: &PageRequest) -> impl Iterator<Item = Job> {
    let forwarding = visit
        .image
        .job_topics()
        .filter_map(|it| Job::of_topic(&it.name, &it.configs));
    let defined = visit
        .image
        .defined_jobs()
        .filter_map(|(group, configs)| Job::of_group(group, configs));
    forwarding.chain(defined).filter(|job| {
        let topic = AclResource::Topic(&job.topic);
        visit.may(Operation::Describe, topic)
            && visit.may(Operation::DescribeConfigs, AclResource::Group(&job.group()))
            && (job.kind != JobKind::Forward || visit.may(Operation::DescribeConfigs, topic))
    })
}

pub(in crate::console) fn visible_job(visit: &PageRequest, name: &str) -> Result<Job, PageError> {
    visible_jobs(visit)
        .find(|it| it.name == name)
        .ok_or_else(|| PageError::not_found("job", name))
}

pub(in crate::console) async fn list(visit: &PageRequest) -> PageResult {
    let described = visit
        .client()
        .admin()
        .describe_jobs(visible_jobs(visit).collect())
        .await;
    let columns: Vec<ListColumn<JobDescription>> = vec![
        ListColumn::text("Job").sorted(|a, b| a.job.name.cmp(&b.job.name)),
        ListColumn::text("State").sorted(|a, b| b.state().cmp(&a.state())),
        ListColumn::text("Kind").sorted(|a, b| a.job.kind.name().cmp(b.job.kind.name())),
        ListColumn::number("Pending").sorted(|a, b| a.pending_records().cmp(&b.pending_records())),
        ListColumn::text("Next due"),
        ListColumn::text("Target"),
    ];
    let jobs = described.into_iter().collect::<Result<Vec<_>, _>>()?;
    let listing = Listing::new(visit, columns, jobs, |it, fits| {
        fits(&it.job.name) || fits(&it.job.topic) || fits(it.job.target())
    });
    let groups = Vec::from_iter(listing.rows.iter().map(|it| letter_group(&it.job)));
    let letters = open_letters(visit, &groups).await;
    let example = ShellCommand::new("ottla topic create")
        .name("TOPIC.later")
        .option("--config", format!("{FORWARD_TO}=TOPIC"));
    let body = html! {
        (listing.render("job", html! {}, |job| html! {
            td { (link(&paths::job(&job.job.name), &job.job.name)) }
            td { (state_badge(job.state())) (losses(job, letters.get(&letter_group(&job.job)))) }
            td { (job.job.kind.name()) }
            td.number { (number_or_dash(job.pending_records())) }
            td.whole { (time(job.next_due_ms().unwrap_or(-1))) }
            td { (targets(job)) }
        }))
        p.footnote { "The brokers run jobs. To delay records, create a topic that forwards them:" }
        (command(&example))
        p.footnote { "To filter or change records, create a function:" }
        (command(&ShellCommand::new("ottla function create").name("NAME").option("--topic", "TOPIC").option("--to", "TARGET").option("--jq", "PROGRAM")))
        p.footnote { "To send records to a webhook, create a push subscription:" }
        (command(&ShellCommand::new("ottla push create").name("NAME").option("--topic", "TOPIC").option("--url", "URL")))
        p.footnote { "To query a topic with SQL, capture it as a table:" }
        (command(&ShellCommand::new("ottla capture create").name("NAME").option("--topic", "TOPIC")))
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
    let (source, group) = (&job.job, job.job.group());
    let letter_groups = [letter_group(source)];
    let (logs, letters) = tokio::join!(
        worker_logs(visit, &job),
        open_letters(visit, &letter_groups)
    );
    let letters = letters.get(&letter_groups[0]);
    let may_change = visit.may(Operation::AlterConfigs, AclResource::Group(&group));
    let columns: Vec<ListColumn<(usize, &JobPartition)>> = vec![
        ListColumn::number(if source.kind == JobKind::Capture {
            "Writer"
        } else {
            "Partition"
        })
        .sorted(|a, b| a.0.cmp(&b.0)),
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
        (notices(&job, letters))
        dl.facts {
            (fact("Source", link(&paths::topic(&source.topic), &source.topic)))
            (fact("Target", targets(&job)))
            @if source.is_stateful() { (state_fact(state_retention_ms(&source.configs))) }
            @if let Some(topic) = source.dead_letter_topic() {
                (fact("Dead letters", link(&paths::dead_letters(&letter_groups[0]), topic)))
                (fact("Open dead letters", letters.map_or(DASH.to_owned(), OpenLetters::text)))
            }
            (fact("Pending", number_or_dash(job.pending_records())))
            @if let held @ 1.. = job.held_bytes() { (fact("Kept for the job", format_bytes(held as f64))) }
            @if let Some(topic) = &source.redrive_topic { (fact("Redrives", shown(topic))) }
            @if let Some(table) = job.table() {
                (fact("Rows", number_or_dash(table.rows)))
                (fact("Rows with errors", number_or_dash(Some(table.error_rows))))
                (fact("Missed offsets", number_or_dash(Some(table.missed_offsets))))
                (fact("Expired rows", number(table.expired_rows)))
                (fact("Files", number_or_dash(table.data_files)))
                (fact("Last commit", time(table.committed_ms)))
            }
        }
        @if let Some(query) = job.table().and_then(|it| it.query()) {
            p.footnote { "To query the table:" }
            (command(&ShellCommand::new("duckdb").option("-c", query)))
        }
        (listing.render("partition", html! {}, |(index, JobPartition { leader, status })| html! {
            td.number { (index) }
            td { (state_badge(status.state)) }
            td.number { (number_or_dash(status.pending_records)) }
            td.whole { (time(status.next_due_ms.unwrap_or(-1))) }
            td.number { (number_or_dash(leader.map(|it| it.0))) }
            td.number {
                @if let Some(offset) = status.rejected_offset { a href=(paths::record(&source.topic, *index as i32, offset)) { (offset.0) } } @else { (DASH) }
            }
        }))
        (definition(source, may_change))
        @for (broker, log) in &logs { h2 { "Output on broker " (broker.0) } pre { (escaped_lines(log)) } }
        @if let Some(principal) = job.principal() { p.footnote { "The job has the permissions of " (shown(principal)) "." } }
    };
    let is_paused = ottla_broker_state::jobs::is_paused(&visit.image, &group);
    let actions = [
        (
            "resume-job",
            if is_paused { "Resume" } else { "Try again" },
            is_paused || job.is_held_up(),
        ),
        (
            "skip-records",
            "Skip records",
            JobSkip::plan(&job, &[]).is_ok(),
        ),
        ("pause-job", "Pause", !is_paused),
    ];
    let page = ConsolePage {
        is_detail: true,
        is_live: true,
        badges: html! { (state_badge(job.state())) (losses(&job, letters)) },
        buttons: html! {
            @for (action, label, _) in actions.iter().filter(|it| it.2 && may_change) { a.button href=(paths::action_on(action, name)) { (label) } }
        },
        ..ConsolePage::new(ConsoleSection::Jobs, name, body)
    };
    Ok(page.respond(visit))
}

fn state_fact(retention_ms: Option<i64>) -> Html {
    let text = match retention_ms.map(|it| format_seconds(it as f64 / 1000.0)) {
        Some(time) => format!("In the target, for {time} after a key's last change"),
        None => "In the target, until a key is deleted".to_owned(),
    };
    fact("State", text)
}

fn notices(job: &JobDescription, letters: Option<&OpenLetters>) -> Html {
    html! {
        @if let Some(reason) = job.reason() { p.notice.warning { "The job is waiting: " (with_code(reason)) } }
        @if let missed @ 1.. = missed_offsets(job) { (warning(&format!("{} offsets were deleted before the job had read them.", number(missed)))) }
        @if let Some(OpenLetters { count: 1.., last_reason, .. }) = letters { p.notice.warning { "The last error was: " (shown_message(last_reason)) } }
        @if let Some(error) = job.table().and_then(|it| it.maintenance_error.as_ref()) { p.notice.warning { "The maintenance of the table fails: " (shown_message(error)) } }
    }
}

fn definition(source: &Job, may_change: bool) -> Html {
    html! {
        @if let Some(program) = source.configs.get(FUNCTION_JQ) {
            h2 { "Program" }
            pre.card.source { (escaped_lines(program)) }
            @if may_change { p.footnote { a href=(change_link(source, FUNCTION_JQ, program)) { "Edit program" } } }
        }
        @if source.is_stateful() && may_change {
            p.footnote { "The program sees the state of each key as " code { ".previous" } ". To compute all states again:" }
            (command(&ShellCommand::new("ottla function rebuild").name(&source.name)))
        }
        h2 { "Settings" }
        .card.scrolls tabindex="0" role="region" aria-label="settings" { table { tbody {
            @for (name, value) in source.configs.iter().filter(|it| ![FUNCTION_JQ, FUNCTION_WASM].contains(&it.0.as_str())) { tr {
                td.wraps { code { (shown(name)) } }
                td.wraps { code { (shown(value)) } }
                td.number { @if may_change { a href=(change_link(source, name, value)) aria-label={ "Change " (shown(name)) } { "Change" } } }
            } }
        } } }
        @if let Some(hash) = source.configs.get(FUNCTION_WASM) { h2 { "WebAssembly module" } pre { (shown(hash)) } }
    }
}

/// The group under which the job's dead letters are listed.
fn letter_group(job: &Job) -> String {
    job.configs
        .get(RETRY_GROUP)
        .cloned()
        .unwrap_or_else(|| job.group())
}

fn missed_offsets(job: &JobDescription) -> u64 {
    job.statuses().map(|it| it.missed_offsets).sum()
}

/// A job can be running although its records do not arrive.
fn losses(job: &JobDescription, letters: Option<&OpenLetters>) -> Html {
    html! {
        @if let Some(letters) = letters.filter(|it| it.count > 0) { " " (badge(Tone::Warning, &format!("Dead letters: {}", letters.text()))) }
        @if missed_offsets(job) > 0 { " " (badge(Tone::Warning, "Missed records")) }
    }
}

fn change_link(job: &Job, setting: &str, value: &str) -> String {
    let (kind, name) = match job.kind {
        JobKind::Forward => ("topic", job.topic.to_string()),
        JobKind::Function | JobKind::Push | JobKind::Capture => ("group", job.group()),
    };
    paths::with_query(
        &paths::action_on("change-setting", &name),
        &[("kind", kind), ("setting", setting), ("value", value)],
    )
}

/// The recent output of a function on the leaders that respond, if the visitor may read its source.
async fn worker_logs(visit: &PageRequest, job: &JobDescription) -> Vec<(NodeId, String)> {
    if job.job.kind != JobKind::Function
        || !visit.may(Operation::Read, AclResource::Topic(&job.job.topic))
    {
        return Vec::new();
    }
    let (admin, leaders) = (
        visit.client().admin(),
        BTreeSet::from_iter(job.partitions.iter().filter_map(|it| it.leader)),
    );
    let asked = Vec::from_iter(
        leaders
            .iter()
            .map(|it| timeout(LOG_WAIT_MAX, admin.worker_log(&job.job, *it))),
    );
    let logs = leaders.iter().zip(futures::future::join_all(asked).await);
    Vec::from_iter(
        logs.filter_map(|(broker, log)| {
            Some((*broker, log.ok()?.ok().filter(|it| !it.is_empty())?))
        }),
    )
}

fn targets(job: &JobDescription) -> Html {
    html! {
        @if matches!(job.job.kind, JobKind::Push | JobKind::Capture) { (shown(job.target())) }
        @for (index, topic) in job.job.target_topics().enumerate() { @if index > 0 { ", " } (link(&paths::topic(topic), topic)) }
    }
}

fn state_badge(state: JobState) -> Html {
    match state {
        JobState::Running => badge(Tone::Good, "Running"),
        JobState::Starting => badge(Tone::Plain, "Starting"),
        JobState::Paused => badge(Tone::Warning, "Paused"),
        JobState::Waiting => badge(Tone::Bad, "Waiting"),
    }
}
