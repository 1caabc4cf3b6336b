//! `ottla group dead-letters redrive`: chunk by chunk, claims the letters, writes their records, and notes that.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use clap::Args;
use futures::StreamExt;
use futures::future::join_all;
use ottla_client::admin::{ConfigResource, GroupListing, SHARE_GROUP};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::producer::partition_for_key;
use ottla_client::{Client, ClientError, OffsetSpec, TopicPartition};
use ottla_platform::seed::Random;
use ottla_protocol::TopicId;
use ottla_protocol::records::{HEADER_LEN, ProducerStamp, Record};
use serde_json::json;

use super::account::{Claim, LedgerEntry, LetterList, LetterState, name_of};
use super::claims;
use super::letter::Letter;
use super::mailbox::{LetterSelection, Mailbox};
use crate::commands::group::positions::lookup_offsets;
use crate::commands::perf::parse_rate;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;

const CHUNK_LETTERS_MAX: usize = 1000;
/// Also the limit of a batch where the target's is not known.
const CHUNK_BYTES_MAX: usize = 1 << 20;
/// With a rate, so that records do not come in bursts.
const CHUNKS_PER_SECOND: f64 = 10.0;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// How many letters that cannot be redriven are named.
const SKIPPED_NAMED_MAX: usize = 10;

/// Write the records of dead letters to their topic again, each at most once; without --execute only count them
///
/// It can be stopped at any time and run again, also twice at once; a run first finishes the letters that another has
/// left pending, whatever it selects. A record keeps its key, value, headers and partition, and gets the header
/// ottla-redriven-from. All groups that read the topic get it again.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group dead-letters redrive mailers
  ottla group dead-letters redrive mailers --limit 10 --execute
  ottla group dead-letters redrive mailers --cause expired --since -2h --rate 100 --execute
  ottla group dead-letters redrive mailers --to mails-retry --execute")]
pub(crate) struct RedriveArgs {
    /// The share group's id
    #[arg(value_name = "GROUP")]
    group: String,

    #[command(flatten)]
    selection: LetterSelection,

    /// Write to this topic instead, to the partition of each key
    #[arg(long, value_name = "TOPIC")]
    to: Option<String>,

    /// At most this many records a second
    #[arg(long, value_name = "COUNT", value_parser = parse_rate)]
    rate: Option<f64>,

    /// Write the records
    #[arg(long)]
    execute: bool,

    /// Print the result as a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

struct TargetTopic {
    id: TopicId,
    partitions: usize,
    /// Of the records in one batch.
    bytes_max: usize,
}

type Chunk = BTreeMap<TopicPartition, Vec<(Letter, Record)>>;

struct Redrive<'a> {
    options: &'a RedriveArgs,
    mailbox: Mailbox,
    targets: BTreeMap<String, TargetTopic>,
    producer: Option<ProducerStamp>,
    sequences: BTreeMap<TopicPartition, i32>,
    redriven: usize,
    skipped: usize,
    total: usize,
    next_progress: Instant,
}

impl RedriveArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut redrive = Redrive {
            options: &self,
            mailbox: Mailbox::open(&self.connect, &self.group).await?,
            targets: BTreeMap::new(),
            producer: None,
            sequences: BTreeMap::new(),
            redriven: 0,
            skipped: 0,
            total: 0,
            next_progress: Instant::now(),
        };
        let counts = redrive.plan().await?;
        warn_of_other_readers(&redrive.mailbox.client, &self.group, &counts).await;
        if self.execute {
            let result = redrive.execute().await;
            redrive.print_progress(true);
            result?;
        }
        self.print(&redrive, &counts)?;
        match redrive.skipped > 0 && self.execute {
            true => Err(CommandError::PartlyFailed),
            false => Ok(()),
        }
    }

    fn print(
        &self,
        redrive: &Redrive<'_>,
        counts: &BTreeMap<String, usize>,
    ) -> Result<(), CommandError> {
        let (group, skipped) = (&self.group, redrive.skipped);
        let count = if self.execute {
            redrive.redriven
        } else {
            redrive.total
        };
        let mut output = Output::new();
        if self.json {
            output.json(&json!({"group": group, "topics": counts, "redriven": count, "skipped": skipped, "execute": self.execute}))?;
        } else if self.execute {
            output.line(&format!(
                "group {group}: {count} records redriven, {skipped} skipped"
            ))?;
        } else {
            output.line(&format!(
                "group {group}: {count} records to redrive, {skipped} to skip"
            ))?;
            for (topic, count) in counts {
                output.line(&format!("  {count} to {}", escaped(topic)))?;
            }
        }
        output.finish()?;
        if !self.execute {
            eprintln!("nothing is changed: use --execute to write the records");
        }
        Ok(())
    }
}

