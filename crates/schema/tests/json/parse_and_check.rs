//! Texts, drafts, references and records.

use crate::json::samples::{
    DRAFT_4, DRAFT_2019, DRAFT_2020, assert_rejected, json, mismatch, parse_with, schema,
};

#[test]
fn the_text_keeps_the_order_of_keys_and_the_normalized_text_sorts_them() {
    let first = schema(
        "\u{feff}{ 'title': 'Order',\r\n 'properties': {'b': {'enum': [2, 1.5]}, 'a': true} }",
    );
    assert_eq!(
        first.text(),
        json("{'title':'Order','properties':{'b':{'enum':[2,1.5]},'a':true}}")
    );
    assert_eq!(
        first.normalized_text(),
        json("{'properties':{'a':true,'b':{'enum':[2,1.5]}},'title':'Order'}")
    );
    assert_eq!(schema(&first.text()).text(), first.text());
    assert_eq!(first.record_names(), ["Order"]);
    assert_eq!(schema("true").record_names(), [""; 0]);
}

#[test]
fn the_draft_decides_what_keywords_mean() {
    let beside_ref = "'$ref':'#/definitions/a','definitions':{'a':{}},'type':'string'";
    for (keywords, record, fits) in [
        (
            format!("{DRAFT_4},'maximum':3,'exclusiveMaximum':true"),
            "3",
            false,
        ),
        (format!("{DRAFT_4},'const':1"), "2", true),
        (
            "'$schema':'http://json-schema.org/draft-06/schema#','const':1".to_owned(),
            "2",
            false,
        ),
        ("'if':true,'then':false".to_owned(), "2", false),
        (
            "'$schema':'http://json-schema.org/schema#','items':[false]".to_owned(),
            "[1]",
            false,
        ),
        (beside_ref.to_owned(), "1", true),
        (format!("{DRAFT_2019},{beside_ref}"), "1", false),
        ("'prefixItems':[false]".to_owned(), "[1]", true),
        (format!("{DRAFT_2020},'prefixItems':[false]"), "[1]", false),
        (
            format!(
                "{DRAFT_2020},'$dynamicAnchor':'n','type':'array','items':{{'$dynamicRef':'#n'}}"
            ),
            "[[1]]",
            false,
        ),
        (
            format!(
                "{DRAFT_2019},'$recursiveAnchor':true,'type':'array','items':{{'$recursiveRef':'#'}}"
            ),
            "[[]]",
            true,
        ),
    ] {
        assert_eq!(
            mismatch(&schema(&format!("{{{keywords}}}")), record).is_empty(),
            fits,
            "{keywords}"
        );
    }
}

#[test]
fn mistakes_are_named_with_their_place() {
    for (text, expected) in [
        ("{'type':\n}", "line 2"),
        ("[]", "an object, true or false"),
        (
            "{'properties':{'a':{'type':'text'}}}",
            "at '#/properties/a/type'",
        ),
        ("{'minLength':-1}", "at '#/minLength'"),
        (
            "{'items':{'properties':{'a':{'minLength':'1'}}}}",
            "at '#/items/properties/a/minLength'",
        ),
        ("{'$ref':'#/definitions/missing'}", "/definitions/missing"),
        ("{'title':'t','not':{'$ref':'#/title'}}", "not a schema"),
        ("{'pattern':'('}", "("),
        (
            &format!("{{'type':'{}'}}", "é".repeat(100_000)),
            "at '#/type'",
        ),
    ] {
        assert_rejected(text, &[], expected);
    }
}

#[test]
fn a_reference_that_was_not_given_is_refused() {
    for target in [
        "https://example.invalid/a.json",
        "a.json",
        "other-customer.json",
    ] {
        assert_rejected(
            &format!("{{'$ref':'{target}'}}"),
            &[("customer.json", "{}")],
            "never fetched",
        );
    }
    assert_rejected(
        "{'$ref':'a.json'}",
        &[("a.json", "{'type':1}")],
        "'a.json': at '#/type'",
    );
}

#[test]
fn references_are_found_by_their_names() {
    let customer =
        "{'definitions':{'id':{'type':'integer'}},'properties':{'id':{'$ref':'#/definitions/id'}}}";
    for (id, name) in [
        ("", "customer.json"),
        ("", "Customer"),
        ("", "../common/customer.json"),
        ("", "https://example.invalid/customer.json"),
        ("", "urn:shop:customer"),
        (
            "'$id':'https://example.invalid/shop/order.json',",
            "customer.json",
        ),
        (
            "'$id':'https://example.invalid/shop/order.json',",
            "./common/customer.json",
        ),
        ("'$id':'order.json',", "customer.json"),
    ] {
        let text = format!(
            "{{{id}'properties':{{'c':{{'$ref':'{name}'}},'i':{{'$ref':'{name}#/definitions/id'}}}}}}"
        );
        let order =
            parse_with(&text, &[(name, customer)]).unwrap_or_else(|why| panic!("{text}: {why}"));
        assert_eq!(mismatch(&order, "{'c':{'id':1},'i':2}"), "");
        assert_ne!(mismatch(&order, "{'c':{'id':'x'}}"), "");
        assert_ne!(mismatch(&order, "{'i':'x'}"), "");
    }
}

