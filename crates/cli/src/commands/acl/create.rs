//! `ottla acl create`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use clap::{ArgGroup, Args};
use ottla_metadata::acl::{AclEntry, AclHost, Operation, Permission, ResourceType};
use ottla_protocol::principals::check_principal_type;

use super::change::{self, CreatedAcl};
use super::operations::{check_operation, parse_operation};
use super::resources::{ResourceArgs, ResourcePattern};
use super::text::{self, ANY_HOST, type_word};
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::require_security_admin;
use crate::principals::parse_principal;

/// Create ACLs, one for each combination of principal, operation and resource
///
/// A deny ACL takes precedence over any allow ACL. Permission to read, write, delete or alter a resource implies
/// permission to describe it.
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("whom").required(true).multiple(true),
    group = ArgGroup::new("what").required(true).multiple(true),
    after_help = "\
Examples:
  ottla acl create --allow User:ann --operation read,write --topic orders
  ottla acl create --allow User:ann --producer --topic 'orders-*'
  ottla acl create --allow User:bob --consumer --topic orders --group billing
  ottla acl create --allow Role:admin --operation all --cluster --topic '*' --group '*'
  ottla acl create --deny User:ann --operation delete --topic '*' --dry-run")]
pub(crate) struct CreateAclsArgs {
    /// The principal to allow: User:ann, Role:analyst, or 'User:*' for all users; may be repeated
    #[arg(long, value_name = "PRINCIPAL", group = "whom")]
    allow: Vec<String>,

    /// The principal to deny; may be repeated
    #[arg(long, value_name = "PRINCIPAL", group = "whom")]
    deny: Vec<String>,

    /// The operations to allow or deny, such as all, read, write, create, delete, alter, describe,
    /// describe-configs or alter-configs
    #[arg(short, long, value_name = "OPERATION,…", value_delimiter = ',', value_parser = parse_operation, group = "what")]
    operation: Vec<Operation>,

    /// Allow the operations that a producer needs on the given topics and transactional IDs
    #[arg(long, group = "what", conflicts_with = "deny")]
    producer: bool,

    /// Allow the operations that a consumer needs on the given topics and groups
    #[arg(long, group = "what", conflicts_with = "deny")]
    consumer: bool,

    /// Apply the ACLs only to clients from this IP address or network, such as 10.0.0.0/8; may be repeated
    /// [default: all]
    #[arg(long, value_name = "ADDRESS", value_parser = parse_host)]
    host: Vec<AclHost>,

    /// Only print what would be created
    #[arg(long)]
    dry_run: bool,

