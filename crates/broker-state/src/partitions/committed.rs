//! Decides which batches of a read a consumer with `read_committed` receives.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ottla_protocol::Offset;
use ottla_protocol::records::BatchHeader;
use ottla_replication::ReadData;

pub(crate) struct CommittedFilter {
    /// The first offset and the producer ID of each aborted transaction that has not begun yet. The earliest one is last.
    upcoming: Vec<(Offset, i64)>,
    aborting: BTreeSet<i64>,
}

impl CommittedFilter {
    pub(crate) fn new(data: &ReadData) -> CommittedFilter {
        let mut upcoming = Vec::from_iter(
            data.aborted
                .iter()
                .map(|it| (it.first_offset, it.producer_id)),
        );
        upcoming.sort_by_key(|it| Reverse(it.0));
        CommittedFilter {
            upcoming,
            aborting: BTreeSet::new(),
        }
    }

    /// Whether the batch has records for the consumer. Call this for each batch of the read, in order.
    pub(crate) fn is_visible(&mut self, header: &BatchHeader) -> bool {
        while let Some((_, producer)) = self.upcoming.pop_if(|it| it.0 < header.next_offset()) {
            self.aborting.insert(producer);
        }
        if header.attributes.is_control() {
            self.aborting.remove(&header.producer_id);
            return false;
        }
        let is_aborted =
            header.attributes.is_transactional() && self.aborting.contains(&header.producer_id);
        !is_aborted && header.record_count > 0
    }
}
