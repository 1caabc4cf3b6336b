//! Writes the records of letters again: chunk by chunk, claims the letters, writes their records, and notes that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::future::join_all;
use ottla_client::admin::ConfigResource;
use ottla_client::producer::partition_for_key;
use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_job_rules::redriven::noted_timestamp;
use ottla_platform::seed::Random;
use ottla_platform::work::blocking;
use ottla_protocol::records::{HEADER_LEN, ProducerStamp, Record};
use ottla_protocol::{Offset, TopicId};

use crate::account::{Claim, LedgerEntry, LetterList, LetterState, name_of};
use crate::claims;
use crate::compacted::may_reach_compacted_topic;
use crate::error::{LetterError, LetterNotice};
use crate::job_input::JobInput;
use crate::letter::Letter;
use crate::moved_keys::{MovedKeys, OriginalRecord};
use crate::newer::WatchedKeys;
use crate::other_readers::{OtherReaders, has_expected_offsets};
use crate::queue::{DeadLetterQueue, LetterSelection};
use crate::reader::offset_of;

const CHUNK_LETTERS_MAX: usize = 1000;
/// Also the limit of a batch where the target's is not known.
const CHUNK_BYTES_MAX: usize = 1 << 20;
/// With a rate, so that records do not come in bursts.
const CHUNKS_PER_SECOND: f64 = 10.0;
/// How many letters that cannot be redriven are named.
const SKIPPED_NAMED_MAX: usize = 10;

#[derive(Clone, Debug, Default)]
pub struct RedriveOptions {
    pub selection: LetterSelection,
    /// Another topic than that of each record.
    pub to: Option<String>,
    /// Topics whose letters are redriven although the group has no offsets for them.
    pub trusted_topics: Vec<String>,
    /// Records a second.
    pub rate: Option<f64>,
    /// No further chunk is begun after this time.
    pub until: Option<Instant>,
}

struct TargetTopic {
    id: TopicId,
    partitions: usize,
    /// Of the records in one batch.
    bytes_max: usize,
    /// It accepts a key only in the partition of murmur2.
    has_expected_offsets: bool,
}

type Chunk = BTreeMap<TopicPartition, Vec<(Letter, Record)>>;

pub struct Redrive<'a> {
    options: &'a RedriveOptions,
    queue: DeadLetterQueue,
    targets: BTreeMap<String, TargetTopic>,
    /// Whoever may write to the dead-letter topic can name any topic in a letter. So only these topics are read or
    /// written on the strength of a letter.
    trusted: BTreeSet<String>,
    has_looked_for_jobs: bool,
    /// Where the records go if the group is that of a function or a push subscription, and no other topic is chosen.
    job_input: Option<JobInput>,
    /// By target, whether its records reach a compacted topic.
    compacted: BTreeMap<String, bool>,
    newer: WatchedKeys,
    moved_keys: MovedKeys,
    other_readers: OtherReaders,
    /// As planned: the number of letters by the topic that their records come from.
    pub sources: BTreeMap<String, usize>,
    producer: Option<ProducerStamp>,
    sequences: BTreeMap<TopicPartition, i32>,
    pub redriven: usize,
    pub skipped: usize,
    /// As planned.
    pub total: usize,
}

impl<'a> Redrive<'a> {
    pub fn new(queue: DeadLetterQueue, options: &'a RedriveOptions) -> Self {
        Redrive {
            options,
            queue,
            targets: BTreeMap::new(),
            trusted: options.trusted_topics.iter().cloned().collect(),
            has_looked_for_jobs: false,
            job_input: None,
            compacted: BTreeMap::new(),
            newer: WatchedKeys::default(),
            moved_keys: MovedKeys::default(),
            other_readers: OtherReaders::default(),
            sources: BTreeMap::new(),
            producer: None,
            sequences: BTreeMap::new(),
            redriven: 0,
            skipped: 0,
            total: 0,
        }
    }