impl Redrive<'_> {
    /// The trial: counts the records for each topic, with those that an earlier run has left pending.
    async fn plan(&mut self) -> Result<BTreeMap<String, usize>, CommandError> {
        if let Some(topic) = &self.options.to {
            if self.mailbox.is_own_topic(topic) {
                return Err(CommandError::Usage(format!(
                    "{topic} is for the letters themselves: name another topic with --to"
                )));
            }
            self.mailbox.client.admin().describe_topic(topic).await?;
        }
        let mut counts = BTreeMap::new();
        for claim in self.mailbox.ledger.account.pending() {
            *counts.entry(claim.topic.clone()).or_default() += claim.letters.len();
        }
        let mut scan = self
            .mailbox
            .scan(&self.options.selection, &[LetterState::Open]);
        while let Some((letter, _)) = scan.next(&mut self.mailbox).await? {
            match self.route(&letter).await? {
                Ok((partition, _)) => *counts.entry(partition.topic.to_string()).or_default() += 1,
                Err(reason) => {
                    self.skipped += 1;
                    if self.skipped <= SKIPPED_NAMED_MAX {
                        eprintln!("warning: letter {} is skipped: {reason}", letter.place);
                    }
                }
            }
        }
        self.total = counts.values().sum();
        Ok(counts)
    }

    /// The record of a letter and where it goes, or why it cannot be redriven.
    async fn route(
        &mut self,
        letter: &Letter,
    ) -> Result<Result<(TopicPartition, Record), &'static str>, CommandError> {
        let Some(record) = self.mailbox.record_of(letter).await? else {
            return Ok(Err(
                "its record was not copied, and is no longer in its topic",
            ));
        };
        let name = self
            .options
            .to
            .as_deref()
            .unwrap_or(&letter.partition.topic);
        if self.mailbox.is_own_topic(name) {
            return Ok(Err(
                "its topic is for the letters themselves; --to names another",
            ));
        }
        if !self.targets.contains_key(name) {
            let Some(topic) = self.mailbox.topic_named(name).await? else {
                return Ok(Err("its topic does not exist; --to names another"));
            };
            let target = TargetTopic {
                id: topic.id,
                partitions: topic.partitions.len().max(1),
                bytes_max: batch_bytes_max(&self.mailbox.client, name)
                    .await
                    .saturating_sub(HEADER_LEN),
            };
            self.targets.insert(name.to_owned(), target);
        }
        let target = &self.targets[name];
        if claims::size_bytes(letter, &record) > target.bytes_max {
            return Ok(Err("its record exceeds the topic's max.message.bytes"));
        }
        let before = usize::try_from(letter.partition.partition).unwrap_or(0);
        let number = match &record.key {
            Some(key) if name != &*letter.partition.topic || before >= target.partitions => {
                partition_for_key(key, target.partitions)
            }
            _ => before % target.partitions,
        };
        Ok(Ok((
            TopicPartition::new(name, i32::try_from(number).unwrap_or(0)),
            record,
        )))
    }

    async fn execute(&mut self) -> Result<(), CommandError> {
        (self.redriven, self.skipped) = claims::finish_pending(&mut self.mailbox).await?;
        let rate = self.options.rate;
        let letters_max = rate.map_or(CHUNK_LETTERS_MAX, |it| {
            ((it / CHUNKS_PER_SECOND) as usize).clamp(1, CHUNK_LETTERS_MAX)
        });
        let mut scan = self
            .mailbox
            .scan(&self.options.selection, &[LetterState::Open]);
        let (mut chunk, mut count, mut bytes, mut due) = (Chunk::new(), 0, 0, Instant::now());
        while let Some((letter, _)) = scan.next(&mut self.mailbox).await? {
            let Ok((partition, record)) = self.route(&letter).await? else {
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
                tokio::time::sleep_until(due.into()).await;
                (count, bytes) = (0, 0);
            }
            chunk.entry(partition).or_default().push((letter, record));
            (count, bytes) = (count + 1, bytes + size);
        }
        self.send(chunk).await
    }

    /// Sends what no other run takes first.
    async fn send(&mut self, mut chunk: Chunk) -> Result<(), CommandError> {
        loop {
            let account = &self.mailbox.ledger.account;
            chunk.retain(|_, records| {
                records.retain(|(letter, _)| account.state(name_of(letter)) == LetterState::Open);
                !records.is_empty()
            });
            if chunk.is_empty() {
                self.print_progress(false);
                return Ok(());
            }
            let claims = self.claims(&chunk).await?;
            let entries: Vec<_> = claims.iter().cloned().map(LedgerEntry::Claim).collect();
            let taken = self.mailbox.ledger.append(&entries).await?;
            let won: Vec<_> = claims
                .iter()
                .zip(&chunk)
                .zip(taken)
                .filter(|(_, taken)| *taken > 0)
                .map(|it| it.0)
                .collect();
            let client = &self.mailbox.client;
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
            self.mailbox
                .ledger
                .append(&entries.into_iter().flatten().collect::<Vec<_>>())
                .await?;
            errors.into_iter().flatten().next().map_or(Ok(()), Err)?;
        }
    }

    /// A claim for each partition, in their order.
    async fn claims(&mut self, chunk: &Chunk) -> Result<Vec<Claim>, CommandError> {
        let client = &self.mailbox.client;
        let producer = match self.producer {
            Some(producer) => producer,
            None => *self.producer.insert(client.admin().new_producer().await?),
        };
        let ends =
            lookup_offsets(client, &chunk.keys().cloned().collect(), OffsetSpec::Latest).await;
        let (mut claims, mut random) = (Vec::new(), Random::from_system());
        for ((partition, records), end) in chunk.iter().zip(ends.into_values()) {
            let from = end?.offset;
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

    /// A terminal has one line that is overwritten.
    fn print_progress(&mut self, is_last: bool) {
        if !is_last && Instant::now() < self.next_progress {
            return;
        }
        self.next_progress = Instant::now() + PROGRESS_INTERVAL;
        let is_watched = io::stderr().is_terminal();
        let (start, end) = (
            if is_watched { "\r\x1b[K" } else { "" },
            if is_watched && !is_last { "" } else { "\n" },
        );
        // A failed write is no reason to stop.
        let _ = io::stderr().write_all(
            format!("{start}redriven {} of {}{end}", self.redriven, self.total).as_bytes(),
        );
    }
}

async fn batch_bytes_max(client: &Client, topic: &str) -> usize {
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

/// As far as this user may describe groups.
async fn warn_of_other_readers(client: &Client, own: &str, targets: &BTreeMap<String, usize>) {
    if targets.is_empty() {
        return;
    }
    let groups = client
        .admin()
        .list_groups(&[])
        .await
        .unwrap_or_else(|error| {
            eprintln!("warning: other groups may get the records too: {error}");
            Vec::new()
        });
    let others = groups.iter().filter(|it| it.id != own);
    let others = others.map(|group| async move { (group, topics_read_by(client, group).await) });
    let mut others = futures::stream::iter(others).buffered(GROUPS_IN_FLIGHT_MAX);
    while let Some((group, topics)) = others.next().await {
        for topic in topics
            .iter()
            .flatten()
            .filter(|it| targets.contains_key(*it))
        {
            eprintln!(
                "warning: group {} also reads {topic} and gets these records too; --to names another topic",
                escaped(&group.id)
            );
        }
    }
}

async fn topics_read_by(
    client: &Client,
    group: &GroupListing,
) -> Result<BTreeSet<String>, ClientError> {
    let admin = client.admin();
    let mut partitions: Vec<TopicPartition> =
        match group.group_type.eq_ignore_ascii_case(SHARE_GROUP) {
            true => admin.share_offsets(&group.id).await?.into_keys().collect(),
            false => admin.group_offsets(&group.id).await?.into_keys().collect(),
        };
    let members = admin
        .describe_group(&group.id)
        .await
        .into_iter()
        .flat_map(|it| it.members);
    partitions.extend(members.flat_map(|it| it.assigned));
    Ok(partitions.iter().map(|it| it.topic.to_string()).collect())
}
