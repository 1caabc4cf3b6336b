//! `ottla schema compatibility` and `ottla schema mode`.

use clap::Args;
use ottla_http_client::Method;
use serde_json::json;

use super::registry::{RegistryArgs, segment};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;

/// Show or set the compatibility level of a subject, or the registry's default
#[derive(Args, Debug)]
#[command(after_help = "\
Levels: BACKWARD, BACKWARD_TRANSITIVE, FORWARD, FORWARD_TRANSITIVE, FULL, FULL_TRANSITIVE, NONE.

Examples:
  ottla schema compatibility payments-value
  ottla schema compatibility payments-value --set FULL")]
pub(crate) struct CompatibilityArgs {
    #[command(flatten)]
    setting: RegistrySettingArgs,
}

/// Show or set the mode of a subject or of the registry
#[derive(Args, Debug)]
#[command(after_help = "\
Modes: READWRITE, READONLY, READONLY_OVERRIDE, IMPORT.

Examples:
  ottla schema mode --set READONLY")]
pub(crate) struct ModeArgs {
    #[command(flatten)]
    setting: RegistrySettingArgs,
}

#[derive(Args, Debug)]
struct RegistrySettingArgs {
    /// The subject; if omitted, the command applies to the registry's default
    #[arg(value_name = "SUBJECT")]
    subject: Option<String>,

    /// Change the setting to this value
    #[arg(long, value_name = "VALUE")]
    set: Option<String>,

    /// Remove the subject's own setting, so that the default applies; for compatibility, this also removes the
    /// subject's other configs, such as an alias
    #[arg(long, conflicts_with = "set", requires = "subject")]
    unset: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    registry: RegistryArgs,
}

impl CompatibilityArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        self.setting
            .run("/config", ["compatibility", "compatibilityLevel"])
            .await
    }
}

impl ModeArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        self.setting.run("/mode", ["mode", "mode"]).await
    }
}

impl RegistrySettingArgs {
    /// Prints the value that is in effect afterwards. The setting has one name in requests, and one in responses.
    async fn run(
        self,
        directory: &str,
        [sent_as, shown_as]: [&str; 2],
    ) -> Result<(), CommandError> {
        let registry = self.registry.open().await?;
        // A name that ends with a colon is that of a context.
        if let Some(subject) = self.subject.as_ref().filter(|it| !it.ends_with(':'))
            && matches!(registry.has_subject(subject).await, Ok(false))
        {
            message!("note: subject {} has no schemas", escaped(subject));
        }
        let path = self.subject.as_ref().map_or(directory.to_owned(), |it| {
            format!("{directory}/{}", segment(it))
        });
        let in_effect = async || {
            let settings = registry
                .call(Method::GET, &format!("{path}?defaultToGlobal=true"), None)
                .await?;
            Ok::<_, CommandError>(settings[shown_as].as_str().unwrap_or_default().to_owned())
        };
        let old = in_effect().await?;
        if let Some(value) = &self.set {
            registry
                .call(
                    Method::PUT,
                    &path,
                    Some(&json!({sent_as: value.trim().to_ascii_uppercase()})),
                )
                .await?;
        } else if self.unset {
            registry.call(Method::DELETE, &path, None).await?;
        }
        let (new, mut output) = (in_effect().await?, Output::new());
        if new != old {
            message!("{sent_as}: {} -> {}", escaped(&old), escaped(&new));
        }
        if self.json {
            output.json(&json!({"subject": self.subject, sent_as: new}))?;
        } else {
            output.line(&new)?;
        }
        Ok(output.finish()?)
    }
}
