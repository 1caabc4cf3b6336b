//! `ottla tenant create`, `alter`, `suspend`, `resume` and `delete`.

use std::collections::BTreeSet;

use clap::Args;
use ottla_client::Client;
use ottla_client::admin::TenantConfigs;
use ottla_protocol::extensions::tenants::{
    POLICY_EXAMPLE, POLICY_PATTERN, PREFIXES, SUSPENDED, own_prefix, parent_of,
};

use super::adoption::adopted;
use super::options::{TenantOption, TenantOptions};
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;

#[derive(Args, Debug)]
pub(crate) struct TenantArgs {
    /// The name of a tenant, such as acme, or of a namespace, such as acme.prod
    #[arg(value_name = "NAME")]
    pub(super) name: String,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Create a tenant or a namespace, which owns all names that begin with its name and a dot
///
/// If such topics, groups or users exist already, the command lists them and asks for confirmation. The default
/// limits apply only to tenants. A namespace has only the limits that you set, and those of its tenant.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla tenant create acme --admin User:ann --storage 500G --partitions 2000 --produce-rate 20M
  ottla tenant create acme.prod --default retention.ms=7d --require 'replication.factor>=3' \\
      --topic-pattern '[a-z]+\\.[a-z-]+' --topic-example orders.created")]
pub(crate) struct CreateTenantArgs {
    /// Validate the tenant without creating it
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    options: TenantOptions,

    #[command(flatten)]
    tenant: TenantArgs,
}

/// Change the admins, limits or rules of a tenant or a namespace, leaving the others unchanged
///
/// Lowering a limit below the current use deletes nothing.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla tenant alter acme --storage 1T --admin User:bob
  ottla tenant alter acme --remove admin=User:ann --remove produce-rate
  ottla tenant alter acme.prod --remove require=retention.ms --topic-rules log")]
pub(crate) struct AlterTenantArgs {
    /// Remove an option, or one item of it, for example storage or admin=User:ann; may be repeated
    #[arg(long, value_name = "OPTION[=ITEM]")]
    remove: Vec<String>,

    /// Validate the change without applying it
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    options: TenantOptions,

    #[command(flatten)]
    tenant: TenantArgs,
}

/// Delete a tenant or a namespace that owns nothing; topics, users and ACLs are never deleted with it
#[derive(Args, Debug)]
pub(crate) struct DeleteTenantArgs {
    /// Delete the tenant although it owns resources, which stay in the cluster without it
    #[arg(long)]
    keep_resources: bool,

    /// Only check that it can be deleted
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    tenant: TenantArgs,
}

impl TenantArgs {
    /// Fails if the tenant does not exist.
    pub(super) async fn open(&self) -> Result<(Client, TenantConfigs), CommandError> {
        match self.look_up().await? {
            (client, Some(configs)) => Ok((client, configs)),
            (_, None) => Err(CommandError::failed(format!(
                "{} does not exist: run `ottla tenant list` to see all tenants",
                self.title()
            ))),
        }
    }

    async fn look_up(&self) -> Result<(Client, Option<TenantConfigs>), CommandError> {
        let client = self.connect.client_without_settings().await?;
        if client
            .admin()
            .list_tenants()
            .await
            .is_err_and(|it| it.is_unsupported())
        {
            return Err(CommandError::failed(
                "this cluster does not support tenants, which need a current version of Ottla",
            ));
        }
        let configs = client.admin().describe_tenant(&self.name).await?;
        Ok((client, configs))
    }

    fn title(&self) -> String {
        let kind = parent_of(&self.name).map_or("tenant", |_| "namespace");
        format!("{kind} {}", escaped(&self.name))
    }

    pub(super) async fn set_suspended(self, is_suspended: bool) -> Result<(), CommandError> {
        let (client, before) = self.open().await?;
        let mut after = before.clone();
        after.remove(SUSPENDED);
        after.extend(is_suspended.then(|| (SUSPENDED.to_owned(), "true".to_owned())));
        client
            .admin()
            .alter_tenant(&self.name, (&before, &after), false)
            .await?;
        message!(
            "{} {}",
            if is_suspended { "suspended" } else { "resumed" },
            self.title()
        );
        Ok(())
    }

