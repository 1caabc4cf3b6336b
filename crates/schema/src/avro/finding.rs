//! What a comparison finds, and the messages for it.
//!
//! A pair of types counts wherever it is used, so there can be exponentially many findings, and most of those in unions
//! are never shown. So lists share their parts, and only what is shown becomes text.

use super::name::{AvroName, shortened};
use super::types::{AvroEnum, AvroKind};

const MESSAGES_MAX: usize = 100;

/// A longer path loses its middle.
const PATH_PARTS_MAX: usize = 40;

/// More than a message has room for.
const SYMBOLS_SHOWN_MAX: usize = 40;

#[derive(Clone, Copy)]
pub(super) enum AvroFinding<'a> {
    Name {
        writer: &'a AvroName,
    },
    Size {
        reader: usize,
        writer: usize,
    },
    Symbols {
        reader: &'a AvroEnum,
        writer: &'a AvroEnum,
    },
    NoDefault {
        field: &'a str,
    },
    Type {
        reader: &'a AvroKind,
        writer: &'a AvroKind,
    },
    Branch {
        writer: &'a AvroKind,
    },
}

#[derive(Clone, Copy)]
pub(super) enum AvroPathPart {
    Key(&'static str),
    /// `fields` and the index.
    Field(usize),
    Branch(usize),
}

/// A place in the reader's JSON; the default is its root.
#[derive(Clone, Copy, Default)]
pub(super) struct AvroPath(Option<usize>);

/// A list of findings; the default is empty.
#[derive(Clone, Copy, Default)]
pub(super) struct AvroVerdict(Option<usize>);

enum AvroFindingList<'a> {
    One(AvroFinding<'a>, AvroPath),
    Joined(usize, usize),
}

#[derive(Default)]
pub(super) struct AvroFindings<'a> {
    lists: Vec<AvroFindingList<'a>>,
    paths: Vec<(AvroPath, AvroPathPart)>,
}

impl AvroVerdict {
    pub(super) fn is_compatible(self) -> bool {
        self.0.is_none()
    }
}

impl<'a> AvroFindings<'a> {
    pub(super) fn below(&mut self, path: AvroPath, part: AvroPathPart) -> AvroPath {
        self.paths.push((path, part));
        AvroPath(Some(self.paths.len() - 1))
    }

    pub(super) fn one(&mut self, finding: AvroFinding<'a>, path: AvroPath) -> AvroVerdict {
        self.lists.push(AvroFindingList::One(finding, path));
        AvroVerdict(Some(self.lists.len() - 1))
    }

    pub(super) fn join(&mut self, first: AvroVerdict, second: AvroVerdict) -> AvroVerdict {
        let (Some(first), Some(second)) = (first.0, second.0) else {
            return AvroVerdict(first.0.or(second.0));
        };
        self.lists.push(AvroFindingList::Joined(first, second));
        AvroVerdict(Some(self.lists.len() - 1))
    }

    pub(super) fn messages(&self, verdict: AvroVerdict) -> Vec<String> {
        let mut messages = Vec::new();
        let mut left = Vec::from_iter(verdict.0);
        while messages.len() < MESSAGES_MAX
            && let Some(list) = left.pop()
        {
            match self.lists[list] {
                AvroFindingList::One(it, path) => messages.push(it.message(&self.path_text(path))),
                AvroFindingList::Joined(first, second) => left.extend([second, first]),
            }
        }
        messages
    }

    fn path_text(&self, mut path: AvroPath) -> String {
        let mut parts = Vec::new();
        while let Some(index) = path.0 {
            let (parent, part) = self.paths[index];
            parts.push(match part {
                AvroPathPart::Key(key) => key.to_owned(),
                AvroPathPart::Field(index) => format!("fields/{index}"),
                AvroPathPart::Branch(index) => index.to_string(),
            });
            path = parent;
        }
        parts.reverse();
        if parts.len() > PATH_PARTS_MAX {
            let middle = PATH_PARTS_MAX / 2..parts.len() - PATH_PARTS_MAX / 2;
            parts.splice(middle, ["…".to_owned()]);
        }
        format!("/{}", parts.join("/"))
    }
}

impl AvroFinding<'_> {
    /// The error's type and the additional information are Java's, which programs may look for.
    fn message(self, path: &str) -> String {
        let upper = |kind: &AvroKind| kind.keyword().to_uppercase();
        let (error_type, description, information) = match self {
            AvroFinding::Name { writer } => (
                "NAME_MISMATCH",
                "The type name in the writer schema matches neither the name nor an alias in \
                 the reader schema",
                format!("expected: {}", writer.shortened()),
            ),
            AvroFinding::Size { reader, writer } => (
                "FIXED_SIZE_MISMATCH",
                "The size of a fixed type differs between the reader and writer schemas",
                format!("expected: {writer}, found: {reader}"),
            ),
            AvroFinding::Symbols { reader, writer } => {
                let missing = writer.symbols_not_in(reader).take(SYMBOLS_SHOWN_MAX);
                (
                    "MISSING_ENUM_SYMBOLS",
                    "The enum in the reader schema has no default and is missing symbols from \
                     the writer schema",
                    format!("[{}]", shortened(&missing.collect::<Vec<_>>().join(", "))),
                )
            }
            AvroFinding::NoDefault { field } => (
                "READER_FIELD_MISSING_DEFAULT_VALUE",
                "A field in the reader schema has no default value and is missing from the writer schema",
                shortened(field),
            ),
            AvroFinding::Type { reader, writer } => (
                "TYPE_MISMATCH",
                "The type in the reader schema is incompatible with the type in the writer schema",
                format!(
                    "reader type: {} not compatible with writer type: {}",
                    upper(reader),
                    upper(writer)
                ),
            ),
            AvroFinding::Branch { writer } => (
                "MISSING_UNION_BRANCH",
                "The union in the reader schema is missing a type from the writer schema",
                format!("reader union lacking writer type: {}", upper(writer)),
            ),
        };
        format!(
            "{{errorType:'{error_type}', description:'{description} at path '{path}'', additionalInfo:'{information}'}}"
        )
    }
}
