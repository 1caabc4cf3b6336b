//! The groups that have a dead-letter topic, and the letters of one.

use std::collections::BTreeMap;
use std::time::Duration;

use maud::{Html, html};
use ottla_dead_letters::LetterState::{
    self, Discarded, Open, Pending, Redriven, Repeated, Uncertain,
};
use ottla_dead_letters::{CAUSES, DeadLetterQueue, Letter, LetterSelection, TOPIC_CONFIG};
use ottla_protocol::records::Record;
use ottla_record_formats::{DecodedRecord, RecordFormats};
use tokio::time::Instant;

use super::counts::{OpenLetters, dead_letter_topics, open_letters};
use super::selection::{self, letters_page, visible_group};
use crate::console::error::{PageError, PageResult};
use crate::console::layout::{ConsolePage, ConsoleSection};
use crate::console::listing::{ListColumn, Listing};
use crate::console::messages::record::{SHOWN_BYTES_MAX, ShownRecord};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::stream::{PageStream, WORK_TIME_MAX, streamed};
use crate::console::text::{DASH, counted, number, number_or_dash, shown, shown_message};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, command, fact, link, problem, switch, time};
use crate::routes::Admission;

const PAGE_LETTERS: usize = 100;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

struct LetterListing {
    admission: Admission,
    selection: LetterSelection,
    states: &'static [LetterState],
    /// Letters that earlier pages have shown.
    skipped: usize,
    next_page: String,
    /// Where the pages are that handle letters, if the visitor has signed in.
    handling: Option<String>,
}

pub(in crate::console) async fn of_all_groups(visit: &PageRequest) -> PageResult {
    let columns: Vec<ListColumn<(String, String)>> = vec![
        ListColumn::text("Group").sorted(|a, b| a.0.cmp(&b.0)),
        ListColumn::number("Open"),
        ListColumn::text("Topic").sorted(|a, b| a.1.cmp(&b.1)),
    ];
    let listing = Listing::new(visit, columns, dead_letter_topics(visit), |it, fits| {
        fits(&it.0) || fits(&it.1)
    });
    let groups = Vec::from_iter(listing.rows.iter().map(|it| it.0.clone()));
    let letters = open_letters(visit, &groups).await;
    let creation = ShellCommand::new("ottla topic create")
        .name("dlq.NAME")
        .option("--config", "errors.deadletterqueue.group.enable=true");
    let example = ShellCommand::new("ottla config alter group")
        .name("GROUP")
        .option("--set", format!("{TOPIC_CONFIG}=dlq.NAME"));
    let body = html! {
        (listing.render("group", html! {}, |(group, topic)| html! {
            td { (link(&paths::dead_letters(group), group)) }
            td.number { (letters.get(group).map_or(DASH.to_owned(), OpenLetters::text)) }
            td { a href=(paths::topic(topic)) { (shown(topic)) } }
        }))
        p.footnote { "To keep the records that a share group fails to process, create a dead-letter topic and \
             name it in the group's settings:" }
        (command(&creation))
        (command(&example))
        p.footnote { "For a consumer group, set up retries:" }
        (command(&ShellCommand::new("ottla retry create").name("GROUP").option("--topic", "TOPIC")))
    };
    Ok(ConsolePage::new(ConsoleSection::DeadLetters, "Dead letters", body).respond(visit))
}

pub(in crate::console) async fn of_group(visit: &PageRequest) -> PageResult {
    let (group, query) = (visible_group(visit)?, &visit.query);
    let handling = visit
        .may_make_changes()
        .then(|| paths::dead_letters(&group));
    let form = html! {
        form.card.search role="search" aria-label="Dead letters" action=(visit.head.uri.path()) {
            (selection::form_fields(query))
            (switch("all", "Include handled", query.has("all")))
            .buttons {
                button.primary { "Filter" }
                @if let Some(path) = &handling {
                    button formaction={ (path) "/redrive" } { "Redrive…" }
                    button formaction={ (path) "/discard" } { "Discard…" }
                }
            }
        }
    };
    let selection = match selection::parse(query, visit.broker().clock.now_ms()) {
        Ok(selection) => selection,
        Err(error) => {
            return Ok(
                letters_page(&group, html! { (form) (problem(&error.message)) }).respond(visit),
            );
        }
    };
    let skipped = query.get("skip").parse().unwrap_or(0_usize);
    let listing = LetterListing {
        admission: visit.admission.clone(),
        states: if query.has("all") {
            &[Open, Pending, Uncertain, Redriven, Discarded, Repeated]
        } else {
            &[Open, Pending, Uncertain]
        },
        next_page: visit.link_with(&[("skip", &skipped.saturating_add(PAGE_LETTERS).to_string())]),
        selection,
        skipped,
        handling,
    };
    let client = visit.client().clone();
    streamed(visit, letters_page(&group, form), |page| async move {
        listing
            .send(selection::open(client, &group, drop).await?, &page)
            .await
    })
}

