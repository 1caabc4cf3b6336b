//! The limits of JSON schemas. Those of depth keep a debug build within a stack of 2 MiB.

use serde_json::Value;

/// Objects and arrays within each other, in the text of a schema.
pub(super) const SCHEMA_DEPTH_MAX: usize = 100;
/// As in serde_json. [`CHECK_LEVELS_MAX`] can lower it for a recursive schema.
pub(super) const RECORD_DEPTH_MAX: usize = 127;
/// With those of references.
pub(super) const SUBSCHEMAS_MAX: usize = 50_000;
/// Subschemas within each other that apply to the same value, by `$ref`, `allOf` and their like.
pub(super) const CHAIN_MAX: usize = 64;
/// Subschemas within each other that the validator's compiler is in at once.
pub(super) const COMPILE_LEVELS_MAX: usize = 128;
/// The same while it checks a record.
pub(super) const CHECK_LEVELS_MAX: usize = 640;
/// How many subschemas may apply to one value, each counted as often as it is reached.
pub(super) const APPLICATIONS_MAX: usize = 100_000;
/// The validator compiles a subschema again for each combination of them.
pub(super) const DYNAMIC_ANCHORS_MAX: usize = 8;
/// A reference is loaded once for each URI that means it.
pub(super) const LOADS_MAX: usize = 1000;
pub(super) const LOADED_BYTES_MAX: usize = 16 << 20;
/// The value of `$id` or `$ref`.
pub(super) const URI_BYTES_MAX: usize = 2048;
/// Different ones.
pub(super) const PATTERNS_MAX: usize = 1000;
pub(super) const PATTERN_BYTES_MAX: usize = 4096;
/// A translation from Java's syntax spells out classes and characters.
pub(super) const TRANSLATED_PATTERN_BYTES_MAX: usize = 16 * PATTERN_BYTES_MAX;
/// For one string and one pattern that has look-arounds or backreferences.
pub(super) const BACKTRACKS_MAX: usize = 100_000;
/// The sum of the squared lengths of a record's strings, if such a pattern is tried at each of their positions.
pub(super) const SQUARED_STRING_BYTES_MAX: usize = 1 << 30;
/// The patterns of a schema share it equally.
pub(super) const COMPILED_PATTERNS_BYTES_MAX: usize = 128 << 20;
pub(super) const COMPILED_PATTERN_BYTES_MAX: usize = 10 << 20;
/// The compiler is given these limits for a pattern in turn, so that the size of the result is known roughly.
pub(super) const COMPILED_PATTERN_BYTES_STEPS: [usize; 4] =
    [16 << 10, 256 << 10, 2 << 20, COMPILED_PATTERN_BYTES_MAX];
/// For all patterns of a new schema together. They are measured with these limits if the steps above are too rough.
pub(super) const NEW_COMPILED_PATTERNS_BYTES_MAX: usize = 32 << 20;
pub(super) const MEASURED_PATTERN_BYTES_STEPS: [usize; 6] = [
    16 << 10,
    64 << 10,
    256 << 10,
    1 << 20,
    4 << 20,
    COMPILED_PATTERN_BYTES_MAX,
];
/// A smaller cache would make matching slow. It is only filled as needed.
pub(super) const MATCHER_CACHE_BYTES_MIN: usize = 128 << 10;
/// In all patterns of a new schema that ignore letter case. Each class can take milliseconds to compile.
pub(super) const CASE_INSENSITIVE_CLASSES_MAX: usize = 100;
pub(super) const COMPARISON_STEPS_MAX: usize = 2_000_000;
pub(super) const COMPARISON_DEPTH_MAX: usize = 400;
pub(super) const INCOMPATIBILITIES_MAX: usize = 100;
/// Finding out why a record is invalid takes more than finding that it is; beyond these, the reason is not given.
pub(super) const EXPLANATION_STEPS_MAX: usize = 50_000;
pub(super) const EXPLANATION_LEVELS_MAX: usize = 100;
const EXCERPT_CHARS_MAX: usize = 100;
const PATH_CHARS_MAX: usize = 300;

pub(super) fn at_most(count: usize, limit: usize, what: &str) -> Result<(), String> {
    if count <= limit {
        Ok(())
    } else {
        Err(format!("exceeded the limit of {limit} {what}"))
    }
}

/// As much of a user's text as a message may show.
pub(super) fn excerpt(text: &str) -> String {
    cut(text, EXCERPT_CHARS_MAX)
}

/// For a path, or for a message of the library, which quotes in full.
pub(super) fn long_excerpt(text: &str) -> String {
    cut(text, PATH_CHARS_MAX)
}

fn cut(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// 0 for a scalar.
pub(super) fn depth_of(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth_of).max().unwrap_or(0),
        Value::Object(entries) => 1 + entries.values().map(depth_of).max().unwrap_or(0),
        _ => 0,
    }
}
