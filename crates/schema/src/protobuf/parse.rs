//! The text of one file to a descriptor in which names and options are still as written.
//!
//! protox parses by recursion and copies some parts once for each use. So it gets only text that was read here first:
//! in ASCII, without comments, with brackets that match, within the limits, and with each token on its old line.

use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};
use protox::file::File;

use super::aliases;
use super::editions::EditionTokens;
use super::limits::{
    self, BRACKET_DEPTH_MAX, RANGE_OPTION_BYTES_MAX, WRITTEN_NAME_BYTES_MAX, library_message,
};
use super::option_text::default_text;
use super::tokens::{ProtobufToken, ProtobufTokens, escape};

pub(super) fn parse_file(text: &str) -> Result<FileDescriptorProto, String> {
    let mut tokens = ProtobufTokens::new(text);
    let plain = plain_text(&mut tokens).map_err(|why| format!("line {}: {why}", tokens.line))?;
    let file = File::from_source("", &plain).map_err(|error| {
        // Only this form has the place: `file:line:column: message`.
        let placed = format!("{error:?}");
        let line = placed.split(':').find_map(|it| it.parse::<usize>().ok());
        let why = library_message(&error).replace(aliases::HYPHEN, "-");
        format!("line {}: {why}", line.unwrap_or(tokens.line))
    })?;
    let mut file = FileDescriptorProto::from(file);
    if plain.contains(aliases::HYPHEN) {
        aliases::restore_hyphens(&mut file);
    }
    limits::vet(&file)?;
    shorten_defaults(&mut file.extension, &mut file.message_type);
    Ok(file)
}

/// protox writes `1e300` with all its digits, which Python's Protobuf library rejects as too long.
fn shorten_defaults(fields: &mut [FieldDescriptorProto], messages: &mut [DescriptorProto]) {
    for field in fields {
        if matches!(field.r#type(), Type::Float | Type::Double) {
            field.default_value = field
                .default_value
                .as_ref()
                .map(|it| default_text(field, it));
        }
    }
    for message in messages {
        shorten_defaults(&mut message.field, &mut []);
        shorten_defaults(&mut message.extension, &mut message.nested_type);
    }
}

fn plain_text(tokens: &mut ProtobufTokens<'_>) -> Result<String, String> {
    let mut guard = ProtobufGuard::default();
    let mut plain = String::new();
    let (mut line, mut edition) = (1, None);
    while let Some(token) = tokens.read()? {
        if plain.is_empty() && token == ProtobufToken::Word("edition") {
            edition = Some(EditionTokens::default());
        }
        plain.extend(std::iter::repeat_n('\n', tokens.line - line));
        line = tokens.line;
        match &mut edition {
            None => guard.write(&token, &mut plain)?,
            Some(edition) => edition
                .as_proto2(token)?
                .iter()
                .try_for_each(|it| guard.write(it, &mut plain))?,
        }
    }
    match guard.awaited.last() {
        Some(sign) => Err(format!("expected '{sign}', but reached the end of input")),
        None => Ok(plain),
    }
}

#[derive(Default)]
struct ProtobufGuard {
    /// The brackets that have to be closed.
    awaited: Vec<char>,
    name_bytes: usize,
    after_dot: bool,
    /// Within `extensions 1, 2, 3 [options];`: the depth of brackets at its start, and the commas between its ranges.
    extensions: Option<(usize, usize)>,
    range_option_bytes: usize,
}

impl ProtobufGuard {
    fn write(&mut self, token: &ProtobufToken<'_>, plain: &mut String) -> Result<(), String> {
        let start = plain.len();
        match token {
            ProtobufToken::Word(word)
                if word
                    .trim_start_matches('.')
                    .starts_with(|it: char| it.is_ascii_digit()) =>
            {
                plain.push_str(word)
            }
            ProtobufToken::Word(name) => plain.push_str(&name.replace('-', aliases::HYPHEN)),
            ProtobufToken::Sign(sign) => plain.push(*sign),
            ProtobufToken::Quoted(bytes) => {
                plain.push('"');
                escape(plain, bytes);
                plain.push('"');
            }
        }
        self.brackets(token)?;
        self.names(token)?;
        self.range_options(token, plain.len() - start)?;
        plain.push(' ');
        Ok(())
    }

    fn brackets(&mut self, token: &ProtobufToken<'_>) -> Result<(), String> {
        let ProtobufToken::Sign(sign) = *token else {
            return Ok(());
        };
        match sign {
            '{' => self.awaited.push('}'),
            '[' => self.awaited.push(']'),
            '(' => self.awaited.push(')'),
            '<' => self.awaited.push('>'),
            '}' | ']' | ')' | '>' => match self.awaited.pop() {
                Some(awaited) if awaited == sign => {}
                Some(awaited) => return Err(format!("expected '{awaited}', but found '{sign}'")),
                None => return Err(format!("unmatched '{sign}'")),
            },
            _ => {}
        }
        limits::at_most(self.awaited.len(), BRACKET_DEPTH_MAX, "levels of brackets")
    }

    /// There may be space around the dots of a name.
    fn names(&mut self, token: &ProtobufToken<'_>) -> Result<(), String> {
        let word = match token {
            ProtobufToken::Word(word) => word,
            _ => "",
        };
        if !self.after_dot && !word.starts_with('.') {
            self.name_bytes = 0;
        }
        self.name_bytes += word.len();
        self.after_dot = word.ends_with('.');
        limits::at_most(self.name_bytes, WRITTEN_NAME_BYTES_MAX, "bytes in a name")
    }

    fn range_options(&mut self, token: &ProtobufToken<'_>, bytes: usize) -> Result<(), String> {
        let depth = self.awaited.len();
        match (&mut self.extensions, token) {
            (Some((start, commas)), _) if depth > *start => {
                let copied = bytes.saturating_mul(*commas);
                self.range_option_bytes = self.range_option_bytes.saturating_add(copied);
            }
            (Some((_, commas)), ProtobufToken::Sign(',')) => *commas += 1,
            (Some(_), ProtobufToken::Sign(_)) => self.extensions = None,
            (None, ProtobufToken::Word("extensions")) => self.extensions = Some((depth, 0)),
            _ => {}
        }
        // A message or a group of that name is no such statement.
        let in_body = |start: usize| self.awaited.get(start) == Some(&'}');
        if self.extensions.is_some_and(|(start, _)| in_body(start)) {
            self.extensions = None;
        }
        let what = "bytes of options that extension ranges share";
        limits::at_most(self.range_option_bytes, RANGE_OPTION_BYTES_MAX, what)
    }
}
