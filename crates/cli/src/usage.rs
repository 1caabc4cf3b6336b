//! Accepts or explains command lines that follow the habits of other tools.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// The options that choose a cluster. Each takes a value.
const CONNECTION_OPTIONS: [&str; 6] = [
    "-b",
    "--bootstrap-server",
    "--command-config",
    "-X",
    "--property",
    "--profile",
];

/// Moves the connection options from before a command's name to behind it, where the command defines them.
pub(crate) fn with_options_behind_command(
    program: &clap::Command,
    words: impl IntoIterator<Item = OsString>,
) -> Vec<OsString> {
    let mut words = words.into_iter().peekable();
    let (mut names, mut options, mut command) = (Vec::from_iter(words.next()), Vec::new(), program);
    while command.has_subcommands()
        && let Some(word) = words.peek().and_then(|it| it.to_str())
    {
        if let Some(subcommand) = command.find_subcommand(word) {
            command = subcommand;
            names.extend(words.next());
        } else if CONNECTION_OPTIONS.contains(&word) {
            options.extend(words.by_ref().take(2));
        } else if word
            .split_once('=')
            .is_some_and(|it| CONNECTION_OPTIONS.contains(&it.0))
        {
            options.extend(words.next());
        } else {
            break;
        }
    }
    let rest = Vec::from_iter(words);
    // Without a complete name, the error should be about that.
    let order = if command.has_subcommands() {
        [names, rest, options]
    } else {
        [names, options, rest]
    };
    order.concat()
}

/// For an unknown option, clap suggests passing it as a value, which is hardly ever meant.
pub(crate) fn with_helpful_tip(mut error: clap::Error) -> clap::Error {
    let option = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let Some(option) = option.filter(|_| error.kind() == ErrorKind::UnknownArgument) else {
        return error;
    };
    let tip = match &*option {
        "--dry-run" => "this command has no dry run",
        "--yes" | "-y" => "this command does not ask for confirmation",
        "--json" => "this command has no output in JSON",
        _ => "",
    };
    error.remove(ContextKind::Suggested);
    if !tip.is_empty() {
        error.remove(ContextKind::SuggestedArg);
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::OttlaArgs;

    /// Each command that can be run, with its words.
    fn commands(command: &clap::Command, words: &str) -> Vec<(String, clap::Command)> {
        let visible = command.get_subcommands().filter(|it| !it.is_hide_set());
        let below = Vec::from_iter(
            visible.flat_map(|it| commands(it, &format!("{words} {}", it.get_name()))),
        );
        if below.is_empty() {
            vec![(words.trim().to_owned(), command.clone())]
        } else {
            below
        }
    }

    fn error_of(line: &str) -> String {
        let parsed = OttlaArgs::parse_words(format!("ottla {line}").split(' ').map(OsString::from));
        parsed.err().map(|it| it.to_string()).unwrap_or_default()
    }

    #[test]
    fn every_command_keeps_the_common_rules() {
        let all = commands(&OttlaArgs::clap_command(), "");
        assert!(all.len() > 100);
        for (words, command) in all {
            let has = |name: &str| {
                command
                    .get_arguments()
                    .any(|it| it.get_long() == Some(name))
            };
            // `resume` asks only with --from, which has no effect to show.
            let can_be_previewed = has("yes") && command.get_name() != "resume" || has("execute");
            assert!(
                !can_be_previewed || has("dry-run"),
                "{words} needs --dry-run"
            );
            assert!(!has("validate-only"), "{words} should call that --dry-run");
            let shows = ["list", "describe", "show"].contains(&command.get_name());
            assert!(!shows || has("json"), "{words} needs --json");
            let unknown = error_of(&format!("{words} --no-such-option"));
            assert!(
                unknown.contains("--no-such-option") && !unknown.contains("as a value"),
                "{words}: {unknown}"
            );
            if has("bootstrap-server") {
                let error = error_of(&format!("-b host:1 {words}"));
                assert!(!error.contains("unexpected argument"), "{words}: {error}");
            }
        }
    }

    #[test]
    fn usual_spellings_are_accepted_or_get_the_right_tip() {
        for line in [
            "topic create t --dry-run",
            "topic create t --replicas 3",
            "group reset-offsets g --all-topics --to earliest --dry-run",
            "schema delete s --dry-run",
            "schema mode --json",
            "function describe f",
            "capture delete c --yes",
            "--bootstrap-server=host:1 topic -X a=b list",
            "consume t --format json",
        ] {
            assert_eq!(error_of(line), "", "{line}");
        }
        for (line, tip) in [
            ("topic list --dry-run", "has no dry run"),
            ("-b host:1 clustr describe", "'cluster'"),
            (
                "group reset-offsets g --all-topics --to 0 --dry-run --execute",
                "cannot be used with",
            ),
            ("consume t --format csv", "--csv"),
            (
                "topic create t -c retention.bytes=10GB",
                "write 10G or 10GiB",
            ),
        ] {
            assert!(error_of(line).contains(tip), "{line}: {}", error_of(line));
        }
    }
}
