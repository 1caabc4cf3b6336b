//! Slows the producers of a log directory whose disk does not keep up.
//!
//! A Produce request waits while half of the directory's memory for unwritten records is in use. Its connection reads
//! nothing meanwhile. A request that has waited for half of its timeout is handled anyway, and its batches are rejected
//! only if all of that memory is in use.

use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_protocol::messages::ProduceRequest;
use ottla_storage::LogDir;

fn has_backlog(directory: &LogDir) -> bool {
    // A full disk rejects the records at once.
    directory.memory().unwritten.is_above_fraction(2)
        && !directory.is_full()
        && !directory.has_failed()
}

/// Whether a request has to wait longer than it has.
pub(crate) fn must_wait(
    broker: &BrokerContext,
    request: &ProduceRequest,
    waited: impl FnOnce() -> Duration,
) -> bool {
    if !broker.storage.directories.iter().any(has_backlog) {
        return false;
    }
    if waited() >= Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0)) / 2 {
        return false;
    }
    let image = broker.metadata_cache.current();
    request.topic_data.iter().any(|data| {
        let topic = image
            .topic(&data.name)
            .or_else(|| image.topic_by_id(data.topic_id.into()));
        data.partition_data.iter().any(|partition| {
            let replica = topic.and_then(|it| broker.partitions.find(it.id, partition.index).ok());
            let directory = replica.as_ref().map(|it| it.partition.log().directory());
            let slow = directory.filter(|it| has_backlog(it));
            slow.inspect(|it| it.memory().unwritten.note_shortage())
                .is_some()
        })
    })
}
