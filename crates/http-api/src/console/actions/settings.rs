//! Changing a setting of a topic, a group, a broker or all brokers.

use std::slice;

use maud::{Html, html};
use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource};
use ottla_client::text::quantities::without_unit;
use ottla_metadata::image::{ConfigResourceId, ResourceType};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::job_definition::FUNCTION_JQ;
use ottla_protocol::extensions::jobs::ID_PREFIX;

use super::preview::Preview;
use super::steps::{ConsoleAction, area_field, at_this_broker, choice_field, named, text_field};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::text::{shown_lines, shown_message};
use crate::console::visit::PageRequest;
use crate::console::widgets::warning;

const SECRET_ENDINGS: [&str; 5] = [
    "password",
    "secret",
    ".key",
    "jaas.config",
    "certificate.chain",
];

pub(super) struct ChangeSettingAction {
    resource: ConfigResource,
    change: AlterConfigOp,
}

/// Their values would be in URLs and commands.
pub(super) fn check_not_secret(setting: &str) -> Result<(), PageError> {
    if SECRET_ENDINGS
        .iter()
        .any(|ending| setting.trim().ends_with(ending))
    {
        Err(PageError::invalid(
            "Sensitive settings cannot be changed in the console. Use `ottla config alter`.",
        ))
    } else {
        Ok(())
    }
}

/// Browsers change the ends of lines, so a value that differs in nothing else stays as it is stored.
fn entered_value(
    visit: &PageRequest,
    resource: &ConfigResource,
    setting: &str,
) -> Result<String, PageError> {
    let plain = |text: &str| text.replace("\r\n", "\n").replace('\r', "\n");
    let entered = plain(visit.query.get("value"));
    let id = match resource {
        ConfigResource::Topic(name) => Some((ResourceType::Topic, name)),
        ConfigResource::Group(name) => Some((ResourceType::Group, name)),
        _ => None,
    };
    let id = id.map(|(kind, name)| ConfigResourceId {
        kind,
        name: name.clone(),
    });
    match id.and_then(|id| visit.image.config(&id)?.get(setting)) {
        Some(stored) if plain(stored) == entered => Ok(stored.clone()),
        _ => without_unit(setting, entered.trim()).map_err(PageError::invalid),
    }
}

impl ChangeSettingAction {
    async fn send(&self, visit: &PageRequest, validate_only: bool) -> Result<(), PageError> {
        let (admin, changes) = (visit.client().admin(), slice::from_ref(&self.change));
        Ok(admin
            .alter_configs(&self.resource, changes, validate_only)
            .await?)
    }
}

impl ConsoleAction for ChangeSettingAction {
    const TITLE: &str = "Change setting";
    const SECTION: ConsoleSection = ConsoleSection::None;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        let (kind, name) = (visit.query.get("kind"), visit.segment("name")?);
        Ok(html! {
            @if let "broker" | "brokers" = kind {
                (choice_field("kind", "Applies to", &[("broker", &*format!("Broker {name}")), ("brokers", "All brokers")], kind))
            } @else {
                p { "Change a setting of the " (if kind == "group" { "group " } else { "topic " }) (named(name)) "." }
                input type="hidden" name="kind" value=(kind);
            }
            (text_field(visit, "setting", "Setting", ""))
            @let value = visit.query.get("value");
            @if value.contains(['\n', '\r']) || visit.query.get("setting") == FUNCTION_JQ {
                (area_field("value", "Value", (value, 10), ""))
            } @else {
                (text_field(visit, "value", "Value", "Times and sizes may have a unit, such as 7d or 1G."))
            }
            label.switch { input type="checkbox" name="unset" checked[visit.query.has("unset")]; "Use the default instead" }
        })
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let (name, setting) = (visit.segment("name")?, visit.query.get("setting").trim());
        if setting.is_empty() || setting.contains('=') {
            return Err(PageError::invalid("Enter the name of a setting."));
        }
        check_not_secret(setting)?;
        let resource = match (visit.query.get("kind"), name.parse()) {
            ("topic", _) => ConfigResource::Topic(name.to_owned()),
            ("group", _) => ConfigResource::Group(name.to_owned()),
            ("broker", Ok(id)) => ConfigResource::Broker(NodeId(id)),
            ("brokers", _) => ConfigResource::AllBrokers,
            _ => return Err(PageError::no_such_page()),
        };
        let operation = if visit.query.has("unset") {
            ConfigOperation::Unset
        } else {
            ConfigOperation::Set(entered_value(visit, &resource, setting)?)
        };
        let change = AlterConfigOp {
            name: setting.to_owned(),
            operation,
        };
        Ok(ChangeSettingAction { resource, change })
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        self.send(visit, true).await?;
        let (admin, changes) = (visit.client().admin(), slice::from_ref(&self.change));
        let effects = admin.config_effects(&self.resource, changes).await?;
        if effects.iter().all(|it| it.was_not_set) {
            return Err(PageError::invalid(format!(
                "{} is not set on {}, so nothing would change.",
                self.change.name, self.resource
            )));
        }
        let effects_text = Vec::from_iter(effects.iter().map(ToString::to_string));
        let now_ms = visit.broker().clock.now_ms();
        let loss = admin.loss_warning(&self.resource, &effects, now_ms).await;
        let effects = html! {
            p { "This setting of " (named(&self.resource.to_string())) " will be changed:" }
            @for effect in &effects_text { pre.source.wrapped { (shown_lines(effect, usize::MAX)) } }
            @if let Some(loss) = &loss { (warning(&format!("This cannot be undone: {}.", shown_message(loss)))) }
        };
        Ok(Preview {
            effects,
            basis: format!("{effects_text:?} {}", loss.is_some()),
        })
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let command = match &self.resource {
            ConfigResource::Topic(name) => ShellCommand::new("ottla config alter topic").name(name),
            ConfigResource::Group(id) => ShellCommand::new("ottla config alter group").name(id),
            ConfigResource::Broker(id) => {
                ShellCommand::new("ottla config alter broker").name(&id.to_string())
            }
            _ => ShellCommand::new("ottla config alter broker --default"),
        };
        let command = match &self.change.operation {
            ConfigOperation::Set(value) => {
                command.option("--set", format!("{}={value}", self.change.name))
            }
            _ => command.option("--unset", &self.change.name),
        };
        at_this_broker(visit, command)
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        self.send(visit, false).await?;
        let origin = Self::origin(visit);
        Ok(if origin.starts_with(paths::JOBS) {
            origin
        } else {
            paths::with_query(&origin, &[("q", &self.change.name)])
        })
    }

    fn origin(visit: &PageRequest) -> String {
        let name = visit.segment("name").unwrap_or_default();
        match visit.query.get("kind") {
            "topic" => paths::topic(name) + "/settings",
            "group" => name
                .strip_prefix(ID_PREFIX)
                .map_or_else(|| paths::group(name) + "/settings", paths::job),
            _ => paths::broker(paths::encoded(name)),
        }
    }
}
