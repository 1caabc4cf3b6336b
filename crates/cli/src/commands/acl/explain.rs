//! `ottla acl explain`.

use std::net::{IpAddr, Ipv4Addr};

use clap::Args;
use ottla_metadata::acl::{
    ANY_NAME, AccessQuestion, AclEntry, CLUSTER_NAME, EVERYBODY, Explanation, Operation,
    PatternType, ResourceType, explain,
};
use ottla_metadata::tenant::Tenants;
use ottla_security::principal::Principal;
use serde_json::json;

use super::bindings::read_all;
use super::broker_settings::OpenSettings;
use super::operations::{check_operation, parse_operation, word};
use super::text::{self, ANY_HOST, type_word};
use crate::connect::ConnectArgs;
use crate::escape::{escaped, shell_word};
use crate::failure::CommandError;
use crate::output::Output;
use crate::principals::parse_principal;

/// Show whether a principal is allowed to perform an operation, and which ACL decides
///
/// The command reads the cluster's ACLs and, if you have permission, the brokers' super.users setting. Apache
/// Kafka does not expose super.users and does not support roles.
#[derive(Args, Debug)]
#[command(after_help = "\
A resource is topic:NAME, group:NAME, transactional-id:ID, delegation-token:ID, user:PRINCIPAL or cluster.

Examples:
  ottla acl explain User:ann write topic:orders
  ottla acl explain User:ann read group:billing --host 10.0.0.1
  ottla acl explain User:ann create cluster --json | jq .allowed")]
pub(crate) struct ExplainArgs {
    /// The principal to check, for example User:ann
    #[arg(value_name = "PRINCIPAL", value_parser = parse_principal)]
    principal: Principal,

    /// The operation to check, for example write
    #[arg(value_name = "OPERATION", value_parser = parse_operation)]
    operation: Operation,

    /// The resource to check, for example topic:orders
    #[arg(value_name = "RESOURCE", value_parser = parse_resource)]
    resource: ExplainedResource,

    /// A group that is listed in the client's OAuth access token; may be repeated
    #[arg(short, long, value_name = "GROUP")]
    group: Vec<String>,

    /// The client's IP address; if omitted, host-specific ACLs are ignored
    #[arg(long, value_name = "ADDRESS")]
    host: Option<IpAddr>,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Clone, Debug, Eq, PartialEq)]
struct ExplainedResource {
    resource_type: ResourceType,
    name: String,
}

fn parse_resource(text: &str) -> Result<ExplainedResource, String> {
    let (kind, name) = text.split_once(':').unwrap_or((text, ""));
    let mut types = ResourceType::ALL.iter().copied();
    let found = types.find(|it| type_word(*it) == kind.to_ascii_lowercase().replace('_', "-"));
    let name = match found {
        Some(ResourceType::Cluster) if ["", CLUSTER_NAME].contains(&name) => {
            CLUSTER_NAME.to_owned()
        }
        Some(ResourceType::User) => parse_principal(name)?.to_string(),
        Some(ResourceType::Cluster) | None => String::new(),
        Some(_) => name.to_owned(),
    };
    match found {
        Some(resource_type) if !name.is_empty() => Ok(ExplainedResource {
            resource_type,
            name,
        }),
        _ => Err("use topic:NAME, group:NAME, transactional-id:ID, delegation-token:ID, user:PRINCIPAL or cluster".to_owned()),
    }
}

