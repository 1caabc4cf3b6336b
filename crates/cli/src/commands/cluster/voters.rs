//! `ottla cluster add-voter` and `ottla cluster remove-voter`.

use std::collections::BTreeSet;

use clap::Args;
use ottla_client::admin::{QuorumDescription, QuorumMember};
use ottla_protocol::NodeId;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;

/// Make a broker a voter of the metadata quorum
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster add-voter 4")]
pub(crate) struct AddVoterArgs {
    #[command(flatten)]
    voter: Voter,
}

/// Remove a broker from the voters of the metadata quorum
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster remove-voter 4")]
pub(crate) struct RemoveVoterArgs {
    #[command(flatten)]
    voter: Voter,
}

#[derive(Args, Debug)]
struct Voter {
    /// The broker ID
    #[arg(value_name = "NODE")]
    node: i32,

    /// Only print which brokers would be voters
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl AddVoterArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.voter.connect.client_without_settings().await?;
        let quorum = client.admin().describe_quorum().await?;
        let node = NodeId(self.voter.node);
        let all = quorum.observers.iter().chain(&quorum.voters);
        let member = find(all, node).ok_or_else(|| {
            CommandError::failed(format!(
                "broker {node} cannot become a voter because it is not replicating \
                 the metadata log"
            ))
        })?;
        if self.voter.dry_run {
            if quorum.voter(node).is_some() {
                return Err(CommandError::failed(format!(
                    "broker {node} is already a metadata voter"
                )));
            }
            return self.voter.print_plan(&quorum, true);
        }
        client.admin().add_voter(member).await?;
        self.voter.print_result(true)
    }
}

impl RemoveVoterArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.voter.connect.client_without_settings().await?;
        let quorum = client.admin().describe_quorum().await?;
        let node = NodeId(self.voter.node);
        let member = find(&quorum.voters, node)
            .ok_or_else(|| CommandError::failed(format!("broker {node} is not a voter")))?;
        if self.voter.dry_run {
            return self.voter.print_plan(&quorum, false);
        }
        client.admin().remove_voter(member).await?;
        self.voter.print_result(false)
    }
}

impl Voter {
    fn print_plan(&self, quorum: &QuorumDescription, votes: bool) -> Result<(), CommandError> {
        let others = quorum
            .voters
            .iter()
            .map(|it| it.node.0)
            .filter(|id| *id != self.node);
        let voters: BTreeSet<i32> = others.chain(votes.then_some(self.node)).collect();
        if voters.is_empty() {
            return Err(CommandError::failed("the last voter cannot be removed"));
        }
        let mut output = Output::new();
        let spare = (voters.len() - 1) / 2;
        if self.json {
            output.json(
                &json!({"node": self.node, "votes": votes, "voters": voters, "dry_run": true}),
            )?
        } else {
            message!(
                "the voters would be {:?}, and the quorum would tolerate the failure of {spare} of them",
                Vec::from_iter(voters)
            )
        }
        Ok(output.finish()?)
    }

    fn print_result(&self, votes: bool) -> Result<(), CommandError> {
        let mut output = Output::new();
        match (self.json, votes) {
            (true, _) => output.json(&json!({"node": self.node, "votes": votes}))?,
            (false, true) => {
                message!("broker {} is now a voter of the metadata quorum", self.node)
            }
            (false, false) => message!(
                "broker {} is no longer a voter of the metadata quorum",
                self.node
            ),
        }
        Ok(output.finish()?)
    }
}

fn find<'a>(
    members: impl IntoIterator<Item = &'a QuorumMember>,
    node: NodeId,
) -> Option<&'a QuorumMember> {
    members.into_iter().find(|member| member.node == node)
}