    /// The trial: counts the records for each topic, with those that an earlier run has left pending.
    pub async fn plan(&mut self) -> Result<BTreeMap<String, usize>, LetterError> {
        if let Some(topic) = &self.options.to {
            if self.queue.is_own_topic(topic) {
                return Err(LetterError::Usage(format!(
                    "cannot redrive to {topic}, because that topic stores the group's dead \
                     letters or their status: choose another topic with --to"
                )));
            }
            self.queue.client.admin().describe_topic(topic).await?;
        }
        let is_job = self.find_job().await?;
        match self
            .queue
            .client
            .admin()
            .share_offsets(&self.queue.group)
            .await
        {
            Ok(offsets) => self
                .trusted
                .extend(offsets.into_keys().map(|it| it.topic.to_string())),
            Err(_) if is_job || self.trust_jobs().await => {}
            Err(error) => self.queue.notify(LetterNotice::Warning(format!(
                "cannot check which topics the group has consumed: {error}"
            ))),
        }
        let mut counts = BTreeMap::new();
        for claim in self.queue.ledger.account.pending() {
            *counts.entry(claim.topic.clone()).or_default() += claim.letters.len();
        }
        if !counts.is_empty() {
            self.trust_jobs().await;
        }
        self.watch_keys().await?;
        let mut scan = self
            .queue
            .scan(&self.options.selection, &[LetterState::Open]);
        while let Some((letter, _)) = scan.next(&mut self.queue).await? {
            match self.route_if_harmless(&letter).await? {
                Ok((partition, _)) => {
                    *counts.entry(partition.topic.to_string()).or_default() += 1;
                    *self
                        .sources
                        .entry(letter.partition.topic.to_string())
                        .or_default() += 1;
                }
                Err(reason) => {
                    self.skipped += 1;
                    if self.skipped <= SKIPPED_NAMED_MAX {
                        let text = format!("dead letter {} is skipped: {reason}", letter.place);
                        self.queue.notify(LetterNotice::Warning(text));
                    }
                }
            }
        }
        self.total = counts.values().sum();
        Ok(counts)
    }

    /// Trusts the sources and targets of the jobs that write to this dead-letter topic, because whoever configured such
    /// a job had permission for both. Returns whether it has found any; it looks only once.
    async fn trust_jobs(&mut self) -> bool {
        if std::mem::replace(&mut self.has_looked_for_jobs, true) {
            return false;
        }
        let mut sources = self
            .queue
            .client
            .admin()
            .waiting_topics()
            .await
            .unwrap_or_default();
        sources.retain(|it| it.dead_letter_topic() == Some(&self.queue.topic));
        self.trusted.extend(
            sources
                .iter()
                .flat_map(|it| [it.topic.to_string(), it.target().to_owned()]),
        );
        !sources.is_empty()
    }

    /// Trusts the inputs of the function or push subscription whose group this is. Returns whether there is one.
    async fn find_job(&mut self) -> Result<bool, LetterError> {
        let Some(input) = JobInput::find(&self.queue).await? else {
            return Ok(false);
        };
        self.trusted
            .extend([input.job.topic.to_string(), input.topic.clone()]);
        if self.options.to.is_none() {
            // The topic is created only when the plan is carried out.
            let (partitions, bytes_max) = input.layout(&self.queue.client).await?;
            let target = TargetTopic {
                id: TopicId::ZERO,
                partitions,
                bytes_max: bytes_max.saturating_sub(HEADER_LEN),
                has_expected_offsets: false,
            };
            self.targets.insert(input.topic.clone(), target);
            self.job_input = Some(input);
        }
        Ok(true)
    }

    /// Whether a record that is written to this topic replaces the value of its key somewhere.
    async fn replaces_values(&mut self, target: &str) -> bool {
        if !self.compacted.contains_key(target) {
            let job = self.job_input.as_ref().map(|it| &it.job);
            let found = may_reach_compacted_topic(&self.queue, target, job).await;
            self.compacted.insert(target.to_owned(), found);
        }
        self.compacted[target]
    }

