//! The command.

use std::io;
use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::definitions::{ClusterDefinitions, DefinitionKind};
use super::dependents::dependent_topics;
use super::diff::{PlannedChange, diff};
use super::{execute, export, files};
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

/// Apply topic, ACL and quota definitions from TOML files, after showing the changes
///
/// The cluster validates the changes before any is applied. If a topic is in the files, any config override
/// that they do not list is removed from it. Topics, ACLs and quotas that are not in the files are kept, unless
/// you use --prune. Pruning keeps the .handled topic of a dead-letter topic that is in the files, and the
/// internal topics of a Kafka Streams application whose group exists.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla apply --export > cluster.toml           export the current definitions
  ottla apply cluster.toml
  ottla apply definitions/ --check              exit status 1 if the cluster differs
  ottla apply definitions/ --prune acls,quotas --yes

Example file:
  [[topic]]
  name = \"orders\"
  partitions = 6
  config.retention.ms = 86400000

  [[acl]]
  principal = \"User:ann\"
  allow = [\"read\"]
  topic = \"orders*\"

  [[quota]]
  user = \"ann\"
  consumer-byte-rate = \"10M\"")]
pub(crate) struct ApplyArgs {
    /// Definition files, or directories that contain *.toml files
    #[arg(value_name = "PATH", required_unless_present = "export")]
    paths: Vec<PathBuf>,

    /// Delete all resources of these kinds that are not defined in the files
    #[arg(long, value_name = "KIND,…", value_delimiter = ',')]
    prune: Vec<DefinitionKind>,

    /// Show and validate the changes without applying them
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Like --dry-run, but exit with status 1 if the cluster differs from the files
    #[arg(long, conflicts_with = "yes")]
    check: bool,

    /// Print the cluster's topics, ACLs and quotas as a TOML definition file
    #[arg(long, conflicts_with_all = ["paths", "prune", "dry_run", "check", "json", "yes"])]
    export: bool,

    /// Print a JSON object for each change
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ApplyArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let wanted = files::read(&self.paths)?;
        if !self.prune.is_empty() && wanted == ClusterDefinitions::default() {
            return Err(CommandError::Usage(
                "--prune is rejected because the files define nothing, so it would delete everything of the \
                 selected kinds: check that you named the right files".to_owned(),
            ));
        }
        let client = self.connect.client_without_settings().await?;
        if self.export {
            let present =
                ClusterDefinitions::of_cluster(&client, &wanted, DefinitionKind::value_variants())
                    .await?;
            let mut output = Output::new();
            output.bytes(export::to_toml(&present).as_bytes())?;
            return Ok(output.finish()?);
        }
        let mut present = ClusterDefinitions::of_cluster(&client, &wanted, &self.prune).await?;
        let kept = dependent_topics(&client, &present, &wanted).await?;
        for (name, owner) in kept {
            present.topics.remove(&name);
            let (name, owner) = (escaped(&name), escaped(&owner));
            eprintln!("topic {name} is not pruned, because it belongs to {owner}");
        }
        let changes = diff(&present, &wanted, &self.prune)
            .map_err(|reasons| CommandError::rejected(&reasons))?;
        if changes.is_empty() {
            eprintln!("no changes: the cluster already matches the files");
            return Ok(());
        }
        // Not `?`: a closed output would end the command as a success.
        let printed = self.print(&changes);
        printed.map_err(|error| {
            CommandError::failed(format!(
                "failed to print the planned changes, so none were applied: {error}"
            ))
        })?;
        let rejections = execute::check(&client, &changes).await;
        if !rejections.is_empty() {
            return Err(CommandError::rejected(&rejections));
        }
        let count = counted(changes.len(), "change");
        if self.check {
            return Err(CommandError::failed(format!(
                "the cluster differs from the files by {count}"
            )));
        }
        let deleted: Vec<&str> = changes
            .iter()
            .filter_map(PlannedChange::deleted_topic)
            .collect();
        self.confirm.warn_of_readers(&client, &deleted).await;
        if self.dry_run {
            eprintln!("would make {count}");
            return Ok(());
        }
        self.confirm
            .ask_on_cluster(&client, &format!("make {count}"))?;
        execute::make(&client, &changes)
            .await
            .map_err(|(made, error)| {
                CommandError::failed(format!(
                    "{error}\nottla: {made} of {count} were made; run the command again to apply the rest"
                ))
            })?;
        eprintln!("made {count}");
        Ok(())
    }

    fn print(&self, changes: &[PlannedChange]) -> io::Result<()> {
        let mut output = Output::new();
        for change in changes {
            if self.json {
                output.json(&change.to_json())?
            } else {
                output.lines(&change.lines())?
            }
        }
        output.finish()
    }
}
