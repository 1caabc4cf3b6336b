//! Pausing and resuming a job.

use maud::{Markup, html};

use super::steps::{ConsoleAction, at_this_broker, named};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::pages::jobs::visible_job;
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::visit::PageRequest;

pub(super) struct PauseJobAction<const PAUSES: bool>(String);

impl<const PAUSES: bool> ConsoleAction for PauseJobAction<PAUSES> {
    const TITLE: &str = if PAUSES { "Pause job" } else { "Resume job" };
    const SECTION: ConsoleSection = ConsoleSection::Jobs;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        Ok(PauseJobAction(visit.segment("name")?.to_owned()))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Markup, PageError> {
        let source = visible_job(visit, &self.0)?;
        visit
            .client()
            .admin()
            .set_job_paused(&source.group(), PAUSES, true)
            .await?;
        Ok(html! {
            @if PAUSES {
                p { "The job " (named(&self.0)) " will stop delivering records. They keep waiting until you resume it." }
            } @else {
                p { "The job " (named(&self.0)) " will deliver all records that are due" @if !source.target().is_empty() { " to " (named(source.target())) } "." }
            }
        })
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
        visit
            .client()
            .admin()
            .set_job_paused(&visible_job(visit, &self.0)?.group(), PAUSES, false)
            .await?;
        Ok(paths::job(&self.0))
    }

    fn origin(visit: &PageRequest) -> String {
        paths::job(visit.segment("name").unwrap_or_default())
    }
}
