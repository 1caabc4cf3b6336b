//! Sets of characters, and the names that RE2J has for them.
//!
//! Invariant: a set is exact only for the characters of topic names. That spares Unicode's tables,
//! and keeps a class as small as a letter.

use regex_syntax::hir::{Class, ClassBytes, ClassBytesRange, Hir};

/// A bit for each ASCII character.
pub(super) type AsciiSet = u128;

const UPPER: AsciiSet = between('A', 'Z');
const LOWER: AsciiSet = between('a', 'z');
const LETTERS: AsciiSet = UPPER | LOWER;
const DIGITS: AsciiSet = between('0', '9');
const DOT: AsciiSet = between('.', '.');
const DASH: AsciiSet = between('-', '-');
const UNDERSCORE: AsciiSet = between('_', '_');
const WORD: AsciiSet = LETTERS | DIGITS | UNDERSCORE;
const PUNCTUATION: AsciiSet = DOT | DASH | UNDERSCORE;
pub(super) const ANY: AsciiSet = WORD | PUNCTUATION;

/// RE2J's categories and scripts that have no character of a topic name.
const FOREIGN_CLASSES: &str = "C Cc Cf Co Cs Lm Lo Lt M Mc Me Mn Nl No Pe Pf Pi Ps S Sc Sk Sm So Z \
    Zl Zp Zs Arabic Armenian Avestan Balinese Bamum Batak Bengali Bopomofo Brahmi Braille Buginese \
    Buhid Canadian_Aboriginal Carian Cham Cherokee Coptic Cuneiform Cypriot Cyrillic Deseret \
    Devanagari Egyptian_Hieroglyphs Ethiopic Georgian Glagolitic Gothic Greek Gujarati Gurmukhi \
    Han Hangul Hanunoo Hebrew Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi \
    Inscriptional_Parthian Javanese Kaithi Kannada Katakana Kayah_Li Kharoshthi Khmer Lao Lepcha \
    Limbu Linear_B Lisu Lycian Lydian Malayalam Mandaic Meetei_Mayek Mongolian Myanmar New_Tai_Lue \
    Nko Ogham Ol_Chiki Old_Italic Old_Persian Old_South_Arabian Old_Turkic Oriya Osmanya Phags_Pa \
    Phoenician Rejang Runic Samaritan Saurashtra Shavian Sinhala Sundanese Syloti_Nagri Syriac \
    Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Tamil Telugu Thaana Thai Tibetan Tifinagh Ugaritic \
    Unknown Vai Yi";

const fn between(first: char, last: char) -> AsciiSet {
    below(last as u32 + 1) & !below(first as u32)
}

const fn below(code: u32) -> AsciiSet {
    if code < 128 { (1 << code) - 1 } else { !0 }
}

/// Takes code points, both included.
pub(super) fn range(first: u32, last: u32, ignores_case: bool) -> AsciiSet {
    let mut set = below(last + 1) & !below(first);
    if !ignores_case {
        return set;
    }
    // Unicode counts the Kelvin sign and the long s as cases of ASCII letters.
    for (code, letter) in [(0x212a, 'k'), (0x17f, 's')] {
        if (first..=last).contains(&code) {
            set |= between(letter, letter);
        }
    }
    in_both_cases(set)
}

pub(super) fn in_both_cases(set: AsciiSet) -> AsciiSet {
    set | (set & UPPER) << 32 | (set & LOWER) >> 32
}

/// `\d` and its like.
pub(super) fn perl(letter: char) -> Option<AsciiSet> {
    match letter {
        'd' => Some(DIGITS),
        's' => Some(0),
        'w' => Some(WORD),
        _ => None,
    }
}

/// `[:alpha:]` and its like.
pub(super) fn posix(name: &str) -> Option<AsciiSet> {
    Some(match name {
        "alnum" => LETTERS | DIGITS,
        "alpha" => LETTERS,
        "ascii" | "graph" | "print" => ANY,
        "blank" | "cntrl" | "space" => 0,
        "digit" => DIGITS,
        "lower" => LOWER,
        "punct" => PUNCTUATION,
        "upper" => UPPER,
        "word" => WORD,
        "xdigit" => DIGITS | in_both_cases(between('a', 'f')),
        _ => return None,
    })
}

/// `\p{Lu}` and its like.
pub(super) fn unicode(name: &str) -> Option<AsciiSet> {
    Some(match name {
        "Any" => ANY,
        "Common" => DIGITS | PUNCTUATION,
        "L" | "Latin" => LETTERS,
        "Ll" => LOWER,
        "Lu" => UPPER,
        "N" | "Nd" => DIGITS,
        "P" => PUNCTUATION,
        "Pc" => UNDERSCORE,
        "Pd" => DASH,
        "Po" => DOT,
        _ if FOREIGN_CLASSES.split(' ').any(|it| it == name) => 0,
        _ => return None,
    })
}

pub(super) fn to_hir(set: AsciiSet) -> Hir {
    // All of ASCII is one range, where the characters of topic names are five.
    let mut rest = if set & ANY == ANY { !0 } else { set & ANY };
    let mut ranges = Vec::new();
    while rest != 0 {
        let first = rest.trailing_zeros();
        let end = first + (rest >> first).trailing_ones();
        ranges.push(ClassBytesRange::new(first as u8, end as u8 - 1));
        rest &= !below(end);
    }
    Hir::class(Class::Bytes(ClassBytes::new(ranges)))
}
