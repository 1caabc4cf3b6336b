use super::*;
use crate::tests::{Schemas, decoded, record};

const ORDER: &str = r#"{"id": "9007199254740993", "a b": null, "to": "M\u00fcller", "paid": false, "tags": ["new", 7],
    "email": "c5@example.com", "items": [{"price": 3}, {"price": 10.5}], "none": []}"#;

fn filter(expression: &str) -> RecordFilter {
    RecordFilter::new(None, None, [], Some(expression.parse().unwrap()))
}

fn matches(filter: &RecordFilter) -> bool {
    filter.matches(&decoded(
        &record(b"17", ORDER.as_bytes()),
        &Schemas::default(),
    ))
}

#[test]
fn expressions_hold_in_the_spellings_of_json_path_and_of_jq() {
    for text in [
        "$",
        ".",
        "to",
        "$.to = Müller",
        "to=='Müller'",
        r#".to == "M\u00fcller""#,
        r#"$["a b"] == null"#,
        r#"."a b" == null"#,
        r#".["a b"]? == null"#,
        "$.items[*].price > 10",
        ".items[].price > 10",
        "items[0].* <= 3",
        "id = 9007199254740993",
        "to != 1",
        ".from == null",
        ".from != 1",
        "$.email = c5@example.com",
        r#"$.to == "Müller" && $.items[1].price > 10"#,
        ".paid or .to and .id",
        ".paid || (.to AND NOT .from)",
        r#"select(.to | startswith("Mü"))"#,
        ".email endswith example.com",
        ".tags contains 7",
        ".paid | not",
        r#".to | contains("ll") and (.paid == true | not)"#,
        "@key == 17",
        "@key < 100",
        "@headers.shop == north",
        "@partition == 3 and @offset >= 42 and @timestamp < 2e3",
        "@topic = orders",
        "@value.paid == false",
    ] {
        assert!(matches(&filter(text)), "{text}");
    }
    for text in [
        "$.from",
        ".paid",
        "to = müller",
        "items[2]",
        "items[0].price > 3",
        "id = 9007199254740992",
        "to > 1",
        ".from < 1",
        ".none[] != 1",
        "(.paid or .to) and .from",
        "@headers.other",
        ".tags contains ne",
        ".[0]",
    ] {
        assert!(!matches(&filter(text)), "{text}");
    }
}

#[test]
fn a_syntax_error_names_its_place() {
    for (text, place) in [
        ("$..a", "\"..a\""),
        ("$.a[", "\"[\""),
        ("$.a[-1]", "\"[-1]\""),
        ("$.a b", "\"b\""),
        ("$['a", "\"['a\""),
        ("$é", "\"é\""),
        (".a ==", "its end"),
        (".a == .b", "\".b\""),
        (".a == 1 .b == 2", "\".b == 2\""),
        (".a = Ann Lee", "\"Lee\""),
        ("(.a", "its end"),
        (".a and", "its end"),
        (".a === 1", "\"= 1\""),
        (".a | length > 1", "\"| length > 1\""),
        ("@keys", "\"@keys\""),
        ("@offset > x", "\"x\""),
        ("", "its end"),
        (".a == “b”", "\"“b”\""),
        (".a & .b", "\"& .b\""),
        (&".a".repeat(33), "\".a\""),
    ] {
        let error = text.parse::<FilterExpression>().unwrap_err();
        assert!(
            error.starts_with(&format!("the filter is invalid at {place}:")),
            "{text}: {error}"
        );
    }
    let deep = "(".repeat(100_000).parse::<FilterExpression>();
    assert!(deep.unwrap_err().contains("at most 64"));
}

#[test]
fn a_path_that_no_record_has_is_reported() {
    let filter = filter(".too == 1 or .paid or .to or .unasked");
    assert!(filter.missing_paths().is_empty());
    assert!(matches(&filter));
    assert_eq!(filter.missing_paths(), [".too"]);
}

#[test]
fn text_key_and_headers_match_what_is_shown() {
    for text in ["MÜLLER", "north", "17"] {
        assert!(
            matches(&RecordFilter::new(Some(text), None, [], None)),
            "{text}"
        );
    }
    assert!(matches(&RecordFilter::new(
        None,
        Some("17"),
        ["shop", "shop=north"],
        None
    )));
    assert!(!matches(&RecordFilter::new(None, Some("1"), [], None)));
    assert!(!matches(&RecordFilter::new(
        None,
        None,
        ["shop=south"],
        None
    )));
}

#[test]
fn times_are_compared_whatever_their_zones_and_fractions() {
    let value = br#"{"at": "2026-12-28T12:30:00.250Z"}"#;
    for (text, expected) in [
        (r#".at >= "2026-12-28T12:30:00Z""#, true),
        (r#".at == "2026-12-28T13:30:00.25+01:00""#, true),
        (r#".at < "2026-12-28T12:30:00.250001Z""#, true),
        (r#".at > "2026-12-28 12:31""#, false),
        (r#".at > 2026-12-28 and .at < 2026-12-29"#, true),
        (r#"@timestamp < "1970-01-01T00:01Z""#, true),
        (r#"@timestamp > 2026-01-01"#, false),
    ] {
        let found = filter(text).matches(&decoded(&record(b"", value), &Schemas::default()));
        assert_eq!(found, expected, "{text}");
    }
}

#[test]
fn columns_have_the_values_at_their_paths() {
    let columns: RecordColumns = r#".to, items[].price,."a b", .from, @headers.shop, .tags"#
        .parse()
        .unwrap();
    let cells = columns.cells(
        &decoded(&record(b"17", ORDER.as_bytes()), &Schemas::default()),
        8,
    );
    let expected = [
        Some("Müller"),
        Some("3, 10.5"),
        Some("null"),
        None,
        Some("north"),
        Some(r#"["new", 7"#),
    ];
    assert_eq!(Vec::from_iter(cells.iter().map(Option::as_deref)), expected);
    for text in [".a == 1", ".a .b", ",", &".a,".repeat(9)] {
        assert!(text.parse::<RecordColumns>().is_err(), "{text}");
    }
}
