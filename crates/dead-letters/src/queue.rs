//! The dead letters of a group, and selecting some of them.

use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use ottla_client::admin::ConfigResource;
use ottla_client::cluster::TopicMetadata;
use ottla_client::text::escape::shell_word;
use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_job_rules::redriven::{REDRIVEN_TOPIC_ID, noted_timestamp};
use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::{
    FORWARD_DEAD_TO, FORWARD_PREFIX, ID_PREFIX, forwarded_topic,
};
use ottla_protocol::records::{Record, RecordHeader};

use crate::account::{LetterState, RecordSet, name_of};
use crate::error::{LetterError, LetterNotice};
use crate::ledger::{Ledger, ledger_topic};
use crate::letter::{Letter, LetterPlace};
use crate::reader::{PartitionReader, if_exists, offset_of};

/// The setting of a group that names its dead-letter topic.
pub const TOPIC_CONFIG: &str = "errors.deadletterqueue.topic.name";
/// How the last delivery of a letter can have ended.
pub const CAUSES: [&str; 6] = [
    "rejected",
    "released",
    "expired",
    "disconnected",
    "closed",
    "unknown",
];
/// How many topics are remembered.
const TOPICS_MAX: usize = 10_000;

/// A letter is selected if all of these agree.
#[derive(Clone, Debug, Default)]
pub struct LetterSelection {
    /// How its last delivery ended; any if empty.
    pub cause: Vec<String>,
    /// A part of its reason, in upper or lower case.
    pub reason: Option<String>,
    pub since: Option<i64>,
    pub until: Option<i64>,
    pub key: Option<String>,
    /// Any if empty.
    pub letter: Vec<LetterPlace>,
    pub limit: Option<u64>,
}

/// What the memory for one group's letters is bounded by.
#[derive(Clone, Copy, Debug)]
pub struct DeadLetterLimits {
    /// Of each set of letters. A block takes about 50 bytes, for up to 64 neighbouring records.
    pub blocks_max: usize,
    /// How many partitions with records of letters are read side by side.
    pub readers_max: usize,
}

pub(crate) type Notify = dyn Fn(LetterNotice) + Send + Sync;

impl LetterSelection {
    /// All but the key, which may have to be fetched.
    fn matches(&self, letter: &Letter) -> bool {
        let time = letter.record.timestamp;
        (self.cause.is_empty() || self.cause.contains(&letter.cause))
            && (self.letter.is_empty() || self.letter.contains(&letter.place))
            && self.since.is_none_or(|since| time >= since)
            && self.until.is_none_or(|until| time < until)
            && self
                .reason
                .as_ref()
                .is_none_or(|it| letter.reason.to_lowercase().contains(&it.to_lowercase()))
    }
}

pub struct DeadLetterQueue {
    pub client: Client,
    pub(crate) group: String,
    pub topic: String,
    pub(crate) ledger: Ledger,
    /// Later letters are left alone: a redriven record that fails again would go round for ever.
    ends: Vec<(TopicPartition, Offset)>,
    readers: VecDeque<PartitionReader>,
    topics: HashMap<String, Option<Arc<TopicMetadata>>>,
    pub(crate) limits: DeadLetterLimits,
    notify: Box<Notify>,
}

/// One pass over the letters, partition by partition.
pub struct LetterScan<'a> {
    selection: &'a LetterSelection,
    states: &'a [LetterState],
    readers: VecDeque<(PartitionReader, Offset)>,
    seen: RecordSet,
    left: u64,
}

impl DeadLetterQueue {
    pub async fn open(
        client: Client,
        group: &str,
        limits: DeadLetterLimits,
        notify: impl Fn(LetterNotice) + Send + Sync + 'static,
    ) -> Result<DeadLetterQueue, LetterError> {
        let topic = topic_of(&client, group).await?;
        let mut ends = Vec::new();
        let described = client.admin().describe_topic(&topic).await?;
        for number in (0..).take(described.partitions.len()) {
            let partition = TopicPartition::new(topic.as_str(), number);
            let end = offset_of(&client, &partition, OffsetSpec::Latest).await?;
            ends.push((partition, end));
        }
        Ok(DeadLetterQueue {
            ledger: Ledger::open(&client, &described, group, limits).await?,
            notify: Box::new(notify),
            limits,
            group: group.to_owned(),
            readers: VecDeque::new(),
            topics: HashMap::new(),
            client,
            topic,
            ends,
        })
    }

