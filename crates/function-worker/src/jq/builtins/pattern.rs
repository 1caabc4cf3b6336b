//! Translates a regular expression from jq's dialect, which is Oniguruma's version of Perl's, to that of fancy-regex.
//!
//! Only the constructs that are listed here are accepted, so that none can have another meaning than in jq.

use std::fmt::Write as _;

const WORD: &str = r"\p{Alphabetic}\p{M}\p{Nd}\p{Pc}";
/// Oniguruma takes these for word characters only outside of brackets.
const LATIN_WORD: &str = r"\xB2\xB3\xB9\xBC-\xBE";
const DEPTH_MAX: usize = 50;

/// The flags, and the properties of the text that allow a faster expression.
#[derive(Clone, Copy, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct PatternOptions {
    pub(super) ignores_case: bool,
    pub(super) ignores_space: bool,
    pub(super) dot_matches_newline: bool,
    pub(super) anchors_match_lines: bool,
    pub(super) skips_empty_matches: bool,
    pub(super) is_text_ascii: bool,
    pub(super) text_ends_with_newline: bool,
}

pub(super) struct Translation {
    pub(super) pattern: String,
    /// Whether any part ignores case.
    pub(super) ignores_case: bool,
    /// How many classes in brackets ignore case, can contain ß or a ligature, and are not repeated with `+` or `*`. In jq,
    /// such a class can match two letters, such as ss, where it should match one.
    pub(super) folding_classes: usize,
}

struct Translator<'a> {
    rest: &'a str,
    options: PatternOptions,
    depth: usize,
    done: Translation,
}

enum Escape {
    Character(char),
    /// The content of brackets.
    Set(String),
}

/// The error names the construct that is invalid or not supported.
type Translated<T> = Result<T, String>;

pub(super) fn translate(pattern: &str, options: PatternOptions) -> Translated<Translation> {
    let mut translator = Translator {
        rest: pattern,
        options,
        depth: 0,
        done: Translation {
            pattern: String::new(),
            ignores_case: false,
            folding_classes: 0,
        },
    };
    if let Some((flags, rest)) = pattern.strip_prefix("(?").and_then(|it| it.split_once(')'))
        && translator.set_flags(flags)
    {
        translator.rest = rest;
    }
    translator.group(translator.plain_group())?;
    if translator.rest.is_empty() {
        Ok(translator.done)
    } else {
        Err("a closing parenthesis without an opening one".to_owned())
    }
}

