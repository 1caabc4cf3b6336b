//! Java's regular expressions, translated for `fancy-regex`.
//!
//! What looks the same can mean something else: Java's `\d`, `\w` and `\s` are ASCII, `(?i)` only knows
//! ASCII's letters, `.` stops at six kinds of line ends, and `-` or `~` are ordinary in a class. So all
//! is read and written anew, and what is unknown here is an error, never a guess.
//!
//! Not translated: the flags `d`, `m`, `u`, `x` and `U`, blocks and scripts (`\p{InGreek}`), `\G`, `\N` and
//! `\X`. Two things differ: `$` and `\Z` only match at the very end, not before a last line end; and
//! where a repeated group can be empty, as in `(a*)*`, Java may keep the empty text, and we the other.

use std::fmt::Write as _;

const DIGITS: &str = "0-9";
const WORD: &str = "a-zA-Z_0-9";
const SPACE: &str = r"\x{9}-\x{D}\x{20}";
const HORIZONTAL: &str =
    r"\x{9}\x{20}\x{A0}\x{1680}\x{180E}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000}";
const VERTICAL: &str = r"\x{A}-\x{D}\x{85}\x{2028}\x{2029}";
const NOT_DOT: &str = r"\x{A}\x{D}\x{85}\x{2028}\x{2029}";

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum PatternError {
    #[error("`{0}` is not supported in patterns")]
    Unsupported(String),
    #[error("the capture group name `{0}` is invalid or already used")]
    GroupName(String),
    #[error("nothing to repeat before `{0}`")]
    NothingToRepeat(String),
    #[error("the pattern has an unmatched parenthesis, bracket or brace")]
    Unbalanced,
    #[error("the pattern ends unexpectedly (incomplete `{0}`)")]
    Unfinished(&'static str),
    #[error("the start of a character range or repetition range is greater than its end")]
    BackwardRange,
}

/// The same pattern for `fancy-regex`, with the same numbers and names of groups.
pub fn translate(pattern: &str) -> Result<String, PatternError> {
    let mut translator = Translator {
        rest: pattern,
        translated: String::new(),
        flags: PatternFlags::default(),
        open: Vec::new(),
        groups: 0,
        atom: None,
    };
    while let Some(character) = translator.next() {
        translator.element(character)?;
    }
    if translator.open.is_empty() {
        Ok(translator.translated)
    } else {
        Err(PatternError::Unbalanced)
    }
}

#[derive(Clone, Copy, Default)]
struct PatternFlags {
    ignore_case: bool,
    dot_all: bool,
}

struct Translator<'a> {
    rest: &'a str,
    translated: String,
    flags: PatternFlags,
    /// Where open groups begin, and the flags after them.
    open: Vec<(usize, PatternFlags)>,
    groups: usize,
    /// Where the element begins that a quantifier would repeat.
    atom: Option<usize>,
}

enum Escape {
    Character(char),
    /// The inside of a class.
    Class {
        characters: String,
        negated: bool,
    },
    Other(String),
}

