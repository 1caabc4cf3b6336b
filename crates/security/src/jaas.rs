//! Parses JAAS files and the values of `sasl.jaas.config`, for example
//! `org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";`.
//!
//! A text is `class flag name="value" … ;`. The tokens are those of Java's `StreamTokenizer`, with which Kafka reads it:
//!
//! | token | rule |
//! |---|---|
//! | word | letters, `_`, `$` and everything from U+00A0 on; then also digits, `.` and `-` |
//! | quoted | in `"` or `'`, to the end of the line at most; `\n`, `\t` and the like, `\101` is octal, other backslashes are dropped |
//! | number | begins with a digit, `.` or `-`; nothing can be one, so such values need quotes |
//! | comment | `/* … */`, and from `/` to the end of the line |
//! | sign | any other character |
//!
//! Invariants: no text causes a panic; no error has a part of the text, since that may be a password.

use std::collections::BTreeMap;

use crate::secret::Secret;

/// The login module for PLAIN. On listeners it has the users.
pub const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
/// The login module for SCRAM.
pub const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";

/// The login modules for Kerberos, of OpenJDK and of IBM's Java.
pub const KERBEROS_MODULES: [&str; 2] = [
    "com.sun.security.auth.module.Krb5LoginModule",
    "com.ibm.security.auth.module.Krb5LoginModule",
];

/// The maximum length of a text.
pub const TEXT_BYTES_MAX: usize = 1 << 20;

/// The only login module of a text. Its control flag has no meaning without a second one.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LoginModule {
    /// The name of the Java class.
    pub class: String,
    pub options: BTreeMap<String, Secret>,
}

/// Why a text is not a value of `sasl.jaas.config`.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum JaasError {
    #[error("the JAAS configuration exceeds {TEXT_BYTES_MAX} bytes")]
    TooLong,
    #[error("the JAAS configuration has no login module")]
    NoModule,
    #[error("the JAAS configuration has more than one login module")]
    ManyModules,
    #[error("the JAAS configuration must begin with the class name of a login module")]
    NoClass,
    #[error(
        "the control flag after the login module's class must be required, requisite, sufficient or optional"
    )]
    NoFlag,
    /// Counted from 1.
    #[error(
        "JAAS option {0} must have the format name=\"value\"; quote values that start with a digit or \
         contain special characters"
    )]
    BadOption(usize),
    #[error("the JAAS configuration must end with a semicolon that is outside comments and quotes")]
    NoSemicolon,
    /// Counted from 1.
    #[error("section {0} of the JAAS file must have the format NAME {{ LOGIN MODULES }};")]
    BadSection(usize),
}

/// Parses a text that has exactly one login module, as Kafka requires.
pub fn parse(text: &str) -> Result<LoginModule, JaasError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(JaasError::TooLong);
    }
    let mut tokens = Tokens::new(text);
    let module = match tokens.next_token() {
        Token::End => return Err(JaasError::NoModule),
        first => login_module(first, &mut tokens)?,
    };
    match tokens.next_token() {
        Token::End => Ok(module),
        next => {
            login_module(next, &mut tokens)?;
            Err(JaasError::ManyModules)
        }
    }
}

/// Parses a JAAS file, which has sections such as `KafkaServer { … };`. Returns the login modules by section.
pub fn parse_file(text: &str) -> Result<BTreeMap<String, Vec<LoginModule>>, JaasError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(JaasError::TooLong);
    }
    let (mut tokens, mut sections) = (Tokens::new(text), BTreeMap::new());
    for number in 1.. {
        let name = match (tokens.next_token(), tokens.next_token()) {
            (Token::End, _) => break,
            (Token::Text(name), Token::Sign('{')) => name,
            _ => return Err(JaasError::BadSection(number)),
        };
        let modules: &mut Vec<_> = sections.entry(name).or_default();
        loop {
            match tokens.next_token() {
                Token::Sign('}') => break,
                Token::End => return Err(JaasError::BadSection(number)),
                first => modules.push(login_module(first, &mut tokens)?),
            }
        }
        if !matches!(tokens.next_token(), Token::Sign(';')) {
            return Err(JaasError::BadSection(number));
        }
    }
    Ok(sections)
}

