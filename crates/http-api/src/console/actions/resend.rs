//! Sending a record again, with its key, value and headers, to the same or another topic.

use maud::{Html, html};
use ottla_client::admin::TransactionOutcome;
use ottla_client::{ProducerRecord, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::records::Record;
use ottla_record_formats::{DecodedRecord, RecordFormats};

use super::preview::Preview;
use super::steps::{ConsoleAction, at_this_broker, line_field, named};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::messages::query::{RECORD, readable_topic, record_position};
use crate::console::messages::record::{SHOWN_BYTES_MAX, ShownRecord};
use crate::console::messages::writing::{check, send};
use crate::console::pages::topic::{topic_config, visible_topic};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::visit::PageRequest;
use crate::console::widgets::warning;

pub(super) struct ResendRecordAction {
    source: TopicPartition,
    offset: Offset,
    target: String,
}

type Header<'a> = (&'a str, Option<&'a [u8]>);

fn headers_of(record: &Record) -> Result<Vec<Header<'_>>, PageError> {
    let headers = record
        .headers
        .iter()
        .map(|it| Some((str::from_utf8(&it.key).ok()?, it.value.as_deref())));
    let headers: Option<_> = headers.collect();
    headers.ok_or_else(|| PageError::invalid("The name of a header is not valid UTF-8."))
}

impl ResendRecordAction {
    /// In its own topic the record keeps its partition, whichever partitioner has chosen that.
    fn partition(&self) -> Option<i32> {
        (*self.source.topic == self.target).then_some(self.source.partition)
    }

    fn copy_of<'a>(&'a self, record: &'a Record, headers: &'a [Header<'a>]) -> ProducerRecord<'a> {
        ProducerRecord {
            topic: &self.target,
            partition: self.partition(),
            timestamp: None,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers,
        }
    }

    async fn record(&self, visit: &PageRequest) -> Result<(Record, TransactionOutcome), PageError> {
        visible_topic(visit, &self.target)?;
        let (admin, offset) = (visit.client().admin(), self.offset);
        let batches = admin
            .read_batches_with_outcomes(&self.source, offset)
            .await?;
        let outcome = batches.first().map(|it| it.1);
        let readers = visit.broker().fetches.readers.clone();
        let find = move || {
            let (batch, _) = batches
                .first()
                .filter(|it| !it.0.header.attributes.is_control())?;
            readers
                .records(batch, offset)
                .and_then(|mut it| it.next().transpose())
                .transpose()
        };
        let found = visit.broker().schemas.run(find).await.flatten().transpose();
        let found =
            found.map_err(|it| PageError::invalid(format!("The record cannot be read: {it}.")))?;
        let found = found.filter(|it| it.offset == offset).zip(outcome);
        found.ok_or_else(|| PageError::invalid("There is no record at this offset."))
    }
}

impl ConsoleAction for ResendRecordAction {
    const TITLE: &str = "Resend record";
    const SECTION: ConsoleSection = ConsoleSection::Topics;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        let topic = readable_topic(visit, visit.segment("name")?)?;
        let target = Some(visit.query.get("to")).filter(|it| !it.is_empty());
        Ok(html! {
            input type="hidden" name=(RECORD) value=(visit.query.get(RECORD));
            (line_field("to", "Target topic", target.unwrap_or(&topic.name), ""))
        })
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let topic = readable_topic(visit, visit.segment("name")?)?;
        let (partition, offset) = record_position(visit)?;
        Ok(ResendRecordAction {
            source: TopicPartition::new(topic.name.clone(), partition),
            offset,
            target: visit.query.get("to").trim().to_owned(),
        })
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let (record, outcome) = self.record(visit).await?;
        let headers = headers_of(&record)?;
        let copy = self.copy_of(&record, &headers);
        let partition = check(visit, &copy).await?;
        let is_compacted = topic_config(visit, visible_topic(visit, &self.target)?)
            .cleanup
            .compact;
        let (admission, source, original) =
            (visit.admission.clone(), self.source.clone(), record.clone());
        let fields = visit.broker().schemas.run(move || {
            let decoded = DecodedRecord::new(
                (&source.topic, source.partition),
                &original,
                RecordFormats::default(),
                &admission,
            );
            ShownRecord::new(&admission, decoded).fields(SHOWN_BYTES_MAX)
        });
        let effects = html! {
            p {
                "A copy of the record at offset " (self.offset.0) " of " (named(&self.source.to_string()))
                " will be written to " @if let Some(partition) = partition { "partition " (partition) " of " } (named(&self.target))
                ", with the same key, value and headers, and with a new timestamp. Every consumer of that topic will receive it."
            }
            @if matches!(outcome, TransactionOutcome::Aborted | TransactionOutcome::Undecided) {
                (warning("The transaction of this record has not been committed. The copy will count as committed."))
            }
            @if is_compacted { (warning("The target is compacted, so the copy will replace any newer value of its key.")) }
            .record { dl { (fields.await.unwrap_or_default()) } }
        };
        Ok(Preview::of(effects))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let consume = ShellCommand::new("ottla consume")
            .name(&self.source.topic)
            .option("--partition", self.source.partition)
            .option("--offset", self.offset)
            .flag("--count 1 --json");
        let produce = ShellCommand::new("ottla produce")
            .name(&self.target)
            .flag("--input records --new-timestamps")
            .options("--partition", self.partition());
        at_this_broker(visit, consume).piped_into(at_this_broker(visit, produce))
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let (record, _) = self.record(visit).await?;
        send(visit, self.copy_of(&record, &headers_of(&record)?)).await
    }

    fn origin(visit: &PageRequest) -> String {
        paths::topic(visit.segment("name").unwrap_or_default()) + "/messages"
    }
}