impl Translator<'_> {
    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    fn eat(&mut self, text: &str) -> bool {
        let rest = self.rest.strip_prefix(text);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn until(&mut self, end: &str, what: &'static str) -> Result<String, PatternError> {
        let (text, rest) = self
            .rest
            .split_once(end)
            .ok_or(PatternError::Unfinished(what))?;
        self.rest = rest;
        Ok(text.to_owned())
    }

    fn element(&mut self, character: char) -> Result<(), PatternError> {
        let start = self.translated.len();
        match character {
            '(' => return self.open_group(),
            ')' => return self.close_group(),
            '*' | '+' | '?' => return self.repeat(&character.to_string()),
            '{' => return self.repeat_counted(),
            '|' => {
                self.translated.push('|');
                self.atom = None;
                return Ok(());
            }
            '[' => self.class()?,
            '.' if self.flags.dot_all => self.translated.push_str("(?s:.)"),
            '.' => self.push_class(NOT_DOT, true),
            '^' => self.translated.push_str(r"\A"),
            '$' => self.translated.push_str(r"\z"),
            '\\' if self.eat("Q") => return self.quoted(),
            '\\' => match self.escape()? {
                Escape::Character(character) => self.push_character(character),
                Escape::Class {
                    characters,
                    negated,
                } => self.push_class(&characters, negated),
                Escape::Other(text) => self.translated.push_str(&text),
            },
            _ => self.push_character(character),
        }
        self.atom = Some(start);
        Ok(())
    }

    fn push_character(&mut self, character: char) {
        let mut inside = String::new();
        push_range(&mut inside, character, character, self.flags.ignore_case);
        self.push_class(&inside, false);
    }

    fn push_class(&mut self, characters: &str, negated: bool) {
        let negation = if negated { "^" } else { "" };
        write!(self.translated, "[{negation}{characters}]").expect("a String takes all text");
    }

    fn quoted(&mut self) -> Result<(), PatternError> {
        let (text, rest) = self.rest.split_once("\\E").unwrap_or((self.rest, ""));
        self.rest = rest;
        for character in text.chars() {
            self.atom = Some(self.translated.len());
            self.push_character(character);
        }
        Ok(())
    }

    fn open_group(&mut self) -> Result<(), PatternError> {
        let start = self.translated.len();
        let outside = self.flags;
        let plain = ["?:", "?=", "?!", "?>", "?<=", "?<!"];
        if let Some(kind) = plain.into_iter().find(|kind| self.eat(kind)) {
            write!(self.translated, "({kind}").expect("a String takes all text");
        } else if self.eat("?<") {
            let name = self.until(">", "group name")?;
            let sound = name.starts_with(|first: char| first.is_ascii_alphabetic())
                && name.chars().all(|next| next.is_ascii_alphanumeric());
            if !sound || self.translated.contains(&format!("(?<{name}>")) {
                return Err(PatternError::GroupName(name));
            }
            self.groups += 1;
            write!(self.translated, "(?<{name}>").expect("a String takes all text");
        } else if self.eat("?") {
            if !self.read_flags()? {
                self.atom = None;
                return Ok(());
            }
            self.translated.push_str("(?:");
        } else {
            self.groups += 1;
            self.translated.push('(');
        }
        self.open.push((start, outside));
        self.atom = None;
        Ok(())
    }

    /// Returns whether a group begins, as after `(?i:`, not after `(?i)`.
    fn read_flags(&mut self) -> Result<bool, PatternError> {
        let mut on = true;
        loop {
            match self.next().ok_or(PatternError::Unfinished("flags"))? {
                'i' => self.flags.ignore_case = on,
                's' => self.flags.dot_all = on,
                '-' => on = false,
                ')' => return Ok(false),
                ':' => return Ok(true),
                other => return Err(PatternError::Unsupported(format!("(?{other}"))),
            }
        }
    }

    fn close_group(&mut self) -> Result<(), PatternError> {
        let (start, outside) = self.open.pop().ok_or(PatternError::Unbalanced)?;
        self.translated.push(')');
        self.flags = outside;
        self.atom = Some(start);
        Ok(())
    }

    fn repeat_counted(&mut self) -> Result<(), PatternError> {
        let counts = self.until("}", "{…}")?;
        let (least, most) = counts.split_once(',').unwrap_or((&counts, &counts));
        let unsupported = || PatternError::Unsupported(format!("{{{counts}}}"));
        let count = |text: &str| {
            if text.starts_with('+') {
                Err(unsupported())
            } else {
                text.parse::<u32>().map_err(|_| unsupported())
            }
        };
        if !most.is_empty() && count(most)? < count(least)? {
            return Err(PatternError::BackwardRange);
        }
        count(least)?;
        self.repeat(&format!("{{{counts}}}"))
    }

    fn repeat(&mut self, quantifier: &str) -> Result<(), PatternError> {
        let nothing = || PatternError::NothingToRepeat(quantifier.to_owned());
        let start = self.atom.take().ok_or_else(nothing)?;
        if self.eat("+") {
            // `fancy-regex` would repeat `a{2}+` again.
            self.translated.insert_str(start, "(?>");
            write!(self.translated, "{quantifier})").expect("a String takes all text");
        } else {
            let lazy = if self.eat("?") { "?" } else { "" };
            write!(self.translated, "{quantifier}{lazy}").expect("a String takes all text");
        }
        Ok(())
    }

    fn class(&mut self) -> Result<(), PatternError> {
        let mut depth = 0;
        let mut next = '[';
        // A bracket that closes an empty class stands for itself.
        let mut empty = true;
        loop {
            match next {
                '[' => {
                    depth += 1;
                    let negation = if self.eat("^") { "[^" } else { "[" };
                    self.translated.push_str(negation);
                    empty = true;
                }
                ']' if !empty => {
                    depth -= 1;
                    self.translated.push(']');
                    empty = false;
                    if depth == 0 {
                        return Ok(());
                    }
                }
                '&' if self.eat("&") => {
                    // Java ignores an empty side.
                    if empty || self.rest.starts_with([']', '&']) {
                        return Err(PatternError::Unsupported(
                            "&& with an empty operand".to_owned(),
                        ));
                    }
                    self.translated.push_str("&&");
                }
                _ => {
                    self.class_element(next)?;
                    empty = false;
                }
            }
            next = self.next().ok_or(PatternError::Unbalanced)?;
        }
    }

    fn class_element(&mut self, character: char) -> Result<(), PatternError> {
        let low = match self.class_character(character)? {
            Escape::Character(low) => low,
            Escape::Class {
                characters,
                negated,
            } => {
                self.push_class(&characters, negated);
                return Ok(());
            }
            Escape::Other(text) => return Err(PatternError::Unsupported(format!("[{text}]"))),
        };
        let mut high = low;
        let after = self.rest.strip_prefix('-');
        if after.is_some_and(|after| !after.starts_with(['[', ']'])) {
            self.eat("-");
            let next = self.next().ok_or(PatternError::Unbalanced)?;
            let Escape::Character(end) = self.class_character(next)? else {
                return Err(PatternError::Unsupported(format!("{low}-\\")));
            };
            high = end;
        }
        if high < low {
            return Err(PatternError::BackwardRange);
        }
        push_range(&mut self.translated, low, high, self.flags.ignore_case);
        Ok(())
    }

    fn class_character(&mut self, character: char) -> Result<Escape, PatternError> {
        match character {
            '\\' => self.escape(),
            _ => Ok(Escape::Character(character)),
        }
    }

    /// What follows a backslash.
    fn escape(&mut self) -> Result<Escape, PatternError> {
        let character = self.next().ok_or(PatternError::Unfinished("\\"))?;
        let class = |characters: &str| Escape::Class {
            characters: characters.to_owned(),
            negated: character.is_ascii_uppercase(),
        };
        Ok(match character {
            'd' | 'D' => class(DIGITS),
            'w' | 'W' => class(WORD),
            's' | 'S' => class(SPACE),
            'h' | 'H' => class(HORIZONTAL),
            'v' | 'V' => class(VERTICAL),
            'p' | 'P' => class(&self.property()?),
            'b' | 'B' | 'A' | 'z' => Escape::Other(format!("\\{character}")),
            'Z' => Escape::Other(r"\z".to_owned()),
            'R' => Escape::Other(format!(r"(?:\x{{D}}\x{{A}}|[{VERTICAL}])")),
            '1'..='9' => Escape::Other(self.back_reference(character)?),
            'k' if self.eat("<") && !self.flags.ignore_case => {
                let name = self.until(">", "group name")?;
                Escape::Other(format!("(?:\\k<{name}>)"))
            }
            't' => Escape::Character('\t'),
            'n' => Escape::Character('\n'),
            'r' => Escape::Character('\r'),
            'f' => Escape::Character('\x0c'),
            'a' => Escape::Character('\x07'),
            'e' => Escape::Character('\x1b'),
            'x' if self.eat("{") => {
                let digits = self.until("}", "\\x{…}")?;
                Escape::Character(character_with_number(&digits)?)
            }
            'x' => self.numbered_character(2)?,
            'u' => self.numbered_character(4)?,
            _ if character.is_ascii_alphanumeric() => {
                return Err(PatternError::Unsupported(format!("\\{character}")));
            }
            _ => Escape::Character(character),
        })
    }

    fn numbered_character(&mut self, length: usize) -> Result<Escape, PatternError> {
        let unfinished = PatternError::Unfinished("character code");
        let (digits, rest) = self.rest.split_at_checked(length).ok_or(unfinished)?;
        self.rest = rest;
        character_with_number(digits).map(Escape::Character)
    }

    /// Like Java, takes more digits as long as there are so many groups.
    fn back_reference(&mut self, first: char) -> Result<String, PatternError> {
        if self.flags.ignore_case {
            return Err(PatternError::Unsupported(format!("(?i)\\{first}")));
        }
        let mut group = first.to_digit(10).unwrap_or(0) as usize;
        while let Some(digit) = self.rest.chars().next().and_then(|next| next.to_digit(10)) {
            let longer = group * 10 + digit as usize;
            if longer > self.groups {
                break;
            }
            group = longer;
            self.next();
        }
        Ok(format!("(?:\\{group})"))
    }

    /// `\p{…}`: POSIX's classes, which are ASCII in Java, and Unicode's categories.
    fn property(&mut self) -> Result<String, PatternError> {
        let name = if self.eat("{") {
            self.until("}", "\\p{…}")?
        } else {
            self.next().map(String::from).unwrap_or_default()
        };
        let cased = matches!(name.as_str(), "Lower" | "Upper" | "Lu" | "Ll" | "Lt");
        let characters = match name.as_str() {
            _ if cased && self.flags.ignore_case => None,
            "Lower" => Some("a-z"),
            "Upper" => Some("A-Z"),
            "Alpha" => Some("a-zA-Z"),
            "Digit" => Some("0-9"),
            "Alnum" => Some("a-zA-Z0-9"),
            "XDigit" => Some("0-9a-fA-F"),
            "Punct" => Some(r"\x{21}-\x{2F}\x{3A}-\x{40}\x{5B}-\x{60}\x{7B}-\x{7E}"),
            "Graph" => Some(r"\x{21}-\x{7E}"),
            "Print" => Some(r"\x{20}-\x{7E}"),
            "Blank" => Some(r"\x{9}\x{20}"),
            "Space" => Some(SPACE),
            "Cntrl" => Some(r"\x{0}-\x{1F}\x{7F}"),
            "ASCII" => Some(r"\x{0}-\x{7F}"),
            _ => None,
        };
        let category = !cased || !self.flags.ignore_case;
        match characters {
            Some(characters) => Ok(characters.to_owned()),
            None if category && name.len() <= 2 => Ok(format!("\\p{{{name}}}")),
            None => Err(PatternError::Unsupported(format!("\\p{{{name}}}"))),
        }
    }
}

fn character_with_number(digits: &str) -> Result<char, PatternError> {
    u32::from_str_radix(digits, 16)
        .ok()
        .and_then(char::from_u32)
        .ok_or_else(|| PatternError::Unsupported(digits.to_owned()))
}

/// Writes characters into a class, with ASCII's other case if case is ignored.
fn push_range(inside: &mut String, low: char, high: char, ignore_case: bool) {
    let mut push = |low: u32, high: u32| {
        write!(inside, r"\x{{{low:X}}}-\x{{{high:X}}}").expect("a String takes all text");
    };
    let (low, high) = (u32::from(low), u32::from(high));
    push(low, high);
    if ignore_case {
        for (first, last) in [('a', 'z'), ('A', 'Z')] {
            let (from, to) = (low.max(u32::from(first)), high.min(u32::from(last)));
            if from <= to {
                push(from ^ 0x20, to ^ 0x20);
            }
        }
    }
}
