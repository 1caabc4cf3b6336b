//! Adding and removing one ACL.

use std::net::IpAddr;

use maud::{Html, html};
use ottla_client::admin::{AclBinding, AclBindingFilter};
use ottla_metadata::acl::{
    ANY_NAME, AclEntry, AclHost, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType,
};
use ottla_protocol::principals::check_principal_type;

use super::preview::Preview;
use super::steps::{ConsoleAction, at_this_broker, choice_field, text_field};
use crate::console::error::PageError;
use crate::console::layout::ConsoleSection;
use crate::console::pages::acls::{acl_cells, read_acls};
use crate::console::paths;
use crate::console::shell_command::ShellCommand;
use crate::console::visit::PageRequest;
use crate::console::widgets::warning;

const ANY_HOST: &str = "*";

pub(super) struct AddAclAction(AclEntry);

pub(super) struct RemoveAclAction(AclEntry);

/// As the command line has it: `describe-configs` for `DESCRIBE_CONFIGS`.
pub(in crate::console) fn acl_word(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', "-")
}

pub(in crate::console) fn removal_link(acl: &AclEntry) -> String {
    let query = [
        ("principal", &*acl.principal),
        ("permission", acl.permission.name()),
        ("operation", acl.operation.name()),
        ("type", acl.resource_type.name()),
        ("pattern", acl.pattern_type.name()),
        ("resource", &acl.resource_name),
        ("host", acl.host.as_str()),
    ];
    paths::with_query(&paths::action("remove-acl"), &query)
}

impl ConsoleAction for AddAclAction {
    const TITLE: &str = "Add ACL";
    const SECTION: ConsoleSection = ConsoleSection::Acls;

    async fn fields(visit: &PageRequest) -> Result<Html, PageError> {
        let choice = |name, label, all: Vec<&str>, default| {
            let all: Vec<_> = all.into_iter().map(|it| (it, acl_word(it))).collect();
            let chosen = Some(visit.query.get(name)).filter(|it| !it.is_empty());
            choice_field(name, label, &all, chosen.unwrap_or(default))
        };
        Ok(html! {
            (text_field(visit, "principal", "Principal", "For example, User:ann or Role:analyst. User:* matches all users."))
            .pair {
                (choice("permission", "Permission", Permission::ALL.iter().map(|it| it.name()).collect(), "ALLOW"))
                (choice("operation", "Operation", Operation::ALL.iter().map(|it| it.name()).collect(), "READ"))
            }
            .pair {
                (choice("type", "Resource type", ResourceType::ALL.iter().map(|it| it.name()).collect(), "TOPIC"))
                (choice("pattern", "Pattern", PatternType::ALL.iter().map(|it| it.name()).collect(), "LITERAL"))
            }
            (text_field(visit, "resource", "Resource", "The resource name, or a prefix if the \
                 pattern is prefixed. * matches all names. Leave empty for the cluster."))
            (text_field(visit, "host", "Host", "The client's IP address, or a network such as \
                 10.0.0.0/8. Leave empty to match any host."))
        })
    }

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        let mut acl = entry(visit, str::trim)?;
        acl.principal = with_type(&acl.principal);
        check_principal_type(&acl.principal).map_err(PageError::sentence)?;
        match acl.resource_type {
            ResourceType::Cluster => {
                (acl.resource_name, acl.pattern_type) =
                    (CLUSTER_NAME.to_owned(), PatternType::Literal)
            }
            _ if acl.resource_name.is_empty() => {
                return Err(PageError::invalid("Enter a resource name."));
            }
            ResourceType::User if acl.resource_name != ANY_NAME => {
                acl.resource_name = with_type(&acl.resource_name)
            }
            _ => {}
        }
        let (host, operations) = (acl.host.as_str(), acl.resource_type.operations());
        let is_network = host.contains('/') && !acl.host.is_bad_network();
        let problem = if acl.principal.starts_with(':') || acl.principal.ends_with(':') {
            "Enter a principal such as User:ann.".to_owned()
        } else if host != ANY_HOST && !is_network && host.parse::<IpAddr>().is_err() {
            "Enter an address such as 10.0.0.1, or a network such as 10.0.0.0/8.".to_owned()
        } else if acl.resource_name.ends_with(ANY_NAME)
            && (acl.resource_name != ANY_NAME || acl.pattern_type == PatternType::Prefixed)
        {
            "To match names by prefix, choose the pattern \"prefixed\" and omit the *.".to_owned()
        } else if acl.operation != Operation::All && !operations.contains(&acl.operation) {
            let words: Vec<String> = operations.iter().map(|it| acl_word(it.name())).collect();
            format!(
                "This resource type supports only these operations: all, {}.",
                words.join(", ")
            )
        } else {
            return Ok(AddAclAction(acl));
        };
        Err(PageError::invalid(problem))
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        if known_acls(visit)
            .await
            .is_some_and(|all| all.contains(&self.0))
        {
            return Err(PageError::invalid("This ACL already exists."));
        }
        Ok(Preview::of(summary("This ACL will be added:", &self.0)))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let host = Some(self.0.host.as_str()).filter(|it| *it != ANY_HOST);
        at_this_broker(
            visit,
            with_acl(ShellCommand::new("ottla acl create"), &self.0).options("--host", host),
        )
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let acl = &self.0;
        let binding = AclBinding {
            resource_type: acl.resource_type.code(),
            pattern_type: acl.pattern_type.code(),
            resource_name: acl.resource_name.clone(),
            principal: acl.principal.clone(),
            host: acl.host.as_str().to_owned(),
            operation: acl.operation.code(),
            permission: acl.permission.code(),
        };
        for created in visit.client().admin().create_acls(&[binding]).await? {
            created?;
        }
        Ok(paths::acls_of(&acl.principal))
    }

    fn origin(_: &PageRequest) -> String {
        paths::ACLS.to_owned()
    }
}

