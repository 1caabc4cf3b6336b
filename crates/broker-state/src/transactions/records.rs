//! Encodes transaction state in Kafka's schemas of `__transaction_state`.

use ottla_protocol::records::RecordBytes;
use ottla_transactions::machine::TransactionStateMachine;
use ottla_transactions::record::{self, TransactionRecord};

use crate::shard::{LoggedStateMachine, UndecodableRecord};

impl LoggedStateMachine for TransactionStateMachine {
    fn charged_bytes(state: &Self::State) -> usize {
        state.memory_bytes()
    }

    fn encode(record: &TransactionRecord) -> RecordBytes {
        record::encode(record)
    }

    fn decode(
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<Option<TransactionRecord>, UndecodableRecord> {
        record::decode(key, value).map_err(|error| UndecodableRecord(error.to_string()))
    }
}
