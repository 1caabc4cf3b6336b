//! The idempotent producers of the gateway, which all requests share.
//!
//! A producer writes to one partition, and has at most one batch in flight. A request takes one for each batch and then returns
//! it, so a partition has only as many as it has had concurrent requests, and no request waits for another.

use std::collections::BTreeMap;

use ottla_broker_state::context::BrokerContext;
use ottla_client::TopicPartition;
use ottla_protocol::ProducerEpoch;
use ottla_protocol::records::ProducerStamp;
use parking_lot::Mutex;
use tokio::time::timeout;

use super::error::{GatewayError, GatewayErrorCode};
use super::limits::{IDLE_PRODUCERS_MAX, PRODUCER_ID_WAIT_MAX};

/// By partition and producer ID.
#[derive(Default)]
pub(super) struct IdleProducers(Mutex<BTreeMap<(TopicPartition, i64), ProducerStamp>>);

impl IdleProducers {
    pub(super) fn count(&self) -> usize {
        self.0.lock().len()
    }

    pub(super) async fn take(
        &self,
        broker: &BrokerContext,
        partition: &TopicPartition,
    ) -> Result<ProducerStamp, GatewayError> {
        let own = (partition.clone(), 0)..=(partition.clone(), i64::MAX);
        let idle = self.0.lock().extract_if(own, |_, _| true).next();
        if let Some((_, producer)) = idle {
            return Ok(producer);
        }
        let taking = timeout(
            PRODUCER_ID_WAIT_MAX,
            broker.producer_ids.take(&broker.metadata),
        );
        let Ok(Ok(producer_id)) = taking.await else {
            return Err(GatewayErrorCode::KafkaRetriable.because(
                "The gateway cannot obtain a producer ID from the controller. Try again later.",
            ));
        };
        Ok(ProducerStamp {
            producer_id,
            producer_epoch: ProducerEpoch(0),
            base_sequence: 0,
            transactional: false,
        })
    }

    /// `written` is the number of records in its last batch, or `None` if that has failed. Such a batch may be in the log, so
    /// the producer continues with a new epoch, in which no batch can be taken for it.
    pub(super) fn give_back(
        &self,
        partition: &TopicPartition,
        mut producer: ProducerStamp,
        written: Option<i32>,
    ) {
        match written {
            // Sequences wrap to 0.
            Some(count) => {
                producer.base_sequence = producer.base_sequence.wrapping_add(count) & i32::MAX
            }
            None if producer.producer_epoch.0 == i16::MAX - 1 => return,
            None => {
                producer.producer_epoch.0 += 1;
                producer.base_sequence = 0;
            }
        }
        let mut idle = self.0.lock();
        // Most of them may belong to topics that are no longer written to.
        if idle.len() >= IDLE_PRODUCERS_MAX {
            idle.clear();
        }
        idle.insert((partition.clone(), producer.producer_id), producer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn twice_as_many_producers_as_the_limit_are_not_all_kept() {
        let (producers, partition) = (IdleProducers::default(), TopicPartition::new("t", 0));
        for producer_id in (0..).take(2 * IDLE_PRODUCERS_MAX) {
            let producer = ProducerStamp {
                producer_id,
                producer_epoch: ProducerEpoch(0),
                base_sequence: 0,
                transactional: false,
            };
            producers.give_back(&partition, producer, Some(1));
        }
        assert_eq!(producers.count(), IDLE_PRODUCERS_MAX);
    }
}
