//! Programs with their expected outputs. Unless a test says otherwise, these are the outputs of jq 1.8.

use bytes::Bytes;
use ottla_job_rules::function::frames::ResultPart;
use ottla_protocol::Offset;
use ottla_protocol::records::Record;

use crate::jq::program::Program;
use crate::jq::reader::JsonReader;
use crate::jq::record::result_of;
use crate::jq::value::Value;

fn compile(code: &str) -> Result<Program, String> {
    Program::compile(code, &[("A".to_owned(), "b".to_owned())].into(), false)
}

fn read(json: &[u8]) -> Result<Value, String> {
    let read = JsonReader::default().read(&Bytes::copy_from_slice(json), None);
    read.map_err(|it| it.to_string())
}

pub(super) fn outputs(program: &Program, input: &str) -> Result<String, String> {
    let mut outputs = Vec::new();
    program.run(read(input.as_bytes())?, |it| {
        outputs.push(it.to_string());
        Ok(())
    })?;
    Ok(outputs.join(" "))
}

/// Each line has a program, which gets null as its input, and its outputs.
#[track_caller]
fn check(cases: &str) {
    for (code, expected) in cases.lines().filter_map(|it| it.trim().split_once(" =>")) {
        let found = compile(code).and_then(|it| outputs(&it, "null"));
        assert_eq!(found.as_deref(), Ok(expected.trim()), "{code}");
    }
}

/// Each line has a program, and words of its error.
#[track_caller]
fn check_errors(cases: &str) {
    for (code, words) in cases.lines().filter_map(|it| it.trim().split_once(" => ")) {
        let found = compile(code).and_then(|it| outputs(&it, "null"));
        assert!(
            found.as_ref().is_err_and(|it| it.contains(words)),
            "{code}: {found:?}"
        );
    }
}

/// Returns what becomes of the value of a record.
fn result_value(code: &str, value: &[u8]) -> Result<ResultPart, String> {
    let record = Record {
        offset: Offset(0),
        timestamp: 0,
        key: None,
        value: None,
        headers: Vec::new(),
    };
    let (input, mut part) = (Value::object([("value", read(value)?)]), ResultPart::Null);
    compile(code)?.run(input.clone(), |output| {
        part = result_of((&record, &input), &output)?.value;
        Ok(())
    })?;
    Ok(part)
}

#[test]
fn an_error_names_its_line_and_column() {
    for (code, message) in [
        (
            ".a |\n  selct(.b)",
            "line 2, column 3: the function selct/1 is not defined",
        ),
        (
            "\"ü\" | $x",
            "line 1, column 7: the variable $x is not defined",
        ),
        (".a |", "line 1, column 5: expected term"),
        (
            "select(.a",
            "line 1, column 10: expected closing parenthesis",
        ),
        ("{a: 1 2}", "line 1, column 7: expected }"),
    ] {
        assert_eq!(compile(code).err().as_deref(), Some(message));
    }
}

#[test]
fn a_damaged_program_is_rejected_without_a_panic() {
    let code = r#"def f($a; g): reduce .[]? as {$b: [$c], "d": $e} (0; -.a[1:]."x"); {(f(1; 2)): @sh "\(..)", $ENV} | try 1 catch 2"#;
    let numerals = crate::jq::terms::Numerals::for_code(code);
    assert!(compile(code).is_ok());
    for start in 0..code.len() {
        for end in start..code.len() {
            let damaged = [&code[..start], &code[end..]].concat();
            if let Err(error) = crate::jq::syntax::parse(&damaged, &numerals, false) {
                assert!(damaged.contains(error.at) && !error.message.is_empty());
            }
        }
    }
}

