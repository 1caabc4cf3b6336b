//! What the languages share on the way between bytes and JSON: limits, and JSON that stays text.

use serde::de::IgnoredAny;

use crate::json_strings::outside_strings;
use crate::schema::Mismatch;

/// Of objects and arrays in one another.
pub(crate) const CONVERTED_DEPTH_MAX: usize = 256;

/// What a value may take while it is a tree. It is estimated before the tree is built.
pub(crate) const TREE_BYTES_MAX: usize = 64 << 20;
/// An object or a message with a member is a node of a B-tree.
pub(crate) const TREE_NODE_BYTES: usize = 768;
pub(crate) const TREE_LEAF_BYTES: usize = 64;

/// The JSON without white space. Numbers and the order of keys stay as they are written.
pub fn compact_json(bytes: &[u8]) -> Result<String, Mismatch> {
    let text = str::from_utf8(bytes)
        .map_err(|_| Mismatch("invalid JSON: the text is not valid UTF-8".to_owned()))?;
    serde_json::from_str::<IgnoredAny>(text)
        .map_err(|why| Mismatch(format!("invalid JSON: {why}")))?;
    let (mut compact, mut start, mut depth) = (String::with_capacity(text.len()), 0, 0);
    for (at, byte) in outside_strings(bytes) {
        depth = depth_after(depth, byte).map_err(Mismatch)?;
        if byte.is_ascii_whitespace() {
            compact.push_str(&text[start..at]);
            start = at + 1;
        }
    }
    compact.push_str(&text[start..]);
    Ok(compact)
}

/// The number of objects and arrays and of their further members, which decides how much memory a parser needs. The
/// bytes do not have to be valid JSON.
pub fn count_json_elements(json: &[u8]) -> usize {
    let structure = outside_strings(json);
    structure
        .filter(|(_, byte)| matches!(byte, b'{' | b'[' | b','))
        .count()
}

/// Whether a parser may build a tree from the text of a value.
pub(crate) fn vet_json(text: &[u8]) -> Result<(), String> {
    vet_tree(text, TREE_BYTES_MAX)
}

/// The same for the text of an Avro or JSON schema, from which several trees are built.
///
/// # Errors
/// The tree would be too deep, or would take too much memory.
pub fn vet_schema_json(text: &str) -> Result<(), String> {
    vet_tree(text.as_bytes(), TREE_BYTES_MAX / 2)
}

/// The same estimate for a text whose tree has been built.
#[cfg(feature = "schemas")]
pub(crate) fn tree_bytes(text: &str) -> usize {
    outside_strings(text.as_bytes())
        .map(|(_, byte)| element_bytes(byte))
        .sum()
}

/// What the element that begins with this byte adds to a tree.
const fn element_bytes(byte: u8) -> usize {
    match byte {
        b'{' => TREE_NODE_BYTES,
        b'[' | b',' => TREE_LEAF_BYTES,
        _ => 0,
    }
}

fn vet_tree(text: &[u8], bytes_max: usize) -> Result<(), String> {
    let (mut depth, mut tree_bytes) = (0, 0);
    for (_, byte) in outside_strings(text) {
        depth = depth_after(depth, byte)?;
        tree_bytes += element_bytes(byte);
        check_tree_within(tree_bytes, bytes_max)?;
    }
    Ok(())
}

#[cfg(feature = "schemas")]
pub(crate) fn check_tree(tree_bytes: usize) -> Result<(), String> {
    check_tree_within(tree_bytes, TREE_BYTES_MAX)
}

fn check_tree_within(tree_bytes: usize, bytes_max: usize) -> Result<(), String> {
    if tree_bytes <= bytes_max {
        Ok(())
    } else {
        Err(format!(
            "the value has too many elements: parsing it would take more than \
             {bytes_max} bytes of memory"
        ))
    }
}

/// The names of the members that enclose a position in JSON, joined by dots. Lines and columns start at 1.
#[cfg(feature = "schemas")]
pub(crate) fn field_at(json: &str, line: usize, column: usize) -> Option<String> {
    const CHARACTERS_MAX: usize = 200;
    let earlier_lines = json.split_inclusive('\n').take(line.saturating_sub(1));
    let end = earlier_lines.map(str::len).sum::<usize>() + column.saturating_sub(1);
    let (mut names, mut name_start) = (Vec::<&str>::new(), 0);
    let mut is_in_array = Vec::new();
    for (at, byte) in outside_strings(json.as_bytes()).take_while(|(at, _)| *at < end) {
        match (byte, names.last_mut()) {
            (b'{', _) => names.push(""),
            (b'}', _) => drop(names.pop()),
            (b',', Some(name)) if !is_in_array.last().is_some_and(|it| *it) => *name = "",
            (b':', Some(name)) => *name = json[name_start..at].trim().trim_matches('"'),
            _ => {}
        }
        match byte {
            b'{' | b'[' => is_in_array.push(byte == b'['),
            b'}' | b']' => drop(is_in_array.pop()),
            _ => {}
        }
        if matches!(byte, b'{' | b',') {
            name_start = at + 1;
        }
    }
    names.retain(|it| !it.is_empty());
    let path = names.join(".");
    (!path.is_empty()).then(|| path.chars().take(CHARACTERS_MAX).collect())
}

pub(crate) fn check_size(size_bytes: usize, bytes_max: usize) -> Result<(), String> {
    if size_bytes <= bytes_max {
        Ok(())
    } else {
        Err(format!(
            "the converted value is larger than {bytes_max} bytes"
        ))
    }
}

pub(crate) fn check_depth(depth: usize) -> Result<(), String> {
    if depth <= CONVERTED_DEPTH_MAX {
        Ok(())
    } else {
        Err(format!(
            "the value is nested deeper than {CONVERTED_DEPTH_MAX} levels"
        ))
    }
}

fn depth_after(depth: usize, byte: u8) -> Result<usize, String> {
    match byte {
        b'{' | b'[' => check_depth(depth + 1).map(|()| depth + 1),
        b'}' | b']' => Ok(depth.saturating_sub(1)),
        _ => Ok(depth),
    }
}
