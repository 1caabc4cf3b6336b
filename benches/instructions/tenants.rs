//! Tenants that the broker looks at before it handles the counted requests.

use ottla_client::Client;
use ottla_protocol::extensions::tenants::{
    MEMBERS, PREFIXES, TENANT_RESOURCE, TenantLimit, own_prefix,
};
use ottla_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use ottla_protocol::messages::{IncrementalAlterConfigsRequest, StrBytes};
use ottla_tests::BrokerProcess;
use ottla_tests::client::connect;

/// The tenants in a request. The broker compiles the permissions again after each request, which is slow under callgrind.
const AT_ONCE: usize = 100;

/// Creates tenants with limits that are never reached. The client is a member of the last one.
pub(crate) async fn create(broker: &BrokerProcess, count: usize) {
    let client = connect(broker).await;
    let address = client.config().bootstrap[0].clone();
    let connection = client
        .connection_at(&address)
        .await
        .expect("the broker answers");
    let tenants = Vec::from_iter((1..=count).map(|number| tenant(number, number == count)));
    for some in tenants.chunks(AT_ONCE) {
        let request = IncrementalAlterConfigsRequest::default().with_resources(some.to_vec());
        for result in connection
            .call(&request)
            .await
            .expect("the broker answers")
            .responses
        {
            assert_eq!(result.error_code, 0, "{:?}", result.error_message);
        }
    }
    Client::close(&client);
}

fn tenant(number: usize, has_client: bool) -> AlterConfigsResource {
    let name = format!("tenant-{number}");
    let limits = [
        TenantLimit::Storage,
        TenantLimit::ProduceRate,
        TenantLimit::ConsumeRate,
    ];
    let mut configs = Vec::from(limits.map(|it| (it.config(), (1_u64 << 40).to_string())));
    configs.push((PREFIXES, own_prefix(&name)));
    configs.extend(has_client.then(|| (MEMBERS, "User:ANONYMOUS".to_owned())));
    let configs = configs.into_iter().map(|(name, value)| {
        AlterableConfig::default()
            .with_name(StrBytes::from_static_str(name))
            .with_value(Some(StrBytes::from_string(value)))
    });
    AlterConfigsResource::default()
        .with_resource_type(TENANT_RESOURCE)
        .with_resource_name(StrBytes::from_string(name))
        .with_configs(configs.collect())
}
