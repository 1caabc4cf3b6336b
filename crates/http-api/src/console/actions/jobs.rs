//! Pausing and resuming a job, and letting it skip records.

use std::sync::OnceLock;

use hyper::StatusCode;
use maud::html;
use ottla_client::Client;
use ottla_client::admin::{JobChangeError, JobDescription, JobSkip};
use ottla_protocol::Offset;

use super::preview::Preview;
use super::steps::{ConsoleAction, at_this_broker, named};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::pages::jobs::visible_job;
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::visit::PageRequest;

pub(super) struct PauseJobAction<const PAUSES: bool>(String);

/// With the records that its review has found.
pub(super) struct SkipRecordsAction(String, OnceLock<Vec<(i32, Offset)>>);

impl<const PAUSES: bool> ConsoleAction for PauseJobAction<PAUSES> {
    const TITLE: &str = if PAUSES { "Pause job" } else { "Resume job" };
    const SECTION: ConsoleSection = ConsoleSection::Jobs;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        Ok(PauseJobAction(visit.segment("name")?.to_owned()))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let source = visible_job(visit, &self.0)?;
        visit
            .client()
            .admin()
            .set_job_paused(&source.group(), PAUSES, true)
            .await?;
        Ok(Preview::of(html! {
            @if PAUSES {
                p { "The job " (named(&self.0)) " will stop delivering records. They keep waiting until you resume it." }
            } @else {
                p { "The job " (named(&self.0)) " will deliver all records that are due" @if !source.target().is_empty() { " to " (named(source.target())) } "." }
            }
        }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        at_this_broker(
            visit,
            ShellCommand::new(if PAUSES {
                "ottla job pause"
            } else {
                "ottla job resume"
            })
            .name(&self.0),
        )
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        change(visit, &self.0, |client, job| async move {
            let admin = client.admin();
            if PAUSES {
                admin.pause_job(job.job).await
            } else {
                admin.resume_job(job).await
            }
        })
        .await
    }

    fn origin(visit: &PageRequest) -> String {
        paths::job(visit.segment("name").unwrap_or_default())
    }
}

impl ConsoleAction for SkipRecordsAction {
    const TITLE: &str = "Skip records";
    const SECTION: ConsoleSection = ConsoleSection::Jobs;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        Ok(SkipRecordsAction(
            visit.segment("name")?.to_owned(),
            OnceLock::new(),
        ))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let job = described(visit, &self.0).await?;
        let skip = JobSkip::plan(&job, &[])?;
        let what = skip.describe(&job.job);
        if let JobSkip::Records(records) = skip {
            self.1.get_or_init(|| records);
        }
        Ok(Preview::of(
            html! { p { "The job " (named(&self.0)) " will continue without " (what) ". This cannot be undone." } },
        ))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let command = ShellCommand::new("ottla job skip").name(&self.0);
        let records = self.1.get().into_iter().flatten();
        let command = records.fold(command, |all, it| all.name(&format!("{}:{}", it.0, it.1)));
        at_this_broker(visit, command.flag("--yes"))
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let records = self.1.get().cloned().unwrap_or_default();
        change(visit, &self.0, |client, job| async move {
            let skip = JobSkip::plan(&job, &records)?;
            client.admin().skip_in_job(job, &skip).await
        })
        .await
    }

    fn origin(visit: &PageRequest) -> String {
        paths::job(visit.segment("name").unwrap_or_default())
    }
}

async fn described(visit: &PageRequest, name: &str) -> Result<JobDescription, PageError> {
    Ok(visit
        .client()
        .admin()
        .describe_job(visible_job(visit, name)?)
        .await?)
}

/// The change is a task, so that all its steps are made even if the visitor leaves. Returns the page of the job.
async fn change<F>(
    visit: &PageRequest,
    name: &str,
    steps: impl FnOnce(Client, JobDescription) -> F,
) -> Result<String, PageError>
where
    F: Future<Output = Result<JobDescription, JobChangeError>> + Send + 'static,
{
    let job = described(visit, name).await?;
    let changed = tokio::spawn(steps(visit.client().clone(), job)).await;
    changed.map_err(|_| {
        PageError::new(StatusCode::SERVICE_UNAVAILABLE, "The broker is stopping.")
    })??;
    Ok(paths::job(name))
}

impl From<JobChangeError> for PageError {
    fn from(error: JobChangeError) -> PageError {
        match error {
            JobChangeError::Client(error) => error.into(),
            other => PageError::sentence(other),
        }
    }
}
