//! `ottla recover copy`.

use clap::Args;
use ottla_broker_state::recovery::CopiedDirectory;
use ottla_platform::disk;

use crate::commands::serve::SettingsArgs;
use crate::confirm::ConfirmArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;

const CLUSTER_ID_BYTES_MAX: usize = 64;

/// Turn a copy of a broker's log directories into a broker of a separate cluster
///
/// Use this to test a restore, or to read old data, while the original cluster keeps running. Run it on the copy of
/// each broker before you start that copy, with the settings that the copy will use and with the same new cluster ID.
/// The copies then connect only to the brokers in their ottla.peer.seeds, do not write to the original's object store,
/// and begin with all jobs and links paused. If you have not copied a majority of the brokers, start the copies and then run `ottla recover majority`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla recover copy --config drill-1.properties --cluster-id restore-drill
  ottla recover copy --data /restore/ottla --cluster-id restore-drill --dry-run")]
pub(crate) struct CopyArgs {
    /// The ID of the new cluster: letters, digits, '-' and '_'
    #[arg(long, value_name = "ID", value_parser = parse_cluster_id)]
    cluster_id: String,

    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten, next_help_heading = "Settings of the copy")]
    settings: SettingsArgs,
}

fn parse_cluster_id(text: &str) -> Result<String, String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let id = text.trim();
    if (1..=CLUSTER_ID_BYTES_MAX).contains(&id.len()) && id.bytes().all(is_allowed) {
        return Ok(id.to_owned());
    }
    Err(format!(
        "a cluster ID has 1 to {CLUSTER_ID_BYTES_MAX} ASCII letters, digits, '-' or '_'"
    ))
}

impl CopyArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let config = self.settings.build()?.config;
        let copy = CopiedDirectory::open(disk::system(), &config.data_dir, &config.other_dirs);
        let copy = copy.map_err(CommandError::failed)?;
        let (new, node, path) = (
            &self.cluster_id,
            copy.meta().node_id,
            config.data_dir.display(),
        );
        if copy.meta().cluster_id == *new && copy.is_copy() {
            message!(
                "{}",
                escaped(&format!("{path} already belongs to cluster {new}"))
            );
            return Ok(());
        }
        copy.check_id(new).map_err(CommandError::failed)?;
        let original = copy.original_cluster_id();
        let mut output = Output::new();
        output.lines(&[
            escaped(&format!("{path} has the data of broker {node} of cluster {original}.")),
            format!("It becomes broker {node} of the separate cluster {new}, and keeps all its records."),
            "Its links and jobs will be paused, because they would use the original's sources, endpoints and tables.".to_owned(),
            escaped(&format!("It can never rejoin cluster {original}, so make sure that this directory is a copy.")),
        ])?;
        output.finish()?;
        if !self.dry_run {
            self.confirm
                .ask(&escaped(&format!("move {path} to cluster {new}")))?;
            copy.separate(new).map_err(CommandError::failed)?;
            message!("done; start the copy with ottla.peer.seeds set to the other copies");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_id_fits_into_a_line_of_a_properties_file() {
        assert_eq!(parse_cluster_id(" drill_1-a ").as_deref(), Ok("drill_1-a"));
        for bad in ["", "a b", "a\nnode.id=2", "é", &"x".repeat(65)] {
            assert!(
                parse_cluster_id(bad).unwrap_err().contains("1 to 64"),
                "{bad}"
            );
        }
    }
}