impl ExplainArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        check_operation(self.operation, self.resource.resource_type)
            .map_err(CommandError::Usage)?;
        let client = self.connect.client_without_settings().await?;
        let mut acls = read_all(&client).await?;
        let settings = OpenSettings::read(&client).await;
        if settings.is_apache_kafka {
            acls.retain(|acl| acl.role().is_none());
        }
        let principals = self.principals();
        let tenants =
            Tenants::from_iter(client.admin().describe_tenants().await.unwrap_or_default());
        if self.is_operator(&acls, &principals) {
            acls.retain(|it| tenants.binds_operators(it));
        }
        let explanation = explain(
            &acls,
            AccessQuestion {
                principals: &principals,
                // No client has this address, so only ACLs for all hosts match.
                address: self.host.unwrap_or(Ipv4Addr::UNSPECIFIED.into()),
                operation: self.operation,
                resource_type: self.resource.resource_type,
                resource_name: &self.resource.name,
            },
        );
        let TenantFacts {
            suspended,
            administered,
            is_closed,
        } = self.tenant_facts(&tenants, &acls, &principals);
        let reason = match explanation.decided_by {
            _ if settings.is_super_user(&principals[0]) => Reason::SuperUser,
            _ if let Some(tenant) = suspended => Reason::Suspended(tenant),
            Some(_) => Reason::Acl,
            None if let Some(tenant) = administered => Reason::TenantAdmin(tenant),
            None if !is_closed
                && settings.open(&acls, self.resource.resource_type, &self.resource.name) =>
            {
                Reason::Open
            }
            None => Reason::NoAcl,
        };
        let mut output = Output::new();
        if self.json {
            output.json(&json!({
                "allowed": (reason == Reason::Acl && explanation.is_allowed) || reason.allows(),
                "reason": reason.name(),
                "acl": explanation.decided_by.map(text::to_json),
                "role": role(&explanation),
                "roles": explanation.roles,
                "tenant": suspended.or(administered),
            }))?;
            return Ok(output.finish()?);
        }
        for line in self.lines(&explanation, reason) {
            output.line(&line)?;
        }
        output.finish()?;
        let count = self.acls_for_certain_hosts(&acls, &explanation);
        if count > 0 && self.host.is_none() && !reason.allows() {
            message!(
                "host-specific ACLs were ignored ({count}): specify the client's address with --host"
            );
        }
        if settings.is_trial {
            message!("ottla.authorizer.mode is log, so denials are logged but not enforced");
        }
        Ok(())
    }

    fn is_operator(&self, acls: &[AclEntry], principals: &[String]) -> bool {
        let may_alter_cluster = AccessQuestion {
            principals,
            address: self.host.unwrap_or(Ipv4Addr::UNSPECIFIED.into()),
            operation: Operation::Alter,
            resource_type: ResourceType::Cluster,
            resource_name: CLUSTER_NAME,
        };
        explain(acls, may_alter_cluster).is_allowed
    }

    fn tenant_facts<'a>(
        &self,
        tenants: &'a Tenants,
        acls: &[AclEntry],
        principals: &[String],
    ) -> TenantFacts<'a> {
        let ExplainedResource {
            resource_type,
            name,
        } = &self.resource;
        let mut memberships = tenants.memberships(principals);
        // An operator of the cluster belongs to no tenant.
        memberships.retain(|_| !self.is_operator(acls, principals));
        let is_owner = |tenant: &str| {
            tenants
                .owners(*resource_type, name)
                .any(|it| *it.name == *tenant)
        };
        let mut administered = tenants.administered_by(principals).map(|it| &*it.name);
        TenantFacts {
            suspended: memberships
                .iter()
                .find(|it| it.is_suspended)
                .and_then(|it| tenants.get(&it.name))
                .map(|it| &*it.name),
            administered: administered
                .find(|it| *resource_type != ResourceType::User && is_owner(it)),
            is_closed: !memberships.is_empty()
                || tenants.owners(*resource_type, name).next().is_some(),
        }
    }

    /// The client's principal, then those of its groups.
    fn principals(&self) -> Vec<String> {
        let own = std::iter::once(self.principal.to_string());
        let groups = self.group.iter();
        let groups = groups.map(|group| format!("Group:{}", group.trim_start_matches("Group:")));
        own.chain(groups).collect()
    }

    fn lines(&self, explanation: &Explanation<'_>, reason: Reason<'_>) -> Vec<String> {
        let principal = escaped(&self.principal.to_string());
        let acl = match (reason, explanation.decided_by) {
            (Reason::SuperUser, _) => {
                return vec![format!(
                    "allowed: {principal} is listed in the brokers' super.users"
                )];
            }
            (Reason::Suspended(tenant), _) => {
                return vec![format!(
                    "denied: {principal} is a member of the suspended tenant {}",
                    escaped(tenant)
                )];
            }
            (Reason::TenantAdmin(tenant), _) => {
                return vec![format!(
                    "allowed: {principal} is an admin of tenant {}, which owns the resource",
                    escaped(tenant)
                )];
            }
            (Reason::Open, _) => {
                let text =
                    "allowed: the resource has no ACLs, and allow.everyone.if.no.acl.found is set";
                return vec![text.to_owned()];
            }
            (Reason::NoAcl, _) | (_, None) => {
                return vec![
                    "denied: no ACL matches. To allow it:".to_owned(),
                    format!("  {}", self.command()),
                ];
            }
            (Reason::Acl, Some(acl)) => acl,
        };
        let answer = if explanation.is_allowed {
            "allowed"
        } else {
            "denied"
        };
        let through = if role(explanation).is_some() {
            format!(", a role of {principal}")
        } else {
            String::new()
        };
        vec![format!("{answer} by: {}{through}", text::sentence(acl))]
    }

    /// The command that would allow it.
    fn command(&self) -> String {
        let ExplainedResource {
            resource_type,
            name,
        } = &self.resource;
        let resource = match resource_type {
            ResourceType::Cluster => "--cluster".to_owned(),
            other => format!("--{} {}", type_word(*other), shell_word(name)),
        };
        let literal = if name.ends_with(ANY_NAME) {
            " --literal"
        } else {
            ""
        };
        format!(
            "ottla acl create --allow {} --operation {} {resource}{literal}",
            shell_word(&self.principal.to_string()),
            word(self.operation),
        )
    }

    /// ACLs that could decide otherwise for a client from another address.
    fn acls_for_certain_hosts(&self, acls: &[AclEntry], explanation: &Explanation<'_>) -> usize {
        let own = self.principals();
        let is_own = |acl: &&AclEntry| {
            acl.principal == EVERYBODY
                || own.contains(&acl.principal)
                || explanation.roles.contains(&acl.principal)
        };
        let resource = &self.resource;
        let covers = |acl: &&AclEntry| match acl.pattern_type {
            PatternType::Literal => [ANY_NAME, &resource.name].contains(&&*acl.resource_name),
            PatternType::Prefixed => resource.name.starts_with(&acl.resource_name),
        };
        let matching = acls.iter().filter(is_own).filter(covers);
        matching
            .filter(|acl| acl.resource_type == resource.resource_type)
            .filter(|acl| acl.host.as_str() != ANY_HOST)
            .count()
    }
}