    /// How far the ledger and the letters reach, for [`DeadLetterQueue::return_to`].
    pub fn extent(&self) -> Vec<Offset> {
        [self.ledger.next_entry]
            .into_iter()
            .chain(self.ends.iter().map(|it| it.1))
            .collect()
    }

    /// Leaves out the letters that have arrived since. If any have been handled since, it changes nothing and returns false.
    pub fn return_to(&mut self, extent: &[Offset]) -> bool {
        let [next_entry, ends @ ..] = extent else {
            return false;
        };
        let is_unchanged = *next_entry == self.ledger.next_entry && ends.len() == self.ends.len();
        if is_unchanged {
            self.ends
                .iter_mut()
                .zip(ends)
                .for_each(|(own, end)| own.1 = own.1.min(*end));
        }
        is_unchanged
    }

    pub fn state(&self, letter: &Letter) -> LetterState {
        self.ledger.state(letter)
    }

    pub(crate) fn notify(&self, notice: LetterNotice) {
        (self.notify)(notice);
    }

    /// Whether a topic has the letters or their ledger.
    pub(crate) fn is_own_topic(&self, name: &str) -> bool {
        name == self.topic || name == ledger_topic(&self.topic)
    }

    /// The selected letters in one of these states.
    pub fn scan<'a>(
        &self,
        selection: &'a LetterSelection,
        states: &'a [LetterState],
    ) -> LetterScan<'a> {
        let reader = |(partition, end): &(TopicPartition, Offset)| {
            (
                PartitionReader::new(&self.client, partition.clone(), Offset::ZERO),
                *end,
            )
        };
        LetterScan {
            selection,
            states,
            readers: self.ends.iter().map(reader).collect(),
            seen: RecordSet::new(self.limits.blocks_max),
            left: selection.limit.unwrap_or(u64::MAX),
        }
    }

    /// The first of these offsets of a partition that has a letter which is neither redriven nor discarded, or else the
    /// offset up to which it has none.
    pub async fn first_unhandled(
        &self,
        partition: i32,
        offsets: Range<Offset>,
    ) -> Result<Offset, LetterError> {
        let Some((name, end)) = self.ends.iter().find(|it| it.0.partition == partition) else {
            return Ok(offsets.start);
        };
        let end = offsets.end.min(*end);
        let mut reader = PartitionReader::new(&self.client, name.clone(), offsets.start);
        let mut handled_end = offsets.start;
        while let Some(record) = reader.next_before(end).await? {
            let offset = record.offset;
            let state = Letter::parse(&self.group, partition, record).map(|it| self.state(&it));
            if !matches!(
                state,
                None | Some(LetterState::Redriven | LetterState::Discarded)
            ) {
                return Ok(offset);
            }
            handled_end = offset + 1;
        }
        Ok(handled_end.max(reader.read_to.min(end)))
    }

    pub async fn letter_at(&mut self, place: LetterPlace) -> Result<Option<Letter>, LetterError> {
        let record = self
            .read(&TopicPartition::new(self.topic.as_str(), place.0), place.1)
            .await?;
        Ok(record.and_then(|it| Letter::parse(&self.group, place.0, it)))
    }

    /// The record of a letter: its copy, or else the original if that is still there.
    pub async fn record_of(&mut self, letter: &Letter) -> Result<Option<Record>, LetterError> {
        if letter.is_copy() {
            return Ok(Some(letter.record.clone()));
        }
        let topic = self.topic_named(&letter.partition.topic).await?;
        // A topic that was created again has other records at the same offsets.
        let id = letter.source.rsplit_once(':').map(|(id, _)| id);
        if topic.is_some_and(|topic| id.is_none_or(|id| id == topic.id.to_string())) {
            self.read(&letter.partition, letter.offset).await
        } else {
            Ok(None)
        }
    }

    /// A restored topic has another ID than the letter names, and would count as a new one, whose records are all newer. If it
    /// has this very record at its offset, the record is given the present ID.
    pub(crate) async fn note_restored_topic(
        &mut self,
        letter: &Letter,
        record: &mut Record,
    ) -> Result<(), LetterError> {
        let first = letter.first_place(record);
        let id = self
            .topic_named(&first.topic)
            .await?
            .map(|it| it.id.to_string());
        if id.is_none() || first.topic_id.is_none() || id == first.topic_id {
            return Ok(());
        }
        let partition = TopicPartition::new(first.topic, first.partition);
        let stored = self.read(&partition, first.offset).await?;
        let own = (&record.key, &record.value, noted_timestamp(record));
        if stored.is_some_and(|it| (&it.key, &it.value, Some(it.timestamp)) == own) {
            record.headers.push(RecordHeader {
                key: REDRIVEN_TOPIC_ID.into(),
                value: id.map(Into::into),
            });
        }
        Ok(())
    }

    /// Has the next lookup ask for a topic again.
    pub(crate) fn forget_topic(&mut self, name: &str) {
        self.topics.remove(name);
    }

    pub(crate) async fn topic_named(
        &mut self,
        name: &str,
    ) -> Result<Option<Arc<TopicMetadata>>, LetterError> {
        if let Some(known) = self.topics.get(name) {
            return Ok(known.clone());
        }
        if self.topics.len() >= TOPICS_MAX {
            self.topics.clear();
        }
        let topic = if_exists(self.client.admin().describe_topic(name).await)?;
        self.topics.insert(name.to_owned(), topic.clone());
        Ok(topic)
    }

    async fn read(
        &mut self,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Result<Option<Record>, LetterError> {
        let count = self
            .topic_named(&partition.topic)
            .await?
            .map_or(0, |it| it.partitions.len());
        if !usize::try_from(partition.partition).is_ok_and(|it| it < count) {
            return Ok(None);
        }
        let known = self
            .readers
            .iter()
            .position(|it| it.partition == *partition);
        let known = known.and_then(|index| self.readers.remove(index));
        let mut reader =
            known.unwrap_or_else(|| PartitionReader::new(&self.client, partition.clone(), offset));
        let record = reader.record_at(offset).await;
        self.readers.push_front(reader);
        self.readers.truncate(self.limits.readers_max);
        record
    }
}

