//! Blocks of producer ids: a broker allocates a block and assigns its ids to producers itself.

use ottla_protocol::BrokerEpoch;
use ottla_protocol::error::ErrorCode;
use ottla_protocol::types::NodeId;
use serde::{Deserialize, Serialize};

use super::MetadataError;
use super::brokers::check_epoch;
use crate::image::MetadataImage;
use crate::record::{MetadataRecord, ProducerIdsRecord};

/// Ids per block; Kafka's value.
pub const PRODUCER_ID_BLOCK_SIZE: i64 = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllocateProducerIds {
    pub broker: NodeId,
    /// The epoch of its current registration; an older one is rejected.
    pub broker_epoch: BrokerEpoch,
}

/// A range of ids that no other broker gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerIdBlock {
    pub first: i64,
    pub count: i64,
}

impl AllocateProducerIds {
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
    ) -> Result<(MetadataRecord, ProducerIdBlock), MetadataError> {
        check_epoch(image, self.broker, self.broker_epoch)?;
        let first = image.next_producer_id();
        let next = first.checked_add(PRODUCER_ID_BLOCK_SIZE).ok_or_else(|| {
            MetadataError::new(
                ErrorCode::UnknownServerError,
                "the cluster has run out of producer IDs",
            )
        })?;
        let record = MetadataRecord::ProducerIds(ProducerIdsRecord {
            broker_id: self.broker,
            broker_epoch: self.broker_epoch,
            next_producer_id: next,
        });
        Ok((
            record,
            ProducerIdBlock {
                first,
                count: PRODUCER_ID_BLOCK_SIZE,
            },
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::testing::*;

    #[test]
    fn blocks_never_overlap_even_after_a_leader_change() {
        let mut harness = cluster(1);
        let broker = NodeId(1);
        let broker_epoch = harness.state().broker(broker).unwrap().epoch;
        let ask = || {
            MetadataInput::AllocateProducerIds(AllocateProducerIds {
                broker,
                broker_epoch,
            })
        };
        let block =
            |first| MetadataReply::AllocateProducerIds(Ok(ProducerIdBlock { first, count: 1000 }));
        assert_eq!(harness.execute(ask()), block(0));
        assert_eq!(harness.execute(ask()), block(1000));
        harness.lose_leader(0);
        assert_eq!(harness.execute(ask()), block(2000));
    }

    #[test]
    fn only_the_latest_registration_of_a_broker_gets_a_block() {
        let mut harness = cluster(1);
        let broker_epoch = harness.state().broker(NodeId(1)).unwrap().epoch;
        for (broker, broker_epoch, code) in [
            (
                NodeId(1),
                BrokerEpoch(broker_epoch.0 - 1),
                ErrorCode::StaleBrokerEpoch,
            ),
            (NodeId(2), broker_epoch, ErrorCode::BrokerIdNotRegistered),
        ] {
            let ask = MetadataInput::AllocateProducerIds(AllocateProducerIds {
                broker,
                broker_epoch,
            });
            let MetadataReply::AllocateProducerIds(result) = harness.execute(ask) else {
                panic!()
            };
            assert_error_code(result, code);
        }
    }

    #[test]
    fn a_block_that_would_overflow_is_not_allocated() {
        let mut image = cluster(1).state().clone();
        image.apply(&MetadataRecord::ProducerIds(ProducerIdsRecord {
            broker_id: NodeId(1),
            broker_epoch: BrokerEpoch(0),
            next_producer_id: i64::MAX - PRODUCER_ID_BLOCK_SIZE + 1,
        }));
        let broker_epoch = image.broker(NodeId(1)).unwrap().epoch;
        let ask = AllocateProducerIds {
            broker: NodeId(1),
            broker_epoch,
        };
        assert_error_code(ask.decide(&image), ErrorCode::UnknownServerError);
    }
}