    /// Validates a change, asks about what it would take over, and makes it.
    async fn change(
        &self,
        client: &Client,
        change: (&TenantConfigs, &TenantConfigs),
        confirm: &ConfirmArgs,
        dry_run: bool,
    ) -> Result<(), CommandError> {
        let (admin, (before, after)) = (client.admin(), change);
        admin.alter_tenant(&self.name, change, true).await?;
        let verb = if before.is_empty() { "create" } else { "alter" };
        let mut taken = Vec::new();
        if before.get(PREFIXES) != after.get(PREFIXES) {
            taken = adopted(client, &self.name, before, after).await;
        }
        for line in &taken {
            message!(
                "{} would own these existing {}",
                self.title(),
                escaped(line)
            );
        }
        if dry_run {
            message!("would {verb} {}", self.title());
            return Ok(());
        } else if !taken.is_empty() {
            confirm.ask_on_cluster(client, &format!("{verb} {}", self.title()))?;
        }
        admin.alter_tenant(&self.name, change, false).await?;
        message!(
            "{} {}",
            if before.is_empty() {
                "created"
            } else {
                "altered"
            },
            self.title()
        );
        print_warnings(client, [&self.name]).await;
        Ok(())
    }
}

/// Prints what needs attention after these tenants have changed.
pub(in crate::commands) async fn print_warnings(
    client: &Client,
    tenants: impl IntoIterator<Item = &String>,
) {
    let mut warnings = BTreeSet::new();
    // Only an operator can read the warnings of the whole cluster, which include its capacity but may be cut short.
    for name in Vec::from_iter(tenants.into_iter().map(String::as_str).chain([""])) {
        warnings.extend(
            client
                .admin()
                .tenant_status(name)
                .await
                .unwrap_or_default()
                .warnings,
        );
    }
    for warning in warnings {
        message!("warning: {}", escaped(&warning));
    }
}

impl CreateTenantArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut configs =
            TenantConfigs::from([(PREFIXES.to_owned(), own_prefix(&self.tenant.name))]);
        self.options
            .add_to(&mut configs)
            .map_err(|why| CommandError::Usage(escaped(&why)))?;
        let (client, None) = self.tenant.look_up().await? else {
            return Err(CommandError::failed(format!(
                "{} already exists: use `ottla tenant alter` to change it",
                self.tenant.title()
            )));
        };
        self.tenant
            .change(
                &client,
                (&TenantConfigs::new(), &configs),
                &self.confirm,
                self.dry_run,
            )
            .await
    }
}

impl AlterTenantArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, before) = self.tenant.open().await?;
        let after = self
            .changed(before.clone())
            .map_err(|why| CommandError::Usage(escaped(&why)))?;
        if after == before {
            message!(
                "no changes: {} already has these settings",
                self.tenant.title()
            );
            return Ok(());
        }
        self.tenant
            .change(&client, (&before, &after), &self.confirm, self.dry_run)
            .await
    }

    fn changed(&self, mut configs: TenantConfigs) -> Result<TenantConfigs, String> {
        for removal in &self.remove {
            let (name, item) = removal
                .split_once('=')
                .map_or((&**removal, None), |(name, item)| (name, Some(item)));
            let option = TenantOption::named(name)?;
            option
                .remove(item, &mut configs)
                .map_err(|why| format!("--remove: {why}"))?;
            if option.config == POLICY_PATTERN {
                configs.remove(POLICY_EXAMPLE);
            }
        }
        // Without any prefix, the request would delete the tenant.
        configs
            .entry(PREFIXES.to_owned())
            .or_insert_with(|| own_prefix(&self.tenant.name));
        self.options.add_to(&mut configs)?;
        Ok(configs)
    }
}

impl DeleteTenantArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let ((client, _), name, title) = (
            self.tenant.open().await?,
            &self.tenant.name,
            self.tenant.title(),
        );
        client
            .admin()
            .delete_tenant(name, self.keep_resources, true)
            .await?;
        if self.dry_run {
            message!("would delete {title}");
            return Ok(());
        }
        self.confirm
            .ask_on_cluster(&client, &format!("delete {title}"))?;
        client
            .admin()
            .delete_tenant(name, self.keep_resources, false)
            .await?;
        message!("deleted {title}");
        Ok(())
    }
}