impl Translator<'_> {
    /// Translates alternatives up to a closing parenthesis, and returns whether they can match an empty text.
    fn group(&mut self, opening: &str) -> Translated<bool> {
        self.done.ignores_case |= self.options.ignores_case;
        self.push(opening);
        let (mut any_is_empty, mut is_empty) = (false, true);
        loop {
            self.skip_space();
            if self.rest.is_empty() || self.rest.starts_with(')') {
                self.push(")");
                return Ok(any_is_empty || is_empty);
            } else if self.take("|") {
                self.push("|");
                (any_is_empty, is_empty) = (any_is_empty || is_empty, true);
            } else {
                let atom_is_empty = self.atom()?;
                is_empty &= self.quantifier(atom_is_empty)?;
            }
        }
    }

    /// Returns whether the atom can match an empty text.
    fn atom(&mut self) -> Translated<bool> {
        let options = self.options;
        let end = if options.text_ends_with_newline {
            r"(?=\n?\z)"
        } else {
            r"\z"
        };
        let anchor = match self.next()? {
            '^' if options.anchors_match_lines => r"(?:\A|(?<=\n)(?!\z))",
            '$' if options.anchors_match_lines => r"(?m:$)",
            '^' => r"\A",
            '$' => end,
            '\\' if self.take("A") => r"\A",
            '\\' if self.take("z") => r"\z",
            '\\' if self.take("Z") => end,
            '\\' if self.take("b") => &self.boundary(r"\b", "(?:(?<=W)(?!W)|(?<!W)(?=W))"),
            '\\' if self.take("B") => &self.boundary(r"\B", "(?:(?<=W)(?=W)|(?<!W)(?!W))"),
            '(' => return self.parenthesized(),
            other => return self.consuming_atom(other).map(|()| false),
        };
        self.push(anchor);
        Ok(true)
    }

    fn consuming_atom(&mut self, first: char) -> Translated<()> {
        match first {
            '.' if self.options.dot_matches_newline => self.push("(?s:.)"),
            '.' => self.push("."),
            '[' => self.class()?,
            '*' | '+' | '?' => return Err(format!("{first} with nothing to repeat")),
            '{' if counts(self.rest).is_some() => return Err("{ with nothing to repeat".to_owned()),
            '\\' if self.rest.starts_with(|it| matches!(it, '1'..='9')) => {
                let digit = self.next()?;
                if self.rest.starts_with(|it: char| it.is_ascii_digit()) {
                    return Err("a reference of several digits".to_owned());
                }
                self.push(&format!(r"(?:\{digit})"));
            }
            '\\' => match self.escape(LATIN_WORD)? {
                Escape::Character(character) => self.literal(character),
                Escape::Set(set) => self.push(&format!("(?-i:[{set}])")),
            },
            other => self.literal(other),
        }
        Ok(())
    }

    fn parenthesized(&mut self) -> Translated<bool> {
        let (outer, rest) = (self.options, self.rest);
        let look = ["?=", "?!", "?<=", "?<!"]
            .into_iter()
            .find(|it| self.take(it));
        let named = rest.strip_prefix("?<").and_then(|it| it.split_once('>'));
        let is_name = |it: &str| {
            it.starts_with(|it: char| !it.is_numeric())
                && it.chars().all(|it| it.is_alphanumeric() || it == '_')
        };
        let opening = if let Some(look) = look {
            format!("({look}")
        } else if !rest.starts_with('?') {
            "(".to_owned()
        } else if self.take("?>") {
            "(?>".to_owned()
        } else if let Some((name, rest)) = named.filter(|it| is_name(it.0)) {
            self.rest = rest;
            let opening = format!("(?<{name}>");
            if self.done.pattern.contains(&opening) {
                return Err(format!("two groups with the name {name}"));
            }
            opening
        } else if let Some((flags, rest)) = rest[1..].split_once(':')
            && self.set_flags(flags)
        {
            self.rest = rest;
            self.plain_group().to_owned()
        } else {
            return Err(format!("({}", String::from_iter(rest.chars().take(2))));
        };
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(format!("more than {DEPTH_MAX} nested groups"));
        }
        let is_behind = look.is_some_and(|it| it.starts_with("?<"));
        let folding_classes = self.done.folding_classes;
        let is_empty = self.group(&opening)?;
        if is_behind
            && (self.done.folding_classes > folding_classes
                || !has_fixed_length(&rest[3..rest.len() - self.rest.len()]))
        {
            return Err(
                "a look-behind with a group or an end anchor, or whose length can vary".to_owned(),
            );
        }
        (self.options, self.depth) = (outer, self.depth - 1);
        if !self.take(")") {
            return Err("an opening parenthesis without a closing one".to_owned());
        }
        Ok(is_empty || look.is_some())
    }

    /// Returns whether the atom can match an empty text with its quantifier.
    fn quantifier(&mut self, atom_is_empty: bool) -> Translated<bool> {
        self.skip_space();
        let rest = self.rest;
        let (length, is_optional) = match rest.chars().next() {
            Some('*' | '?') => (1, true),
            Some('+') => (1, false),
            Some('{') => match counts(&rest[1..]) {
                Some((_, min, Some(max))) if max < min.max(1) => {
                    return Err("this number of repetitions".to_owned());
                }
                Some((length, min, _)) => (length + 2, min == 0),
                None => return Ok(atom_is_empty),
            },
            _ => return Ok(atom_is_empty),
        };
        // The two libraries end such a loop at different times.
        if atom_is_empty && !rest.starts_with('?') {
            return Err("the repetition of a part that can be empty".to_owned());
        }
        let length = length + usize::from(rest[length..].starts_with(['?', '+']));
        self.push(&rest[..length]);
        self.rest = &rest[length..];
        Ok(is_optional || atom_is_empty)
    }

    fn class(&mut self) -> Translated<()> {
        let opening = if self.take("^") { "[^" } else { "[" };
        self.push(opening);
        let (mut is_first, mut is_wide) = (true, false);
        while std::mem::take(&mut is_first) || !self.take("]") {
            let is_without_letters = [r"\d", r"\s"].iter().any(|it| self.rest.starts_with(it));
            match self.class_item()? {
                Escape::Set(set) => {
                    is_wide |= !is_without_letters;
                    self.push(&set);
                }
                Escape::Character(start) => {
                    let end = self.range_from(start)?;
                    is_wide |= "ßẞﬀﬁﬂﬃﬄﬅﬆ".contains(|it| (start..=end).contains(&it));
                }
            }
        }
        self.push("]");
        let is_folding = self.options.ignores_case && opening == "[" && is_wide;
        self.done.folding_classes += usize::from(is_folding && !self.rest.starts_with(['+', '*']));
        Ok(())
    }

    /// Translates a range or a single character, and returns its last character.
    fn range_from(&mut self, start: char) -> Translated<char> {
        self.literal(start);
        if self.rest.starts_with("-]") || !self.take("-") {
            return Ok(start);
        }
        let Escape::Character(end) = self.class_item()? else {
            return Err("a range that ends with a class".to_owned());
        };
        self.push("-");
        self.literal(end);
        Ok(end)
    }

    fn class_item(&mut self) -> Translated<Escape> {
        // Oniguruma negates such a class before it adds the other case, and fancy-regex does so afterwards.
        if self.options.ignores_case
            && (self.rest.starts_with("[:^") || self.rest.starts_with(r"\P"))
        {
            return Err("a negated class within brackets while case is ignored".to_owned());
        }
        match self.next()? {
            '[' if self.take(":") => {
                let (name, rest) = self.rest.split_once(":]").ok_or("[: without :]")?;
                self.rest = rest;
                let set = named_set(name.strip_prefix('^').unwrap_or(name));
                Ok(negated(
                    set.ok_or_else(|| format!("[:{name}:]"))?,
                    name.starts_with('^'),
                ))
            }
            '\\' => self.escape(""),
            other => Ok(Escape::Character(other)),
        }
    }

    fn escape(&mut self, further_word: &str) -> Translated<Escape> {
        let (letter, is_ascii) = (self.next()?, self.options.is_text_ascii);
        let set = match letter {
            'w' | 'W' if is_ascii => "0-9A-Za-z_",
            'w' | 'W' => &[WORD, further_word].concat(),
            'd' | 'D' if is_ascii => "0-9",
            'd' | 'D' => r"\p{Nd}",
            's' | 'S' => r"\p{White_Space}",
            'p' | 'P' => {
                let name = self
                    .braced()
                    .filter(|it| it.bytes().all(|it| it.is_ascii_alphabetic() || it == b'_'));
                let name = name.ok_or("this form of \\p")?;
                &named_set(&name.to_ascii_lowercase())
                    .map_or_else(|| format!(r"\p{{{name}}}"), str::to_owned)
            }
            'x' => {
                return self
                    .code_point()
                    .map(Escape::Character)
                    .ok_or_else(|| "this form of \\x".to_owned());
            }
            _ => {
                let control = "aefnrt"
                    .find(letter)
                    .map(|it| char::from(b"\x07\x1b\x0c\n\r\t"[it]));
                let character = control.or((!letter.is_ascii_alphanumeric()).then_some(letter));
                return character
                    .map(Escape::Character)
                    .ok_or_else(|| format!("\\{letter}"));
            }
        };
        Ok(negated(set, letter.is_ascii_uppercase()))
    }

    /// Without braces, the digits are those of a byte.
    fn code_point(&mut self) -> Option<char> {
        let parse = |it: &str| {
            char::from_u32(
                u32::from_str_radix(it, 16)
                    .ok()
                    .filter(|_| !it.starts_with('+'))?,
            )
        };
        if let Some(digits) = self.braced() {
            return parse(&digits);
        }
        let (digits, rest) = self.rest.split_at_checked(2)?;
        self.rest = rest;
        parse(digits).filter(char::is_ascii)
    }

    fn braced(&mut self) -> Option<String> {
        let (content, rest) = self.rest.strip_prefix('{')?.split_once('}')?;
        self.rest = rest;
        Some(content.to_owned())
    }

    fn boundary(&self, in_ascii: &str, otherwise: &str) -> String {
        if self.options.is_text_ascii {
            in_ascii.to_owned()
        } else {
            otherwise.replace('W', &format!("[{WORD}{LATIN_WORD}]"))
        }
    }

    /// Returns false, and changes nothing, if the text is not a list of flags.
    fn set_flags(&mut self, flags: &str) -> bool {
        let (mut options, mut is_on) = (self.options, true);
        for flag in flags.chars() {
            match flag {
                'i' => options.ignores_case = is_on,
                'x' => options.ignores_space = is_on,
                's' => options.dot_matches_newline = is_on,
                'm' => options.anchors_match_lines = is_on,
                '-' => is_on = false,
                _ => return false,
            }
        }
        self.options = options;
        true
    }

    fn plain_group(&self) -> &'static str {
        if self.options.ignores_case {
            "(?i:"
        } else {
            "(?-i:"
        }
    }

    fn skip_space(&mut self) {
        while self.options.ignores_space {
            self.rest = self
                .rest
                .trim_start_matches([' ', '\t', '\n', '\r', '\x0c']);
            if !self.take("#") {
                break;
            }
            self.rest = self.rest.split_once('\n').map_or("", |it| it.1);
        }
    }

    fn literal(&mut self, character: char) {
        if character.is_alphanumeric() {
            self.done.pattern.push(character);
        } else {
            write!(self.done.pattern, r"\x{{{:X}}}", u32::from(character))
                .expect("a string takes all");
        }
    }

    fn push(&mut self, text: &str) {
        self.done.pattern.push_str(text);
    }

    fn take(&mut self, text: &str) -> bool {
        let rest = self.rest.strip_prefix(text);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn next(&mut self) -> Translated<char> {
        let character = self
            .rest
            .chars()
            .next()
            .ok_or("an unfinished escape or class")?;
        self.rest = &self.rest[character.len_utf8()..];
        Ok(character)
    }
}

