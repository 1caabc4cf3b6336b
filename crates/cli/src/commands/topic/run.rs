//! The subcommands of `ottla topic`.

use clap::Subcommand;

use super::{alter, analyze, clone, create, delete, describe, grow, list, trim};
use crate::commands::{consume, produce};
use crate::failure::CommandError;

/// Create, clone, list, describe, analyze, alter, grow, trim and delete topics
#[derive(Debug, Subcommand)]
pub(crate) enum TopicCommand {
    Create(create::CreateTopicArgs),
    Clone(clone::CloneTopicArgs),
    List(list::ListTopicsArgs),
    Describe(describe::DescribeTopicArgs),
    Analyze(analyze::AnalyzeTopicArgs),
    Alter(alter::AlterTopicArgs),
    Grow(grow::GrowTopicArgs),
    Trim(trim::TrimTopicArgs),
    Delete(delete::DeleteTopicArgs),
    // Users of rpk look for these two here.
    #[command(hide = true)]
    Produce(Box<produce::ProduceArgs>),
    #[command(hide = true)]
    Consume(Box<consume::ConsumeArgs>),
}

impl TopicCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            TopicCommand::Create(create) => create.run().await,
            TopicCommand::Clone(clone) => clone.run().await,
            TopicCommand::List(list) => list.run().await,
            TopicCommand::Describe(describe) => describe.run().await,
            TopicCommand::Analyze(analyze) => analyze.run().await,
            TopicCommand::Alter(alter) => alter.run().await,
            TopicCommand::Grow(grow) => grow.run().await,
            TopicCommand::Trim(trim) => trim.run().await,
            TopicCommand::Produce(produce) => Box::pin(produce.run()).await,
            TopicCommand::Consume(consume) => Box::pin(consume.run()).await,
            TopicCommand::Delete(delete) => delete.run().await,
        }
    }
}
