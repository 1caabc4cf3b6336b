//! Finds the special bytes of JSON strings quickly. Most of a record's text is inside its strings.

/// Counts the bytes before the first quote, backslash, control character or `also`, eight at a time.
#[inline]
pub fn plain_length(text: &[u8], also: Option<u8>) -> usize {
    const ONES: u64 = u64::MAX / 255;
    // The lowest bit that this sets is in the first byte that is less than the limit.
    let below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES << 7);
    let equal = |word: u64, byte: u8| below(word ^ (ONES * u64::from(byte)), 1);
    let (words, rest) = text.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let found = equal(word, b'"') | equal(word, b'\\') | below(word, 0x20);
        let found = found | also.map_or(0, |it| equal(word, it));
        if found != 0 {
            return index * 8 + found.trailing_zeros() as usize / 8;
        }
    }
    let is_plain = |byte: &&u8| !matches!(byte, b'"' | b'\\' | ..0x20) && Some(**byte) != also;
    words.len() * 8 + rest.iter().take_while(is_plain).count()
}

/// The bytes that are neither in a string nor its quotes, with their positions. The text does not have to be valid JSON.
pub(crate) fn outside_strings(text: &[u8]) -> impl Iterator<Item = (usize, u8)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        while *text.get(at)? == b'"' {
            at += 1;
            loop {
                at += plain_length(text.get(at..)?, None) + 1;
                match text.get(at - 1)? {
                    b'"' => break,
                    b'\\' => at += 1,
                    _ => {}
                }
            }
        }
        at += 1;
        Some((at - 1, text[at - 1]))
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn strings_are_skipped_as_by_a_reader_of_single_bytes(text in r#"(["\\\n\x7f]|[a ü]{0,12}){0,12}"#) {
            let (bytes, mut is_inside, mut is_escaped) = (text.as_bytes(), false, false);
            let expected = bytes.iter().copied().enumerate().filter(|&(_, byte)| {
                match byte {
                    _ if is_escaped => is_escaped = false,
                    b'\\' if is_inside => is_escaped = true,
                    b'"' => is_inside = !is_inside,
                    _ => return !is_inside,
                }
                false
            });
            prop_assert!(outside_strings(bytes).eq(expected));
            let special = text.find(['"', '\\', '\n', '\x7f']);
            prop_assert_eq!(plain_length(bytes, Some(0x7f)), special.unwrap_or(text.len()));
        }
    }
}
