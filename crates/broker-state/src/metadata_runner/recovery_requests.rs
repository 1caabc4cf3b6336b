//! The changes of the metadata that recovery asks for.

use std::sync::atomic::Ordering;

use ottla_metadata::machine::{MetadataInput, MetadataReply};
use ottla_metadata::operations::{
    AdvanceGeneration, ForceLeaders, MetadataError, RevokeDirectories,
};
use ottla_protocol::BrokerEpoch;
use ottla_protocol::generation::GenerationHistory;

use super::{MetadataHandle, MetadataResult};

impl MetadataHandle {
    /// Commits the generation that this broker proposes.
    pub(crate) async fn advance_generation(
        &self,
        generations: GenerationHistory,
    ) -> MetadataResult<Result<(), MetadataError>> {
        let input = MetadataInput::AdvanceGeneration(AdvanceGeneration {
            broker: self.node_id,
            broker_epoch: BrokerEpoch(self.broker_epoch.load(Ordering::Acquire)),
            generations,
        });
        let asked = self.ask(input, |reply| match reply {
            MetadataReply::AdvanceGeneration(result) => Some(result),
            _ => None,
        });
        asked.await
    }

    pub(crate) async fn revoke_directories(&self, revoke: RevokeDirectories) -> MetadataResult<()> {
        let asked = self.ask(MetadataInput::RevokeDirectories(revoke), |reply| {
            (reply == MetadataReply::RevokeDirectories).then_some(())
        });
        asked.await
    }

    /// Returns the outcome for each partition.
    pub(crate) async fn force_leaders(
        &self,
        force: ForceLeaders,
    ) -> MetadataResult<Vec<Result<(), MetadataError>>> {
        let asked = self.ask(MetadataInput::ForceLeaders(force), |reply| match reply {
            MetadataReply::ForceLeaders(outcomes) => Some(outcomes),
            _ => None,
        });
        asked.await
    }
}
