//! Writes the batch of a claim, and finishes the claims of other runs, which may be dead or at work.
//!
//! Two things keep a batch from being written twice. The target is searched for it first, which holds for any time
//! that has passed; and the broker knows its producer id and sequence, which holds for a request that is under way.

use std::collections::BTreeSet;

use ottla_client::admin::AppendFailure;
use ottla_client::text::quantities::counted;
use ottla_client::{Client, TopicPartition};
use ottla_job_rules::redriven::{RECORD_TIMESTAMP, REDRIVEN_FROM, REDRIVEN_TOPIC_ID};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::extensions::job_definition::REDRIVE_SUFFIX;
use ottla_protocol::records::{Batch, BatchBuilder, Compression, ProducerStamp, Record};
use ottla_protocol::{ErrorCode, ProducerEpoch};

use crate::account::{Claim, LedgerEntry, name_of};
use crate::error::{LetterError, LetterNotice};
use crate::letter::Letter;
use crate::queue::DeadLetterQueue;
use crate::reader::if_exists;

/// The most that the frame of a record, or of a header, takes.
const FRAME_BYTES: usize = 32;
/// For a record that is too large without compression. All clients can read it.
const LARGE_COMPRESSION: Compression = Compression::Gzip;

enum Search {
    Found,
    Absent,
    /// Records are deleted where the batch would be.
    Unknown,
}

/// Why a letter that names this topic is not redriven.
pub(crate) fn untrusted(topic: &str) -> String {
    format!(
        "the group has no offsets for topic {topic}, so the dead letter may be forged; if it is genuine, name the \
         topic with --trust-topic"
    )
}

/// An upper bound of what the record takes in a batch.
pub(crate) fn size_bytes(letter: &Letter, record: &Record) -> usize {
    let length = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, |it| it.len());
    let headers = record
        .headers
        .iter()
        .map(|it| String::from_utf8_lossy(&it.key).len() + length(&it.value) + FRAME_BYTES);
    let own = REDRIVEN_FROM.len()
        + letter.origin().len()
        + REDRIVEN_TOPIC_ID.len()
        + letter.source.len()
        + 3 * FRAME_BYTES;
    length(&record.key) + length(&record.value) + headers.sum::<usize>() + own
}

/// The same, if the record is compressed alone. Its producer may have done that to keep it within the topic's limit. Blocks.
pub(crate) fn compressed_size_bytes(letter: &Letter, record: &Record) -> usize {
    let (key, value) = (record.key.as_deref(), record.value.as_deref());
    let mut batch = BatchBuilder::new(LARGE_COMPRESSION);
    batch.push(0, key, value, &[]);
    let others =
        size_bytes(letter, record) - key.map_or(0, <[u8]>::len) - value.map_or(0, <[u8]>::len);
    batch
        .build()
        .map_or(usize::MAX, |it| it.size_bytes() + others)
}

/// Appends the records of a valid claim, and returns the entry with the result, if there is one, and what went wrong.
pub(crate) async fn send(
    client: &Client,
    claim: &Claim,
    records: &[(Letter, Record)],
) -> (Option<LedgerEntry>, Option<LetterError>) {
    let is_too_large = |it: &AppendFailure| {
        !it.may_be_written && it.error.code() == Some(ErrorCode::MessageTooLarge)
    };
    let append = async |compression| {
        let batch = batch_of(claim, records, compression);
        client.admin().append_batch(&target(claim), &batch).await
    };
    let mut appended = append(Compression::None).await;
    if appended.as_ref().is_err_and(is_too_large) {
        appended = append(LARGE_COMPRESSION).await;
    }
    match appended {
        Ok(_) => (Some(LedgerEntry::Sent(claim.id)), None),
        Err(AppendFailure {
            error,
            may_be_written: false,
            ..
        }) => (Some(LedgerEntry::Rejected(claim.id)), Some(error.into())),
        // The broker remembers the last five batches of a producer, and rejects older ones.
        Err(failure) => match search(client, claim).await {
            Ok(Search::Found) => (Some(LedgerEntry::Sent(claim.id)), None),
            _ => (None, Some(failure.error.into())),
        },
    }
}

fn batch_of(claim: &Claim, records: &[(Letter, Record)], compression: Compression) -> Batch {
    let mut batch = BatchBuilder::new(compression).with_producer(ProducerStamp {
        producer_id: claim.producer,
        producer_epoch: ProducerEpoch(claim.epoch),
        base_sequence: claim.sequence,
        transactional: false,
    });
    let now_ms = SystemClock::default().now_ms();
    for (letter, record) in records {
        let first = letter.first_place(record);
        let origin = format!("{}-{}@{}", first.topic, first.partition, first.offset);
        let is_own = |key: &[u8]| {
            [REDRIVEN_FROM, REDRIVEN_TOPIC_ID]
                .iter()
                .any(|it| key == it.as_bytes())
                || key == RECORD_TIMESTAMP.as_bytes() && !claim.topic.ends_with(REDRIVE_SUFFIX)
        };
        let kept = record.headers.iter().filter(|it| !is_own(&it.key));
        let kept: Vec<_> = kept
            .map(|it| (String::from_utf8_lossy(&it.key), it.value.as_deref()))
            .collect();
        let mut headers: Vec<_> = kept.iter().map(|(key, value)| (&**key, *value)).collect();
        headers.push((REDRIVEN_FROM, Some(origin.as_bytes())));
        let topic_id = first
            .topic_id
            .as_ref()
            .filter(|_| claim.topic.ends_with(REDRIVE_SUFFIX));
        headers.extend(topic_id.map(|it| (REDRIVEN_TOPIC_ID, Some(it.as_bytes()))));
        batch.push(
            now_ms,
            record.key.as_deref(),
            record.value.as_deref(),
            &headers,
        );
    }
    batch
        .build()
        .expect("compressing into memory does not fail")
}

