//! One consumer: its place in its group, its partitions and its commits.
//!
//! A request is dropped when its client goes away, so each method leaves a valid state wherever it waits.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::admin::CommittedOffset;
use ottla_client::consumer::OffsetResetPolicy;
use ottla_client::membership::{ConsumerMembership, GroupSubscription};
use ottla_client::{Client, OffsetSpec, TopicPartition};
use tokio::time::Instant;

use super::fetches::ConsumerFetches;
use super::options::ConsumerOptions;
use super::positions::{ConsumerPositions, OffsetsByPartition};
use crate::gateway::call::GatewayCall;
use crate::gateway::error::{GatewayError, GatewayErrorCode};

/// As Kafka's `auto.commit.interval.ms`.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);
/// How long a revoked partition stays with a client that may be at work on its records.
const REVOCATION_WAIT: Duration = Duration::from_secs(30);
/// What the coordinator is told, with time for a commit after that.
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct ConsumerState {
    group: String,
    pub(super) options: ConsumerOptions,
    client: Client,
    /// The owner's groups, whose rights the clients have.
    owner_groups: Arc<Vec<String>>,
    /// The address of the owner's last request, by which ACLs judge the clients.
    owner_ip: IpAddr,
    /// `None` without a subscription: the partitions are assigned by hand then.
    membership: Option<ConsumerMembership>,
    /// Why the last heartbeat was rejected.
    rejection: Option<GatewayError>,
    revoking_since: Option<Instant>,
    commit_at: Instant,
    pub(super) positions: ConsumerPositions,
    pub(super) fetches: ConsumerFetches,
}

impl ConsumerState {
    pub(super) fn new(call: &GatewayCall, options: ConsumerOptions) -> ConsumerState {
        ConsumerState {
            group: call.segment("group").to_owned(),
            options,
            client: call.client.with_own_connections(),
            owner_groups: call.admission.caller.peer.groups.current(),
            owner_ip: call.admission.caller.peer.address.ip(),
            membership: None,
            rejection: None,
            revoking_since: None,
            commit_at: Instant::now() + COMMIT_INTERVAL,
            positions: ConsumerPositions::default(),
            fetches: ConsumerFetches::new(&call.client, call.service().buffer.clone()),
        }
    }

    /// A newer access token of the owner may name other groups, and a request may come from another host.
    pub(super) fn take_rights_of(&mut self, call: &GatewayCall) {
        let groups = call.admission.caller.peer.groups.current();
        let ip = call.admission.caller.peer.address.ip();
        if groups != self.owner_groups || ip != self.owner_ip {
            self.client.close();
            self.client = call.client.with_own_connections();
            self.fetches = ConsumerFetches::new(&call.client, call.service().buffer.clone());
            (self.owner_groups, self.owner_ip) = (groups, ip);
        }
    }

    pub(super) fn subscription(&self) -> Option<&GroupSubscription> {
        self.membership.as_ref().map(|it| &it.subscription)
    }

    /// If the coordinator rejects it, all stays as it was.
    pub(super) async fn subscribe(&mut self, new: GroupSubscription) -> Result<(), GatewayError> {
        if self.membership.is_none() && self.positions.partitions().next().is_some() {
            return Err(mutually_exclusive());
        }
        let before = self.subscription().cloned();
        let membership = self.membership.get_or_insert_with(|| {
            ConsumerMembership::new(&self.client, &self.group, new.clone(), REBALANCE_TIMEOUT)
        });
        membership.subscription = new;
        if let Err(error) = membership.heartbeat(&self.client).await {
            match before {
                Some(before) => membership.subscription = before,
                None => self.membership = None,
            }
            return Err(error.into());
        }
        self.rejection = None;
        self.maintain().await;
        Ok(())
    }

    /// Those that it has already keep their positions.
    pub(super) async fn assign(
        &mut self,
        new: BTreeSet<TopicPartition>,
    ) -> Result<(), GatewayError> {
        if self.membership.is_some() {
            return Err(mutually_exclusive());
        }
        self.positions.confirm();
        self.commit_due().await;
        self.positions.retain(|it| new.contains(it));
        new.into_iter().for_each(|it| self.positions.add(it));
        // A request for records tries again, and tells why it cannot.
        let _ = self.find_positions().await;
        Ok(())
    }

    /// Gives up subscription and partitions. If the coordinator does not answer, the member's session ends by itself.
    pub(super) async fn leave(&mut self) {
        self.commit_due().await;
        self.positions = ConsumerPositions::default();
        self.fetches.drop_all();
        (self.rejection, self.revoking_since) = (None, None);
        if let Some(membership) = self.membership.take() {
            let _ = membership.leave(&self.client).await;
        }
    }

    /// Does what is due, and returns when to call it again at the latest.
    pub(super) async fn maintain(&mut self) -> Instant {
        self.fetches.drop_unused();
        self.heartbeat_if_due().await;
        if self.follow_assignment().await {
            let _ = self.find_positions().await;
        }
        // It tells the coordinator what was taken and given up.
        self.heartbeat_if_due().await;
        if Instant::now() >= self.commit_at {
            self.commit_due().await;
        }
        let heartbeat_at = self.membership.as_ref().map(|it| it.heartbeat_at());
        heartbeat_at.map_or(self.commit_at, |it| it.min(self.commit_at))
    }

