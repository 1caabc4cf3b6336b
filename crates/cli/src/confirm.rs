//! Confirmation of destructive commands.

use std::io::{self, BufRead, IsTerminal, Write};

use clap::Args;
use ottla_client::Client;

use crate::broker_lists::abbreviated;
use crate::escape::escaped;
use crate::failure::CommandError;

/// The option of every destructive command.
#[derive(Args, Clone, Debug)]
pub(crate) struct ConfirmArgs {
    /// Do not ask for confirmation; required if standard input is not a terminal
    #[arg(short, long)]
    yes: bool,
}

impl ConfirmArgs {
    /// Names the groups that read topics which are to be deleted, unless the deletion is already confirmed.
    pub(crate) async fn warn_of_readers(&self, client: &Client, topics: &[&str]) {
        if self.yes || topics.is_empty() {
            return;
        }
        let readers = client.admin().topic_readers().await;
        for topic in topics {
            if let Some(groups) = readers.describe(topic) {
                message!("topic {} is read by {groups}", escaped(topic));
            }
        }
        if !readers.is_complete {
            message!(
                "some groups could not be checked, so they may still be reading what you are about to \
                 delete"
            );
        }
    }

    /// Like [`ask`](Self::ask), for an action that changes a cluster. The question names the cluster.
    pub(crate) fn ask_on_cluster(&self, client: &Client, what: &str) -> Result<(), CommandError> {
        self.ask(&on_cluster(client, what))
    }

    /// Succeeds if the flag is set or the user confirms. `what` is the action: "delete topic orders".
    pub(crate) fn ask(&self, what: &str) -> Result<(), CommandError> {
        if self.yes {
            return Ok(());
        }
        if !io::stdin().is_terminal() {
            return Err(CommandError::Usage(format!(
                "cannot ask for confirmation without a terminal: use --yes to {what}"
            )));
        }
        read_answer(what, &mut io::stdin().lock(), &mut io::stderr())
    }
}

/// The options of a destructive command that has made all its checks when it asks.
#[derive(Args, Clone, Debug)]
pub(crate) struct ConfirmOrDryRunArgs {
    /// Only check the command, and say what it would do
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,
}

impl ConfirmOrDryRunArgs {
    /// Like [`ConfirmArgs::ask_on_cluster`], but a dry run ends here.
    pub(crate) fn ask_on_cluster(&self, client: &Client, what: &str) -> Result<(), CommandError> {
        self.ask(&on_cluster(client, what))
    }

    /// Like [`ConfirmArgs::ask`], but a dry run ends here.
    pub(crate) fn ask(&self, what: &str) -> Result<(), CommandError> {
        if self.dry_run {
            message!("would {what}");
            return Err(CommandError::DryRunEnded);
        }
        self.confirm.ask(what)
    }
}

fn on_cluster(client: &Client, what: &str) -> String {
    let address = abbreviated(&client.config().bootstrap);
    escaped(&match &client.view().cluster_id {
        Some(id) => format!("{what} on the cluster at {address} (ID {id})"),
        None => format!("{what} on the cluster at {address}"),
    })
}

fn read_answer(
    what: &str,
    from: &mut impl BufRead,
    to: &mut impl Write,
) -> Result<(), CommandError> {
    let rejected = || CommandError::Failed("nothing was changed".to_owned());
    write!(to, "{what}? [y/N] ").map_err(|_| rejected())?;
    to.flush().map_err(|_| rejected())?;
    let mut answer = String::new();
    from.read_line(&mut answer).map_err(|_| rejected())?;
    match answer.trim().to_ascii_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(rejected()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_yes_is_yes() {
        for (answer, goes_on) in [
            ("y\n", true),
            (" YES \n", true),
            ("n\n", false),
            ("", false),
        ] {
            let mut asked = Vec::new();
            let outcome = read_answer("delete all", &mut answer.as_bytes(), &mut asked);
            assert_eq!(outcome.is_ok(), goes_on, "{answer:?}");
            assert_eq!(asked, b"delete all? [y/N] ");
        }
    }
}
