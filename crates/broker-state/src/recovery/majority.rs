//! `ottla recover majority`: lets the surviving brokers continue after the others are permanently lost.
//!
//! The survivor with the most up-to-date metadata log leads the recovery:
//!
//! 1. It checks that every survivor responds and that no lost broker does, and plans the elections.
//! 2. Every survivor revokes the lost log directories, so that no former majority can form with its help.
//! 3. It makes itself the only voter of the metadata quorum, if that has lost its majority.
//! 4. It commits the revocation, and the leaders of the partitions that have lost their majority.
//!
//! Each step finds what is left to do from the logs, so a recovery that was interrupted can be requested again.

use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::MetadataImage;
use ottla_metadata::machine::MetadataStateMachine;
use ottla_metadata::operations::RevokeDirectories;
use ottla_platform::work::blocking;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::recovery::{GroupBeyondEnd, PartitionPlan};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::choice::{Survivor, Survivors};
use super::elections::all_partitions;
use super::service::{DescribedLog, LogName};
use super::{LOGGER, Recovery, SurvivorRequest};
use crate::metadata_runner::{METADATA_GROUP_ID, METADATA_TOPIC, METADATA_TOPIC_ID};
use crate::shard::read_local_state;

/// How long the survivors may take to register, open their replicas and elect the chosen leaders.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The request of the command. It and the response travel as JSON.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MajorityRequest {
    /// The broker that the command means to reach.
    pub survivor: NodeId,
    pub lost: Vec<NodeId>,
    /// Whether the plan is carried out.
    pub applies: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum MajorityResponse {
    /// What the recovery would do, or has done.
    Plan(MajorityPlan),
    /// This survivor has a more up-to-date metadata log, and must get the request.
    Redirect {
        survivor: NodeId,
        host: String,
        port: u16,
    },
    Failed(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MajorityPlan {
    pub cluster_id: String,
    pub survivors: Vec<NodeId>,
    /// The survivor from whose log the cluster metadata continues, if the metadata quorum has lost its majority.
    pub metadata_from: Option<NodeId>,
    /// Whether the metadata already records that these brokers are lost.
    pub is_recorded: bool,
    pub partitions: Vec<PartitionPlan>,
    /// `None` if the committed offsets could not be read.
    pub groups_beyond_end: Option<Vec<GroupBeyondEnd>>,
}

impl Recovery {
    pub(super) async fn recover_majority(
        &self,
        request: MajorityRequest,
    ) -> Result<MajorityResponse, String> {
        if request.survivor != self.me {
            return Err(format!(
                "this address belongs to broker {}, not to broker {}: check ottla.peer.listener",
                self.me, request.survivor
            ));
        }
        let _recovering = self.recovering.lock().await;
        let (image, lost) = (self.logged_image().await?, &request.lost[..]);
        let directories = self.check_lost(&image, lost).await?;
        let survivors = image
            .brokers()
            .filter(|it| !lost.contains(&it.id) && !image.is_revoked(it));
        let survivors: Vec<_> = survivors
            .filter_map(|it| Some((it.id, *it.directories.first()?)))
            .collect();
        let metadata = self.survey_metadata(&survivors).await?;
        if let Some(survivor) = self.better_survivor(&metadata) {
            let address = self.parts.discovery.address_of(survivor);
            let (host, port) =
                address.ok_or(format!("the address of broker {survivor} is not known"))?;
            return Ok(MajorityResponse::Redirect {
                survivor,
                host,
                port,
            });
        }
        let elections = self
            .plan_elections(&image, lost, all_partitions(&image))
            .await;
        let revoked = self.parts.state.get().revoked;
        let has_begun = directories.iter().all(|it| revoked.contains(it));
        let partitions: Vec<_> = elections.into_iter().map(|it| it.plan).collect();
        let mut plan = MajorityPlan {
            cluster_id: self.parts.peers.identity().cluster_id.to_string(),
            survivors: survivors.iter().map(|(node, _)| *node).collect(),
            metadata_from: (!metadata.can_elect()).then_some(self.me),
            is_recorded: directories
                .iter()
                .all(|it| image.revoked_directories().contains(it)),
            groups_beyond_end: self.groups_beyond_ends(&image, &partitions).await.ok(),
            partitions,
        };
        if plan.metadata_from.is_none()
            && plan.partitions.is_empty()
            && !has_begun
            && !plan.is_recorded
        {
            return Err("the metadata quorum and every partition still have a majority, so there is nothing to \
                recover. Start the lost brokers with empty disks, or remove them with `ottla cluster decommission`"
                .to_owned());
        }
        if request.applies {
            let deadline = Instant::now() + RECOVERY_TIMEOUT;
            let unfinished =
                |reason| format!("the recovery is not complete: {reason}. Run the command again");
            let revoke = RevokeDirectories {
                directories,
                skips_ids: plan.metadata_from.is_some() || has_begun,
            };
            self.recover_metadata(&survivors, revoke, deadline)
                .await
                .map_err(unfinished)?;
            plan.partitions = self
                .recover_partitions(lost, deadline)
                .await
                .map_err(unfinished)?;
        }
        Ok(MajorityResponse::Plan(plan))
    }

    /// The metadata according to the whole local log, all of which a recovery commits.
    async fn logged_image(&self) -> Result<MetadataImage, String> {
        let log = self.parts.partition.log().clone();
        let reading =
            move || read_local_state::<MetadataStateMachine>(&log, MetadataImage::default());
        let replay = blocking(reading).await.map_err(|error| error.to_string())?;
        let replay = replay.map_err(|error| format!("the metadata log cannot be read: {error}"))?;
        Ok(replay.state().clone())
    }

    /// Checks that the lost brokers are members that do not respond, and returns their log directories.
    async fn check_lost(
        &self,
        image: &MetadataImage,
        lost: &[NodeId],
    ) -> Result<Vec<Uuid>, String> {
        let own = self.parts.peers.identity().directory;
        if image
            .broker(self.me)
            .is_none_or(|it| !it.directories.contains(&own))
        {
            return Err(format!(
                "broker {} has not joined the cluster with its present log directory: run the command on a \
                 broker whose disk has survived",
                self.me
            ));
        }
        let mut directories = Vec::new();
        for node in lost {
            let broker = image.broker(*node).ok_or_else(|| {
                let known: Vec<String> = image.brokers().map(|it| it.id.to_string()).collect();
                format!(
                    "the cluster has no broker {node}; its brokers are {}",
                    known.join(", ")
                )
            })?;
            let is_running = *node == self.me
                || self.parts.peers.is_alive(*node)
                || self.parts.discovery.responds(image, broker).await;
            if is_running {
                return Err(format!(
                    "broker {node} is running, so it cannot be declared lost. If its disk has already been \
                     replaced, use `ottla recover partition` instead"
                ));
            }
            directories.extend(&broker.directories);
        }
        Ok(directories)
    }

    async fn survey_metadata(&self, brokers: &[(NodeId, Uuid)]) -> Result<Survivors, String> {
        let mut survivors = Survivors::default();
        for &(member, directory) in brokers {
            let request = SurvivorRequest::DescribeLogs(vec![LogName {
                topic: METADATA_TOPIC.to_owned(),
                topic_id: METADATA_TOPIC_ID.0,
                partition: 0,
                group_id: METADATA_GROUP_ID,
            }]);
            let described = self.ask::<Vec<DescribedLog>>(member, request).await;
            let log = described.and_then(|mut logs| logs.pop().unwrap_or(Ok(None)));
            let log = log.map_err(|reason| {
                format!("{reason}. Every surviving broker must be running; add a broker that is lost to --lost")
            })?;
            survivors.all.extend(log.map(|log| Survivor {
                member,
                directory,
                is_new: false,
                log,
            }));
        }
        Ok(survivors)
    }

    /// The survivor that has to lead the recovery, unless this one can.
    fn better_survivor(&self, metadata: &Survivors) -> Option<NodeId> {
        let best = metadata.best().filter(|_| !metadata.can_elect())?;
        let own = metadata.all.iter().find(|it| it.member == self.me);
        own.is_none_or(|own| own.log.last_entry != best.log.last_entry)
            .then_some(best.member)
    }

    /// Steps 2 and 3, and the revocation of step 4.
    async fn recover_metadata(
        &self,
        survivors: &[(NodeId, Uuid)],
        revoke: RevokeDirectories,
        deadline: Instant,
    ) -> Result<(), String> {
        for (node, _) in survivors {
            self.ask::<()>(*node, SurvivorRequest::Revoke(revoke.directories.clone()))
                .await?;
        }
        tracing::warn!(
            target: LOGGER, directories = ?revoke.directories,
            "An operator has declared these log directories lost; the cluster continues without them"
        );
        // A lost broker may have extended a log until it was revoked.
        let metadata = self.survey_metadata(survivors).await?;
        if let Some(better) = self.better_survivor(&metadata) {
            return Err(format!(
                "broker {better} now has a more up-to-date metadata log"
            ));
        }
        if !metadata.can_elect() {
            let term = metadata.force(self.me, None).term;
            let forcing = self.parts.partition.force_sole_voter(term);
            forcing
                .await
                .map_err(|error| format!("the metadata log cannot be changed ({error})"))?;
        }
        while self
            .parts
            .metadata
            .revoke_directories(revoke.clone())
            .await
            .is_err()
        {
            if Instant::now() >= deadline {
                return Err("the metadata quorum has not elected a leader".to_owned());
            }
            sleep(RETRY_PAUSE).await;
        }
        Ok(())
    }

    /// The rest of step 4. Returns what was done with each partition.
    async fn recover_partitions(
        &self,
        lost: &[NodeId],
        deadline: Instant,
    ) -> Result<Vec<PartitionPlan>, String> {
        let (mut plans, mut groups) = (Vec::new(), Vec::new());
        loop {
            let image: Arc<MetadataImage> = self.parts.metadata_cache.current();
            let elections = self
                .plan_elections(&image, lost, all_partitions(&image))
                .await;
            let outcomes = self.force_leaders(&elections).await;
            let (mut offline, mut failure) = (Vec::new(), None);
            for (election, outcome) in elections.into_iter().zip(outcomes) {
                match outcome {
                    Ok(()) => {
                        groups.push(election.group_id);
                        plans.push(election.plan);
                    }
                    Err(_) if election.chosen.is_none() && !election.is_incomplete => {
                        offline.push(election.plan)
                    }
                    // A survivor that was waiting for the metadata quorum is still starting.
                    Err(error) => failure = Some((election.plan, error)),
                }
            }
            match failure {
                None => {
                    plans.append(&mut offline);
                    break;
                }
                Some((plan, error)) if Instant::now() >= deadline => {
                    return Err(format!(
                        "partition {}-{}: {error}",
                        plan.topic, plan.partition
                    ));
                }
                Some(_) => sleep(RETRY_PAUSE).await,
            }
        }
        if !self.wait_for_leaders(groups, deadline).await {
            return Err(
                "some partitions still have no leader; check the logs of the brokers".to_owned(),
            );
        }
        Ok(plans)
    }
}
