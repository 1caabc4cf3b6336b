//! Copies tenants, which give permissions as ACLs do.

use std::collections::BTreeMap;

use ottla_client::Client;
use ottla_client::admin::TenantConfigs;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::Remedy;
use ottla_protocol::extensions::state::StateKind::Tenants;

use super::round::Round;
use crate::error::LinkError;

pub(super) async fn copy_tenants(round: &mut Round<'_>, source: &Client) -> Result<(), LinkError> {
    let wanted = match source.admin().describe_tenants().await {
        // The ACLs need only DESCRIBE, and a source without tenants must not need more.
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            round.report.notes.push("tenants are not copied, because the link lacks the DESCRIBE_CONFIGS permission on the source cluster".to_owned());
            return Ok(());
        }
        wanted => wanted?,
    };
    let (image, client) = (round.image(), round.here.clone());
    let stored =
        |name: String| Some((name.clone(), (*image.tenants().get(&name)?.configs).clone()));
    let here = BTreeMap::from_iter(
        client
            .admin()
            .list_tenants()
            .await?
            .into_iter()
            .filter_map(stored),
    );
    let changes = round.plan(Tenants, (&wanted, &here), |_| true).await?;
    // A namespace sorts after its tenant, and has to be deleted before it. Its topics stay.
    for name in changes.removed.iter().rev() {
        match client.admin().delete_tenant(name, true, false).await {
            Ok(()) => {
                round
                    .set_owned(Tenants, std::slice::from_ref(name), false)
                    .await?
            }
            failed => {
                round.note_failure(Tenants, &format!("the deletion of tenant {name}"), failed)
            }
        }
    }
    let none = TenantConfigs::new();
    for name in &changes.set {
        let change = (here.get(name).unwrap_or(&none), &wanted[name]);
        let result = client.admin().alter_tenant(name, change, false).await;
        round.note_failure(Tenants, &format!("tenant {name}"), result);
    }
    for name in changes.conflicts {
        let text = format!(
            "tenant {name} is not copied, because it has been defined here: make it equal to the source's, or delete it"
        );
        round.add_difference(Tenants, None, Remedy::Other, text);
    }
    Ok(())
}
