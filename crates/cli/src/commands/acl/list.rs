//! `ottla acl list`.

use clap::Args;

use super::bindings::read_all;
use super::selection::{AclSelection, NamedResource};
use super::text;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;

/// List all ACLs, or those that match the given filters
///
/// If you specify a resource name, all ACLs that apply to that resource are listed, including prefixed and
/// wildcard ACLs.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla acl list
  ottla acl list --topic orders                    all ACLs that apply to this topic
  ottla acl list --topic 'orders-*'                only ACLs for exactly this prefix
  ottla acl list --principal User:ann --operation write
  ottla acl list --json | jq -r 'select(.permission == \"DENY\").principal'")]
pub(crate) struct ListAclsArgs {
    /// Print one JSON object per ACL
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    selection: AclSelection,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ListAclsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let all = read_all(&client).await?;
        let selected = self.selection.select(&all, NamedResource::WithWider)?;
        let mut output = Output::new();
        if self.json {
            for acl in selected {
                output.json(&text::to_json(acl))?;
            }
        } else {
            for line in text::lines(&selected) {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}
