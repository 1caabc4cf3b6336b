//! Redrives and discards letters. Asking for the page is the trial; its button does it. Either can be stopped at any time.
//!
//! The button sends the fields as the page shows them. Its value has the time of the trial, how far the letters reached then, and
//! the token of the preview. If anything but the newest letters has changed, the page is another trial.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hyper::StatusCode;
use maud::{Html, html};
use ottla_client::Client;
use ottla_dead_letters::{DeadLetterQueue, LetterNotice, Redrive, RedriveOptions};
use ottla_protocol::Offset;
use parking_lot::Mutex;

use super::selection::{self, FIELDS, field, letters_page, visible_group, with_options};
use crate::console::actions::preview::{TOKEN, new_token, outdated, redeem};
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
/// The ID of the only form.
const FORM: &str = "selection";
const NOTICES_MAX: usize = 20;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

struct LetterHandling {
    client: Client,
    group: Arc<str>,
    options: RedriveOptions,
    /// The page that goes on after a redrive, without its limit.
    continuation: String,
    /// The time that the fields were read at.
    now_ms: i64,
    token: String,
    /// That of the trial, if it is confirmed.
    extent: Option<Vec<Offset>>,
    command: ShellCommand,
    executes: bool,
    notices: Arc<Mutex<PendingNotices>>,
}

/// What the page has not been told yet.
#[derive(Default)]
struct PendingNotices {
    pieces: Vec<Html>,
    count: usize,
    progress: Option<Html>,
}

pub(in crate::console) async fn redrive(visit: &PageRequest) -> PageResult {
    let more = html! {
        (field(fields_of(visit), "to", "Target topic", "original or redrive topic"))
        (field(fields_of(visit), "trust", "Also trust dead letters from", "only consumed topics"))
        (field(fields_of(visit), "rate", "Records per second", "no limit"))
    };
    let work = async |handling: LetterHandling, page: PageStream| {
        let work = async { handling.redrive(handling.open().await?).await };
        Box::pin(handling.with_notices(work, &page)).await
    };
    serve(
        visit,
        ("Redrive dead letters", "ottla group dead-letters redrive"),
        more,
        work,
    )
    .await
}

pub(in crate::console) async fn discard(visit: &PageRequest) -> PageResult {
    if visit.is_change() && visit.form.get("confirm") != &*visible_group(visit)? {
        return Err(PageError::invalid(
            "The name that you typed does not match the group, so nothing was discarded.",
        ));
    }
    let work = async |handling: LetterHandling, page: PageStream| {
        let work = async { handling.discard(handling.open().await?).await };
        Box::pin(handling.with_notices(work, &page)).await
    };
    serve(
        visit,
        ("Discard dead letters", "ottla group dead-letters discard"),
        html! {},
        work,
    )
    .await
}

fn fields_of(visit: &PageRequest) -> &FormFields {
    if visit.is_change() {
        &visit.form
    } else {
        &visit.query
    }
}

