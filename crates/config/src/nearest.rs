//! Finds the known name that is most similar to a mistyped one.
//!
//! The distance is the number of letters inserted, deleted, substituted, and adjacent ones swapped (optimal string
//! alignment). A name is similar if at most two in five of its letters differ.

/// The most similar name, the first one of several; `None` if no name is similar.
pub fn most_similar<'a>(typed: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    names
        .map(|name| (distance(typed, name), name))
        .min_by_key(|(distance, _)| *distance)
        .filter(|(distance, name)| distance * 5 <= typed.len().max(name.len()) * 2)
        .map(|(_, name)| name)
}

/// Whether at most one in ten letters differs, so that the text is hardly the name of something else.
pub(super) fn is_typing_error(typed: &str, name: &str) -> bool {
    distance(typed, name) * 10 <= typed.len().max(name.len())
}

/// The distance in bytes, like the lengths that it is compared with. strsim counts characters, so each byte becomes one.
fn distance(left: &str, right: &str) -> usize {
    let by_byte = |text: &str| text.bytes().map(char::from).collect::<String>();
    strsim::osa_distance(&by_byte(left), &by_byte(right))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_typing_error_counts_one() {
        for (left, right, expected) in [
            ("", "", 0),
            ("", "abc", 3),
            ("abc", "abc", 0),
            ("abc", "abxc", 1),
            ("abc", "ac", 1),
            ("abc", "axc", 1),
            ("abc", "acb", 1),
            ("ca", "abc", 3),
            ("kitten", "sitting", 3),
        ] {
            assert_eq!(distance(left, right), expected, "{left} {right}");
            assert_eq!(distance(right, left), expected, "{right} {left}");
        }
    }

    #[test]
    fn names_that_are_not_similar_are_not_suggested() {
        let names = || ["listeners", "log.dirs"].into_iter();
        assert_eq!(most_similar("listener", names()), Some("listeners"));
        assert_eq!(most_similar("log.dris", names()), Some("log.dirs"));
        assert_eq!(most_similar("port", names()), None);
        assert_eq!(most_similar("anything", [].into_iter()), None);
    }
}