/// The dead-letter topic of a group.
async fn topic_of(client: &Client, group: &str) -> Result<String, LetterError> {
    let (topic, command) = if let Some(source) = forwarded_topic(group) {
        let found = client.admin().waiting_topic(source).await?;
        (
            found.and_then(|it| it.dead_letter_topic().map(str::to_owned)),
            format!("topic {} --set {FORWARD_DEAD_TO}", shell_word(source)),
        )
    } else {
        let configs = client
            .admin()
            .describe_configs(&ConfigResource::Group(group.to_owned()), false)
            .await?;
        (
            configs
                .into_iter()
                .find(|it| it.name == TOPIC_CONFIG)
                .and_then(|it| it.value),
            format!("group {} --set {TOPIC_CONFIG}", shell_word(group)),
        )
    };
    topic.filter(|it| !it.is_empty()).ok_or_else(|| {
        if group.starts_with(FORWARD_PREFIX) {
            return LetterError::Failed(format!("group {group} has no dead-letter topic: for the job with this name, use the group {ID_PREFIX}{group}"));
        }
        LetterError::Failed(format!("group {group} has no dead-letter topic: set one with `ottla config alter {command}=dlq.NAME`"))
    })
}

impl LetterScan<'_> {
    pub async fn next(
        &mut self,
        queue: &mut DeadLetterQueue,
    ) -> Result<Option<(Letter, LetterState)>, LetterError> {
        while let Some((reader, end)) = self.readers.front_mut().filter(|_| self.left > 0) {
            let Some(record) = reader.next_before(*end).await? else {
                self.readers.pop_front();
                continue;
            };
            let letter = Letter::parse(&queue.group, reader.partition.partition, record);
            let Some(letter) = letter.filter(|it| self.selection.matches(it)) else {
                continue;
            };
            let state = if self
                .seen
                .insert(name_of(&letter))
                .map_err(LetterError::Failed)?
            {
                queue.ledger.state(&letter)
            } else {
                LetterState::Repeated
            };
            if !self.states.contains(&state) {
                continue;
            }
            if let Some(key) = &self.selection.key {
                let found = queue.record_of(&letter).await?.and_then(|it| it.key);
                if found.as_deref() != Some(key.as_bytes()) {
                    continue;
                }
            }
            self.left -= 1;
            return Ok(Some((letter, state)));
        }
        Ok(None)
    }
}
