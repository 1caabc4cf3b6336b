//! `ottla tenant list` and `ottla tenant describe`.

use std::collections::BTreeMap;
use std::sync::Arc;

use clap::Args;
use futures::{StreamExt, TryStreamExt};
use ottla_client::admin::TenantConfigs;
use ottla_client::text::tenant_limits::{format_limit, format_use, state_name};
use ottla_client::{Client, ClientError};
use ottla_metadata::tenant::Tenant;
use ottla_protocol::extensions::tenants::{TenantLimit, TenantStatus};
use serde_json::{Value, json};

use super::define::TenantArgs;
use super::options::TenantOption;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;

const REQUESTS_IN_FLIGHT_MAX: usize = 16;

/// List the tenants and namespaces with what they use
#[derive(Args, Debug)]
pub(crate) struct ListTenantsArgs {
    /// Print one JSON object per tenant
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Show the admins and rules of a tenant, and what it uses of each limit
#[derive(Args, Debug)]
pub(crate) struct DescribeTenantArgs {
    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    tenant: TenantArgs,
}

struct DescribedTenant {
    tenant: Tenant,
    status: TenantStatus,
}

impl ListTenantsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let defined = client.admin().describe_tenants().await?.into_iter();
        let described = futures::stream::iter(
            defined.map(|(name, configs)| DescribedTenant::read(&client, name, configs)),
        );
        let all: Vec<DescribedTenant> = described
            .buffered(REQUESTS_IN_FLIGHT_MAX)
            .try_collect()
            .await?;
        let mut output = Output::new();
        if self.json {
            all.iter().try_for_each(|it| output.json(&it.to_json()))?;
            return Ok(output.finish()?);
        }
        let shown = [
            TenantLimit::Partitions,
            TenantLimit::Storage,
            TenantLimit::ProduceRate,
            TenantLimit::ConsumeRate,
        ];
        let rows = all.iter().map(|it| {
            let figures = shown.map(|limit| format_use(limit, &it.status));
            [escaped(&it.tenant.name), it.state().to_owned()]
                .into_iter()
                .chain(figures)
                .chain([escaped(&it.tenant.admins.join(", "))])
                .collect()
        });
        output.table(
            &[
                "TENANT",
                "STATE",
                ">PARTITIONS",
                ">STORAGE",
                ">PRODUCED",
                ">CONSUMED",
                "ADMINS",
            ],
            &Vec::from_iter(rows),
        )?;
        Ok(output.finish()?)
    }
}

impl DescribeTenantArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, configs) = self.tenant.open().await?;
        let described = DescribedTenant::read(&client, self.tenant.name, configs).await?;
        let mut output = Output::new();
        if self.json {
            output.json(&described.to_json())?;
            return Ok(output.finish()?);
        }
        let DescribedTenant { tenant, status } = &described;
        let facts = [
            ("name", tenant.name.to_string()),
            ("state", described.state().to_owned()),
        ];
        let options = TenantOption::all().filter(|it| !it.is_limit());
        let options = options.flat_map(|option| {
            option
                .shown_values(&tenant.configs)
                .into_iter()
                .map(move |it| (option.name, it))
        });
        for (label, value) in facts.into_iter().chain(options) {
            output.line(&format!("{label:14} {}", escaped(&value)))?;
        }
        output.line("")?;
        let rows = TenantLimit::ALL.map(|limit| {
            let range = tenant.limit(limit).map(|it| (it.reserved, it.ceiling));
            vec![
                limit.name().to_owned(),
                format_use(limit, status),
                format_limit(limit, range),
            ]
        });
        output.table(&["RESOURCE", ">USED", ">LIMIT"], &rows)?;
        for warning in &status.warnings {
            output.line(&format!("warning: {}", escaped(warning)))?;
        }
        Ok(output.finish()?)
    }
}

impl DescribedTenant {
    async fn read(
        client: &Client,
        name: String,
        configs: TenantConfigs,
    ) -> Result<DescribedTenant, ClientError> {
        let tenant = Tenant::read(&name, &Arc::new(configs))
            .expect("the client returns only tenants with prefixes");
        Ok(DescribedTenant {
            tenant,
            status: client.admin().tenant_status(&name).await?,
        })
    }

    fn state(&self) -> &'static str {
        state_name(self.tenant.is_suspended, &self.status)
    }

    fn to_json(&self) -> Value {
        let DescribedTenant { tenant, status } = self;
        let limits = TenantLimit::ALL.into_iter().filter_map(|limit| {
            let range = tenant.limit(limit)?;
            Some((
                limit.name(),
                json!({"reserved": range.reserved, "ceiling": range.ceiling}),
            ))
        });
        json!({
            "name": &*tenant.name, "state": self.state(), "prefixes": tenant.prefixes, "admins": tenant.admins, "members": tenant.members,
            "limits": BTreeMap::from_iter(limits), "used": status.used, "warnings": status.warnings, "configs": &*tenant.configs,
        })
    }
}
