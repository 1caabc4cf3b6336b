//! The topic `<dead-letter topic>.handled`. Its partition 0 puts the entries of all runs into one order.

use ottla_client::admin::{ConfigResource, NewTopic};
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::CleanupPolicy;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_protocol::{ErrorCode, Offset};

use crate::account::{Account, LedgerEntry, LetterState, name_of};
use crate::error::LetterError;
use crate::letter::Letter;
use crate::queue::DeadLetterLimits;
use crate::reader::{PartitionReader, if_exists, offset_of};

/// A record whose entry is lost could be redriven again, so none should expire. A rule for topics can lower the retention.
const CONFIGS: [(&str, &str); 3] = [
    ("cleanup.policy", "delete"),
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
];

pub(crate) struct Ledger {
    client: Client,
    group: String,
    reader: PartitionReader,
    exists: bool,
    /// That of the letters: the ledger has to last as long as they do.
    replication_factor: Option<i16>,
    /// The offset after the last entry that was read, of any group.
    pub(crate) next_entry: Offset,
    /// The time of the entry that follows the last gap in the offsets.
    after_gap_ms: Option<i64>,
    /// The entries of letters that are older than this time may be lost.
    forgotten_before_ms: Option<i64>,
    pub(crate) account: Account,
}

/// The topic that records which letters of a dead-letter topic have been handled.
pub fn ledger_topic(dead_letter_topic: &str) -> String {
    format!("{dead_letter_topic}.handled")
}

impl Ledger {
    /// Reads the entries of the group. Creates nothing.
    pub(crate) async fn open(
        client: &Client,
        letters: &TopicMetadata,
        group: &str,
        limits: DeadLetterLimits,
    ) -> Result<Ledger, LetterError> {
        let partition = TopicPartition::new(ledger_topic(&letters.name), 0);
        let replicas = letters.partitions.first().map(|it| it.replicas.len());
        let mut ledger = Ledger {
            client: client.clone(),
            group: group.to_owned(),
            exists: if_exists(client.admin().describe_topic(&partition.topic).await)?.is_some(),
            reader: PartitionReader::new(client, partition, Offset::ZERO),
            replication_factor: replicas.and_then(|it| i16::try_from(it).ok()),
            next_entry: Offset::ZERO,
            after_gap_ms: None,
            forgotten_before_ms: None,
            account: Account::new(limits.blocks_max),
        };
        if ledger.exists {
            let end = offset_of(client, &ledger.reader.partition, OffsetSpec::Latest).await?;
            ledger.read_to(end, &[]).await?;
            let now_ms = SystemClock::default().now_ms();
            let lost_until_ms = (ledger.next_entry < end).then_some(now_ms);
            if let Some(until_ms) = lost_until_ms.or(ledger.after_gap_ms) {
                ledger.forgotten_before_ms = Some(match ledger.retention_ms().await {
                    Some(retention_ms) => now_ms.saturating_sub(retention_ms),
                    None => until_ms.saturating_add(1),
                });
            }
        }
        Ok(ledger)
    }

    /// How long entries are kept, if only their age can remove them and the client may know it.
    async fn retention_ms(&self) -> Option<i64> {
        let topic = ConfigResource::Topic(self.reader.partition.topic.to_string());
        let configs = self
            .client
            .admin()
            .describe_configs(&topic, false)
            .await
            .ok()?;
        let value = |name: &str| configs.iter().find(|it| it.name == name)?.value.as_ref();
        let limit = |name| value(name)?.trim().parse().ok().filter(|it| *it >= 0);
        let is_compacted = CleanupPolicy::parse(value("cleanup.policy")?).compact;
        limit("retention.ms").filter(|_| limit("retention.bytes").is_none() && !is_compacted)
    }

    /// An entry is newer than its letter, so only a letter that is older than the lost entries can have had one of them.
    pub(crate) fn state(&self, letter: &Letter) -> LetterState {
        let is_forgotten = |before| letter.record.timestamp < before;
        match self.account.state(name_of(letter)) {
            LetterState::Open if self.forgotten_before_ms.is_some_and(is_forgotten) => {
                LetterState::Uncertain
            }
            state => state,
        }
    }

    /// Appends entries and reads up to them. Returns how many letters each has taken.
    pub(crate) async fn append(
        &mut self,
        entries: &[LedgerEntry],
    ) -> Result<Vec<usize>, LetterError> {
        if entries.is_empty() {
            return Ok(Vec::new());
        }
        self.create().await?;
        let (mut batch, now_ms) = (
            BatchBuilder::new(Compression::Zstd),
            SystemClock::default().now_ms(),
        );
        for entry in entries {
            let value = serde_json::to_vec(entry).map_err(LetterError::failed)?;
            batch.push(now_ms, Some(self.group.as_bytes()), Some(&value), &[]);
        }
        let batch = batch.build().map_err(LetterError::failed)?;
        let first = self
            .client
            .admin()
            .append_batch(&self.reader.partition, &batch)
            .await
            .map_err(|it| it.error)?;
        let end = Offset(first.0.saturating_add(entries.len() as i64));
        let ids: Vec<_> = entries.iter().map(taker_id).collect();
        match self.read_to(end, &ids).await? {
            (taken, read_end) if read_end == end => Ok(taken),
            _ => Err(LetterError::Failed(format!(
                "cannot read back the dead-letter status records that were just written to {}",
                self.reader.partition
            ))),
        }
    }

    /// Returns how many letters the entries with these ids have taken, and the end of the last entry.
    async fn read_to(
        &mut self,
        end: Offset,
        ids: &[Option<u64>],
    ) -> Result<(Vec<usize>, Offset), LetterError> {
        let (mut taken, mut read_end) = (vec![0; ids.len()], Offset::ZERO);
        while let Some(record) = self.reader.next_before(end).await? {
            if record.offset > self.next_entry {
                self.after_gap_ms = Some(record.timestamp);
            }
            read_end = Offset(record.offset.0.saturating_add(1));
            self.next_entry = read_end;
            if record.key.as_deref() != Some(self.group.as_bytes()) {
                continue;
            }
            let entry =
                serde_json::from_slice(&record.value.unwrap_or_default()).map_err(|_| {
                    LetterError::Failed(format!(
                        "the dead-letter status record in {} at offset {} is invalid or was \
                         written by a newer version of ottla",
                        self.reader.partition, record.offset
                    ))
                })?;
            let own = taker_id(&entry).and_then(|id| ids.iter().position(|it| *it == Some(id)));
            let count = self.account.apply(entry).map_err(LetterError::Failed)?;
            own.into_iter().for_each(|index| taken[index] += count);
        }
        Ok((taken, read_end))
    }

    async fn create(&mut self) -> Result<(), LetterError> {
        if self.exists {
            return Ok(());
        }
        let topic = NewTopic {
            name: self.reader.partition.topic.to_string(),
            partitions: Some(1),
            replication_factor: self.replication_factor,
            configs: CONFIGS
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .to_vec(),
            ..NewTopic::default()
        };
        let outcomes = self.client.admin().create_topics(&[topic], false).await?;
        let mut errors = outcomes.into_iter().filter_map(Result::err);
        if let Some(error) = errors.find(|it| it.code() != Some(ErrorCode::TopicAlreadyExists)) {
            return Err(error.into());
        }
        self.exists = true;
        Ok(())
    }
}

fn taker_id(entry: &LedgerEntry) -> Option<u64> {
    match entry {
        LedgerEntry::Claim(claim) => Some(claim.id),
        LedgerEntry::Discard { id, .. } => Some(*id),
        _ => None,
    }
}