    /// Print one JSON object per ACL
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    resources: ResourceArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Brokers know the addresses of clients, and not their names.
fn parse_host(text: &str) -> Result<AclHost, String> {
    let host = AclHost::new(text);
    let is_network = text.contains('/') && !host.is_bad_network();
    if text == ANY_HOST || is_network || text.parse::<IpAddr>().is_ok() {
        Ok(host)
    } else {
        Err("use an address such as 10.0.0.1, or a network such as 10.0.0.0/8".to_owned())
    }
}

impl CreateAclsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let wanted = self.acls()?;
        let client = self.connect.client_without_settings().await?;
        if self.dry_run {
            require_security_admin(&client).await?;
        }
        let outcomes = change::create(&client, wanted, self.dry_run).await?;
        let mut output = Output::new();
        let result = report_each(outcomes, |created| self.print(&created, &mut output));
        output.finish()?;
        result
    }

    fn acls(&self) -> Result<Vec<AclEntry>, CommandError> {
        let mut acls = Vec::new();
        let hosts = if self.host.is_empty() {
            vec![AclHost::new(ANY_HOST)]
        } else {
            self.host.clone()
        };
        let grants = self.grants()?;
        let lists = [
            (&self.allow, Permission::Allow),
            (&self.deny, Permission::Deny),
        ];
        for (names, permission) in lists {
            for name in names {
                check_principal_type(name).map_err(CommandError::Usage)?;
                let principal = parse_principal(name).map_err(CommandError::Usage)?;
                for (pattern, operation) in &grants {
                    acls.extend(hosts.iter().map(|host| AclEntry {
                        resource_type: pattern.resource_type,
                        pattern_type: pattern.pattern_type,
                        resource_name: pattern.name.clone(),
                        principal: principal.to_string(),
                        host: host.clone(),
                        operation: *operation,
                        permission,
                    }));
                }
            }
        }
        acls.sort();
        acls.dedup();
        Ok(acls)
    }

    /// Each resource with each operation on it.
    fn grants(&self) -> Result<Vec<(ResourcePattern, Operation)>, CommandError> {
        let patterns = self.resources.patterns()?;
        if patterns.is_empty() {
            return Err(CommandError::Usage(
                "specify a resource, for example with --topic".to_owned(),
            ));
        }
        let mut grants = Vec::new();
        for pattern in patterns {
            let operations = self.operations(pattern.resource_type);
            let operations = operations.map_err(CommandError::Usage)?;
            grants.extend(operations.into_iter().map(|it| (pattern.clone(), it)));
        }
        Ok(grants)
    }

    fn operations(&self, resource_type: ResourceType) -> Result<BTreeSet<Operation>, String> {
        for operation in &self.operation {
            check_operation(*operation, resource_type)?;
        }
        let mut operations: BTreeSet<Operation> = self.operation.iter().copied().collect();
        // Both include DESCRIBE.
        operations.extend(match resource_type {
            ResourceType::Topic if self.producer => &[Operation::Write, Operation::Create][..],
            ResourceType::TransactionalId if self.producer => &[Operation::Write],
            _ => &[],
        });
        operations.extend(match resource_type {
            ResourceType::Topic | ResourceType::Group if self.consumer => &[Operation::Read][..],
            _ => &[],
        });
        if operations.is_empty() {
            Err(format!(
                "--producer and --consumer grant no permission on the {} resource that you named: use \
                 --operation to specify its operations",
                type_word(resource_type)
            ))
        } else {
            Ok(operations)
        }
    }

    fn print(&self, created: &CreatedAcl, output: &mut Output) -> Result<(), CommandError> {
        if self.json {
            let mut object = text::to_json(&created.acl);
            object.insert("existed".to_owned(), created.existed.into());
            object.insert("dry_run".to_owned(), self.dry_run.into());
            return Ok(output.json(&object)?);
        }
        let done = match (created.existed, self.dry_run) {
            (true, _) => "already exists",
            (false, true) => "would create",
            (false, false) => "created",
        };
        message!("{done}: {}", text::sentence(&created.acl));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct CreateAclsLine {
        #[command(flatten)]
        create: CreateAclsArgs,
    }

    fn sentences(line: &str) -> Result<Vec<String>, String> {
        let line = format!("create {line}");
        let line = CreateAclsLine::try_parse_from(line.split_whitespace());
        let acls = line.map_err(|error| error.to_string())?.create.acls();
        let acls = acls.map_err(|error| format!("{error:?}"))?;
        Ok(acls.iter().map(text::sentence).collect())
    }

    #[test]
    fn there_is_an_acl_for_each_principal_operation_and_resource() {
        let line = "--allow ann --deny User:bob -o read,write -t a -t b --host 10.0.0.1";
        let created = sentences(line).unwrap();
        assert_eq!(created.len(), 8, "{created:?}");
        assert!(created.contains(&"deny User:bob WRITE on topic b from 10.0.0.1".to_owned()));
    }

    #[test]
    fn producers_and_consumers_get_what_they_need() {
        let line = "--allow ann --producer --transactional-id x --topic a*";
        let expected = [
            "allow User:ann WRITE on topic a*",
            "allow User:ann CREATE on topic a*",
            "allow User:ann WRITE on transactional-id x",
        ];
        assert_eq!(sentences(line).unwrap(), expected);
        let line = "--allow ann --consumer --topic a --group g";
        let expected = [
            "allow User:ann READ on topic a",
            "allow User:ann READ on group g",
        ];
        assert_eq!(sentences(line).unwrap(), expected);
    }

    #[test]
    fn what_would_have_no_effect_is_refused() {
        for (line, reason) in [
            ("--operation read --topic a", "--allow"),
            ("--allow ann --topic a", "--operation"),
            ("--allow ann --operation read", "specify a resource"),
            (
                "--allow ann --operation write --group g",
                "not a valid operation on a group",
            ),
            ("--allow ann --producer --group g", "use --operation"),
            ("--deny ann --consumer --group g", "cannot be used with"),
            (
                "--allow ann --operation read --topic a --host b.example",
                "10.0.0.0/8",
            ),
            (
                "--allow ann --operation read --topic a --host 10.0.0.0/99",
                "10.0.0.0/8",
            ),
        ] {
            let rejected = sentences(line).unwrap_err();
            assert!(rejected.contains(reason), "{line}: {rejected}");
        }
    }
}
