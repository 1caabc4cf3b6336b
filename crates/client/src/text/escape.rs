//! Names that others have chosen, for people: control characters would change what a terminal shows.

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_characters_that_change_the_terminal_are_escaped() {
        assert_eq!(escaped("ärger 1\\x"), "ärger 1\\x");
        assert_eq!(escaped("a\u{1b}[2J\n"), "a\\u{1b}[2J\\u{a}");
        assert_eq!(escaped("a\u{202e}b"), "a\\u{202e}b");
    }
}
