//! What the two links of a pair store about a switchover, so that any later command can complete or undo it.
//!
//! A command first stores a [`Claim`] in both links, and then sends it with each change. A controller rejects a change with an
//! older claim. Once a command has read its claim back, nothing that an earlier command has sent can still take effect.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The hidden config of a link with the newest [`Claim`].
pub const CLAIM: &str = "made.switchover.claim";
/// The hidden config of a link with its [`SwitchoverPart`]. The controller removes it if anybody else promotes the cluster.
pub const PART: &str = "made.switchover.part";
/// The topic config that carries a claim in a change of [`MIRROR`](super::MIRROR). It is never stored.
pub const MIRROR_CLAIM: &str = "ottla.mirror.claim";
/// A [`SwitchoverStatus`]. A cluster has it only if all of its brokers know claims.
pub const SWITCHOVER_STATUS: &str = "status.switchover";

/// The right of one command to change the roles of a pair. The greater claim is the newer one.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct Claim {
    pub number: u64,
    /// It tells apart two commands that have chosen the same number.
    pub random: u64,
}

/// The part of one cluster in a switchover.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct SwitchoverPart {
    /// The claim with which the switchover has begun.
    pub id: Claim,
    pub step: SwitchoverStep,
    /// The patterns of the command. Without any, the links swap their roles.
    pub topics: Vec<String>,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SwitchoverStep {
    /// The primary gives up its topics. It keeps this step when the switchover is complete.
    Closing,
    /// The standby has promoted nothing, so the switchover can be undone.
    Waiting,
    /// The standby has everything, and may have promoted topics. The switchover can only be completed.
    Promoting,
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct SwitchoverStatus {
    pub claim: Claim,
    pub part: Option<SwitchoverPart>,
}

impl Claim {
    pub fn decode(text: &str) -> Option<Claim> {
        serde_json::from_str(text).ok()
    }

    pub fn encode(self) -> String {
        serde_json::to_string(&self).expect("it has only numbers")
    }
}

impl SwitchoverPart {
    pub fn encode(&self) -> String {
        serde_json::to_string(self).expect("it has no maps")
    }
}

impl SwitchoverStatus {
    /// Reads the configs of a link.
    pub fn of(configs: &BTreeMap<String, String>) -> SwitchoverStatus {
        let claim = configs.get(CLAIM).and_then(|it| Claim::decode(it));
        SwitchoverStatus {
            claim: claim.unwrap_or_default(),
            part: configs
                .get(PART)
                .and_then(|it| serde_json::from_str(it).ok()),
        }
    }

    /// This cluster's part, if the cluster is giving up topics or has done so.
    pub fn closing(&self) -> Option<&SwitchoverPart> {
        self.part
            .as_ref()
            .filter(|it| it.step == SwitchoverStep::Closing)
    }

    /// The standby's part in a switchover that this cluster and the other one have begun, and not ended.
    pub fn unfinished<'a>(&'a self, other: &'a SwitchoverStatus) -> Option<&'a SwitchoverPart> {
        let (own, other) = (self.part.as_ref()?, other.part.as_ref()?);
        let of_standby = if self.closing().is_some() { other } else { own };
        (own.id == other.id).then_some(of_standby)
    }
}

#[cfg(test)]
mod tests {
    use super::SwitchoverStep::*;
    use super::*;

    fn status(number: u64, step: SwitchoverStep) -> SwitchoverStatus {
        let part = SwitchoverPart {
            id: Claim { number, random: 7 },
            step,
            topics: Vec::new(),
        };
        SwitchoverStatus::of(&[(PART.to_owned(), part.encode())].into())
    }

    #[test]
    fn a_switchover_is_unfinished_only_while_both_clusters_have_a_part_in_it() {
        let primary = status(2, Closing);
        for (standby, expected) in [
            (status(2, Waiting), Some(Waiting)),
            (status(2, Promoting), Some(Promoting)),
            (status(1, Promoting), None),
            (SwitchoverStatus::default(), None),
        ] {
            assert_eq!(primary.unfinished(&standby).map(|it| it.step), expected);
            assert_eq!(standby.unfinished(&primary).map(|it| it.step), expected);
        }
    }
}
