//! `ottla profile list` and `ottla profile show`.

use clap::Args;
use ottla_client::security::SecuritySettings;
use serde_json::{Map, Value, json};

use crate::failure::CommandError;
use crate::output::Output;
use crate::profiles::Profiles;
use crate::properties::ClientProperty;

/// List profile names, one per line; the default profile is marked with *
#[derive(Args, Debug)]
pub(crate) struct ListProfilesArgs {
    /// Print one JSON object per profile
    #[arg(long)]
    json: bool,
}

impl ListProfilesArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let profiles = Profiles::open()?;
        let mut output = Output::new();
        for name in profiles.names() {
            let is_current = profiles.current() == Some(name);
            if self.json {
                output.json(&json!({"name": name, "current": is_current}))?;
            } else {
                output.line(&format!("{name}{}", if is_current { " *" } else { "" }))?;
            }
        }
        Ok(output.finish()?)
    }
}

/// Show the settings of a profile, as properties; passwords are hidden
#[derive(Args, Debug)]
pub(crate) struct ShowProfileArgs {
    /// The profile name
    #[arg(value_name = "NAME")]
    name: String,

    /// Print a JSON object
    #[arg(long)]
    json: bool,
}

impl ShowProfileArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let profile = Profiles::open()?.get(&self.name)?;
        let path = profile
            .command_config
            .map(|path| path.display().to_string());
        let mut output = Output::new();
        if self.json {
            let properties = profile.properties.iter();
            let properties: Map<String, Value> = properties
                .map(|property| (property.name.clone(), shown(property).into()))
                .collect();
            output.json(&json!({
                "name": self.name,
                "bootstrap_servers": profile.bootstrap_servers,
                "command_config": path,
                "properties": properties,
            }))?;
            return Ok(output.finish()?);
        }
        let own = [
            ("bootstrap-servers", profile.bootstrap_servers),
            ("command-config", path),
        ];
        for (name, text) in own {
            if let Some(text) = text {
                output.line(&format!("{name}={text}"))?;
            }
        }
        for property in &profile.properties {
            output.line(&format!("{}={}", property.name, shown(property)))?;
        }
        Ok(output.finish()?)
    }
}

/// The value, unless it is a password.
fn shown(property: &ClientProperty) -> String {
    if SecuritySettings::is_secret(&property.name) {
        property.value.to_string()
    } else {
        property.value.expose().to_owned()
    }
}
