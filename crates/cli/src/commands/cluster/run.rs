//! The subcommands of `ottla cluster`.

use clap::Subcommand;

use super::{
    balance, connections, decommission, describe, features, health, leaders, log_dirs, secret,
    voters,
};
use crate::failure::CommandError;

/// Describe, check and balance the cluster, decommission brokers, and manage voters, leaders and features
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    Describe(describe::DescribeClusterArgs),
    Health(health::ClusterHealthArgs),
    LogDirs(log_dirs::LogDirsArgs),
    Connections(connections::ConnectionsArgs),
    Balance(balance::BalanceArgs),
    Decommission(decommission::DecommissionArgs),
    AddVoter(voters::AddVoterArgs),
    RemoveVoter(voters::RemoveVoterArgs),
    RebalanceLeaders(leaders::RebalanceLeadersArgs),
    Features(features::FeaturesArgs),
    SetFeature(features::SetFeatureArgs),
    Secret(secret::SecretArgs),
}

impl ClusterCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            ClusterCommand::Describe(describe) => describe.run().await,
            ClusterCommand::Health(health) => health.run().await,
            ClusterCommand::LogDirs(log_dirs) => log_dirs.run().await,
            ClusterCommand::Connections(connections) => connections.run().await,
            ClusterCommand::Balance(balance) => balance.run().await,
            ClusterCommand::Decommission(decommission) => decommission.run().await,
            ClusterCommand::AddVoter(add) => add.run().await,
            ClusterCommand::RemoveVoter(remove) => remove.run().await,
            ClusterCommand::RebalanceLeaders(rebalance) => rebalance.run().await,
            ClusterCommand::Features(features) => features.run().await,
            ClusterCommand::SetFeature(set) => set.run().await,
            ClusterCommand::Secret(secret) => secret.run(),
        }
    }
}
