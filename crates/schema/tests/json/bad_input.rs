//! What is circular or too much is rejected with a short message, and nothing panics or takes long.

use ottla_schema::{Schema, SchemaType};
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::json::samples::{
    DRAFT_2020, assert_rejected, error_types, mismatch, parse_with, schema,
};

/// `inner` in so many copies of `around`, where it stands for `@`.
fn nested(around: &str, levels: usize, inner: &str) -> String {
    let (open, close) = around.split_once('@').expect("it has a place");
    open.repeat(levels) + inner + &close.repeat(levels)
}

/// Definitions in each of which `@` refers to the next.
fn chain(link: &str, length: usize, last: &str) -> String {
    let link = |it| {
        format!(
            "'{it}':{},",
            link.replace('@', &format!("{{'$ref':'#/$defs/{}'}}", it + 1))
        )
    };
    let links: String = (0..length).map(link).collect();
    format!("{{{DRAFT_2020},'$ref':'#/$defs/0','$defs':{{{links}'{length}':{last}}}}}")
}

fn listed(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(",")
}

#[test]
fn circles_that_consume_nothing_are_refused() {
    for text in [
        "{'$ref':'#'}",
        "{'allOf':[{'not':{'$ref':'#'}}]}",
        "{'if':{'$ref':'#'},'then':false}",
        "{'dependencies':{'a':{'$ref':'#'}}}",
        &chain("{'anyOf':[@]}", 3, "{'$ref':'#/$defs/1'}"),
        &format!("{{{DRAFT_2020},'$dynamicAnchor':'a','$ref':'b','$defs':{{'b':{{'$id':'b','$dynamicRef':'#a',
            '$defs':{{'c':{{'$dynamicAnchor':'a'}}}}}}}}}}"),
    ] {
        assert_rejected(text, &[], "circular");
    }
    assert_rejected(
        "{'$ref':'a'}",
        &[("a", "{'$ref':'b'}"), ("b", "{'$ref':'a'}")],
        "circular",
    );
    assert_rejected(
        "{'$ref':'x/a'}",
        &[("x/a", "{'items':{'$ref':'x/a'}}")],
        "limit",
    );
}

#[test]
fn what_is_too_deep_or_too_much_is_refused_by_a_named_limit() {
    for (text, expected) in [
        (nested("{'not':@}", 100_000, "{}"), "recursion limit"),
        (nested("{'items':@}", 120, "{}"), "100 levels of objects"),
        (chain("@", 5000, "{}"), "64 levels of $ref"),
        (
            chain(&nested("{'items':@}", 90, "@"), 12, "{}"),
            "levels of subschemas",
        ),
        (
            chain("{'allOf':[@,@]}", 20, "{}"),
            "100000 subschemas that apply",
        ),
        (
            chain("{'anyOf':[{'items':@},{'items':@}]}", 100, "{}"),
            "100000 subschemas that apply",
        ),
        (
            chain("{'unevaluatedItems':false,'allOf':[{'items':@}]}", 40, "{}"),
            "100000 subschemas that apply",
        ),
        (
            format!(
                "{{{DRAFT_2020},'items':{}}}",
                nested("{'unevaluatedItems':@}", 20, "false")
            ),
            "100000 subschemas",
        ),
        (
            format!("{{'allOf':[{}]}}", listed(50_001, |_| "{'a':1}".to_owned())),
            "50000 subschemas",
        ),
        (
            format!(
                "{{'allOf':[{}]}}",
                listed(1001, |it| format!("{{'pattern':'{it}'}}"))
            ),
            "1000 patterns",
        ),
        (
            format!("{{'pattern':'{}'}}", "a".repeat(5000)),
            "4096 bytes",
        ),
        (
            format!("{{'pattern':'{}'}}", nested("(@)", 2000, "a")),
            "pattern",
        ),
        (
            format!("{{'pattern':'{}'}}", nested("(@)", 200_000, "a")),
            "pattern",
        ),
        (format!("{{'$id':'{}'}}", "a".repeat(5000)), "2048 bytes"),
        (
            format!(
                "{{{DRAFT_2020},'allOf':[{}]}}",
                listed(9, |it| format!("{{'$dynamicAnchor':'a{it}'}}"))
            ),
            "8 dynamic",
        ),
    ] {
        assert_rejected(&text, &[], expected);
    }
}