impl LetterListing {
    /// Shows the letters of this page, and counts all.
    async fn send(&self, mut queue: DeadLetterQueue, page: &PageStream) -> Result<(), PageError> {
        let mut scan = queue.scan(&self.selection, self.states);
        let (mut causes, mut count) = (BTreeMap::<&str, usize>::new(), 0_usize);
        let begun = Instant::now();
        let (mut next_progress, mut is_complete) = (begun + PROGRESS_INTERVAL, true);
        while let Some((letter, state)) = scan.next(&mut queue).await? {
            let cause = CAUSES.into_iter().find(|it| *it == letter.cause);
            *causes.entry(cause.unwrap_or("unknown")).or_default() += 1;
            if count
                .checked_sub(self.skipped)
                .is_some_and(|it| it < PAGE_LETTERS)
            {
                // Who may read the letters need not be allowed to read their topics.
                let record = queue.record_of(&letter).await.map_err(|it| it.to_string());
                page.send(self.letter(letter, state, record).await).await?;
            }
            count += 1;
            if Instant::now() >= next_progress {
                next_progress = Instant::now() + PROGRESS_INTERVAL;
                page.progress(&format!("Counting: {}", counted(count, "dead letter")))
                    .await?;
                if begun.elapsed() > WORK_TIME_MAX {
                    is_complete = false;
                    break;
                }
            }
        }
        page.send(html! {
            dl.facts {
                (fact(if is_complete { "Dead letters" } else { "Dead letters so far" }, number(count)))
                @for (cause, count) in causes { (fact(cause, number(count))) }
            }
            @if count == 0 { p.card.empty.muted { "No matching dead letters in " (shown(&queue.topic)) "." } }
            @if count > self.skipped.saturating_add(PAGE_LETTERS) { p.buttons { a.button href=(self.next_page) { "Next" } } }
        })
        .await
    }

    async fn letter(
        &self,
        letter: Letter,
        state: LetterState,
        record: Result<Option<Record>, String>,
    ) -> Html {
        let (admission, handling) = (self.admission.clone(), self.handling.clone());
        let markup = move || {
            let (topic, place) = (&letter.partition.topic, letter.place.to_string());
            let decoded = record.as_ref().map(|it| {
                it.as_ref()
                    .map(|it| {
                        DecodedRecord::new(
                            (topic, letter.partition.partition),
                            it,
                            RecordFormats::default(),
                            &admission,
                        )
                    })
                    .map(|it| ShownRecord::new(&admission, it))
            });
            let (partition, offset) = (
                letter.partition.partition.to_string(),
                letter.offset.to_string(),
            );
            let original = [
                ("partition", &*partition),
                ("at", &*offset),
                ("order", "oldest"),
            ];
            let tone = match state {
                Open | Pending => Tone::Warning,
                Uncertain => Tone::Bad,
                Redriven => Tone::Good,
                Discarded | Repeated => Tone::Plain,
            };
            html! {
                details.record {
                    summary {
                        (time(letter.record.timestamp))
                        span { (badge(tone, state.name())) }
                        @if let Ok(Some(decoded)) = &decoded { (decoded.key_line()) } @else { span {} }
                        span { (shown(&letter.cause)) ": " (shown(&letter.reason)) }
                    }
                    dl {
                        dt { "Dead letter" } dd { (place) }
                        dt { "Source" } dd { a href=(paths::with_query(&(paths::topic(topic) + "/messages"), &original)) { (shown(&letter.origin())) } }
                        dt { "Deliveries" } dd { (number_or_dash(letter.deliveries)) }
                        dt { "Reason" } dd { (shown_message(&letter.reason)) }
                        @match &decoded {
                            Ok(Some(decoded)) => (decoded.fields(SHOWN_BYTES_MAX)),
                            Ok(None) => { dt { "Record" } dd { "The original record no longer \
                                 exists, and the dead letter has no copy of it." } },
                            Err(why) => { dt { "Record" } dd { (shown_message(why)) } },
                        }
                    }
                    @if let Some(path) = handling.filter(|_| state == Open) {
                        .buttons {
                            @for (step, label) in [("redrive", "Redrive record…"), ("discard", "Discard record…")] {
                                a.button.small href=(paths::with_query(&format!("{path}/{step}"), &[("letter", &place)])) { (label) }
                            }
                        }
                    }
                }
            }
        };
        self.admission
            .services
            .broker
            .schemas
            .run(markup)
            .await
            .unwrap_or_default()
    }
}