    /// Looks for newer records with the keys of the letters that would replace a value.
    async fn watch_keys(&mut self) -> Result<(), LetterError> {
        let mut scan = self
            .queue
            .scan(&self.options.selection, &[LetterState::Open]);
        while let Some((letter, _)) = scan.next(&mut self.queue).await? {
            let Ok((target, record)) = self.route(&letter).await? else {
                continue;
            };
            if let Some(key) = &record.key
                && self.replaces_values(&target.topic).await
            {
                let first = letter.first_place(&record);
                let origin = TopicPartition::new(first.topic, first.partition);
                if self.job_input.is_none() && target != origin {
                    self.newer.watch(target, key, Offset::ZERO)?;
                }
                if self.trusted.contains(&*origin.topic) {
                    if self.queue.topic_named(&origin.topic).await?.is_some() {
                        let original = original_record(&letter, &record, (&origin, key));
                        let client = &self.queue.client;
                        let watching = self.moved_keys.watch(client, &original, &mut self.newer);
                        Box::pin(watching).await?;
                    }
                    self.newer.watch(origin, key, first.offset)?;
                }
            }
        }
        self.read_newer().await
    }

    async fn read_newer(&mut self) -> Result<(), LetterError> {
        self.newer
            .read_before(&self.queue.client, None)
            .await
            .map(drop)
    }

    /// Why the record of a letter must not be written to this partition, if its key has a newer record.
    fn replacement(
        &self,
        letter: &Letter,
        record: &Record,
        target: &TopicPartition,
    ) -> Option<String> {
        let (key, first) = (record.key.as_ref()?, letter.first_place(record));
        let origin = TopicPartition::new(first.topic, first.partition);
        let in_origin = self
            .newer
            .newest(&origin, key)
            .filter(|it| it.offset > first.offset);
        let in_target = self
            .newer
            .newest(target, key)
            .filter(|it| *target != origin && it.timestamp >= letter.record.timestamp);
        let original = original_record(letter, record, (&origin, key));
        let (partition, newer) = in_origin
            .map(|it| (origin.clone(), it))
            .or_else(|| self.moved_keys.newer(&original, &self.newer))
            .or_else(|| in_target.map(|it| (target.clone(), it)))?;
        Some(format!(
            "its key has a newer record at offset {} of {partition}, so a redrive would bring an old value back to a \
             compacted topic or a key index; discard the dead letter, or choose another topic with --to",
            newer.offset
        ))
    }

    async fn route_if_harmless(
        &mut self,
        letter: &Letter,
    ) -> Result<Result<(TopicPartition, Record), String>, LetterError> {
        let route = self.route(letter).await?;
        let returns =
            self.options.to.is_none() && self.job_input.is_none() && letter.return_to.is_none();
        if let Some((target, _)) = route.as_ref().ok().filter(|_| returns)
            && let Some(objection) = self
                .other_readers
                .objection(&self.queue, &target.topic)
                .await
        {
            return Ok(Err(objection));
        }
        Ok(route.and_then(|it| self.replacement(letter, &it.1, &it.0).map_or(Ok(it), Err)))
    }