#[test]
fn the_deepest_schemas_within_the_limits_fit_the_stack() {
    let keywords = "items contains additionalProperties propertyNames not unevaluatedProperties unevaluatedItems";
    let others = [
        "{'properties':{'a':@},'additionalProperties':false}",
        "{'patternProperties':{'a':@}}",
        "{'unevaluatedProperties':false,'properties':{'a':@}}",
        "{'unevaluatedProperties':false,'allOf':[@]}",
        "{'anyOf':[{'items':@},false]}",
    ];
    let arounds = keywords.split(' ').map(|it| format!("{{'{it}':@}}"));
    for around in arounds.chain(others.map(str::to_owned)) {
        let deepest = |text: &dyn Fn(usize) -> String, most: usize| {
            let levels: Vec<usize> = (1..=most).collect();
            levels.partition_point(|it| parse_with(&text(*it), &[]).is_ok())
        };
        let inline = |levels| {
            format!(
                "{{{DRAFT_2020},'items':{}}}",
                nested(&around, levels, "{'type':'null'}")
            )
        };
        let text = inline(deepest(&inline, 100));
        let deep = schema(&text);
        assert_eq!(error_types(&deep, &deep), "");
        mismatch(&deep, &nested("[@]", 120, "1"));
        mismatch(&deep, &format!("[{}]", nested("{'a':@}", 120, "1")));
        assert_rejected(&text.replace("null", "?"), &[], "at '#/items");
        for links in [3, 10, 20] {
            deepest(
                &|levels| chain(&nested(&around, levels, "@"), links, "{}"),
                60,
            );
        }
    }
}

#[test]
fn a_long_chain_through_properties_is_taken_but_too_deep_to_compare() {
    let long = schema(&chain("{'properties':{'a':@}}", 2000, "{}"));
    assert_eq!(mismatch(&long, &nested("{'a':@}", 120, "1")), "");
    assert_eq!(error_types(&long, &long), "COMPARISON_TOO_COMPLEX");
}

#[test]
fn records_of_recursive_schemas_are_as_deep_as_the_stack_allows() {
    let last = "{'type':'array','items':{'$ref':'#'}}";
    for link in [
        "{'oneOf':[@,false]}",
        "{'if':@,'else':false}",
        "{'minItems':0,'allOf':[@,true]}",
    ] {
        let long_way = schema(&chain(link, 28, last));
        let fits = |depth: &usize| mismatch(&long_way, &nested("[@]", *depth, "")).is_empty();
        let deepest = (1..).take_while(fits).count();
        assert!(deepest >= 8);
        assert!(
            mismatch(&long_way, &nested("[@]", deepest + 1, "")).contains("exceeded the limit")
        );
        assert_ne!(mismatch(&long_way, &nested("[@]", deepest, "1")), "");
        assert_ne!(mismatch(&long_way, "[1]"), "");
    }
    assert_eq!(mismatch(&schema(last), &nested("[@]", 127, "")), "");
    assert!(mismatch(&schema(last), &nested("[@]", 128, "")).contains("recursion limit"));
    assert!(mismatch(&schema(last), &nested("[@]", 100_000, "")).contains("nested deeper"));
}

#[test]
fn recursion_that_doubles_takes_no_exponential_time() {
    for twice in [
        "'allOf':[@,@]",
        "'anyOf':[@,@]",
        "'oneOf':[@,{'not':@}]",
        "'if':@,'then':@,'else':@",
        "'allOf':[@],'unevaluatedItems':false",
        "'unevaluatedItems':{'unevaluatedItems':{'$ref':'#'}}",
        "'unevaluatedItems':{'$ref':'#'}",
        "'anyOf':[@,@],'unevaluatedItems':{'$ref':'#'},'contains':{'$ref':'#'}",
    ] {
        for reference in ["'$ref':'#'", "'$dynamicRef':'#n'"] {
            let keywords = twice.replace('@', &format!("{{'items':{{{reference}}}}}"));
            let doubling = schema(&format!(
                "{{{DRAFT_2020},'$dynamicAnchor':'n','type':'array',{keywords}}}"
            ));
            for inner in ["", "1"] {
                mismatch(&doubling, &nested("[@]", 100, inner));
            }
            assert_eq!(error_types(&doubling, &doubling), "");
        }
    }
    assert_ne!(
        mismatch(
            &schema("{'pattern':'^(a+)+$'}"),
            &format!("'{}b'", "a".repeat(10_000))
        ),
        ""
    );
}

#[test]
fn a_deep_pattern_in_a_record_fits_the_stack() {
    mismatch(
        &schema("{'format':'regex'}"),
        &format!("'{}'", nested("(@)", 200_000, "a")),
    );
}

#[test]
fn a_comparison_that_needs_too_many_steps_ends_as_incompatible() {
    let with = |name: fn(usize) -> usize| {
        let common = listed(100, |it| format!("'z{it}'"));
        schema(&format!(
            "{{'anyOf':[{}]}}",
            listed(300, |it| format!("{{'enum':['{}',{common}]}}", name(it)))
        ))
    };
    assert_eq!(error_types(&with(|it| it), &with(|it| it)), "");
    assert_eq!(
        error_types(&with(|it| it), &with(|it| 299 - it)),
        "COMPARISON_TOO_COMPLEX"
    );
}

fn any_record() -> impl Strategy<Value = Value> {
    let scalar = prop::sample::select(vec![
        json!(null),
        json!(1),
        json!(2.5),
        json!("a"),
        json!("abc"),
        json!([]),
        json!({}),
    ]);
    scalar.prop_recursive(3, 8, 2, |inner| {
        let object =
            prop::collection::btree_map(prop::sample::select(&["a", "b"][..]), inner.clone(), 1..3);
        prop_oneof![
            prop::collection::vec(inner, 1..3).prop_map(Value::from),
            object.prop_map(|it| json!(it))
        ]
    })
}

