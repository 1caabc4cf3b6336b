//! `ottla role list`.

use clap::Args;
use ottla_metadata::acl::{Role, roles};
use serde_json::json;

use crate::commands::acl::bindings::read_all;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::table;

/// List roles with their members, and how many ACLs each has
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla role list
  ottla acl list --principal Role:analyst          show the role's permissions
  ottla role list --json | jq -r 'select(.acls == 0).role'")]
pub(crate) struct ListRolesArgs {
    /// Print one JSON object per role
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl ListRolesArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let acls = read_all(&client).await?;
        let roles = roles(&acls);
        let mut output = Output::new();
        if self.json {
            for (name, role) in &roles {
                output.json(&json!({
                    "role": name,
                    "acls": role.acls,
                    "members": role.members,
                    "excluded": role.excluded,
                }))?;
            }
        } else if !roles.is_empty() {
            let rows: Vec<Vec<String>> = roles.iter().map(row).collect();
            for line in table::lines(&["ROLE", ">ACLS", "MEMBERS"], &rows) {
                output.line(&line)?;
            }
        }
        Ok(output.finish()?)
    }
}

fn row((name, role): (&&str, &Role)) -> Vec<String> {
    let members = role.members.iter().map(|member| escaped(member));
    let excluded = role.excluded.iter();
    let excluded = excluded.map(|member| format!("not {}", escaped(member)));
    let members: Vec<String> = members.chain(excluded).collect();
    let members = if members.is_empty() {
        "-".to_owned()
    } else {
        members.join(", ")
    };
    vec![escaped(name), role.acls.to_string(), members]
}

#[cfg(test)]
mod tests {
    use ottla_metadata::acl::{AclHost, Permission, ResourceType};

    use super::super::membership::membership;
    use super::*;

    #[test]
    fn a_role_has_members_and_acls() {
        let mut from_there = membership("Role:a", "User:cy");
        from_there.host = AclHost::new("10.0.0.1");
        let mut denied = membership("Role:a", "User:dora");
        denied.permission = Permission::Deny;
        let mut right = membership("orders", "Role:b");
        right.resource_type = ResourceType::Topic;
        let acls = [membership("Role:a", "User:ann"), from_there, denied, right];
        let roles = roles(&acls);
        let rows: Vec<Vec<String>> = roles.iter().map(row).collect();
        assert_eq!(
            rows,
            [
                [
                    "Role:a",
                    "0",
                    "User:ann, User:cy from 10.0.0.1, not User:dora"
                ],
                ["Role:b", "1", "-"],
            ]
        );
    }
}
