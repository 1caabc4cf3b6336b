//! The command.

use std::io;
use std::path::PathBuf;

use clap::Args;
use ottla_client::admin::ConfigResource;
use ottla_client::{Client, ClientError};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::state::CopyMethod;

use super::definitions::{ClusterDefinitions, DefinitionKind};
use super::dependents::dependent_topics;
use super::diff::{PlannedChange, diff};
use super::function_schemas::add_renewals;
use super::pruning::PruneScope;
use super::schemas::{self, SchemaChange};
use super::{execute, export, files, tenants};
use crate::commands::schema::registry::{RegistryConnection, RegistryUrlArg};
use crate::commands::tenant::print_warnings;
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;
use crate::topic_configs::alteration;

/// Apply definitions of tenants, topics, ACLs, quotas, groups and schemas from TOML files, after showing the changes
///
/// The cluster validates the changes before any is applied. If a topic or a group is in the files, any config
/// override that they do not list is removed from it. Whatever is not in the files is kept, unless you use --prune.
/// Pruning groups also removes functions, push subscriptions and captures, which are configs of groups.
/// Pruning keeps the .handled topic of a dead-letter topic that is in the files, and the
/// internal topics of a Kafka Streams application whose group exists. It also keeps what tenants own, unless you are
/// their admin or name them with --tenant.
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
  consumer-byte-rate = \"10M\"

  [[tenant]]
  name = \"acme\"
  admin = [\"User:ann\"]
  storage = \"500G\"

  [[group]]
  name = \"workers\"
  config.share.delivery.count.limit = 3

  [[schema]]
  subject = \"orders-value\"
  file = \"order.avsc\"
  compatibility = \"FULL\"")]
pub(crate) struct ApplyArgs {
    /// Definition files, or directories that contain *.toml files
    #[arg(value_name = "PATH", required_unless_present = "export")]
    paths: Vec<PathBuf>,

    /// Delete all resources of these kinds that are not defined in the files
    #[arg(long, value_name = "KIND,…", value_delimiter = ',')]
    prune: Vec<DefinitionKind>,

    /// Prune only what these tenants or namespaces own
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', requires = "prune")]
    tenant: Vec<String>,

    /// Show and validate the changes without applying them
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Like --dry-run, but exit with status 1 if the cluster differs from the files
    #[arg(long, conflicts_with = "yes")]
    check: bool,

    /// Print the cluster's tenants, topics, ACLs, quotas and group settings as a TOML definition file
    #[arg(long, conflicts_with_all = ["paths", "prune", "tenant", "dry_run", "check", "json", "yes"])]
    export: bool,

    /// Print a JSON object for each change
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    connect: ConnectArgs,

    #[command(flatten)]
    registry: RegistryUrlArg,
}

impl ApplyArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let mut wanted = files::read(&self.paths)?;
        if !self.prune.is_empty() && wanted == ClusterDefinitions::default() {
            return Err(CommandError::Usage(
                "--prune is rejected because the files define nothing, so it would delete everything of the \
                 selected kinds: check that you named the right files".to_owned(),
            ));
        }
        let client = self.connect.client_without_settings().await?;
        if self.export {
            return export_all(&client).await;
        }
        let present = self.read_cluster(&client, &wanted).await?;
        super::state_targets::follow_sources(&present, &mut wanted);
        tenants::add_topic_defaults(&client, &present, &mut wanted).await?;
        let mut changes = diff(&present, &wanted, &self.prune)
            .map_err(|reasons| CommandError::rejected(&reasons))?;
        let (mut registry, mut schema_changes) = (None, Vec::new());
        if !wanted.schemas.is_empty() {
            let opened = Box::pin(self.registry.open(&self.connect, &client)).await?;
            let registry = &*registry.insert(opened);
            schema_changes = schemas::plan(registry, &wanted.schemas).await?;
            Box::pin(add_renewals(
                (&client, registry),
                &wanted,
                &schema_changes,
                &mut changes,
            ))
            .await?;
        }
        if changes.is_empty() && schema_changes.is_empty() {
            message!("no changes: the cluster already matches the files");
            return Ok(());
        }
        // Not `?`: a closed output would end the command as a success.
        let printed = self.print(&schema_changes, &changes);
        printed.map_err(|error| {
            CommandError::failed(format!(
                "failed to print the planned changes, so none were applied: {error}"
            ))
        })?;
        let mut rejections = execute::check(&client, &changes).await;
        rejections.extend(super::rules::check(&client, (&present, &wanted), &changes).await?);
        for (change, registry) in schema_changes.iter().zip(registry.iter().cycle()) {
            rejections.extend(change.rejections(registry).await);
        }
        if !rejections.is_empty() {
            return Err(CommandError::rejected(&rejections));
        }
        Box::pin(warn_of_losses(&client, &changes)).await?;
        let count = counted(schema_changes.len() + changes.len(), "change");
        if self.check {
            return Err(CommandError::failed(format!(
                "the cluster differs from the files by {count}"
            )));
        }
        let deleted: Vec<&str> = changes
            .iter()
            .filter_map(PlannedChange::deleted_topic)
            .collect();
        if !deleted.is_empty() {
            crate::commands::topic::delete::require_deletion(&client, &deleted).await?;
        }
        self.confirm.warn_of_readers(&client, &deleted).await;
        if self.dry_run {
            message!("would make {count}");
            return Ok(());
        }
        self.confirm
            .ask_on_cluster(&client, &format!("make {count}"))?;
        make_all(&client, registry.as_ref(), &schema_changes, &changes)
            .await
            .map_err(|(made, error)| {
                CommandError::failed(format!(
                    "{error}\nottla: {made} of {count} were made; when you have removed the cause, run the command again to apply the rest"
                ))
            })?;
        message!("made {count}");
        if changes.iter().any(PlannedChange::defines_tenant) {
            print_warnings(&client, wanted.tenants.keys()).await;
        }
        Ok(())
    }

    /// Leaves out what must not be pruned, and says so.
    async fn read_cluster(
        &self,
        client: &Client,
        wanted: &ClusterDefinitions,
    ) -> Result<ClusterDefinitions, CommandError> {
        let mut present = ClusterDefinitions::of_cluster(client, wanted, &self.prune).await?;
        if !self.prune.is_empty() {
            let scope = PruneScope::read(client, &self.tenant, wanted).await?;
            for (tenant, count) in scope.spare(&mut present, wanted, &self.prune) {
                let (tenant, count) = (escaped(&tenant), counted(count, "resource"));
                message!(
                    "not pruning {count} of tenant {tenant}, unless you add --tenant {tenant}"
                );
            }
            if self.prune.contains(&DefinitionKind::Tenants) {
                for (name, reason) in scope.spare_tenants(client, &mut present, wanted).await? {
                    message!("tenant {name} is not pruned, because {reason}");
                }
            }
        }
        for (name, owner) in dependent_topics(client, &present, wanted).await? {
            present.topics.remove(&name);
            let (name, owner) = (escaped(&name), escaped(&owner));
            message!("topic {name} is not pruned, because it belongs to {owner}");
        }
        Ok(present)
    }

    fn print(
        &self,
        schema_changes: &[SchemaChange<'_>],
        changes: &[PlannedChange],
    ) -> io::Result<()> {
        let mut output = Output::new();
        let of_schemas = schema_changes.iter().map(|it| (it.to_json(), it.lines()));
        for (object, lines) in of_schemas.chain(changes.iter().map(|it| (it.to_json(), it.lines())))
        {
            if self.json {
                output.json(&object)?
            } else {
                output.lines(&lines)?
            }
        }
        output.finish()
    }
}

