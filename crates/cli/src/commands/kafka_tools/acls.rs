//! `kafka-acls`.

use std::collections::BTreeSet;

use clap::{ArgGroup, Parser, ValueEnum};
use ottla_client::Client;
use ottla_metadata::acl::{
    AclEntry, AclFilter, AclHost, CLUSTER_NAME, Operation, PatternFilter, PatternType, Permission,
    ResourceType,
};

use super::connection::ToolConnection;
use crate::commands::acl::bindings::{binding, exact_filter, read_all};
use crate::commands::acl::operations::{check_operation, parse_operation};
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;

/// Add, list or remove ACLs
#[derive(Debug, Parser)]
#[command(name = "kafka-acls", group = ArgGroup::new("action").required(true))]
pub(super) struct AclsTool {
    /// Add ACLs
    #[arg(long, group = "action")]
    add: bool,
    /// List the ACLs of the given resources, or all ACLs
    #[arg(long, group = "action", conflicts_with_all = ["allow_principal", "deny_principal", "allow_host", "deny_host", "operation", "producer", "consumer"])]
    list: bool,
    /// Remove the given ACLs, or all ACLs of the given resources; needs --force
    #[arg(long, group = "action", requires = "force")]
    remove: bool,
    /// Confirm the removal
    #[arg(long)]
    force: bool,

    /// A topic, or * for all; may be repeated
    #[arg(long)]
    topic: Vec<String>,
    /// A group, or * for all; may be repeated
    #[arg(long)]
    group: Vec<String>,
    /// A transactional ID, or * for all; may be repeated
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// The cluster; as in Kafka, a name after the flag is ignored
    #[arg(long, num_args = 0..=1, default_missing_value = CLUSTER_NAME, value_name = "NAME")]
    cluster: Option<String>,
    /// How the names of resources are matched; --add accepts only literal and prefixed
    #[arg(
        long,
        value_name = "TYPE",
        default_value = "literal",
        ignore_case = true
    )]
    resource_pattern_type: PatternChoice,

    /// A principal to allow, such as User:ann; may be repeated
    #[arg(long, value_name = "PRINCIPAL")]
    allow_principal: Vec<String>,
    /// A principal to deny; may be repeated
    #[arg(long, value_name = "PRINCIPAL", conflicts_with_all = ["producer", "consumer"])]
    deny_principal: Vec<String>,
    /// An address from which the principals are allowed; the default is all
    #[arg(long, value_name = "HOST", requires = "allow_principal")]
    allow_host: Vec<String>,
    /// An address from which the principals are denied; the default is all
    #[arg(long, value_name = "HOST", requires = "deny_principal")]
    deny_host: Vec<String>,
    /// An operation; may be repeated
    #[arg(long, default_value = "All", value_parser = parse_operation, conflicts_with_all = ["producer", "consumer"])]
    operation: Vec<Operation>,
    /// The operations that a producer needs
    #[arg(long, requires = "topic")]
    producer: bool,
    /// With --producer, also IdempotentWrite on the cluster
    #[arg(long, requires = "producer")]
    idempotent: bool,
    /// The operations that a consumer needs
    #[arg(long, requires_all = ["topic", "group"])]
    consumer: bool,
    /// List only the ACLs of this principal; may be repeated
    #[arg(long, conflicts_with_all = ["add", "remove"])]
    principal: Vec<String>,

    #[command(flatten)]
    connection: ToolConnection,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum PatternChoice {
    Literal,
    Prefixed,
    Any,
    Match,
}

