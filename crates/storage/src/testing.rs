//! Helpers for the unit tests of several modules.

use ottla_platform::sim::SimDisk;
use ottla_protocol::records::{Batch, BatchBuilder, Compression, ProducerStamp};
use ottla_protocol::{LeaderEpoch, Offset};

use crate::DirectoryMeta;

/// Makes `data` a new log directory.
pub(crate) fn format_directory(disk: &SimDisk) {
    let meta = DirectoryMeta {
        format: DirectoryMeta::FIRST_FORMAT,
        starts: 1,
        directory_id: uuid::Uuid::from_u128(9),
        cluster_id: "cluster".into(),
        node_id: 1,
        bootstrap: None,
    };
    meta.write(disk, std::path::Path::new("data")).unwrap();
}

/// A batch of `records` small records, the first at `timestamp`, each one millisecond later.
pub(crate) fn batch(records: i32, timestamp: i64, producer: Option<ProducerStamp>) -> Batch {
    let mut builder = BatchBuilder::new(Compression::None);
    if let Some(stamp) = producer {
        builder = builder.with_producer(stamp);
    }
    for n in 0..records {
        builder.push(timestamp + i64::from(n), None, Some(b"value"), &[]);
    }
    builder.build().unwrap()
}

/// The batch as a frame of the log, with its term and base offset.
pub(crate) fn frame_at(batch: Batch, term: i32, base_offset: i64) -> crate::Frame {
    let mut frame = crate::Frame::from(batch);
    frame.header.base_offset = Offset(base_offset);
    frame.header.partition_leader_epoch = LeaderEpoch(term);
    frame
}