impl ConsoleAction for RemoveAclAction {
    const TITLE: &str = "Remove ACL";
    const SECTION: ConsoleSection = ConsoleSection::Acls;
    const HAS_FORM: bool = false;

    fn read(visit: &PageRequest) -> Result<Self, PageError> {
        entry(visit, |text| text).map(RemoveAclAction)
    }

    async fn review(&self, visit: &PageRequest) -> Result<Preview, PageError> {
        let all = known_acls(visit).await;
        if all.as_ref().is_some_and(|all| !all.contains(&self.0)) {
            return Err(PageError::invalid("The ACL does not exist."));
        }
        let managing = Vec::from_iter(all.into_iter().flatten().filter(|it| {
            it.resource_type == ResourceType::Cluster
                && it.permission == Permission::Allow
                && matches!(it.operation, Operation::All | Operation::Alter)
        }));
        Ok(Preview::of(html! {
            (summary("This ACL will be removed:", &self.0))
            @if managing == [self.0.clone()] {
                (warning("This is the last ACL that allows anyone to manage the cluster's ACLs. Without it, only a super user can add it again."))
            }
        }))
    }

    fn command(&self, visit: &PageRequest) -> ShellCommand {
        let command = with_acl(ShellCommand::new("ottla acl delete"), &self.0);
        at_this_broker(
            visit,
            command.option("--host", self.0.host.as_str()).flag("--yes"),
        )
    }

    async fn run(&self, visit: &PageRequest) -> Result<String, PageError> {
        let acl = &self.0;
        let filter = AclBindingFilter {
            resource_type: acl.resource_type.code(),
            pattern_type: acl.pattern_type.code(),
            resource_name: Some(acl.resource_name.clone()),
            principal: Some(acl.principal.clone()),
            host: Some(acl.host.as_str().to_owned()),
            operation: acl.operation.code(),
            permission: acl.permission.code(),
        };
        let deleted = visit.client().admin().delete_acls(&[filter]).await?;
        match deleted.into_iter().next().transpose()? {
            Some(_) => Ok(paths::ACLS.to_owned()),
            None => Err(PageError::invalid("The ACL does not exist.")),
        }
    }

    fn origin(_: &PageRequest) -> String {
        paths::ACLS.to_owned()
    }
}

/// `None` if the visitor cannot list them.
async fn known_acls(visit: &PageRequest) -> Option<Vec<AclEntry>> {
    (visit.broker().security.authorizer.is_enabled() && visit.may_administer(Operation::Describe))
        .then_some(())?;
    read_acls(visit).await.ok()
}

fn entry(visit: &PageRequest, tidy: fn(&str) -> &str) -> Result<AclEntry, PageError> {
    let text = |name| tidy(visit.query.get(name));
    let read = || {
        Some(AclEntry {
            resource_type: *ResourceType::ALL
                .iter()
                .find(|it| it.name() == text("type"))?,
            pattern_type: *PatternType::ALL
                .iter()
                .find(|it| it.name() == text("pattern"))?,
            operation: *Operation::ALL
                .iter()
                .find(|it| it.name() == text("operation"))?,
            permission: *Permission::ALL
                .iter()
                .find(|it| it.name() == text("permission"))?,
            resource_name: text("resource").to_owned(),
            principal: text("principal").to_owned(),
            host: AclHost::new(
                Some(text("host"))
                    .filter(|it| !it.is_empty())
                    .unwrap_or(ANY_HOST),
            ),
        })
    };
    read().ok_or_else(|| {
        PageError::invalid(
            "The ACL's resource type, pattern, operation or \
         permission is missing or invalid.",
        )
    })
}

fn with_type(principal: &str) -> String {
    if principal.contains(':') {
        principal.to_owned()
    } else {
        format!("User:{principal}")
    }
}

fn summary(text: &str, acl: &AclEntry) -> Html {
    html! {
        p { (text) }
        .card.scrolls tabindex="0" role="region" aria-label="ACL" { table {
            thead { tr { @for label in ["Principal", "Permission", "Operation", "Resource", "Host"] { th scope="col" { (label) } } } }
            tbody { tr { (acl_cells(acl)) } }
        } }
    }
}

/// All but the host.
fn with_acl(command: ShellCommand, acl: &AclEntry) -> ShellCommand {
    let permission = match acl.permission {
        Permission::Allow => "--allow",
        Permission::Deny => "--deny",
    };
    let command = command
        .option(permission, &acl.principal)
        .option("--operation", acl_word(acl.operation.name()));
    let option = match acl.resource_type {
        ResourceType::Cluster => return command.flag("--cluster"),
        ResourceType::Topic => "--topic",
        ResourceType::Group => "--group",
        ResourceType::TransactionalId => "--transactional-id",
        ResourceType::DelegationToken => "--delegation-token",
        ResourceType::User => "--user",
    };
    let name = &acl.resource_name;
    match acl.pattern_type {
        PatternType::Prefixed => command.option(option, format!("{name}{ANY_NAME}")),
        PatternType::Literal if name != ANY_NAME && name.ends_with(ANY_NAME) => {
            command.option(option, name).flag("--literal")
        }
        PatternType::Literal => command.option(option, name),
    }
}