impl AclsTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let filters = self.filters()?;
        let client = self.connection.args()?.client_without_settings().await?;
        let (existing, mut output) = (read_all(&client).await?, Output::new());
        let is_chosen =
            |acl: &&AclEntry| filters.is_empty() || filters.iter().any(|it| it.fits(acl));
        let chosen = Vec::from_iter(existing.iter().filter(is_chosen));
        if self.add {
            add(&client, &filters, &existing, &mut output).await?;
        } else if self.remove {
            let exact = Vec::from_iter(chosen.into_iter().map(exact_filter));
            if !exact.is_empty() {
                report_each(client.admin().delete_acls(&exact).await?, |_| Ok(()))?;
            }
        } else if self.principal.is_empty() {
            print(&mut output, "Current", &chosen)?;
        }
        for principal in &self.principal {
            output.line(&format!("ACLs for principal `{principal}`"))?;
            let own = existing.iter().filter(|it| it.principal == *principal);
            print(
                &mut output,
                "Current",
                &Vec::from_iter(own.filter(is_chosen)),
            )?;
        }
        Ok(output.finish()?)
    }

    /// For --add, each filter has all its fields, and so stands for one ACL.
    fn filters(&self) -> Result<Vec<AclFilter>, CommandError> {
        let usage = |text: &str| Err(CommandError::Usage(text.to_owned()));
        let (resources, subjects) = (self.resources(), self.subjects());
        if resources.is_empty() && (!self.list || self.cluster.is_some()) {
            return usage(
                "specify a resource with --topic, --group, --transactional-id or --cluster",
            );
        }
        if subjects.is_empty() && self.add {
            return usage("--add needs --allow-principal or --deny-principal");
        }
        if subjects.is_empty() {
            return Ok(resources);
        }
        let mut filters = Vec::new();
        for resource in resources {
            for operation in self.operations_on(resource.resource_type)? {
                filters.extend(
                    subjects
                        .iter()
                        .map(|(permission, principal, host)| AclFilter {
                            principal: Some((*principal).to_owned()),
                            host: Some((*host).to_owned()),
                            operation: Some(operation),
                            permission: Some(*permission),
                            ..resource.clone()
                        }),
                );
            }
        }
        Ok(filters)
    }

    fn resources(&self) -> Vec<AclFilter> {
        let pattern = match self.resource_pattern_type {
            PatternChoice::Literal => PatternFilter::Is(PatternType::Literal),
            PatternChoice::Prefixed => PatternFilter::Is(PatternType::Prefixed),
            PatternChoice::Any => PatternFilter::Any,
            PatternChoice::Match => PatternFilter::Match,
        };
        let filter = |resource_type, name: &str, pattern| AclFilter {
            resource_type: Some(resource_type),
            resource_name: Some(name.trim().to_owned()),
            pattern,
            ..AclFilter::default()
        };
        let mut all = Vec::new();
        for (resource_type, names) in [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
        ] {
            all.extend(names.iter().map(|it| filter(resource_type, it, pattern)));
        }
        if self.cluster.is_some() || self.idempotent {
            let literal = PatternFilter::Is(PatternType::Literal);
            if pattern == literal {
                all.push(filter(ResourceType::Cluster, CLUSTER_NAME, literal));
            } else {
                message!(
                    "warning: as in Kafka, the cluster is left out unless --resource-pattern-type is literal"
                );
            }
        }
        all
    }

    /// Each has a permission, a principal and a host.
    fn subjects(&self) -> Vec<(Permission, &str, &str)> {
        let mut all = Vec::new();
        for (permission, principals, hosts) in [
            (Permission::Allow, &self.allow_principal, &self.allow_host),
            (Permission::Deny, &self.deny_principal, &self.deny_host),
        ] {
            let hosts = hosts
                .iter()
                .map(|it| it.trim())
                .chain(hosts.is_empty().then_some("*"));
            for host in hosts {
                all.extend(principals.iter().map(|it| (permission, it.trim(), host)));
            }
        }
        all
    }

    fn operations_on(
        &self,
        resource_type: Option<ResourceType>,
    ) -> Result<Vec<Operation>, CommandError> {
        use Operation::{Create, Describe, IdempotentWrite, Read, Write};
        let Some(resource_type) = resource_type else {
            return Ok(Vec::new());
        };
        if !self.producer && !self.consumer {
            for operation in &self.operation {
                check_operation(*operation, resource_type).map_err(CommandError::Usage)?;
            }
            return Ok(self.operation.clone());
        }
        let needs: [(bool, ResourceType, &[Operation]); 5] = [
            (
                self.producer,
                ResourceType::Topic,
                &[Write, Describe, Create],
            ),
            (
                self.producer,
                ResourceType::TransactionalId,
                &[Write, Describe],
            ),
            (self.idempotent, ResourceType::Cluster, &[IdempotentWrite]),
            (self.consumer, ResourceType::Topic, &[Read, Describe]),
            (self.consumer, ResourceType::Group, &[Read]),
        ];
        let needed = needs.iter().filter(|it| it.0 && it.1 == resource_type);
        Ok(needed.flat_map(|it| it.2).copied().collect())
    }
}

/// The ACL that a filter with all its fields stands for.
fn entry_of(filter: &AclFilter) -> Option<AclEntry> {
    let PatternFilter::Is(pattern_type) = filter.pattern else {
        return None;
    };
    Some(AclEntry {
        resource_type: filter.resource_type?,
        pattern_type,
        resource_name: filter.resource_name.clone()?,
        principal: filter.principal.clone()?,
        host: AclHost::new(filter.host.clone()?),
        operation: filter.operation?,
        permission: filter.permission?,
    })
}

async fn add(
    client: &Client,
    filters: &[AclFilter],
    existing: &[AclEntry],
    output: &mut Output,
) -> Result<(), CommandError> {
    let wanted: Option<BTreeSet<_>> = filters.iter().map(entry_of).collect();
    let wanted = wanted.ok_or_else(|| {
        CommandError::Usage(
            "with --add, --resource-pattern-type must be literal or prefixed".to_owned(),
        )
    })?;
    let (known, new): (Vec<_>, Vec<_>) = wanted.iter().partition(|it| existing.contains(it));
    for acl in known {
        let (resource, entry) = (resource_text(acl), entry_text(acl));
        output.line(&format!(
            "Acl (pattern={resource}, entry={entry}) already exists."
        ))?;
    }
    if new.is_empty() {
        return Ok(());
    }
    print(output, "Adding", &new)?;
    let bindings = Vec::from_iter(new.into_iter().map(binding));
    report_each(client.admin().create_acls(&bindings).await?, Ok)
}

/// The ACLs have to be sorted.
fn print(output: &mut Output, verb: &str, acls: &[&AclEntry]) -> Result<(), CommandError> {
    for of_resource in acls.chunk_by(|one, other| resource_text(one) == resource_text(other)) {
        let resource = resource_text(of_resource[0]);
        output.line(&format!("{verb} ACLs for resource `{resource}`:"))?;
        for acl in of_resource {
            output.line(&format!("\t{}", entry_text(acl)))?;
        }
        output.line("")?;
    }
    Ok(())
}

fn resource_text(acl: &AclEntry) -> String {
    format!(
        "ResourcePattern(resourceType={}, name={}, patternType={})",
        acl.resource_type.name(),
        acl.resource_name,
        acl.pattern_type.name()
    )
}

fn entry_text(acl: &AclEntry) -> String {
    format!(
        "(principal={}, host={}, operation={}, permissionType={})",
        acl.principal,
        acl.host.as_str(),
        acl.operation.name(),
        acl.permission.name()
    )
}