    /// The record of a letter and where it goes, or why it cannot be redriven.
    async fn route(
        &mut self,
        letter: &Letter,
    ) -> Result<Result<(TopicPartition, Record), String>, LetterError> {
        if letter.return_to.is_some() {
            self.trust_jobs().await;
        }
        let home = letter
            .return_to
            .as_deref()
            .unwrap_or(&letter.partition.topic);
        let named = [
            Some(&*letter.partition.topic),
            self.options.to.is_none().then_some(home),
        ];
        if let Some(topic) = named
            .into_iter()
            .flatten()
            .find(|it| !self.trusted.contains(*it))
        {
            return Ok(Err(claims::untrusted(topic)));
        }
        let Some(mut record) = self.queue.record_of(letter).await? else {
            return Ok(Err(
                "the original record no longer exists or its topic has been replaced, and the dead letter has no copy of it"
                    .to_owned(),
            ));
        };
        if let Some(input) = &self.job_input
            && *input.job.topic == letter.first_place(&record).topic
        {
            Box::pin(self.queue.note_restored_topic(letter, &mut record)).await?;
        }
        let of_job = self.job_input.as_ref().map(|it| it.topic.clone());
        let name = self
            .options
            .to
            .as_deref()
            .or(of_job.as_deref())
            .unwrap_or(home);
        if self.queue.is_own_topic(name) {
            return Ok(Err(
                "the target topic stores the group's dead letters or their status; choose \
                 another topic with --to"
                    .to_owned(),
            ));
        }
        if !self.targets.contains_key(name) {
            let Some(topic) = self.queue.topic_named(name).await? else {
                return Ok(Err(
                    "the target topic does not exist; choose another topic with --to".to_owned(),
                ));
            };
            let target = TargetTopic {
                id: topic.id,
                partitions: topic.partitions.len().max(1),
                bytes_max: batch_bytes_max(&self.queue.client, name)
                    .await
                    .saturating_sub(HEADER_LEN),
                has_expected_offsets: (has_expected_offsets(&self.queue.client, name).await)
                    .unwrap_or(false),
            };
            self.targets.insert(name.to_owned(), target);
        }
        let source = self.queue.topic_named(&letter.partition.topic).await?;
        let target = &self.targets[name];
        // A waiting topic keeps the partition of a key if its target has as many.
        let keeps_partition = of_job.is_some()
            || name == &*letter.partition.topic
            || letter.return_to.as_deref() == Some(name)
                && !target.has_expected_offsets
                && source.is_some_and(|it| it.partitions.len() == target.partitions);
        if claims::size_bytes(letter, &record) > target.bytes_max {
            let (letter, record) = (letter.clone(), record.clone());
            let compressed = blocking(move || claims::compressed_size_bytes(&letter, &record));
            if compressed.await.map_err(LetterError::failed)? > target.bytes_max {
                let limited = self.job_input.as_ref().map_or(name, |it| &it.job.topic);
                return Ok(Err(format!(
                    "the record exceeds the max.message.bytes of topic {limited}"
                )));
            }
        }
        let before = usize::try_from(letter.partition.partition).unwrap_or(0);
        let number = match &record.key {
            Some(key) if !keeps_partition || before >= target.partitions => {
                partition_for_key(key, target.partitions)
            }
            _ => before % target.partitions,
        };
        Ok(Ok((
            TopicPartition::new(name, i32::try_from(number).unwrap_or(0)),
            record,
        )))
    }

    /// Returns whether it has come to the end, and not to [`RedriveOptions::until`].
    pub async fn execute(&mut self) -> Result<bool, LetterError> {
        if let Some(input) = self.job_input.as_ref().filter(|_| self.total > 0) {
            input.prepare(&self.queue).await?;
            self.targets.remove(&input.topic);
            self.queue.forget_topic(&input.topic);
        }
        (self.redriven, self.skipped) =
            claims::finish_pending(&mut self.queue, &self.trusted, self.options.to.as_deref())
                .await?;
        let rate = self.options.rate;
        let letters_max = rate.map_or(CHUNK_LETTERS_MAX, |it| {
            ((it / CHUNKS_PER_SECOND) as usize).clamp(1, CHUNK_LETTERS_MAX)
        });
        let mut scan = self
            .queue
            .scan(&self.options.selection, &[LetterState::Open]);
        let (mut chunk, mut count, mut bytes, mut due) = (Chunk::new(), 0, 0, Instant::now());
        while let Some((letter, _)) = scan.next(&mut self.queue).await? {
            let Ok((partition, record)) = self.route_if_harmless(&letter).await? else {
                self.skipped += 1;
                continue;
            };
            let size = claims::size_bytes(&letter, &record);
            if count == letters_max
                || bytes + size
                    > self.targets[&*partition.topic]
                        .bytes_max
                        .min(CHUNK_BYTES_MAX)
            {
                let begun = Instant::now();
                self.send(std::mem::take(&mut chunk)).await?;
                // Time that was lost is not made up for.
                let time = Duration::from_secs_f64(rate.map_or(0.0, |rate| count as f64 / rate));
                due = (due + time).max(begun + time / 2);
                if self
                    .options
                    .until
                    .is_some_and(|until| due.max(Instant::now()) >= until)
                {
                    return Ok(false);
                }
                tokio::time::sleep_until(due.into()).await;
                (count, bytes) = (0, 0);
            }
            chunk.entry(partition).or_default().push((letter, record));
            (count, bytes) = (count + 1, bytes + size);
        }
        self.send(chunk).await.map(|()| true)
    }

