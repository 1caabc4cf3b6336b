//! `ottla man`: the manual pages.

use std::path::PathBuf;

use clap::{Args, Command};

use crate::failure::CommandError;

/// Generate the man pages
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla man /usr/local/share/man/man1
  ottla man . && man ./ottla.1")]
pub(crate) struct ManArgs {
    /// The directory to write the man pages to
    folder: PathBuf,
}

impl ManArgs {
    pub(crate) fn run(self, command: Command) -> Result<(), CommandError> {
        let written = clap_mangen::generate_to(command, &self.folder);
        written.map_err(|error| CommandError::Failed(format!("{}: {error}", self.folder.display())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::OttlaArgs;

    #[test]
    fn each_command_has_a_page() {
        let folder = std::env::temp_dir().join(format!("ottla-man-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let man = ManArgs {
            folder: folder.clone(),
        };
        man.run(OttlaArgs::clap_command()).unwrap();
        let page = std::fs::read_to_string(folder.join("ottla-topic-create.1")).unwrap();
        assert!(page.contains("replication"), "{page}");
        std::fs::remove_dir_all(folder).unwrap();
    }
}