#[test]
fn references_have_their_own_draft_and_references() {
    let inner = format!(
        "{{{DRAFT_4},'id':'https://example.invalid/elsewhere','maximum':3,'exclusiveMaximum':true}}"
    );
    let references = [
        ("x/inner.json", &inner[..]),
        ("x/outer.json", "{'items':[{'$ref':'x/inner.json'}]}"),
    ];
    let root = parse_with(
        &format!("{{{DRAFT_2020},'$ref':'x/outer.json'}}"),
        &references,
    )
    .unwrap();
    assert_eq!(mismatch(&root, "[2, 9]"), "");
    assert_ne!(mismatch(&root, "[3]"), "");
}

#[test]
fn ids_and_anchors_within_the_schema_are_found() {
    let text =
        "{'$id':'https://example.invalid/root','definitions':{'a':{'$id':'#a','type':'null'},
        'b':{'$id':'b','items':{'$ref':'#/definitions/c'},'definitions':{'c':{'type':'null'}}}},
        'items':[{'$ref':'#a'},{'$ref':'b'},{'$ref':'https://example.invalid/root'}]}";
    assert_eq!(mismatch(&schema(text), "[null,[null],[null]]"), "");
    assert_ne!(mismatch(&schema(text), "[null,[1]]"), "");
    for draft in [
        "http://json-schema.org/draft-07/schema#",
        "https://json-schema.org/draft/2020-12/schema",
    ] {
        assert_ne!(
            mismatch(
                &schema(&format!("{{'$schema':'{draft}','$ref':'{draft}'}}")),
                "{'type':1}"
            ),
            ""
        );
    }
}

#[test]
fn a_mismatch_names_the_rule_and_shows_nothing_of_the_record() {
    let person = schema(
        "{'properties':{'age':{'type':'integer'}},'required':['age'],'additionalProperties':false}",
    );
    for (record, expected) in [
        ("{'age':'secret'}", "'#/properties/age/type'"),
        ("{'age':1,'secret':2}", "'#/additionalProperties'"),
        ("{}", "\"age\" is missing"),
        (
            "{'age':1} secret",
            "invalid JSON: trailing characters at line 1",
        ),
        ("", "invalid JSON"),
    ] {
        let why = mismatch(&person, record);
        assert!(why.contains(expected) && !why.contains("secret"), "{why}");
    }
    assert_eq!(mismatch(&person, " {'age':1}\n"), "");
    assert!(person.check(b"\"\xff\"").is_err());
}

#[test]
fn patterns_of_javascript_and_java_are_enforced() {
    for (pattern, matching, other) in [
        (r"^(?!\s*$).+", "a", "  "),
        (r"^(a)\1$", "aa", "ab"),
        (r"(?<!x)y", "ay", "xy"),
        (r"^[\w-\.]+@\w+$", "a-b.c@d", "a b@d"),
        (r"^\p{Alnum}+$", "a1", "é"),
        (r"^[\P{Alnum}x]$", "x", "y"),
        (r"\Qa.b\E", "a.b", "axb"),
        (r"\Aab\Z", "ab", "abc"),
        (r"^[\uD800-\uDBFF][\uDC00-\uDFFF]$", "\u{1F600}", "a"),
    ] {
        for keywords in [
            serde_json::json!({"pattern": pattern}),
            serde_json::json!({"patternProperties": {pattern: true}, "additionalProperties": false}),
        ] {
            let parsed = schema(&keywords.to_string());
            let fits = |text: &str| {
                let record = if keywords["pattern"].is_null() {
                    serde_json::json!({text: 1})
                } else {
                    text.into()
                };
                parsed.check(record.to_string().as_bytes()).is_ok()
            };
            assert_eq!((fits(matching), fits(other)), (true, false), "{keywords}");
        }
    }
}

#[test]
fn a_pattern_that_would_take_too_long_fails_the_record() {
    let record = |length| format!("'{}'", "a".repeat(length));
    let exponential = schema(r"{'pattern':'^(a|a?)+\\1b$'}");
    assert!(mismatch(&exponential, &record(60)).contains("more than 100000 steps"));
    let quadratic = schema("{'pattern':'(?=.*x)a'}");
    assert!(mismatch(&quadratic, &record(100_000)).contains("does not begin with ^"));
}

#[test]
fn what_people_write_against_the_meta_schema_is_accepted_and_enforced() {
    for keywords in [
        "'$schema':'urn:acme:meta'",
        "'examples':'a','required':['a','a']",
        "'$schema':'http://json-schema.org/draft-04/schema#','required':[]",
        "'$schema':'https://json-schema.org/draft/2020-12/schema','not':{'$id':'#/not','type':'null'}",
        "'allOf':[{'$ref':'#/definitions/Größe'},{'$ref':'#/$defs/Page[User]'}],'definitions':{'Größe':{},'Page[User]':{}}",
        "'definitions':{'unused':{'$ref':'#/definitions/missing'}}",
    ] {
        let parsed = schema(&format!(
            "{{'properties':{{'a':{{'type':'null'}}}},{keywords}}}"
        ));
        assert!(
            parsed.check(br#"{"a":null}"#).is_ok() && parsed.check(br#"{"a":1}"#).is_err(),
            "{keywords}"
        );
    }
}
