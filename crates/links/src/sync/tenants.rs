//! Copies tenants, which give permissions as ACLs do. A link changes or deletes only the tenants that it has made.

use ottla_client::admin::TenantConfigs;
use ottla_client::{Client, ClientError};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::MADE_PREFIX;

use super::round::Round;
use super::security::{made, note_made};

const KIND: &str = "tenant.";

pub(super) async fn copy_tenants(
    round: &mut Round<'_>,
    source: &Client,
) -> Result<(), ClientError> {
    let wanted = match source.admin().describe_tenants().await {
        // The ACLs need only DESCRIBE, and a source without tenants must not need more.
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            round.report.notes.push("tenants are not copied, because the link lacks the DESCRIBE_CONFIGS permission on the source cluster".to_owned());
            return Ok(());
        }
        wanted => wanted?,
    };
    let (image, made) = (round.image(), made(round, KIND));
    let prefix = format!("{MADE_PREFIX}{KIND}");
    // A namespace sorts after its tenant, and has to be deleted before it. Its topics stay.
    for key in made
        .iter()
        .rev()
        .filter(|it| !wanted.contains_key(&it[prefix.len()..]))
    {
        match round
            .here
            .admin()
            .delete_tenant(&key[prefix.len()..], true, false)
            .await
        {
            Ok(()) => note_made(round, vec![key], false).await?,
            failed => round.note_failure("the deletion of a tenant", failed),
        }
    }
    let none = TenantConfigs::new();
    for (name, configs) in &wanted {
        let (key, here) = (
            format!("{prefix}{name}"),
            image.tenants().get(name).map(|it| &*it.configs),
        );
        if here == Some(configs) {
            continue;
        } else if here.is_some() && !made.contains(&key) {
            round.report.notes.push(format!(
                "tenant {name} is not copied, because it has been defined here"
            ));
            continue;
        }
        note_made(round, vec![&key], true).await?;
        let result = round
            .here
            .admin()
            .alter_tenant(name, (here.unwrap_or(&none), configs), false)
            .await;
        round.note_failure("a tenant", result);
    }
    Ok(())
}