    /// Sends what no other run takes first.
    async fn send(&mut self, mut chunk: Chunk) -> Result<(), LetterError> {
        // A slow redrive must notice the records that have been written since its plan.
        self.read_newer().await?;
        for (partition, records) in &mut chunk {
            let before = records.len();
            records
                .retain(|(letter, record)| self.replacement(letter, record, partition).is_none());
            self.skipped += before - records.len();
        }
        loop {
            let account = &self.queue.ledger.account;
            chunk.retain(|_, records| {
                records.retain(|(letter, _)| account.state(name_of(letter)) == LetterState::Open);
                !records.is_empty()
            });
            if chunk.is_empty() {
                let (redriven, total) = (self.redriven, self.total);
                self.queue
                    .notify(LetterNotice::Progress { redriven, total });
                return Ok(());
            }
            let claims = self.claims(&chunk).await?;
            let entries: Vec<_> = claims.iter().cloned().map(LedgerEntry::Claim).collect();
            let taken = self.queue.ledger.append(&entries).await?;
            let won: Vec<_> = claims
                .iter()
                .zip(&chunk)
                .zip(taken)
                .filter(|(_, taken)| *taken > 0)
                .map(|it| it.0)
                .collect();
            let client = &self.queue.client;
            let sent = join_all(
                won.iter()
                    .map(|(claim, (_, records))| claims::send(client, claim, records)),
            )
            .await;
            let (entries, errors): (Vec<_>, Vec<_>) = sent.into_iter().unzip();
            for ((claim, (partition, records)), _) in
                won.iter().zip(&errors).filter(|(_, error)| error.is_none())
            {
                // Sequences wrap to 0.
                let next = claim.sequence.wrapping_add(records.len() as i32) & i32::MAX;
                self.sequences.insert((*partition).clone(), next);
                self.redriven += records.len();
            }
            self.queue
                .ledger
                .append(&entries.into_iter().flatten().collect::<Vec<_>>())
                .await?;
            errors.into_iter().flatten().next().map_or(Ok(()), Err)?;
        }
    }

    /// A claim for each partition, in their order.
    async fn claims(&mut self, chunk: &Chunk) -> Result<Vec<Claim>, LetterError> {
        let client = &self.queue.client;
        let producer = match self.producer {
            Some(producer) => producer,
            None => *self.producer.insert(client.admin().new_producer().await?),
        };
        let ends = chunk
            .keys()
            .map(|it| offset_of(client, it, OffsetSpec::Latest));
        let ends = join_all(ends).await;
        let (mut claims, mut random) = (Vec::new(), Random::from_system());
        for ((partition, records), end) in chunk.iter().zip(ends) {
            let from = end?;
            if !self.sequences.contains_key(partition) {
                // Without the right to read the target, a claim could not be finished after a kill.
                client.admin().read_batches(partition, from).await?;
            }
            let mut letters = LetterList::default();
            records
                .iter()
                .for_each(|(it, _)| letters.push(name_of(it), it.place));
            claims.push(Claim {
                id: random.next_u64(),
                topic: partition.topic.to_string(),
                topic_id: self.targets[&*partition.topic].id,
                partition: partition.partition,
                from,
                producer: producer.producer_id,
                epoch: producer.producer_epoch.0,
                sequence: *self.sequences.entry(partition.clone()).or_default(),
                letters,
            });
        }
        Ok(claims)
    }
}

/// The copy in a dead letter has the time at which its record failed, and only that of a job also has the earlier one.
fn original_record<'a>(
    letter: &Letter,
    record: &Record,
    (partition, key): (&'a TopicPartition, &'a [u8]),
) -> OriginalRecord<'a> {
    let is_original = !letter.is_copy() && *partition == letter.partition;
    OriginalRecord {
        partition,
        key,
        timestamp: noted_timestamp(record).or(is_original.then_some(record.timestamp)),
    }
}

pub(crate) async fn batch_bytes_max(client: &Client, topic: &str) -> usize {
    let configs = client
        .admin()
        .describe_configs(&ConfigResource::Topic(topic.to_owned()), false)
        .await;
    let limits = configs
        .into_iter()
        .flatten()
        .filter(|it| matches!(&*it.name, "max.message.bytes" | "segment.bytes"));
    limits
        .filter_map(|it| it.value?.parse().ok())
        .min()
        .unwrap_or(CHUNK_BYTES_MAX)
}