async fn serve<F>(
    visit: &PageRequest,
    (title, command): (&str, &'static str),
    more_fields: Html,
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
    let (fields, path) = (fields_of(visit), visit.head.uri.path());
    let mut known = FIELDS.to_vec();
    known.extend(REDRIVE_FIELDS.iter().filter(|_| path.ends_with("/redrive")));
    let mut given = Vec::from_iter(
        known
            .iter()
            .map(|it| (it.0, fields.get(it.0)))
            .filter(|it| !it.1.is_empty()),
    );
    let basis = format!("{path} {given:?}");
    let mut parts = visit.form.get(TOKEN).split(' ');
    let refusal = redeem(visit, parts.next().unwrap_or_default(), &basis)
        .await
        .err();
    let executes = visit.is_change() && refusal.is_none();
    let mut numbers = parts.filter(|_| executes).map_while(|it| it.parse().ok());
    let then_ms = numbers.next();
    let extent = then_ms.map(|_| numbers.map(Offset).collect());
    let now_ms = then_ms.unwrap_or_else(|| visit.broker().clock.now_ms());
    let form = html! {
        h2 data-changing[executes] { (title) }
        @if let Some(refusal) = &refusal { (problem(&refusal.message)) }
        form.card.search id=(FORM) action=(path) {
            (selection::form_fields(fields))
            (field(fields, "limit", "Limit", "all"))
            (more_fields)
            .buttons { button formnovalidate { "Update preview" } }
        }
    };
    let options = match options(fields, now_ms) {
        Ok(options) => options,
        Err(error) => {
            return Ok(
                letters_page(&group, html! { (form) (problem(&error.message)) }).respond(visit),
            );
        }
    };
    let command = with_options(ShellCommand::new(command).name(&group), fields, &known);
    given.retain(|it| it.0 != "limit");
    let handling = LetterHandling {
        client: visit.client().clone(),
        group: Arc::clone(&group),
        command: at_this_broker(visit, command.flag("--execute")),
        continuation: paths::with_query(path, &given),
        token: new_token(visit, &basis),
        notices: Arc::default(),
        options,
        now_ms,
        extent,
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

    fn take(&mut self) -> Html {
        html! { @for piece in self.pieces.drain(..).chain(self.progress.take()) { (piece) } }
    }
}

impl LetterHandling {
    /// Also returns whether the change is to be made.
    async fn open(&self) -> Result<(DeadLetterQueue, bool), PageError> {
        let notices = Arc::clone(&self.notices);
        let mut queue = selection::open(self.client.clone(), &self.group, move |notice| {
            notices.lock().add(notice)
        })
        .await?;
        let is_current = self.extent.as_ref().is_none_or(|it| queue.return_to(it));
        if !is_current {
            self.notices
                .lock()
                .add(LetterNotice::Failure(outdated().message));
        }
        Ok((queue, self.executes && is_current))
    }

    async fn with_notices(
        &self,
        work: impl Future<Output = Result<Html, PageError>>,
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

    async fn redrive(&self, (queue, executes): (DeadLetterQueue, bool)) -> Result<Html, PageError> {
        let button = self.button(&queue, "primary", "Redrive");
        let mut redrive = Redrive::new(queue, &self.options);
        let counts = redrive.plan().await?;
        if !executes {
            return Ok(html! {
                p role="status" { (counted(redrive.total, "record")) " to redrive, " (number(redrive.skipped)) " to skip. Nothing has been changed yet." }
                @if !counts.is_empty() { ul { @for (topic, count) in counts.iter().take(NOTICES_MAX) { li { (number(*count)) " to " (shown(topic)) } } } }
                @if self.options.to.is_some() { ul { @for (topic, count) in redrive.sources.iter().take(NOTICES_MAX) { li { (number(*count)) " from " (shown(topic)) } } } }
                @if redrive.total > 0 { (command(&self.command)) (button) }
            });
        }
        let is_complete = redrive.execute().await?;
        let mut rest = self.continuation.clone();
        if let Some(limit) = self.options.selection.limit {
            let joint = if rest.contains('?') { '&' } else { '?' };
            rest += &format!(
                "{joint}limit={}",
                limit.saturating_sub(redrive.redriven as u64)
            );
        }
        Ok(html! {
            (self.done(&format!("{} redriven, {} skipped.", counted(redrive.redriven, "record"), number(redrive.skipped))))
            @if !is_complete {
                (warning("More dead letters remain, because the console redrives for only 40 \
                     seconds at a time. Continue here, or use `ottla group dead-letters \
                     redrive`, which has no time limit."))
                p.buttons { a.button.primary href=(rest) { "Continue" } }
            }
        })
    }

    async fn discard(
        &self,
        (mut queue, executes): (DeadLetterQueue, bool),
    ) -> Result<Html, PageError> {
        let count = queue.discard(&self.options.selection, executes).await?;
        if executes {
            return Ok(self.done(&format!("{} discarded.", counted(count, "dead letter"))));
        }
        Ok(html! {
            p role="status" { (counted(count, "dead letter")) " to discard. Nothing has been changed yet." }
            @if count > 0 {
                (command(&self.command))
                .fields.narrow {
                    label { span { "Type the name of the group to confirm" } input name="confirm" form=(FORM) required autocomplete="off" spellcheck="false"; }
                    (self.button(&queue, "primary danger", "Discard"))
                }
            }
        })
    }

    fn button(&self, queue: &DeadLetterQueue, class: &str, label: &str) -> Html {
        let extent = Vec::from_iter(queue.extent().iter().map(ToString::to_string)).join(" ");
        html! { .buttons { button class=(class) form=(FORM) formmethod="post" name=(TOKEN) value={ (self.token) " " (self.now_ms) " " (extent) } { (label) } } }
    }

    fn done(&self, message: &str) -> Html {
        html! { p.notice.good role="status" { (message) " " a href=(paths::dead_letters(&self.group)) { "Back to dead letters" } } }
    }
}
