//! Redrives and discards letters. Asking for the page is the trial; its button does it. Either can be stopped at any time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hyper::StatusCode;
use maud::{Markup, html};
use ottla_client::Client;
use ottla_dead_letters::{DeadLetterQueue, LetterNotice, Redrive, RedriveOptions};
use parking_lot::Mutex;

use super::selection::{self, FIELDS, field, letters_page, visible_group, with_options};
use crate::console::actions::steps::at_this_broker;
use crate::console::error::{PageError, PageResult};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::stream::{PageStream, WORK_TIME_MAX, progress, streamed};
use crate::console::text::{counted, number, shown, shown_message};
use crate::console::visit::{FormFields, PageRequest};
use crate::console::widgets::{command, problem, warning};

const REDRIVE_FIELDS: [(&str, &str); 3] = [
    ("to", "--to"),
    ("trust", "--trust-topic"),
    ("rate", "--rate"),
];
const NOTICES_MAX: usize = 20;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

struct LetterHandling {
    client: Client,
    group: Arc<str>,
    options: RedriveOptions,
    /// What the button sends.
    fields: FormFields,
    command: ShellCommand,
    /// Of this page.
    path: String,
    executes: bool,
    notices: Arc<Mutex<PendingNotices>>,
}

/// What the page has not been told yet.
#[derive(Default)]
struct PendingNotices {
    pieces: Vec<Markup>,
    count: usize,
    progress: Option<Markup>,
}

pub(in crate::console) async fn redrive(visit: &PageRequest) -> PageResult {
    let more = html! {
        (field(&visit.query, "to", "Target topic", "original or redrive topic"))
        (field(&visit.query, "trust", "Also trust dead letters from", "only consumed topics"))
        (field(&visit.query, "rate", "Records per second", "no limit"))
    };
    serve(
        visit,
        ("Redrive dead letters", "ottla group dead-letters redrive"),
        more,
        async |handling, page| {
            let work = async { handling.redrive(handling.open().await?).await };
            Box::pin(handling.with_notices(work, &page)).await
        },
    )
}

pub(in crate::console) async fn discard(visit: &PageRequest) -> PageResult {
    if visit.is_change() && visit.form.get("confirm") != &*visible_group(visit)? {
        return Err(PageError::invalid(
            "The name that you typed does not match the group, so nothing was discarded.",
        ));
    }
    serve(
        visit,
        ("Discard dead letters", "ottla group dead-letters discard"),
        html! {},
        async |handling, page| {
            let work = async { handling.discard(handling.open().await?).await };
            Box::pin(handling.with_notices(work, &page)).await
        },
    )
}