/// What the tenants mean for the question.
struct TenantFacts<'a> {
    /// The tenant of the principal, if it is suspended.
    suspended: Option<&'a str>,
    /// The owner of the resource, if the principal is its admin.
    administered: Option<&'a str>,
    /// Whether `allow.everyone.if.no.acl.found` has no effect.
    is_closed: bool,
}

/// What decides, in the order in which brokers look.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Reason<'a> {
    SuperUser,
    Suspended(&'a str),
    Acl,
    TenantAdmin(&'a str),
    /// No ACL is for the resource, which opens it to everybody.
    Open,
    NoAcl,
}

impl Reason<'_> {
    /// Whether it is allowed without an ACL.
    fn allows(self) -> bool {
        matches!(
            self,
            Reason::SuperUser | Reason::TenantAdmin(_) | Reason::Open
        )
    }

    fn name(self) -> &'static str {
        match self {
            Reason::SuperUser => "super.users",
            Reason::Suspended(_) => "suspended tenant",
            Reason::Acl => "acl",
            Reason::TenantAdmin(_) => "tenant admin",
            Reason::Open => "allow.everyone.if.no.acl.found",
            Reason::NoAcl => "no acl",
        }
    }
}

/// The role whose ACL decides.
fn role<'a>(explanation: &Explanation<'a>) -> Option<&'a str> {
    let principal = explanation.decided_by?.principal.as_str();
    let mut roles = explanation.roles.iter();
    roles.any(|role| role == principal).then_some(principal)
}
