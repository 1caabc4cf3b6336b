//! The response to DescribeConfigs as a broker builds it. Each result is encoded when it is added, because its structures
//! take ten times the memory of its bytes.

use std::collections::BTreeMap;

use kafka_protocol::messages::describe_configs_response::DescribeConfigsResult;
use kafka_protocol::protocol::Encodable;
use kafka_protocol::protocol::buf::ByteBufMut;

use super::encoding::Encoding;

const FIRST_FLEXIBLE: i16 = 4;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct DescribedConfigs {
    pub throttle_time_ms: i32,
    pub(crate) results: Vec<ResultOutcome>,
    encoded: Vec<u8>,
    /// Why a result could not be encoded.
    failure: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ResultOutcome {
    pub(crate) error_code: i16,
}

impl DescribedConfigs {
    /// It can be sent only in this version.
    pub fn new(results: impl Iterator<Item = DescribeConfigsResult>, version: i16) -> Self {
        let mut response = DescribedConfigs::default();
        for result in results {
            let error_code = result.error_code;
            response.results.push(ResultOutcome { error_code });
            if let Err(error) = result.encode(&mut response.encoded, version) {
                response.failure = Some(error.to_string());
            }
        }
        response
    }

    fn encode_around<B: ByteBufMut>(
        &self,
        results: &[u8],
        buffer: &mut B,
        version: i16,
    ) -> anyhow::Result<()> {
        if let Some(failure) = &self.failure {
            anyhow::bail!("{failure}");
        }
        let wire = Encoding::of(version, FIRST_FLEXIBLE);
        buffer.put_i32(self.throttle_time_ms);
        wire.put_count(buffer, self.results.len())?;
        buffer.put_slice(results);
        wire.put_tagged_fields(buffer, &BTreeMap::new())
    }
}

impl Encodable for DescribedConfigs {
    fn encode<B: ByteBufMut>(&self, buffer: &mut B, version: i16) -> anyhow::Result<()> {
        self.encode_around(&self.encoded, buffer, version)
    }

    fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
        let mut own = Vec::new();
        self.encode_around(&[], &mut own, version)?;
        Ok(own.len() + self.encoded.len())
    }
}
