//! Where the password of a user comes from: a file, standard input or the terminal. Never from an argument, which other
//! users of the machine can see.

use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::path::Path;

use ottla_config::text;
use ottla_security::secret::Secret;

use crate::failure::CommandError;

/// Brokers do not read longer messages of clients that sign in.
const PASSWORD_BYTES_MAX: u64 = 4096;

/// Reads a password. `-` is standard input, and asks if that is a terminal.
pub(super) fn read_password(path: &Path, user: &str) -> Result<Secret, CommandError> {
    if path != Path::new("-") {
        let name = path.display().to_string();
        let file = File::open(path);
        let file = file.map_err(|error| CommandError::Usage(format!("{name}: {error}")))?;
        return read_from(file, &name);
    }
    if io::stdin().is_terminal() {
        ask(user)
    } else {
        read_from(io::stdin(), "standard input")
    }
}

fn read_from(from: impl Read, name: &str) -> Result<Secret, CommandError> {
    let mut bytes = Vec::new();
    let usage = |reason: &str| CommandError::Usage(format!("{name}: {reason}"));
    // A byte order mark and the end of the line may come on top.
    let mut limited = from.take(2 * PASSWORD_BYTES_MAX);
    let read = limited.read_to_end(&mut bytes);
    read.map_err(|error| usage(&error.to_string()))?;
    let password = decode(&bytes).map_err(|reason| usage(&reason))?;
    if let Some(surprise) = surprise_in(password.expose()) {
        message!("warning: {name}: {surprise}");
    }
    Ok(password)
}

/// What a password has that is hard to see in an editor.
pub(crate) fn surprise_in(password: &str) -> Option<&'static str> {
    if password.contains(['\n', '\r']) {
        Some("the password includes a line break, because the file has more than one line")
    } else if password.trim() != password {
        Some("the password includes the white space at its start or end")
    } else {
        None
    }
}

/// The password in a file as editors and shells save it: without the byte order mark and one end of a line.
fn decode(bytes: &[u8]) -> Result<Secret, String> {
    let text = &*text::decode(bytes).map_err(|error| error.to_string())?;
    let line = text.strip_suffix('\n').unwrap_or(text);
    let password = line.strip_suffix('\r').filter(|_| line != text);
    match password.unwrap_or(line) {
        "" => Err("the password is empty".to_owned()),
        long if long.len() as u64 > PASSWORD_BYTES_MAX => Err(format!(
            "the password is longer than {PASSWORD_BYTES_MAX} bytes"
        )),
        password => Ok(Secret::new(password)),
    }
}

fn ask(user: &str) -> Result<Secret, CommandError> {
    let read = |prompt: &str| {
        let line = rpassword::prompt_password(prompt);
        line.map_err(|error| CommandError::Failed(format!("cannot read the password: {error}")))
    };
    let password = read(&format!("New password for {user}: "))?;
    if password.is_empty() {
        return Err(CommandError::Failed(
            "a password cannot be empty".to_owned(),
        ));
    }
    if read("Retype the password: ")? == password {
        Ok(Secret::new(password))
    } else {
        Err(CommandError::Failed(
            "the passwords do not match: nothing was changed".to_owned(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn white_space_that_is_hard_to_see_causes_a_warning() {
        assert_eq!(surprise_in("two words"), None);
        assert!(surprise_in("secret ").is_some_and(|it| it.contains("white space")));
        assert!(surprise_in("secret\n").is_some_and(|it| it.contains("line break")));
    }

    #[test]
    fn a_file_may_have_a_byte_order_mark_and_one_end_of_a_line() {
        for (bytes, expected) in [
            (&b"secret"[..], "secret"),
            (b"secret\n", "secret"),
            (b"secret\r\n", "secret"),
            (b"secret\n\n", "secret\n"),
            (b"secret\r", "secret\r"),
            (b" two words \n", " two words "),
            (b"\xef\xbb\xbfsecret\r\n", "secret"),
            (b"\xff\xfes\0\r\0\n\0", "s"),
        ] {
            let password = decode(bytes).unwrap();
            assert_eq!(password.expose(), expected, "{bytes:?}");
        }
    }

    #[test]
    fn what_is_no_password_is_an_error_that_names_the_file() {
        let long = vec![b'x'; 4097];
        for bytes in [
            &b""[..],
            b"\n",
            b"\r\n",
            b"\xef\xbb\xbf",
            b"caf\xe9\n",
            &long,
        ] {
            let Err(CommandError::Usage(text)) = read_from(bytes, "ann.password") else {
                panic!("{bytes:?} is accepted");
            };
            assert!(text.starts_with("ann.password: "), "{text}");
        }
    }
}
