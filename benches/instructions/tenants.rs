//! Tenants that the broker looks at before it handles the counted requests.

use ottla_client::Client;
use ottla_client::admin::TenantConfigs;
use ottla_protocol::tenants::{MEMBERS, PREFIXES, TenantLimit, own_prefix};
use ottla_tests::BrokerProcess;
use ottla_tests::client::connect;

/// Creates tenants with limits that are never reached. The client is a member of the last one.
pub(crate) async fn create(broker: &BrokerProcess, count: usize) {
    let client = connect(broker).await;
    for number in 1..=count {
        let name = format!("tenant-{number}");
        let mut configs = TenantConfigs::from([(PREFIXES.to_owned(), own_prefix(&name))]);
        for limit in [
            TenantLimit::Storage,
            TenantLimit::ProduceRate,
            TenantLimit::ConsumeRate,
        ] {
            configs.insert(limit.config().to_owned(), (1_u64 << 40).to_string());
        }
        configs
            .extend((number == count).then(|| (MEMBERS.to_owned(), "User:ANONYMOUS".to_owned())));
        let created = client
            .admin()
            .alter_tenant(&name, (&TenantConfigs::new(), &configs), false)
            .await;
        created.expect("the tenant is created");
    }
    Client::close(&client);
}
