//! `ottla schema delete`.

use clap::Args;
use ottla_http_client::Method;

use super::file::version_path;
use super::registry::{RegistryArgs, RegistryConnection, segment};
use crate::confirm::ConfirmOrDryRunArgs;
use crate::escape::escaped;
use crate::failure::CommandError;

/// Delete a subject, or one of its versions
///
/// By default this is a soft delete: consumers can still fetch the schemas by their IDs. After a permanent delete,
/// records that were written with these schemas may no longer be readable.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla schema delete payments-value --version 3
  ottla schema delete payments-value --permanent --yes")]
pub(crate) struct DeleteSchemaArgs {
    /// The subject
    #[arg(value_name = "SUBJECT")]
    subject: String,

    /// Delete only this version
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(1..))]
    version: Option<i32>,

    /// Also remove the schemas permanently
    #[arg(long)]
    permanent: bool,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,

    #[command(flatten)]
    registry: RegistryArgs,
}

impl DeleteSchemaArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (registry, subject) = (self.registry.open().await?, escaped(&self.subject));
        let settings = registry
            .find(
                Method::GET,
                &format!("/config/{}", segment(&self.subject)),
                None,
            )
            .await;
        // The registry would delete the other subject, whose name nobody has confirmed.
        if let Some(other) = settings
            .ok()
            .flatten()
            .as_ref()
            .and_then(|it| it["alias"].as_str())
            .filter(|it| !it.is_empty())
        {
            return Err(CommandError::Failed(format!(
                "{subject} is an alias of {}: name that subject instead",
                escaped(other)
            )));
        }
        let (what, path) = match self.version {
            Some(version) => (
                format!("version {version} of {subject}"),
                version_path(&self.subject, self.version),
            ),
            None => (
                format!("subject {subject}"),
                format!("/subjects/{}", segment(&self.subject)),
            ),
        };
        let listing = if self.version.is_some() {
            ""
        } else {
            "/versions"
        };
        let existing = format!("{path}{listing}?deleted={}", self.permanent);
        registry.call(Method::GET, &existing, None).await?;
        self.check_references(&registry).await?;
        let how = if self.permanent { "permanently " } else { "" };
        self.confirm.ask(&format!(
            "{how}delete {what} in the registry at {}",
            registry.url
        ))?;
        if self.permanent {
            // A soft delete must come first. It may have been made before.
            registry.find(Method::DELETE, &path, None).await?;
            registry
                .call(Method::DELETE, &format!("{path}?permanent=true"), None)
                .await?;
        } else {
            registry.call(Method::DELETE, &path, None).await?;
        }
        message!("{how}deleted {what}");
        Ok(())
    }

    /// The registry would reject the deletion, so a dry run has to fail too.
    async fn check_references(&self, registry: &RegistryConnection) -> Result<(), CommandError> {
        let all = format!("/subjects/{}/versions", segment(&self.subject));
        let versions: Vec<i32> = match self.version {
            Some(version) => vec![version],
            None => {
                let listed = registry
                    .find(Method::GET, &all, None)
                    .await?
                    .unwrap_or_default();
                serde_json::from_value(listed).unwrap_or_default()
            }
        };
        for version in versions {
            let users = registry
                .find(Method::GET, &format!("{all}/{version}/referencedby"), None)
                .await?;
            if let Some(id) = users.as_ref().and_then(|it| it.get(0)) {
                return Err(CommandError::Failed(format!(
                    "schema {id} has a reference to version {version} of {}: delete that schema first",
                    escaped(&self.subject)
                )));
            }
        }
        Ok(())
    }
}
