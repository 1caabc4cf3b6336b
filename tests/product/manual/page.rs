//! From a page to its script.

use std::collections::BTreeMap;

use ottla_tests::{Suite, ports, standalone_cases};

/// The opening and the closing line of each kind of block that is run.
const BLOCKS: [(&str, &str); 2] = [("```sh", "```"), ("<!-- test", "-->")];
/// Hosts whose ports are replaced.
const HOSTS: [&str; 2] = ["127.0.0.1:", "localhost:"];

/// A page of the manual.
pub(crate) struct ManualPage {
    /// The path below the workspace.
    pub(crate) name: String,
    pub(crate) text: String,
}

impl ManualPage {
    pub(crate) fn has_commands(&self) -> bool {
        self.text.lines().any(|line| closing_of(line).is_some())
    }

    /// Whether the commands of the page use this program.
    pub(crate) fn runs(&self, program: &str) -> bool {
        commands(&self.text).contains(&format!("{program} "))
    }

    /// The script, with free ports.
    pub(crate) fn script(&self) -> String {
        with_other_ports(&commands(&self.text), ports::free_port)
    }
}

/// The blocks to run, each in the lines that it has on the page, so that the line numbers in bash's
/// errors are right. Where a block opens, the script writes that line's number to the file `$0.line`.
fn commands(page: &str) -> String {
    let mut script = String::new();
    let mut closing = None;
    let mut file = None;
    for (line, number) in page.lines().zip(1..) {
        if closing.is_some_and(|closing| line != closing) {
            script += line;
        } else {
            if file.is_some() {
                script += "END_OF_FILE";
            }
            closing = closing_of(line);
            file = file_of(line);
            if closing.is_some() {
                script += &format!("echo {number} > \"$0.line\"");
            }
            if let Some(name) = file {
                script += &format!("; cat > {name} <<'END_OF_FILE'");
            }
        }
        script.push('\n');
    }
    script
}

/// If this line opens a block that is run, the line that closes it.
fn closing_of(line: &str) -> Option<&'static str> {
    let block = BLOCKS.iter().find(|(opening, _)| *opening == line);
    let closing = block.map(|(_, closing)| *closing);
    closing.or_else(|| file_of(line).map(|_| "```"))
}

/// If this line opens a block that is saved as a file, the name of that file.
fn file_of(line: &str) -> Option<&str> {
    Some(line.strip_prefix("```")?.split_once(" file=")?.1)
}

/// Replaces each port that the script uses on this machine, wherever it follows a colon.
fn with_other_ports(script: &str, mut free_port: impl FnMut() -> u16) -> String {
    let mut ports = BTreeMap::new();
    for host in HOSTS {
        for (at, _) in script.match_indices(host) {
            let port = leading_digits(&script[at + host.len()..]);
            if !port.is_empty() && port != "0" {
                ports.entry(port).or_insert_with(&mut free_port);
            }
        }
    }
    let mut parts = script.split(':');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let port = leading_digits(part);
        match ports.get(port) {
            Some(free) => format!("{text}:{free}{}", &part[port.len()..]),
            None => format!("{text}:{part}"),
        }
    })
}

fn leading_digits(text: &str) -> &str {
    let end = text.find(|character: char| !character.is_ascii_digit());
    &text[..end.unwrap_or(text.len())]
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_script_has_the_lines_of_its_page,
        hidden_lines_are_run_and_other_comments_are_not,
        a_block_with_a_file_name_is_saved,
        a_port_is_replaced_everywhere_by_the_same,
    );
}

fn a_script_has_the_lines_of_its_page() {
    let page = "# A\n```sh\na\n```\n```text\nb\n```\n```console\n$ c\n```\n```sh\n\nd\n```\n";
    assert_eq!(
        commands(page),
        "\necho 2 > \"$0.line\"\na\n\n\n\n\n\n\n\necho 11 > \"$0.line\"\n\nd\n\n"
    );
}

fn hidden_lines_are_run_and_other_comments_are_not() {
    let page = "<!-- test\na\n-->\n<!--\nb\n-->\n";
    assert_eq!(commands(page), "echo 1 > \"$0.line\"\na\n\n\n\n\n");
}

fn a_block_with_a_file_name_is_saved() {
    let page = "```python file=a.py\nb\n```\n```python\nc\n```\n";
    assert_eq!(
        commands(page),
        "echo 1 > \"$0.line\"; cat > a.py <<'END_OF_FILE'\nb\nEND_OF_FILE\n\n\n\n"
    );
}

fn a_port_is_replaced_everywhere_by_the_same() {
    let mut next = 1;
    let free_port = || {
        next += 1;
        next
    };
    let script = "a 127.0.0.1:9092,localhost:9093 //:9092 127.0.0.1:0 x:90921 9092 b:9094";
    assert_eq!(
        with_other_ports(script, free_port),
        "a 127.0.0.1:2,localhost:3 //:2 127.0.0.1:0 x:90921 9092 b:9094"
    );
}