/// Prints the warnings of `ottla config alter` and `ottla topic alter`.
async fn warn_of_losses(client: &Client, changes: &[PlannedChange]) -> Result<(), ClientError> {
    let (admin, now_ms) = (client.admin(), ottla_platform::clock::system().now_ms());
    for change in changes {
        let warning = match change {
            PlannedChange::AlterConfigs(topic, configs) => {
                let resource = ConfigResource::Topic(topic.clone());
                let configs = configs.iter().map(|it| alteration(&it.0, it.2.as_ref()));
                let configs = Vec::from_iter(configs);
                let effects = admin.config_effects(&resource, &configs).await?;
                admin.loss_warning(&resource, &effects, now_ms).await
            }
            PlannedChange::AddPartitions { topic, .. } => {
                let topic = admin.describe_topic(topic).await?;
                admin.moving_keys(&topic).await.map(|it| it.to_string())
            }
            _ => None,
        };
        if let Some(warning) = warning {
            message!("warning: {}", escaped(&warning));
        }
    }
    Ok(())
}

/// Schemas come first, so that a topic that validates them can be written to at once. An error comes with the number of
/// changes that were made.
async fn make_all(
    client: &Client,
    registry: Option<&RegistryConnection>,
    schema_changes: &[SchemaChange<'_>],
    changes: &[PlannedChange],
) -> Result<(), (usize, String)> {
    for (made, (change, registry)) in schema_changes
        .iter()
        .zip(registry.into_iter().cycle())
        .enumerate()
    {
        change.make(registry).await.map_err(|why| (made, why))?;
    }
    execute::make(client, changes)
        .await
        .map_err(|(made, error)| (schema_changes.len() + made, error.to_string()))
}

async fn export_all(client: &Client) -> Result<(), CommandError> {
    let (none, kinds) = (
        ClusterDefinitions::default(),
        [
            DefinitionKind::Topics,
            DefinitionKind::Acls,
            DefinitionKind::Quotas,
        ],
    );
    let mut present = ClusterDefinitions::of_cluster(client, &none, &kinds).await?;
    let groups = present.read_groups(client, &none, true).await;
    let is_without_groups = is_denied(groups, "jobs and the settings of groups")?;
    let tenants = tenants::read(client).await.map(|it| present.tenants = it);
    let is_without_tenants = is_denied(tenants, "tenants")?;
    message!(
        "note: an export never contains {}",
        CopyMethod::Export.left_out()
    );
    let mut output = Output::new();
    output.bytes(export::to_toml(&present).as_bytes())?;
    output.finish()?;
    if is_without_groups || is_without_tenants {
        return Err(CommandError::PartlyFailed);
    }
    Ok(())
}

/// A user who lacks the permission for a part of an export still gets the rest. Apache Kafka does not have all these parts.
fn is_denied(read: Result<(), ClientError>, part: &str) -> Result<bool, ClientError> {
    use ErrorCode::{ClusterAuthorizationFailed, GroupAuthorizationFailed};
    match read {
        Err(error)
            if matches!(
                error.code(),
                Some(ClusterAuthorizationFailed | GroupAuthorizationFailed)
            ) =>
        {
            message!(
                "ottla: the export lacks {part}: {}",
                escaped(&error.to_string())
            );
            Ok(true)
        }
        Err(error) if !error.is_unsupported() => Err(error),
        _ => Ok(false),
    }
}
