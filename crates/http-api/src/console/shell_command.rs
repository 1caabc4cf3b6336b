//! A command to paste into a shell. Whatever is in a name, it stays one argument, and all of it can be seen.

use ottla_client::text::escape::shell_word;

pub(super) struct ShellCommand {
    /// With the options.
    words: Vec<String>,
    /// Positional arguments, and where among the words they stand.
    names: Vec<String>,
    names_at: usize,
    has_nul: bool,
    /// The command that reads the output of this one.
    next: Option<Box<ShellCommand>>,
}

impl ShellCommand {
    pub(super) fn new(beginning: &'static str) -> ShellCommand {
        ShellCommand {
            words: vec![beginning.to_owned()],
            names: Vec::new(),
            names_at: 1,
            has_nul: false,
            next: None,
        }
    }

    pub(super) fn name(mut self, name: &str) -> ShellCommand {
        self.has_nul |= name.contains('\0');
        self.names.push(name.to_owned());
        self.names_at = self.words.len();
        self
    }

    pub(super) fn flag(mut self, flag: &'static str) -> ShellCommand {
        self.words.push(flag.to_owned());
        self
    }

    pub(super) fn option(mut self, option: &'static str, value: impl ToString) -> ShellCommand {
        let value = value.to_string();
        self.has_nul |= value.contains('\0');
        let joint = if value.starts_with('-') { '=' } else { ' ' };
        self.words
            .push(format!("{option}{joint}{}", shell_word(&value)));
        self
    }

    /// The option once for each value.
    pub(super) fn options(
        self,
        option: &'static str,
        values: impl IntoIterator<Item: ToString>,
    ) -> ShellCommand {
        values
            .into_iter()
            .fold(self, |command, value| command.option(option, value))
    }

    pub(super) fn piped_into(self, next: ShellCommand) -> ShellCommand {
        ShellCommand {
            next: Some(Box::new(next)),
            ..self
        }
    }

    /// `None` if a shell would cut an argument, and so name something else.
    pub(super) fn line(&self) -> Option<String> {
        let mut words = self.words.clone();
        let names = self.names.iter().map(|name| shell_word(name));
        if self.names.iter().any(|name| name.starts_with('-')) {
            words.push("--".to_owned());
            words.extend(names);
        } else {
            words.splice(self.names_at..self.names_at, names);
        }
        if let Some(next) = &self.next {
            words.push(format!("| {}", next.line()?));
        }
        (!self.has_nul).then(|| words.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_one_argument_and_is_no_option() {
        for (name, expected) in [
            ("orders", Some("delete orders --yes")),
            ("", Some("delete '' --yes")),
            ("a'; $(b)", Some(r"delete 'a'\''; $(b)' --yes")),
            (
                "a\n'\u{202e}",
                Some(r"delete $'a\012\047\342\200\256' --yes"),
            ),
            ("--all", Some("delete --yes -- --all")),
            ("a\0b", None),
        ] {
            let line = ShellCommand::new("delete").name(name).flag("--yes").line();
            assert_eq!(line.as_deref(), expected);
        }
        let line = ShellCommand::new("x").option("--topic", "-t").line();
        assert_eq!(line.as_deref(), Some("x --topic=-t"));
    }
}