    /// The positions to fetch from.
    pub(super) async fn prepare_fetch(&mut self) -> Result<OffsetsByPartition, GatewayError> {
        if self.membership.is_none() && self.positions.partitions().next().is_none() {
            let message = "The consumer has neither a subscription nor assigned partitions.";
            return Err(GatewayErrorCode::IllegalState.because(message));
        }
        self.maintain().await;
        self.rejection.clone().map_or(Ok(()), Err)?;
        self.find_positions().await?;
        let mut positions = self.positions.known();
        for revoked in self.membership.iter().flat_map(ConsumerMembership::revoked) {
            positions.remove(&revoked);
        }
        Ok(positions)
    }

    async fn heartbeat_if_due(&mut self) {
        let Some(membership) = &mut self.membership else {
            return;
        };
        if Instant::now() >= membership.heartbeat_at() {
            let answered = membership.heartbeat(&self.client).await;
            self.rejection = answered.err().map(GatewayError::from);
        }
        self.positions.retain(|it| membership.owns(it));
    }

    /// Returns whether there are new partitions.
    async fn follow_assignment(&mut self) -> bool {
        let revoked = self.membership.iter().flat_map(ConsumerMembership::revoked);
        let revoked: BTreeSet<_> = revoked.collect();
        if revoked.iter().any(|it| self.positions.is_in_use(it)) {
            let since = self.revoking_since.get_or_insert_with(Instant::now);
            if since.elapsed() < REVOCATION_WAIT {
                return false;
            }
        }
        if !revoked.is_empty() {
            self.commit_due().await;
        }
        self.revoking_since = None;
        let Some(membership) = &mut self.membership else {
            return false;
        };
        let new = membership.accept_assignment();
        let is_new = |it: &TopicPartition| new.binary_search(it).is_ok();
        self.positions
            .retain(|it| membership.owns(it) && !is_new(it));
        new.iter().for_each(|it| self.positions.add(it.clone()));
        !new.is_empty()
    }

    /// Partitions without a position begin at the group's offset, or else by `auto.offset.reset`.
    async fn find_positions(&mut self) -> Result<(), GatewayError> {
        let unknown = self.positions.unknown();
        if unknown.is_empty() {
            return Ok(());
        }
        let mut committed = self.client.admin().group_offsets(&self.group).await?;
        let mut uncommitted = Vec::new();
        for partition in unknown {
            match committed.remove(&partition) {
                Some(found) => self.positions.resume(partition, found?.offset),
                None => uncommitted.push(partition),
            }
        }
        self.reset(uncommitted).await
    }

    /// By `auto.offset.reset`.
    pub(super) async fn reset(
        &mut self,
        partitions: Vec<TopicPartition>,
    ) -> Result<(), GatewayError> {
        let spec = match (self.options.kafka.offset_reset, partitions.first()) {
            (_, None) => return Ok(()),
            (OffsetResetPolicy::Earliest, _) => OffsetSpec::Earliest,
            (OffsetResetPolicy::Latest, _) => OffsetSpec::Latest,
            (OffsetResetPolicy::Fail, Some(partition)) => {
                return Err(GatewayErrorCode::IllegalState.because(format!(
                    "The consumer has no valid offset for {partition}, and auto.offset.reset is \
                     none. Seek to an offset first."
                )));
            }
        };
        for (partition, offset) in self.look_up(partitions, spec).await? {
            self.positions.reset(partition, offset);
        }
        Ok(())
    }

    pub(super) async fn look_up(
        &self,
        partitions: Vec<TopicPartition>,
        spec: OffsetSpec,
    ) -> Result<OffsetsByPartition, GatewayError> {
        // What the client knows of a topic may be from before it got more partitions.
        let mut topics: Vec<_> = partitions.iter().map(|it| it.topic.clone()).collect();
        topics.dedup();
        let admin = self.client.admin();
        for topic in topics {
            admin.describe_topic(&topic).await?;
        }
        let specs = partitions.into_iter().map(|it| (it, spec)).collect();
        let found = admin
            .list_offsets(specs, self.options.kafka.isolation)
            .await;
        let found = found.into_iter();
        found.map(|(it, at)| Ok((it, at?.offset))).collect()
    }

    /// What fails stays due.
    async fn commit_due(&mut self) {
        if self.options.commits_automatically {
            let _ = self.commit_offsets(self.positions.due()).await;
        }
        self.commit_at = Instant::now() + COMMIT_INTERVAL;
    }

    pub(super) async fn commit_offsets(
        &mut self,
        all: OffsetsByPartition,
    ) -> Result<(), GatewayError> {
        let all = all.into_iter();
        let all = all.map(|(partition, offset)| (partition, CommittedOffset::new(offset)));
        self.commit(all.collect()).await
    }

    pub(super) async fn commit(
        &mut self,
        offsets: BTreeMap<TopicPartition, CommittedOffset>,
    ) -> Result<(), GatewayError> {
        if offsets.is_empty() {
            return Ok(());
        }
        let admin = self.client.admin();
        let outcomes = match &mut self.membership {
            Some(membership) => membership.commit(&self.client, &offsets).await?,
            None => admin.commit_group_offsets(&self.group, &offsets).await?,
        };
        let mut result = Ok(());
        for (partition, outcome) in outcomes {
            match (outcome, offsets.get(&partition)) {
                (Ok(()), Some(sent)) => self.positions.committed(&partition, sent.offset),
                (outcome, _) => result = result.and(outcome),
            }
        }
        Ok(result?)
    }
}

impl Drop for ConsumerState {
    fn drop(&mut self) {
        self.client.close();
    }
}

fn mutually_exclusive() -> GatewayError {
    let message = "A consumer cannot have both a subscription and manually assigned partitions. \
         Unsubscribe first.";
    GatewayErrorCode::IllegalState.because(message)
}