fn login_module(first: Token, tokens: &mut Tokens<'_>) -> Result<LoginModule, JaasError> {
    let class = match first {
        Token::Text(class) if !class.is_empty() => class,
        _ => return Err(JaasError::NoClass),
    };
    const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];
    match tokens.next_token() {
        Token::Text(flag) if FLAGS.iter().any(|known| flag.eq_ignore_ascii_case(known)) => {}
        _ => return Err(JaasError::NoFlag),
    }
    let mut options = BTreeMap::new();
    for number in 1.. {
        let name = match tokens.next_token() {
            Token::Sign(';') => break,
            Token::End => return Err(JaasError::NoSemicolon),
            Token::Text(name) => name,
            Token::Sign(_) | Token::Number => return Err(JaasError::BadOption(number)),
        };
        let (Token::Sign('='), Token::Text(value)) = (tokens.next_token(), tokens.next_token())
        else {
            return Err(JaasError::BadOption(number));
        };
        options.insert(name, Secret::new(value));
    }
    Ok(LoginModule { class, options })
}

enum Token {
    /// A word, or a text in quotes.
    Text(String),
    Number,
    Sign(char),
    End,
}

struct Tokens<'a> {
    rest: std::iter::Peekable<std::str::Chars<'a>>,
}

impl<'a> Tokens<'a> {
    fn new(text: &'a str) -> Tokens<'a> {
        Tokens {
            rest: text.chars().peekable(),
        }
    }

    fn next_token(&mut self) -> Token {
        loop {
            let Some(first) = self.rest.next() else {
                return Token::End;
            };
            match first {
                '\0'..=' ' => {}
                '/' => self.skip_comment(),
                '"' | '\'' => return Token::Text(self.quoted(first)),
                '-' | '.' | '0'..='9' => return self.number(first),
                _ if is_letter(first) => {
                    let mut word = String::from(first);
                    while let Some(next) = self
                        .rest
                        .next_if(|next| is_letter(*next) || is_digit(*next))
                    {
                        word.push(next);
                    }
                    return Token::Text(word);
                }
                _ => return Token::Sign(first),
            }
        }
    }

    /// Skips a comment after its first slash. One slash is enough for a comment to the end of the line.
    fn skip_comment(&mut self) {
        // Java does not look whether the character after the slash is the end of the line.
        if self.rest.next() != Some('*') {
            while self.rest.next_if(|next| !is_line_end(*next)).is_some() {}
            return;
        }
        let mut before = '\0';
        for next in self.rest.by_ref() {
            if before == '*' && next == '/' {
                return;
            }
            before = next;
        }
    }

    /// Java parses a number; only its length matters here.
    fn number(&mut self, first: char) -> Token {
        let is_number = |next: &char| next.is_ascii_digit() || *next == '.';
        if first == '-' && !self.rest.peek().is_some_and(is_number) {
            return Token::Sign(first);
        }
        let mut has_point = first == '.';
        while let Some(next) = self
            .rest
            .next_if(|next| is_number(next) && !(has_point && *next == '.'))
        {
            has_point |= next == '.';
        }
        Token::Number
    }

    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(next) = self.rest.next_if(|next| !is_line_end(*next)) {
            match next {
                '\\' => text.extend(self.escaped()),
                _ if next == quote => break,
                _ => text.push(next),
            }
        }
        text
    }

    /// The character after a backslash, which may be the end of a line; `None` at the end of the text.
    fn escaped(&mut self) -> Option<char> {
        let character = match self.rest.next()? {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            first @ '0'..='7' => self.octal(first),
            other => other,
        };
        Some(character)
    }

