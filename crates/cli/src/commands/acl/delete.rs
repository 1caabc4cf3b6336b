//! `ottla acl delete`.

use clap::Args;
use ottla_metadata::acl::AclEntry;

use super::bindings::read_all;
use super::selection::{AclSelection, NamedResource};
use super::{change, text};
use crate::confirm::ConfirmArgs;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::permissions::require_security_admin;

/// Delete the ACLs that match the given filters
///
/// `--topic orders` deletes only ACLs for exactly this name, and `--topic 'orders-*'` only those for exactly this prefix.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla acl delete --allow User:ann --operation write --topic orders
  ottla acl delete --principal User:ann --dry-run          show what would be deleted
  ottla acl delete --topic 'orders-*' --yes")]
pub(crate) struct DeleteAclsArgs {
    /// Only print what would be deleted
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Print one JSON object per ACL
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    selection: AclSelection,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// The question shows this many ACLs; a dry run shows all.
const SHOWN_MAX: usize = 5;

impl DeleteAclsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        if self.selection.is_empty() {
            return Err(CommandError::Usage(
                "specify which ACLs to delete, for example with --principal or --topic".to_owned(),
            ));
        }
        let client = self.connect.client_without_settings().await?;
        if self.dry_run {
            require_security_admin(&client).await?;
        }
        let all = read_all(&client).await?;
        let selected = self.selection.select(&all, NamedResource::Exactly)?;
        if selected.is_empty() {
            message!("no ACL matches the filters, so nothing was deleted");
            return Ok(());
        }
        let selected: Vec<AclEntry> = selected.into_iter().cloned().collect();
        let outcomes = if self.dry_run {
            selected.into_iter().map(Ok).collect()
        } else {
            self.confirm.ask_on_cluster(&client, &question(&selected))?;
            change::delete(&client, selected).await?
        };
        let mut output = Output::new();
        let result = report_each(outcomes, |acl| {
            if self.json {
                let mut object = text::to_json(&acl);
                object.insert("deleted".to_owned(), (!self.dry_run).into());
                output.json(&object)?;
            } else if self.dry_run {
                message!("would delete: {}", text::sentence(&acl));
            } else {
                message!("deleted: {}", text::sentence(&acl));
            }
            Ok(())
        });
        output.finish()?;
        result
    }
}

fn question(acls: &[AclEntry]) -> String {
    let shown = acls.iter().take(SHOWN_MAX).map(text::sentence);
    let shown = shown.collect::<Vec<String>>().join("; ");
    match acls.len() {
        1 => format!("delete the ACL \"{shown}\""),
        count @ ..=SHOWN_MAX => format!("delete {count} ACLs ({shown})"),
        count => format!("delete {count} ACLs ({shown}; …)"),
    }
}

#[cfg(test)]
mod tests {
    use ottla_metadata::acl::{AclHost, Operation, PatternType, Permission, ResourceType};

    use super::*;

    #[test]
    fn the_question_says_how_many_acls_and_shows_some() {
        let acl = AclEntry {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            resource_name: "a".to_owned(),
            principal: "User:ann".to_owned(),
            host: AclHost::new("*"),
            operation: Operation::Read,
            permission: Permission::Allow,
        };
        let one = "allow User:ann READ on topic a";
        assert_eq!(
            question(std::slice::from_ref(&acl)),
            format!("delete the ACL \"{one}\"")
        );
        let two = format!("delete 2 ACLs ({one}; {one})");
        assert_eq!(question(&vec![acl.clone(); 2]), two);
        let many = question(&vec![acl; 1000]);
        assert!(
            many.starts_with("delete 1000 ACLs (") && many.len() < 250,
            "{many}"
        );
    }
}
