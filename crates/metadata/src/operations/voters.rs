//! Manual choice of the metadata partition's voters. It takes precedence over what the controller
//! would choose, until it is changed or the broker is unregistered.

use ottla_protocol::error::ErrorCode;
use ottla_protocol::types::NodeId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::MetadataError;
use super::brokers::registered;
use crate::image::MetadataImage;
use crate::record::{BrokerRegistrationChangeRecord, MetadataRecord, VoterPolicy};

/// Makes a broker a voter of the metadata partition, or removes it from the voters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetRaftVoter {
    pub broker: NodeId,
    /// The log directory of its metadata replica.
    pub directory: Uuid,
    #[serde(rename = "votes")]
    pub is_voter: bool,
}

impl SetRaftVoter {
    /// The record, if the state changes.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
    ) -> Result<Option<MetadataRecord>, MetadataError> {
        let broker = registered(image, self.broker)?;
        if !broker.directories.contains(&self.directory) {
            let message = format!(
                "broker {} has no log directory with ID {}",
                broker.id, self.directory
            );
            return Err(MetadataError::new(ErrorCode::InvalidVoterKey, message));
        }
        let vote = if self.is_voter {
            VoterPolicy::Always
        } else {
            VoterPolicy::Never
        };
        if broker.voter_policy == vote {
            return Ok(None);
        }
        let may_vote = |other: NodeId, vote| other != self.broker && vote != VoterPolicy::Never;
        let is_last = !image
            .brokers()
            .any(|other| may_vote(other.id, other.voter_policy));
        if !self.is_voter && is_last {
            let message = format!(
                "cannot remove broker {} from the metadata quorum, because no other broker can be a voter",
                broker.id
            );
            return Err(MetadataError::new(ErrorCode::InvalidRequest, message));
        }
        Ok(Some(MetadataRecord::BrokerRegistrationChange(
            BrokerRegistrationChangeRecord {
                voter_policy: Some(vote),
                ..BrokerRegistrationChangeRecord::unchanged(broker.id, broker.epoch)
            },
        )))
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::operations::{RegisterBroker, UnregisterBroker};
    use crate::testing::*;

    fn choose(harness: &mut MetadataHarness, id: i32, votes: bool) -> Result<(), MetadataError> {
        choose_on(harness, id, directory(id), votes)
    }

    fn choose_on(
        harness: &mut MetadataHarness,
        id: i32,
        directory: Uuid,
        votes: bool,
    ) -> Result<(), MetadataError> {
        let choice = SetRaftVoter {
            broker: NodeId(id),
            directory,
            is_voter: votes,
        };
        match harness.execute(MetadataInput::SetRaftVoter(choice)) {
            MetadataReply::SetRaftVoter(result) => result,
            other => panic!("{other:?}"),
        }
    }

    fn vote(harness: &MetadataHarness, id: i32) -> VoterPolicy {
        harness.state().broker(NodeId(id)).unwrap().voter_policy
    }

    #[test]
    fn a_choice_is_recorded_once_and_survives_a_restart_of_the_broker() {
        let mut harness = cluster(3);
        assert_eq!(vote(&harness, 2), VoterPolicy::AsNeeded);
        assert_eq!(choose(&mut harness, 2, false), Ok(()));
        let records = harness.records().len();
        assert_eq!(choose(&mut harness, 2, false), Ok(()));
        assert_eq!(harness.records().len(), records);
        harness.execute(MetadataInput::RegisterBroker(RegisterBroker {
            incarnation_id: Uuid::from_u128(9),
            ..registration(2)
        }));
        assert_eq!(vote(&harness, 2), VoterPolicy::Never);
        assert_eq!(choose(&mut harness, 2, true), Ok(()));
        assert_eq!(vote(&harness, 2), VoterPolicy::Always);
    }

    #[test]
    fn the_last_possible_voter_cannot_be_removed() {
        let mut harness = cluster(2);
        assert_eq!(choose(&mut harness, 1, false), Ok(()));
        assert_error_code(choose(&mut harness, 2, false), ErrorCode::InvalidRequest);
        assert_eq!(choose(&mut harness, 1, true), Ok(()));
        assert_eq!(choose(&mut harness, 2, false), Ok(()));
    }

    #[test]
    fn only_a_registered_broker_with_its_own_directory_can_be_chosen() {
        let mut harness = cluster(2);
        let unknown = choose(&mut harness, 3, true);
        assert_error_code(unknown, ErrorCode::BrokerIdNotRegistered);
        let elsewhere = choose_on(&mut harness, 1, directory(2), true);
        assert_error_code(elsewhere, ErrorCode::InvalidVoterKey);
    }

    #[test]
    fn an_unregistered_broker_is_remembered_but_not_its_voter_choice() {
        let mut harness = cluster(2);
        choose(&mut harness, 2, false).unwrap();
        let broker = NodeId(2);
        harness.execute(MetadataInput::UnregisterBroker(UnregisterBroker { broker }));
        assert!(
            harness.state().broker(broker).is_none() && harness.state().was_ever_registered(broker)
        );
        assert!(!harness.state().was_ever_registered(NodeId(3)));
        harness.execute(MetadataInput::RegisterBroker(registration(2)));
        assert_eq!(vote(&harness, 2), VoterPolicy::AsNeeded);
    }
}
