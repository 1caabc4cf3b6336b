//! The list of commands in `ottla --help`, grouped by task.

use clap::Command;

const LINE_CHARACTERS_MAX: usize = 100;
const NAME_CHARACTERS: usize = 12;

const TASKS: [(&str, &[&str]); 8] = [
    ("Run brokers", &["serve", "dev"]),
    (
        "Work with records",
        &[
            "produce",
            "consume",
            "get",
            "topic",
            "group",
            "schema",
            "transaction",
        ],
    ),
    (
        "Process records in the brokers",
        &["function", "push", "capture", "retry", "job"],
    ),
    (
        "Control access",
        &["user", "acl", "role", "token", "quota", "tenant"],
    ),
    (
        "Manage a cluster",
        &["cluster", "config", "apply", "partition", "plan"],
    ),
    (
        "Copy and recover data",
        &["backup", "restore", "link", "store", "recover"],
    ),
    (
        "Find problems",
        &["health", "doctor", "top", "perf", "dump"],
    ),
    (
        "Set up this program",
        &["profile", "completions", "man", "version"],
    ),
];

pub(crate) fn grouped_by_task(program: Command) -> Command {
    let (style, mut list) = (*program.get_styles().get_header(), String::new());
    for (task, names) in TASKS {
        list += &format!("{style}{task}:{style:#}\n");
        for name in names {
            let about = program.find_subcommand(name).and_then(Command::get_about);
            list += &entry(name, &about.expect("each command has help").to_string());
        }
        list.push('\n');
    }
    program.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}{style}Options:{style:#}\n{{options}}{{after-help}}"
    ))
}

fn entry(name: &str, about: &str) -> String {
    let mut lines = vec![format!("  {name:NAME_CHARACTERS$}")];
    for word in about.split_whitespace() {
        if lines
            .last()
            .is_some_and(|it| it.len() + 1 + word.len() > LINE_CHARACTERS_MAX)
        {
            lines.push(" ".repeat(2 + NAME_CHARACTERS));
        }
        lines
            .last_mut()
            .expect("there is a line")
            .extend([" ", word]);
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::OttlaArgs;

    #[test]
    fn each_command_is_listed_once() {
        let (program, mut listed) = (OttlaArgs::clap_command(), TASKS.map(|it| it.1).concat());
        let mut all = Vec::from_iter(
            program
                .get_subcommands()
                .filter(|it| !it.is_hide_set())
                .map(Command::get_name),
        );
        listed.sort_unstable();
        all.sort_unstable();
        assert_eq!(listed, all);
    }
}