fn serve<F>(
    visit: &PageRequest,
    (title, command): (&str, &'static str),
    more_fields: Markup,
    work: impl FnOnce(LetterHandling, PageStream) -> F,
) -> PageResult
where
    F: Future<Output = Result<(), PageError>> + Send + 'static,
{
    let group = visible_group(visit)?;
    if !visit.may_make_changes() {
        return Err(PageError::new(
            StatusCode::FORBIDDEN,
            "You must sign in to make changes.",
        ));
    }
    let (executes, path) = (visit.is_change(), visit.head.uri.path().to_owned());
    let fields = if executes { &visit.form } else { &visit.query };
    let form = html! {
        h2 data-changing[executes] { (title) }
        @if !executes {
            form.card.search action=(path) {
                (selection::form_fields(fields))
                (field(fields, "limit", "Limit", "all"))
                (more_fields)
                .buttons { button { "Update preview" } }
            }
        }
    };
    let options = match options(fields, visit.broker().clock.now_ms()) {
        Ok(options) => options,
        Err(error) => {
            return Ok(
                letters_page(&group, html! { (form) (problem(&error.message)) }).respond(visit),
            );
        }
    };
    let mut known = FIELDS.to_vec();
    known.extend(REDRIVE_FIELDS.iter().filter(|_| path.ends_with("/redrive")));
    let command = with_options(ShellCommand::new(command).name(&group), fields, &known);
    let names = known.iter().map(|it| it.0).filter(|name| fields.has(name));
    let handling = LetterHandling {
        client: visit.client().clone(),
        fields: FormFields(
            names
                .map(|name| (name.to_owned(), fields.get(name).to_owned()))
                .collect(),
        ),
        group: Arc::clone(&group),
        command: at_this_broker(visit, command.flag("--execute")),
        notices: Arc::default(),
        options,
        path,
        executes,
    };
    streamed(visit, letters_page(&group, form), |page| {
        work(handling, page)
    })
}

fn options(fields: &FormFields, now_ms: i64) -> Result<RedriveOptions, PageError> {
    let rate = |text: &str| {
        let rate = text
            .parse::<f64>()
            .ok()
            .filter(|it| it.is_finite() && *it >= 0.1);
        rate.ok_or_else(|| PageError::invalid("The rate must be at least 0.1 records per second."))
    };
    let field = |name| Some(fields.get(name)).filter(|it| !it.is_empty());
    Ok(RedriveOptions {
        selection: selection::parse(fields, now_ms)?,
        to: field("to").map(str::to_owned),
        trusted_topics: Vec::from_iter(field("trust").map(str::to_owned)),
        rate: field("rate").map(rate).transpose()?,
        until: Some(Instant::now() + WORK_TIME_MAX),
    })
}

impl PendingNotices {
    fn add(&mut self, notice: LetterNotice) {
        let piece = match notice {
            LetterNotice::Warning(text) => warning(&shown_message(&text)),
            LetterNotice::Failure(text) => problem(&text),
            LetterNotice::Progress { redriven, total } => {
                self.progress = Some(progress(&format!(
                    "{} of {} records redriven",
                    number(redriven),
                    number(total)
                )));
                return;
            }
        };
        self.count += 1;
        match self.count {
            ..=NOTICES_MAX => self.pieces.push(piece),
            count if count == NOTICES_MAX + 1 => self.pieces.push(warning(
                "Further warnings are not shown. Use `ottla group dead-letters` to \
                     see them.",
            )),
            _ => {}
        }
    }

    fn take(&mut self) -> Markup {
        html! { @for piece in self.pieces.drain(..).chain(self.progress.take()) { (piece) } }
    }
}

impl LetterHandling {
    async fn open(&self) -> Result<DeadLetterQueue, PageError> {
        let notices = Arc::clone(&self.notices);
        selection::open(self.client.clone(), &self.group, move |notice| {
            notices.lock().add(notice)
        })
        .await
    }

    async fn with_notices(
        &self,
        work: impl Future<Output = Result<Markup, PageError>>,
        page: &PageStream,
    ) -> Result<(), PageError> {
        page.progress("Counting dead letters").await?;
        let mut work = std::pin::pin!(work);
        loop {
            let ended = tokio::time::timeout(PROGRESS_INTERVAL, &mut work).await;
            let notices = self.notices.lock().take();
            page.send(notices).await?;
            if let Ok(ended) = ended {
                return page.send(ended?).await;
            }
        }
    }

    async fn redrive(&self, queue: DeadLetterQueue) -> Result<Markup, PageError> {
        let mut redrive = Redrive::new(queue, &self.options);
        let counts = redrive.plan().await?;
        if !self.executes {
            return Ok(html! {
                p role="status" { (counted(redrive.total, "record")) " to redrive, " (number(redrive.skipped)) " to skip. Nothing has been changed yet." }
                @if !counts.is_empty() { ul { @for (topic, count) in counts.iter().take(NOTICES_MAX) { li { (number(*count)) " to " (shown(topic)) } } } }
                @if self.options.to.is_some() { ul { @for (topic, count) in redrive.sources.iter().take(NOTICES_MAX) { li { (number(*count)) " from " (shown(topic)) } } } }
                @if redrive.total > 0 { (command(&self.command)) (self.button(&self.fields, html! { button.primary { "Redrive" } })) }
            });
        }
        let is_complete = redrive.execute().await?;
        let mut rest = FormFields(
            self.fields
                .0
                .iter()
                .filter(|it| it.0 != "limit")
                .cloned()
                .collect(),
        );
        if let Some(limit) = self.options.selection.limit {
            rest.0.push((
                "limit".to_owned(),
                limit.saturating_sub(redrive.redriven as u64).to_string(),
            ));
        }
        Ok(html! {
            (self.done(&format!("{} redriven, {} skipped.", counted(redrive.redriven, "record"), number(redrive.skipped))))
            @if !is_complete {
                (warning("More dead letters remain, because the console redrives for only 40 \
                     seconds at a time. Continue here, or use `ottla group dead-letters \
                     redrive`, which has no time limit."))
                (self.button(&rest, html! { button.primary { "Continue" } }))
            }
        })
    }

    async fn discard(&self, mut queue: DeadLetterQueue) -> Result<Markup, PageError> {
        let count = queue
            .discard(&self.options.selection, self.executes)
            .await?;
        if self.executes {
            return Ok(self.done(&format!("{} discarded.", counted(count, "dead letter"))));
        }
        let confirmation = html! {
            label { span { "Type the name of the group to confirm" } input name="confirm" required autocomplete="off" spellcheck="false"; }
            .buttons { button.primary.danger { "Discard" } }
        };
        Ok(html! {
            p role="status" { (counted(count, "dead letter")) " to discard. Nothing has been changed yet." }
            @if count > 0 {
                (command(&self.command))
                (self.button(&self.fields, html! { .fields.narrow { (confirmation) } }))
            }
        })
    }

    fn button(&self, fields: &FormFields, content: Markup) -> Markup {
        html! {
            form method="post" action=(self.path) {
                @for (name, value) in &fields.0 { input type="hidden" name=(name) value=(value); }
                (content)
            }
        }
    }

    fn done(&self, message: &str) -> Markup {
        html! { p.notice.good role="status" { (message) " " a href=(paths::dead_letters(&self.group)) { "Back to dead letters" } } }
    }
}