/// With types wherever a keyword needs one, and without `oneOf`, defaults and required properties that allow any value: there
/// Confluent's rules are lenient.
fn any_schema() -> impl Strategy<Value = Value> {
    let leaf = prop::sample::select(vec![
        json!(true),
        json!(false),
        json!({"$ref": "#"}),
        json!({"type": "number"}),
        json!({"type": ["integer", "null"], "maximum": 1}),
        json!({"type": "string", "maxLength": 2}),
        json!({"enum": ["a", 1]}),
    ]);
    leaf.prop_recursive(3, 8, 2, |inner| {
        (0..7, inner.clone(), inner).prop_map(|(form, one, other)| match form {
            0 => json!({"anyOf": [one, other]}),
            1 => json!({"allOf": [one, other]}),
            2 => json!({"not": one}),
            3 => json!({"type": "object", "properties": {"a": one}, "additionalProperties": other}),
            4 if one == true => json!({"type": "object", "properties": {"b": one}}),
            4 => json!({"type": "object", "properties": {"b": one}, "required": ["b"]}),
            5 => json!({"type": "array", "items": [one], "additionalItems": other}),
            _ => json!({"type": "array", "items": one}),
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn no_text_or_bytes_panic(text in "\\PC{0,20}", bytes in prop::collection::vec(any::<u8>(), 0..20), value in any_record(),
        keyword in "\\$ref|\\$id|\\$schema|pattern|items|type|enum|required|dependencies|allOf|multipleOf") {
        for value in [value, json!(text)] {
            // The metaschema does not look into an unknown keyword.
            let hidden = json!({"$ref": "#/hidden", "hidden": {&keyword: value}});
            for text in [text.clone(), json!({&keyword: value}).to_string(), hidden.to_string()] {
                if let Ok(schema) = parse_with(&text, &[]) {
                    let _ = (schema.check(&bytes), schema.check(b"[1]"), schema.incompatibilities(&schema));
                }
            }
        }
    }

    #[test]
    fn a_compatible_reader_allows_what_the_writer_allows(
        texts in prop::collection::vec(any_schema(), 6),
        records in prop::collection::vec(any_record(), 12),
    ) {
        let schemas: Vec<_> = texts.iter().filter_map(|it| parse_with(&it.to_string(), &[]).ok()).collect();
        for writer in &schemas {
            prop_assert_eq!(error_types(writer, writer), "");
            let records = records.iter().map(Value::to_string);
            let written: Vec<_> = records.filter(|it| writer.check(it.as_bytes()).is_ok()).collect();
            for reader in schemas.iter().filter(|it| it.incompatibilities(writer).is_empty()) {
                for record in &written {
                    prop_assert_eq!(mismatch(reader, record), "", "{} {} {}", reader.text(), writer.text(), record);
                }
            }
        }
    }
}

#[test]
fn patterns_that_are_slow_to_compile_are_limited_only_in_new_schemas() {
    let with = |flags: &str, classes: usize| {
        // Java does not know this class, so the pattern is not translated.
        let pattern = format!(r"{flags}\p{{Greek}}{}", "[a-z]".repeat(classes - 1));
        // Older drafts allow no flags in patterns.
        json!({"$schema": "https://json-schema.org/draft/2020-12/schema", "pattern": pattern})
            .to_string()
    };
    let parse = |text: &str| Schema::parse(SchemaType::Json, text, &[]).map(drop);
    assert_eq!(parse(&with("(?i)", 100)), Ok(()));
    assert_eq!(parse(&with("(?:i)", 101)), Ok(()));
    let error = parse(&with("(?si)", 101)).unwrap_err();
    assert!(
        error.0.contains("limit of 100 character classes"),
        "{error}"
    );
    assert!(Schema::parse_stored(SchemaType::Json, &with("(?i)", 101), &[]).is_ok());
}

#[test]
fn the_size_of_a_schema_includes_its_compiled_patterns() {
    let size = |pattern: &str| schema(&format!("{{'pattern':'{pattern}'}}")).size_bytes(0);
    assert!(size("^[a-z]+$") < 64 << 10);
    assert!(size("^(?:.,){1,500}$") > 1 << 20);
}

#[test]
fn the_compiled_patterns_of_a_new_schema_are_limited_by_their_own_sizes() {
    let with = |large: usize, small: usize| {
        let large = (0..large).map(|it| format!("^(?:.,){{1,{}}}$", 1_100 + it));
        let patterns = large.chain((0..small).map(|it| format!("^[a-z]+{it}$")));
        let all: Vec<_> = patterns.map(|it| json!({"pattern": it})).collect();
        Schema::parse(SchemaType::Json, &json!({"allOf": all}).to_string(), &[]).map(drop)
    };
    assert_eq!(with(1, 40), Ok(()));
    let error = with(17, 0).unwrap_err();
    assert!(error.0.contains("bytes for compiled patterns"), "{error}");
}