/// jq rejects most other look-behinds.
fn has_fixed_length(pattern: &str) -> bool {
    let (mut characters, mut closing) = (pattern.chars(), None);
    while let Some(character) = characters.next() {
        match (character, closing) {
            ('\\', _) if matches!(characters.next(), Some('z' | 'Z')) => return false,
            ('\\', _) => {}
            ('[', None) => closing = Some(']'),
            ('{', None) => closing = Some('}'),
            ('$' | '|' | '(' | '*' | '+' | '?', None) | (',', Some('}')) => return false,
            _ => closing = closing.filter(|it| *it != character),
        }
    }
    true
}

/// Reads `2}`, `2,}` or `2,5}`. Returns the length before the brace, the minimum and the maximum.
fn counts(text: &str) -> Option<(usize, u64, Option<u64>)> {
    let content = text.split_once('}')?.0;
    let number = |it: &str| it.parse().ok().filter(|_| !it.starts_with('+'));
    let (min, max) = content.split_once(',').unwrap_or((content, content));
    let max = if max.is_empty() {
        None
    } else {
        Some(number(max)?)
    };
    Some((content.len(), number(min)?, max))
}

fn negated(set: &str, is_negated: bool) -> Escape {
    Escape::Set(if is_negated {
        format!("[^{set}]")
    } else {
        set.to_owned()
    })
}

fn named_set(name: &str) -> Option<&'static str> {
    Some(match name {
        "alnum" => r"\p{Alphabetic}\p{Nd}",
        "alpha" => r"\p{Alphabetic}",
        "ascii" => r"\x00-\x7F",
        "blank" => r"\p{Zs}\t",
        "cntrl" => r"\p{Cc}",
        "digit" => r"\p{Nd}",
        "graph" => r"[^\p{White_Space}\p{Cc}\p{Cn}]",
        "lower" => r"\p{Lowercase}",
        "print" => r"[^\p{Cc}\p{Cn}\p{Zl}\p{Zp}]",
        "punct" => r"\p{P}\p{S}",
        "space" => r"\p{White_Space}",
        "upper" => r"\p{Uppercase}",
        "word" => WORD,
        "xdigit" => "0-9A-Fa-f",
        _ => return None,
    })
}
