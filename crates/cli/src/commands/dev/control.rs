//! The commands that `ottla dev --temporary --control` reads from standard input, one on each line.

use std::io::{self, BufRead, Read};

use tokio::sync::mpsc;

const LINE_BYTES_MAX: u64 = 16 * 1024;

#[derive(Debug, Eq, PartialEq)]
pub(super) enum ControlCommand {
    Kill(usize),
    Restart(usize),
    Apply(String),
}

#[derive(Debug, Eq, PartialEq, thiserror::Error)]
pub(super) enum InvalidCommand {
    #[error("the command is unknown: use `kill ID`, `restart ID` or `apply PATH`")]
    Unknown,
    #[error("there is no such broker: give an ID from 1 to {0}")]
    NoSuchBroker(usize),
    #[error("the command is longer than {LINE_BYTES_MAX} bytes")]
    TooLong,
}

type ParsedCommand = Result<ControlCommand, InvalidCommand>;

/// The channel closes when the input ends.
pub(super) fn read_commands(brokers: usize) -> io::Result<mpsc::Receiver<ParsedCommand>> {
    let (sender, receiver) = mpsc::channel(1);
    std::thread::Builder::new().spawn(move || {
        let mut input = io::stdin().lock();
        while let Some(command) = next_command(&mut input, brokers)
            && sender.blocking_send(command).is_ok()
        {}
    })?;
    Ok(receiver)
}

/// Skips empty lines. An input that cannot be read has ended too.
fn next_command(input: &mut impl BufRead, brokers: usize) -> Option<ParsedCommand> {
    loop {
        let mut line = Vec::new();
        let mut limited = input.by_ref().take(LINE_BYTES_MAX);
        match limited.read_until(b'\n', &mut line).ok()? as u64 {
            0 => return None,
            LINE_BYTES_MAX if !line.ends_with(b"\n") => {
                input.skip_until(b'\n').ok()?;
                return Some(Err(InvalidCommand::TooLong));
            }
            _ => {}
        }
        let line = String::from_utf8_lossy(&line);
        let line = line.trim_start_matches('\u{feff}').trim();
        if !line.is_empty() {
            return Some(parse(line, brokers));
        }
    }
}

fn parse(line: &str, brokers: usize) -> ParsedCommand {
    let (verb, operand) = line
        .split_once(char::is_whitespace)
        .ok_or(InvalidCommand::Unknown)?;
    let operand = operand.trim_start();
    let id = operand.parse().ok().filter(|it| (1..=brokers).contains(it));
    let id = id.ok_or(InvalidCommand::NoSuchBroker(brokers));
    match &*verb.to_ascii_lowercase() {
        "kill" => id.map(ControlCommand::Kill),
        "restart" => id.map(ControlCommand::Restart),
        "apply" => Ok(ControlCommand::Apply(operand.to_owned())),
        _ => Err(InvalidCommand::Unknown),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commands(text: &str) -> Vec<ParsedCommand> {
        let mut input = text.as_bytes();
        std::iter::from_fn(|| next_command(&mut input, 3)).collect()
    }

    #[test]
    fn commands_are_read_as_people_write_them() {
        assert_eq!(
            commands("\u{feff}KILL 3\r\n\r\n  restart\t1\napply my topics.toml"),
            [
                Ok(ControlCommand::Kill(3)),
                Ok(ControlCommand::Restart(1)),
                Ok(ControlCommand::Apply("my topics.toml".to_owned()))
            ]
        );
    }

    #[test]
    fn each_invalid_line_gives_one_error() {
        let long = "x".repeat(3 * LINE_BYTES_MAX as usize);
        assert_eq!(
            commands(&format!("kill 0\nkill 4\nkill\npause 1\n{long}\nkill 1\n")),
            [
                Err(InvalidCommand::NoSuchBroker(3)),
                Err(InvalidCommand::NoSuchBroker(3)),
                Err(InvalidCommand::Unknown),
                Err(InvalidCommand::Unknown),
                Err(InvalidCommand::TooLong),
                Ok(ControlCommand::Kill(1))
            ]
        );
    }
}
