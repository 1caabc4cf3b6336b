//! `ottla completions`: scripts that complete command lines.

use clap::{Args, Command};
use clap_complete::Shell;

use crate::failure::CommandError;
use crate::output::Output;

/// Print a shell completion script
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla completions bash > /etc/bash_completion.d/ottla
  ottla completions zsh > ~/.zfunc/_ottla
  ottla completions fish > ~/.config/fish/completions/ottla.fish")]
pub(crate) struct CompletionsArgs {
    /// The shell to generate the script for
    shell: Shell,
}

impl CompletionsArgs {
    pub(crate) fn run(self, mut command: Command) -> Result<(), CommandError> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command, "ottla", &mut script);
        let mut output = Output::new();
        output.bytes(&script)?;
        Ok(output.finish()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::OttlaArgs;

    #[test]
    fn every_shell_gets_a_script_that_knows_the_commands() {
        for shell in [
            Shell::Bash,
            Shell::Zsh,
            Shell::Fish,
            Shell::Elvish,
            Shell::PowerShell,
        ] {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut OttlaArgs::clap_command(), "ottla", &mut script);
            let script = String::from_utf8(script).unwrap();
            assert!(script.contains("bootstrap-server"), "{shell}");
        }
    }
}
