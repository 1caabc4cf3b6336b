//! The expectations about syntax are what RE2J 1.8 answers.

use proptest::prelude::*;

use super::TopicPatternError::*;
use super::*;

/// Each case is an expression, then the names that it matches, and those after `!` that it does not.
fn check(cases: &[(&str, &str)]) {
    for (expression, names) in cases {
        let pattern = TopicPattern::new(expression).unwrap();
        for name in names.split(' ') {
            let matches = pattern.matches(name.trim_start_matches('!'));
            assert_eq!(matches, !name.starts_with('!'), "{expression} {name}");
        }
    }
}

fn error(expression: &str) -> Option<TopicPatternError> {
    TopicPattern::new(expression).err()
}

#[test]
fn the_whole_name_must_match() {
    check(&[
        ("", "!a"),
        ("a|ab", "a ab !abc !ba"),
        ("orders-.*?", "orders- orders-eu !my-orders-eu"),
        (".*(?:^a|b$).*", "ax xb !xa"),
        (r"(?m)\Aa$\z", "a"),
        (r"a\b.\B.", "a-. !a-b !ab-"),
    ]);
}

#[test]
fn escapes_are_those_of_re2j() {
    check(&[
        (r"\Qa.b\E+", "a.b a.bb !axb"),
        (r"a\Q.*", "!a !ab"),
        (r"\141\x62\x{063}\55\0611", "abc-11"),
        (r"\<?a\>?\_\-\é?", "a_-"),
        (r"\w\d\W\S\s?", "_1-a !a1_a"),
        (r"\pL\p{Nd}\P{^Pd}\p{^Greek}", "a1-a !a1_a"),
    ]);
}

#[test]
fn braces_that_are_no_count_are_literals() {
    check(&[
        ("a{,3}|b", "b !a !aa"),
        ("a{|a{1|a{01}|{|}|a{1, 2}|b", "b !a"),
        ("a{2}b{1,}c{0,1}d{0}", "aab aabbc !ab !aabcc !aabd"),
        ("a{0,1000}", "aaa"),
    ]);
}

#[test]
fn classes_have_no_operators_and_do_not_nest() {
    check(&[
        ("[a&&b]", "a b"),
        ("[a~~a]", "a"),
        ("[+--a]", "- a !b"),
        ("[a[b]]?", "a b"),
        ("[]a][^]a]", "ab !aa"),
        (r"[\d-z][a-]", "-- za 1a !ya"),
        ("[[:alpha:]][[:^digit:]][[:a]", "a-a !a1a"),
        ("[:alpha:]", "l !b"),
    ]);
}

#[test]
fn case_is_ignored_to_the_end_of_the_group() {
    check(&[
        ("(a(?i)b|c)d", "aBd Cd !Abd !CD"),
        ("(?i:a(?-i)b)(?sU)(?)c", "Abc !ABc"),
        ("(?i)[^a][[:^upper:]]", "b1 !A1 !bb"),
        (r"(?i)\x{212a}ſ", "ks KS"),
        ("(?P<1>a)(?<b>b)", "ab"),
    ]);
}

#[test]
fn what_re2j_refuses_is_refused_for_the_same_reason() {
    let cases = [
        (
            ClassRange,
            r"[b-a] [a--b] [[:foo:]] [[:] \p \pX \p{L \p{greek} \p{Letter}",
        ),
        (
            Escape,
            r"\C \1 \8 \E \Z \e \u0061 \x6 \x+1 \x{} \x{110000} [\b] [a-\d] [\Qa\E]",
        ),
        (GroupName, "(?P<>a) (?P<a (?<a-b>c) (?<=a)b"),
        (DuplicateGroupName, "(?P<a>a)(?<a>b)"),
        (
            Flags,
            "(?x)a (?u)a (?=a) (?!a) (?-) (?i-:a) (?i (?P=a) (?#a)",
        ),
        (NestedRepetition, "a** a*+ a??? a{2}{3} a{*"),
        (RepeatCount, "a{1001} a{2,1} a{1,99999999999} a{1001,}"),
        (NothingToRepeat, "* a|+ (?i)* (*) {1}"),
        (UnclosedClass, "[ [] [^] [a-z"),
        (UnclosedGroup, "( (?:a|b"),
        (UnopenedGroup, ") a)|(b"),
        (TrailingBackslash, r"a\ [\"),
    ];
    for (expected, expressions) in cases {
        for expression in expressions.split(' ') {
            assert_eq!(error(expression), Some(expected), "{expression}");
        }
    }
}

#[test]
fn the_longest_list_of_names_fits() {
    let names: Vec<_> = (0..2_978).map(|at| format!("{at:04}.topic")).collect();
    check(&[(&names.join("|"), "0000.topic 2977.topic !2978.topic")]);
    assert_eq!(error(&".".repeat(32_767)), None);
}

#[test]
fn hostile_expressions_meet_a_limit() {
    let cases = [
        ("((a{1000}){1000}){1000}".to_owned(), TooLarge),
        ("(((){1000}){1000}){1000}".to_owned(), TooLarge),
        (r"\pL{1000}".repeat(3_000), TooLarge),
        (format!("({}ab){{1000}}", "ab|".repeat(10_000)), TooLarge),
        (
            "[acegikmoqsuwyACEGIKMOQSUWY02468]{1000}".repeat(39),
            TooLarge,
        ),
        ("(".repeat(32_767), TooDeep),
        (format!("a{}", "*(?i)".repeat(6_000)), TooDeep),
        ("[[:".repeat(10_000), UnclosedClass),
    ];
    for (expression, expected) in cases {
        assert_eq!(error(&expression), Some(expected), "{expression:.40}");
    }
}

#[test]
fn the_deepest_expression_fits_the_stack() {
    let [open, close] = ["(a|b", ")"].map(|it| it.repeat(PATTERN_DEPTH_MAX));
    check(&[(&(open + &close), "a bba !ab")]);
}

#[test]
fn matching_does_not_backtrack() {
    let name = format!("!{}", "a".repeat(249));
    check(&[("(a*)*b", &name), ("(a|aa){1,200}b", &name)]);
}

proptest! {
    #[test]
    fn no_expression_causes_a_panic(expression in r"[-\[\](){}|*+?^$.,:<>\\abipxPQE019é]{0,16}") {
        if let Ok(pattern) = TopicPattern::new(&expression) {
            pattern.matches("a-b.1");
        }
    }
}
