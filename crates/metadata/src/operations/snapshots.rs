//! The steps with which the controller writes a [snapshot](crate::snapshot), and allows the log to be shortened.

use std::sync::Arc;

use ottla_protocol::Offset;

use super::MetadataError;
use super::partition_plan::too_large;
use crate::image::MetadataImage;
use crate::record::{LogShorteningRecord, MetadataRecord, SnapshotRecord};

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

#[cfg(test)]
mod tests {

    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::testing::{MetadataHarness, cluster};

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

    #[test]
    fn shortening_is_allowed_by_a_single_record() {
        let mut harness = cluster(2);
        let begun = take(&mut harness, BEGIN).unwrap();
        assert_eq!(*begun.image, *harness.state());
        let allowed = take(&mut harness, SnapshotStep::AllowShortening).unwrap();
        assert_eq!(allowed.offset, begun.offset.plus(1));
        for _ in 0..2 {
            let again = take(&mut harness, SnapshotStep::AllowShortening).unwrap();
            assert_eq!(again.offset, allowed.offset.next());
        }
    }
}
