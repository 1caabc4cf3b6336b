//! Names that others have chosen, for people: control characters would change what a terminal or a log shows, and a
//! shell would run parts of a name.

use std::fmt::Write;

/// The text with its control characters as `\u{1b}`.
pub fn escaped(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        // The others change the direction of the text around it.
        if character.is_control()
            || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
        {
            shown.extend(character.escape_unicode())
        } else {
            shown.push(character)
        }
    }
    shown
}

/// The same for a text whose line breaks are its own.
pub fn escaped_lines(text: &str) -> String {
    Vec::from_iter(text.split('\n').map(escaped)).join("\n")
}

/// The text as one word of a command that is pasted into a shell. All of it can be seen.
pub fn shell_word(word: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.,:/@%+=".contains(&byte);
    // zsh expands a word that begins with =.
    if !word.is_empty() && !word.starts_with('=') && word.bytes().all(is_plain) {
        return word.to_owned();
    }
    if escaped(word) == word {
        return format!("'{}'", word.replace('\'', r"'\''"));
    }
    let bytes = word.bytes().fold(String::new(), |mut text, byte| {
        if is_plain(byte) {
            text.push(char::from(byte))
        } else {
            write!(text, "\\{byte:03o}").expect("a string takes all")
        }
        text
    });
    format!("$'{bytes}'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_characters_that_change_the_terminal_are_escaped() {
        assert_eq!(escaped("ärger 1\\x"), "ärger 1\\x");
        assert_eq!(escaped("a\u{1b}[2J\n"), "a\\u{1b}[2J\\u{a}");
        assert_eq!(escaped("a\u{202e}b"), "a\\u{202e}b");
    }

    #[test]
    fn a_shell_takes_a_word_as_it_is() {
        for word in [
            "orders",
            "",
            "Billing Service (EU)",
            "a'; $(echo b) `echo c`",
            "a\n'\u{202e}*",
        ] {
            let line = format!("printf '[%s]' {}", shell_word(word));
            let run = std::process::Command::new("bash")
                .args(["-c", &line])
                .output();
            assert_eq!(run.unwrap().stdout, format!("[{word}]").as_bytes());
        }
    }
}
