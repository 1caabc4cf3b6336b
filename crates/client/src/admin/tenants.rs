//! Reading and changing tenants, which only Ottla has.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use ottla_protocol::extensions::tenants::{
    KEEP_RESOURCES, PREFIXES, STATUS, TENANT_RESOURCE, TenantStatus,
};
use ottla_protocol::messages::ListConfigResourcesRequest;

use super::authorization::check;
use super::{Admin, AlterConfigOp, ConfigEntry, ConfigResource};
use crate::error::ClientError;
use crate::limits::CONFIGS_IN_FLIGHT_MAX;

/// The configs of a tenant, by name.
pub type TenantConfigs = BTreeMap<String, String>;

impl Admin<'_> {
    /// The tenants and namespaces that the user may see, by name. A cluster that does not support tenants has none.
    pub async fn describe_tenants(&self) -> Result<BTreeMap<String, TenantConfigs>, ClientError> {
        let names = match self.list_tenants().await {
            Err(error) if error.is_unsupported() => Vec::new(),
            names => names?,
        };
        let mut tenants = BTreeMap::new();
        for some in names.chunks(CONFIGS_IN_FLIGHT_MAX) {
            let described = try_join_all(Vec::from_iter(
                some.iter().map(|it| self.describe_tenant(it)),
            ))
            .await?;
            tenants.extend(
                some.iter()
                    .zip(described)
                    .filter_map(|(name, configs)| Some((name.clone(), configs?))),
            );
        }
        Ok(tenants)
    }

    /// For a user who may not list the tenants, whether there are any.
    pub async fn has_hidden_tenants(&self) -> Result<bool, ClientError> {
        let attempt = |_| async {
            let response = self.client.send_to_any_node(tenants_request).await?;
            Ok(response.error_code != 0 && !response.config_resources.is_empty())
        };
        self.client.retry(attempt).await
    }

    /// Returns `None` if the tenant does not exist.
    pub async fn describe_tenant(&self, name: &str) -> Result<Option<TenantConfigs>, ClientError> {
        let resource = ConfigResource::Tenant(name.to_owned());
        Ok(tenant_configs(
            self.describe_configs(&resource, false).await?,
        ))
    }

    /// What a tenant uses. For the empty name, it has the warnings of the whole cluster.
    pub async fn tenant_status(&self, name: &str) -> Result<TenantStatus, ClientError> {
        let resource = ConfigResource::Tenant(name.to_owned());
        let entries = self
            .describe_named_configs(None, &resource, Some(STATUS), false)
            .await?;
        let status = entries
            .into_iter()
            .find_map(|it| serde_json::from_str(&it.value?).ok());
        Ok(status.unwrap_or_default())
    }

    /// Changes the configs that differ. A tenant without configs `before` is created.
    pub async fn alter_tenant(
        &self,
        name: &str,
        (before, after): (&TenantConfigs, &TenantConfigs),
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let set = after
            .iter()
            .filter(|(key, value)| before.get(*key) != Some(value));
        let set = set.map(|(key, value)| AlterConfigOp::new(key, Some(value)));
        let removed = before
            .keys()
            .filter(|it| !after.contains_key(*it))
            .map(|it| AlterConfigOp::new(it, None));
        let resource = ConfigResource::Tenant(name.to_owned());
        self.alter_configs(
            &resource,
            &Vec::from_iter(set.chain(removed)),
            validate_only,
        )
        .await
    }

    /// Unless it `keeps_resources`, this fails while the tenant owns anything. It never deletes what the tenant owns.
    pub async fn delete_tenant(
        &self,
        name: &str,
        keeps_resources: bool,
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let changes = [
            AlterConfigOp::new(PREFIXES, None),
            AlterConfigOp::new(KEEP_RESOURCES, keeps_resources.then_some("true")),
        ];
        self.alter_configs(
            &ConfigResource::Tenant(name.to_owned()),
            &changes,
            validate_only,
        )
        .await
    }

    /// Fails with UNSUPPORTED_VERSION if the cluster does not support tenants.
    pub async fn list_tenants(&self) -> Result<Vec<String>, ClientError> {
        let attempt = |_| async {
            let response = self.client.send_to_any_node(tenants_request).await?;
            check(
                "the list of tenants",
                response.error_code,
                None,
                "DESCRIBE_CONFIGS on the cluster",
            )?;
            let tenants = response
                .config_resources
                .iter()
                .filter(|it| it.resource_type == TENANT_RESOURCE);
            Ok(tenants.map(|it| it.resource_name.to_string()).collect())
        };
        self.client.retry(attempt).await
    }
}

/// The first version has no types, and lists other resources.
fn tenants_request(version: i16) -> ListConfigResourcesRequest {
    ListConfigResourcesRequest::default()
        .with_resource_types(Vec::from_iter((version > 0).then_some(TENANT_RESOURCE)))
}

fn tenant_configs(entries: Vec<ConfigEntry>) -> Option<TenantConfigs> {
    let configs = TenantConfigs::from_iter(
        entries
            .into_iter()
            .filter_map(|it| Some((it.name, it.value?))),
    );
    configs.contains_key(PREFIXES).then_some(configs)
}
