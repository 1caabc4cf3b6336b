//! The steps with which the controller writes a [snapshot](crate::snapshot), and allows the log to be shortened.

use std::sync::Arc;

use ottla_protocol::Offset;

use super::MetadataError;
use super::old_brokers::check_brokers_support;
use super::partition_plan::too_large;
use crate::image::MetadataImage;
use crate::record::{LogShorteningRecord, MetadataRecord, SHORTENING_LEVEL, SnapshotRecord};

/// Only the controller itself takes these steps.
#[derive(Clone, Debug)]
pub enum SnapshotStep {
    Append(SnapshotRecord),
    /// From then on, the cluster rejects brokers that need the log from its first record.
    AllowShortening,
}

/// The offset of a step, and the image at that offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageAtOffset {
    pub offset: Offset,
    pub image: Arc<MetadataImage>,
}

impl SnapshotStep {
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        check_brokers_read_snapshots(image)?;
        let records = match self {
            SnapshotStep::Append(record) => vec![MetadataRecord::Snapshot(record)],
            SnapshotStep::AllowShortening if image.allows_shortening() => Vec::new(),
            SnapshotStep::AllowShortening => {
                vec![MetadataRecord::LogShortening(LogShorteningRecord)]
            }
        };
        if fits(&records) {
            Ok(records)
        } else {
            Err(too_large("a record is too large for a snapshot"))
        }
    }
}

/// An error if a registered broker does not know snapshots. It would skip one, but would not begin a segment with it.
pub fn check_brokers_read_snapshots(image: &MetadataImage) -> Result<(), MetadataError> {
    check_brokers_support(image, SHORTENING_LEVEL, "snapshots of the metadata log")
}

#[cfg(test)]
mod tests {
    use ottla_protocol::ErrorCode;

    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::operations::RegisterBroker;
    use crate::testing::{MetadataHarness, assert_error_code, cluster, registration};

    const BEGIN: SnapshotStep = SnapshotStep::Append(SnapshotRecord::Begin { time_ms: 7 });

    fn take(
        harness: &mut MetadataHarness,
        step: SnapshotStep,
    ) -> Result<ImageAtOffset, MetadataError> {
        match harness.execute(MetadataInput::Snapshot(step)) {
            MetadataReply::Snapshot(result) => result,
            other => panic!("{other:?}"),
        }
    }

    fn registers(harness: &mut MetadataHarness, record_level: i16) -> bool {
        let reply = harness.execute(MetadataInput::RegisterBroker(RegisterBroker {
            record_level,
            ..registration(2)
        }));
        matches!(reply, MetadataReply::RegisterBroker(Ok(_)))
    }

    #[test]
    fn an_older_broker_can_return_after_a_snapshot_but_not_once_the_log_may_be_shortened() {
        let mut harness = cluster(2);
        let begun = take(&mut harness, BEGIN).unwrap();
        assert_eq!(*begun.image, *harness.state());
        assert!(registers(&mut harness, SHORTENING_LEVEL - 1));
        for step in [BEGIN, SnapshotStep::AllowShortening] {
            assert_error_code(take(&mut harness, step), ErrorCode::UnsupportedVersion);
        }
        assert!(registers(&mut harness, SHORTENING_LEVEL));
        let allowed = take(&mut harness, SnapshotStep::AllowShortening).unwrap();
        assert_eq!(allowed.offset, begun.offset.plus(3));
        assert!(!registers(&mut harness, SHORTENING_LEVEL - 1));
        for _ in 0..2 {
            let again = take(&mut harness, SnapshotStep::AllowShortening).unwrap();
            assert_eq!(again.offset, allowed.offset.next());
        }
    }
}
