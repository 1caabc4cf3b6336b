//! Reads as a member of a consumer group or of a share group. A record counts as processed once it has been written to
//! the output.

use std::collections::BTreeMap;

use ottla_client::consumer::{
    AcknowledgeType, AcquiredItem, AcquiredPartition, GroupConsumer, OffsetResetPolicy,
    ShareConsumer,
};
use ottla_client::membership::GroupSubscription;
use ottla_client::{OffsetSpec, StartFrom, TopicPartition};
use ottla_protocol::Offset;

use super::end_offsets::EndOffsets;
use super::printer::RecordPrinter;
use super::ranges::{ReadLimits, RecordSource};
use crate::failure::CommandError;
use crate::interruption::until_interrupted;

/// What the group has not read of these partitions yet.
pub(super) async fn backlog(
    source: &RecordSource,
    group: &str,
    partitions: &[TopicPartition],
) -> Result<EndOffsets, CommandError> {
    let committed = source.client.admin().group_offsets(group).await?;
    if source.config.offset_reset == OffsetResetPolicy::Latest
        && partitions.iter().any(|it| !committed.contains_key(it))
    {
        message!(
            "hint: partitions without a committed offset start at the end; to read their records, add --from earliest"
        );
    }
    let firsts = source.offsets(partitions, OffsetSpec::Earliest).await?;
    let starts = firsts.into_iter().map(|(partition, first)| {
        let start = match (committed.get(&partition), source.config.offset_reset) {
            (Some(Ok(it)), _) if it.offset >= first => StartFrom::Offset(it.offset),
            (_, OffsetResetPolicy::Latest) => StartFrom::Latest,
            (_, OffsetResetPolicy::Earliest | OffsetResetPolicy::Fail) => StartFrom::Offset(first),
        };
        (partition, start)
    });
    source
        .ranges(
            &starts.collect(),
            source.offsets(partitions, OffsetSpec::Latest).await?,
        )
        .await
}

pub(super) async fn read_in_group(
    source: &RecordSource,
    (group, topics): (&str, Vec<String>),
    mut ends: Option<EndOffsets>,
    (limits, printer): (&mut ReadLimits, &mut RecordPrinter),
) -> Result<(), CommandError> {
    if ends.as_ref().is_some_and(EndOffsets::are_reached) {
        return Ok(());
    }
    printer.commits = true;
    let subscription = GroupSubscription::Topics(topics.into_iter().collect());
    let mut consumer = GroupConsumer::new(
        &source.client,
        source.config.clone(),
        (group, subscription),
        true,
    );
    let reading = async {
        while limits.remaining() > 0 && ends.as_ref().is_none_or(|it| !it.are_reached()) {
            let Some(fetched) = limits.wait_for(consumer.next()).await? else {
                break;
            };
            let fetched = fetched.map_err(CommandError::failed)?;
            // A partition that has reached its end keeps its offset.
            if let Some(end) = ends
                .as_ref()
                .map_or(Some(Offset(i64::MAX)), |it| it.get(&fetched.partition))
            {
                let next_offset = limits.print(&fetched, end, printer).await?;
                consumer.mark_processed(&fetched.partition, next_offset);
                ends.iter_mut()
                    .for_each(|it| it.advance(&fetched.partition, next_offset));
            }
        }
        Ok(())
    };
    let read = Box::pin(until_interrupted(reading)).await;
    read.and(consumer.close().await.map_err(CommandError::from))
}

/// Prints and flushes as many records as the count allows. Returns the answers for all offsets, which release the others.
async fn print_acquired(
    partition: &mut AcquiredPartition,
    answer: AcknowledgeType,
    limits: &mut ReadLimits,
    printer: &mut RecordPrinter,
) -> Result<BTreeMap<(i32, i64), (i64, AcknowledgeType)>, CommandError> {
    let mut answers = Vec::new();
    while limits.remaining() > 0
        && let Some(item) = partition.next()
    {
        match item.map_err(CommandError::failed)? {
            AcquiredItem::Record(record, _) => {
                printer.print(&partition.name, &record).await?;
                limits.printed += 1;
                answers.push((record.offset.0..=record.offset.0, answer));
            }
            AcquiredItem::Oversized(record) => return Err(CommandError::failed(record)),
            AcquiredItem::Gap(offsets) => answers.push((offsets, AcknowledgeType::Gap)),
        }
    }
    printer.output.flush()?;
    answers.extend(partition.unread().map(|it| (it, AcknowledgeType::Release)));
    let number = partition.name.partition;
    let answers = answers.into_iter();
    Ok(answers
        .map(|(it, answer)| ((number, *it.start()), (*it.end(), answer)))
        .collect())
}

pub(super) async fn read_in_share_group(
    source: &RecordSource,
    (group, topics): (&str, Vec<String>),
    answer: AcknowledgeType,
    (limits, printer): (&mut ReadLimits, &mut RecordPrinter),
) -> Result<(), CommandError> {
    let mut consumer = ShareConsumer::new(&source.client, group, topics);
    let reading = async {
        while limits.remaining() > 0 {
            let Some(acquired) = limits
                .wait_for(consumer.next(limits.remaining()))
                .await?
                .transpose()?
            else {
                break;
            };
            for mut partition in acquired.partitions {
                let answers = print_acquired(&mut partition, answer, limits, printer).await?;
                consumer
                    .acknowledge_ranges((acquired.leader, partition.topic_id), &answers)
                    .await
                    .map_err(|error| {
                        CommandError::Failed(format!(
                            "{error}; the last records that were printed may be delivered again"
                        ))
                    })?;
            }
        }
        Ok(())
    };
    let read = Box::pin(until_interrupted(reading)).await;
    if limits.printed == 0 {
        message!(
            "hint: a new share group skips existing records, unless its config share.auto.offset.reset is earliest"
        );
    }
    read.and(consumer.close().await.map_err(CommandError::from))
}
