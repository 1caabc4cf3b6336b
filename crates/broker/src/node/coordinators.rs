//! Starts the coordinators of groups, transactions and share groups.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::join3;
use ottla_broker_state::groups::{self, GroupShards};
use ottla_broker_state::limits::SHARDS_LOAD_TIMEOUT;
use ottla_broker_state::share::{self, ShareShards};
use ottla_broker_state::transactions::{self, TransactionShards};

use super::cluster_components::ClusterComponents;
use super::startup_context::StartupContext;
use super::subsystems::Subsystems;

/// The shards of each kind of coordinator on this broker.
pub(super) struct Coordinators {
    pub(super) groups: Arc<GroupShards>,
    pub(super) share_coordinators: Arc<ShareShards>,
    pub(super) transactions: Arc<TransactionShards>,
}

impl Coordinators {
    /// Starts the coordinators, and waits up to [`SHARDS_LOAD_TIMEOUT`] until they have loaded their partitions.
    pub(super) async fn start(
        context: &StartupContext,
        cluster: &ClusterComponents,
        subsystems: &mut Subsystems,
    ) -> Coordinators {
        let (groups, following_groups) = groups::start(
            Arc::clone(&cluster.metadata_cache),
            Arc::clone(&cluster.partitions),
            Arc::clone(&context.clock),
            context.config.groups.clone(),
            context.config.offsets_memory_bytes,
            Arc::clone(&context.dynamic_config),
        );
        let (transactions, following_transactions) = transactions::start(
            Arc::clone(&cluster.metadata_cache),
            Arc::clone(&cluster.partitions),
            Arc::clone(&context.clock),
            context.config.transactions.coordinator.clone(),
            context.config.transactions_memory_bytes,
        );
        let (share_coordinators, following_share) = share::start(
            Arc::clone(&cluster.metadata_cache),
            Arc::clone(&cluster.partitions),
            Arc::clone(&context.clock),
            context.config.share_groups.coordinator,
        );
        let loaded = join3(
            share_coordinators.wait_until_loaded(SHARDS_LOAD_TIMEOUT),
            groups.wait_until_loaded(SHARDS_LOAD_TIMEOUT),
            transactions.wait_until_loaded(SHARDS_LOAD_TIMEOUT),
        );
        loaded.await;
        subsystems.started("group coordinators", following_groups.stop().map(Ok));
        subsystems.started(
            "transaction coordinators",
            following_transactions.stop().map(Ok),
        );
        subsystems.started("share coordinators", following_share.stop().map(Ok));
        Coordinators {
            groups,
            share_coordinators,
            transactions,
        }
    }
}