/// Finishes all pending claims. Returns how many of their letters are redriven, and how many are not.
///
/// Claims can be forged like letters, so records are only read from the `trusted` topics, and only written to those or
/// to the `chosen` one.
pub(crate) async fn finish_pending(
    queue: &mut DeadLetterQueue,
    trusted: &BTreeSet<String>,
    chosen: Option<&str>,
) -> Result<(usize, usize), LetterError> {
    let pending: Vec<Claim> = queue.ledger.account.pending().cloned().collect();
    let (mut redriven, mut failed) = (0, 0);
    for claim in pending {
        let (count, target) = (claim.letters.len(), target(&claim));
        let letters = counted(count, "dead letter");
        let may_write = trusted.contains(&claim.topic) || chosen == Some(&claim.topic);
        match finish(queue, &claim, trusted, may_write).await {
            Ok(None) => {}
            Ok(Some(entry @ LedgerEntry::Sent(_))) => {
                queue.ledger.append(&[entry]).await?;
                redriven += count;
            }
            Ok(Some(entry)) => {
                queue.ledger.append(&[entry]).await?;
                queue.notify(LetterNotice::Failure(format!(
                    "{letters} from an earlier redrive will be marked as uncertain and will not be sent again. \
                     Ottla cannot check what that redrive wrote to {target}, because records have since been \
                     deleted from the source or the target"
                )));
                failed += count;
            }
            Err(error) => {
                queue.notify(LetterNotice::Failure(format!(
                    "cannot finish an earlier redrive to {target}, so {letters} will \
                     remain pending: {error}"
                )));
                failed += count;
            }
        }
    }
    Ok((redriven, failed))
}

/// `None` if another run has finished it.
async fn finish(
    queue: &mut DeadLetterQueue,
    claim: &Claim,
    trusted: &BTreeSet<String>,
    may_write: bool,
) -> Result<Option<LedgerEntry>, LetterError> {
    queue.ledger.append(&[LedgerEntry::Join(claim.id)]).await?;
    if !queue.ledger.account.is_pending(claim.id) {
        return Ok(None);
    }
    match search(&queue.client, claim).await? {
        Search::Found => return Ok(Some(LedgerEntry::Sent(claim.id))),
        Search::Unknown => return Ok(Some(LedgerEntry::Uncertain(claim.id))),
        Search::Absent => {}
    }
    if !may_write {
        let reason = "the group has no offsets for that topic; if you trust that redrive, name the topic with --to";
        return Err(LetterError::Failed(reason.to_owned()));
    }
    let mut records = Vec::new();
    for (name, place) in claim.letters.iter() {
        let letter = queue
            .letter_at(place)
            .await?
            .filter(|it| name_of(it) == name);
        let record = match &letter {
            Some(letter) if !trusted.contains(&*letter.partition.topic) => {
                return Err(LetterError::Failed(untrusted(&letter.partition.topic)));
            }
            Some(letter) => queue.record_of(letter).await?,
            None => None,
        };
        // A shorter batch would not be taken for a repetition of the whole one.
        let Some(both) = letter.zip(record) else {
            return Ok(Some(LedgerEntry::Uncertain(claim.id)));
        };
        records.push(both);
    }
    match send(&queue.client, claim, &records).await {
        (_, Some(error)) => Err(error),
        (entry, None) => Ok(entry),
    }
}

async fn search(client: &Client, claim: &Claim) -> Result<Search, LetterError> {
    let topic = if_exists(client.admin().describe_topic(&claim.topic).await)?;
    if topic.is_none_or(|it| it.id != claim.topic_id) {
        return Ok(Search::Unknown);
    }
    let (mut next, mut end, mut has_gap) = (claim.from, None, false);
    while end.is_none_or(|end| next < end) {
        let read = match client.admin().read_batches(&target(claim), next).await {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                return Ok(Search::Unknown);
            }
            read => read?,
        };
        if read.batches.is_empty() {
            has_gap |= next < read.high_watermark;
            break;
        }
        end.get_or_insert(read.high_watermark);
        for header in read.batches.iter().map(|it| it.header) {
            if (header.producer_id, header.base_sequence) == (claim.producer, claim.sequence) {
                return Ok(Search::Found);
            }
            has_gap |= header.base_offset > next;
            next = header.next_offset();
        }
    }
    Ok(if has_gap {
        Search::Unknown
    } else {
        Search::Absent
    })
}

fn target(claim: &Claim) -> TopicPartition {
    TopicPartition::new(claim.topic.as_str(), claim.partition)
}