    /// Up to three octal digits, or two if three would be more than a byte.
    fn octal(&mut self, first: char) -> char {
        let digits_max = if first <= '3' { 3 } else { 2 };
        let mut code = first.to_digit(8).unwrap_or_default();
        for _ in 1..digits_max {
            let Some(digit) = self.rest.next_if(|next| next.is_digit(8)) else {
                break;
            };
            code = code * 8 + digit.to_digit(8).unwrap_or_default();
        }
        char::from_u32(code).expect("three octal digits are a character")
    }
}

fn is_letter(character: char) -> bool {
    character.is_ascii_alphabetic() || matches!(character, '_' | '$' | '\u{a0}'..)
}

/// Whether a word can go on with it, but not begin.
fn is_digit(character: char) -> bool {
    character.is_ascii_digit() || matches!(character, '.' | '-')
}

fn is_line_end(character: char) -> bool {
    matches!(character, '\n' | '\r')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: Result<&[(&str, &str)], JaasError>) {
        let found = parse(text).map(|module| module.options);
        let expected = expected.map(|options| {
            let options = options.iter();
            options
                .map(|(name, value)| ((*name).to_owned(), Secret::new(*value)))
                .collect()
        });
        assert_eq!(found, expected, "{text}");
    }

    #[test]
    fn the_options_of_the_login_module_are_parsed() {
        check(
            "org.apache.kafka.common.security.plain.PlainLoginModule required \
             username=\"admin\" password='p\"w' user_ann=\"a b\";",
            Ok(&[
                ("username", "admin"),
                ("password", "p\"w"),
                ("user_ann", "a b"),
            ]),
        );
    }

    #[test]
    fn errors_name_the_cause_without_the_text() {
        check("", Err(JaasError::NoModule));
        check("= required;", Err(JaasError::NoClass));
        check("'' required;", Err(JaasError::NoClass));
        check("a.B x='1';", Err(JaasError::NoFlag));
        check("a.B required x='1' y=2;", Err(JaasError::BadOption(2)));
        check("a.B required x='1'", Err(JaasError::NoSemicolon));
        check("a.B required; c.D required;", Err(JaasError::ManyModules));
        check(&" ".repeat(TEXT_BYTES_MAX + 1), Err(JaasError::TooLong));
    }

    #[test]
    fn texts_are_parsed_as_by_kafka() {
        const ANSWERS: &str = include_str!("../facts/kafka-4.4-jaas-texts.tsv");
        // Kafka rejects to load them, because they contact other machines; here no class is loaded.
        const UNSAFE_MODULES: &str = "com.sun.security.auth.module.";
        for line in ANSWERS.lines().skip(1) {
            let (text, expected) = line.split_once('\t').unwrap();
            let found = match parse(&unescape(text)) {
                Ok(module) if !module.class.starts_with(UNSAFE_MODULES) => {
                    let options = module.options.iter();
                    let options =
                        options.map(|(name, value)| format!("\t{name}={}", value.expose()));
                    module.class.clone() + &options.collect::<String>()
                }
                _ => "!".to_owned(),
            };
            assert_eq!(found, unescape(expected), "{line}");
        }
    }

    #[test]
    fn no_short_text_causes_a_panic() {
        const CHARACTERS: [&str; 12] = [
            "a", "7", "-", ".", "/", "*", "\"", "\\", ";", "=", "\n", "\u{20ac}",
        ];
        let mut texts = vec!["a required ".to_owned()];
        for _ in 0..4 {
            let longer = |text: &String| CHARACTERS.map(|next| format!("{text}{next}"));
            texts = texts.iter().flat_map(longer).collect();
            for text in &texts {
                let _ = parse(text);
            }
        }
    }

    /// Replaces each `\u{…}`.
    fn unescape(text: &str) -> String {
        let mut parts = text.split("\\u{");
        let mut plain = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (code, rest) = part.split_once('}').unwrap();
            let code = u32::from_str_radix(code, 16).unwrap();
            plain.push(char::from_u32(code).unwrap());
            plain.push_str(rest);
        }
        plain
    }
}