#[test]
fn a_program_cannot_reach_beyond_its_record() {
    check_errors(
        r#"input => not defined
        inputs => not defined
        halt => not defined
        halt_error => not defined
        import "a" as a; . => cannot import
        import "a" as $a; . => cannot import
        include "a"; . => cannot import"#,
    );
    check(r#"env, $ENV => {"A":"b"} {"A":"b"}"#);
}

#[test]
fn a_text_that_is_not_one_value_cannot_be_converted() {
    check_errors(
        r#"{s: ""} | .n = (.s | tonumber) => string ("") cannot be parsed as a number
        {s: ""} | .s |= tonumber => cannot be parsed as a number
        "1 200" | tonumber => cannot be parsed as a number
        " 1" | tonumber => cannot be parsed as a number
        "" | toboolean => cannot be parsed as a boolean
        "" | fromjson => is not valid JSON
        "1 200" | fromjson => is not valid JSON"#,
    );
    check(r#""007", "+1.50", ".5", "1e3" | tonumber => 7 1.50 0.5 1E+3"#);
}

#[test]
fn numbers_are_computed_and_printed_as_in_jq() {
    check(
        r#"10 / 2 | tostring => "5"
        1 / 3, 1e17 + 0, 0.00001 + 0, 0 * -1, nan, infinite => 0.3333333333333333 1e+17 1e-05 -0 null 1.7976931348623157e+308
        2 * 7 % 4, 5.9 % 2.1, -5 % 3, .5 => 2 1 -2 0.5
        1.0 == 1, 0.10000000000000000001 > 0.1, nan < nan => true true true
        "ab" * (0, 1.5, -1) => "" "ab" null"#,
    );
    check_errors(
        "1 / 0 => cannot be divided because the divisor is zero
        1 % 0.5 => the divisor is zero",
    );
}

#[test]
fn a_stored_program_assigns_its_default() {
    let code = ".a = .b // .c // 0 | .d |= . // 1";
    let program = Program::compile(code, &[].into(), true).unwrap();
    assert_eq!(outputs(&program, "{}").unwrap(), r#"{"a":0,"d":1}"#);
}

/// jq would fail.
#[test]
fn a_date_can_have_a_fraction_and_an_offset() {
    check(
        r#""1970-01-02T00:00:00.25Z" | fromdate => 86400.25
        "1970-01-02T01:30:00+01:30", "1970-01-01T23:00:00-01:00" | fromdateiso8601 => 86400 86400"#,
    );
    check_errors(
        r#""1970-01-02" | fromdate => does not match
        "1970-13-02T00:00:00.25Z" | fromdate => does not match
        1 | fromdate => requires string"#,
    );
}

/// jq would round these.
#[test]
fn arithmetic_with_large_integers_is_exact() {
    check(
        "9007199254740993 | . + 1, . - 2, -., floor, . % 10 => 9007199254740994 9007199254740991 -9007199254740993 9007199254740993 3
        1798600000123 * 1000000 + 1 => 1798600000123000001
        18446744073709551615 * (1 + 1) => 36893488147419103230",
    );
}

#[test]
fn assignments_change_only_the_paths_that_exist_in_the_input() {
    check(
        r#"{} | (.card | select(. != null)) |= "*" => {}
        .a.b[1] = 1 => {"a":{"b":[null,1]}}
        {a: 1} | .a |= (2, 3) => {"a":2}
        {a: 1} | .a = (2, 3) => {"a":2} {"a":3}
        {a: 1, b: 2, c: 3} | .a |= empty, del(.a) => {"b":2,"c":3} {"b":2,"c":3}
        [0, 1, 2, 3] | (.[] | select(. < 2)) |= empty => [2,3]
        [0, 1, 2, 3] | del(.[0, 1, 1, -1]), del(.[1:3]), del(.) => [2] [0,3] null
        {b: null} | del(.x.y, .b.c) => {"b":null}
        [{card: 1, a: {card: 2}}] | del(.. | .card?) => [{"a":{}}]
        [null, 1] | (.[] // .x) = 2 => [null,2]
        {a: [1, 2]} | pick(.a[1]) => {"a":[null,2]}"#,
    );
}

#[test]
fn streams_have_the_order_and_the_errors_of_jq() {
    check(
        r#"(1, 2) + (10, 20) => 11 12 21 22
        "\(1, 2)\(3, 4)" => "13" "23" "14" "24"
        reduce (1, 2) as $x (0; ., 5), reduce 1 as $x (0; empty) => 5 null
        foreach (1, 2, 3) as $x (0; select($x != 2) + $x) => 1 3
        foreach 1 as $x (empty; 2) =>
        def f($length): length; f(7) => 7
        def f: if . < 100000 then . + 1 | f end; 0 | f => 100000
        try ({} | .[0]) catch . => "Cannot index object with number (0)""#,
    );
    check_errors(
        r#"{a: error("lost"), b: empty} => lost
        empty + error("lost") => lost
        {(null): 1} => Cannot use null (null) as object key"#,
    );
}

#[test]
fn functions_treat_missing_data_as_in_jq() {
    check(
        r#"["a", null, "b"] | join(" ") => "a  b"
        .[1:], has("a"), reverse => null false []
        [1, 2, 3] | .[length / 2] => 2
        [{name: "a", value: 1}, {Key: "b", Value: 2}] | from_entries => {"a":1,"b":2}
        "YQ" | @base64d => "a"
        {a: [1]} | tostream => [["a",0],1] [["a",0]] [["a"]]
        2 | IN(1, 2), IN(.; 3) => true false
        [{id: 1}] | INDEX(.id) => {"1":{"id":1}}
        [1, "a\"\t", null] | @csv, @tsv => "1,\"a\"\"\t\"," "1\ta\"\\t\t"
        "2024-02-29" | strptime("%F") | ., todate => [2024,1,29,0,0,0,4,59] "2024-02-29T00:00:00Z"
        1.5 | todate => "1970-01-01T00:00:01Z""#,
    );
}

#[test]
fn regular_expressions_know_unicode() {
    check(
        r#""Müller!" | gsub("\\W"; ""), [scan("\\p{L}+")], [scan("[[:alpha:]]+")] => "Müller" ["Müller"] ["Müller"]
        "ü1" | test("^\\w{1,255}$"), test("(?<=[+ü]{1})1") => true true
        "Ü" | test("ü"; "i") => true
        "üab" | match("a(?=b)").offset => 1
        "a\n" | test("a$"), test("a."), test("a."; "p") => true false true
        "Über " | gsub("^\\s*|\\s*$"; "") => "Über""#,
    );
}

#[test]
fn what_would_differ_from_jq_fails_even_inside_try() {
    check_errors(
        r#". as [$a] ?// $a | $a => ?// is not supported
        .a = .b // 0 => add parentheses
        try ("ü" | gsub("x*"; "-")) => at least one character
        try ("Straße" | test("strasse"; "i")) => cannot compare ß with ss
        try ("a" | test("\\Ka")) => not supported: \K
        try ("a" | test("(a*)*")) => can be empty
        try ("a" | test("a"; "l")) => the flag l
        try ("/w==" | @base64d) => not valid UTF-8
        try ("1" | strptime("%j")) => does not support %j
        try (0 | strftime("%N")) => does not support %N
        try limit("1"; empty) => must be a number
        try ("a" | test("(?<=a|bc)b")) => look-behind
        def format(x): 1; "\(1)" => give it another name
        def recurse: 1; .. => give it another name
        try ("pass" | test("^[\\w]{3}$"; "i")) => count ss as one letter
        try del(1 | empty) => invalid path expression
        try reduce 1 as $x (1, 2; .) => several start values
        try foreach 1 as $x (1; ., error) => after it has given an output
        label $out | try break $out => break cannot leave try"#,
    );
}

#[test]
fn a_result_keeps_what_the_program_has_not_computed() {
    let json = |text: &'static str| Ok(ResultPart::Json(text.into()));
    let numbers = b"[1.10, 1e3, -0, 18446744073709551615, 1e999, 0.12345678901234567890123]";
    assert_eq!(
        result_value(".value += [6 / 2]", numbers),
        json("[1.10,1e3,-0,18446744073709551615,1e999,0.12345678901234567890123,3]")
    );
    assert_eq!(
        result_value(".value |= map(.)", numbers),
        Ok(ResultPart::Unchanged)
    );
    assert_eq!(
        result_value(".value |= {b, a}", br#"{"a":1,"b":2}"#),
        json(r#"{"b":2,"a":1}"#)
    );
    assert_eq!(result_value(".value |= floor", b"1.0"), json("1"));
    assert_eq!(
        result_value(r#"select(.value != "")"#, b"\"\xff\""),
        Ok(ResultPart::Unchanged)
    );
    assert!(result_value(r#".value += "a""#, b"\"\xff\"").is_err_and(|it| it.contains("UTF-8")));
}
