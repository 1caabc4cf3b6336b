//! The rules of compatibility.

use crate::json::samples::{DRAFT_4, DRAFT_2020, error_types, parse_with, schema};

/// A line has the writer's keywords, the reader's, and the error types. Each side must also read itself.
fn assert_cases(cases: &str) {
    let short = [
        ("INT", "{'type':'integer'}"),
        ("NUM", "{'type':'number'}"),
        ("STR", "{'type':'string'}"),
        ("CLOSED", "'additionalProperties':false"),
        ("DRAFT4", DRAFT_4),
        ("DRAFT2020", DRAFT_2020),
    ];
    let whole = |keywords: &str| {
        schema(&short.iter().fold(format!("{{{keywords}}}"), |text, it| {
            text.replace(it.0, it.1)
        }))
    };
    for case in cases.lines().filter(|it| !it.trim().is_empty()) {
        let parts: Vec<&str> = case.split('|').map(str::trim).collect();
        let (writer, reader) = (whole(parts[0]), whole(parts[1]));
        assert_eq!(error_types(&reader, &writer), parts[2], "{case}");
        assert_eq!(
            error_types(&reader, &reader) + &error_types(&writer, &writer),
            "",
            "{case}"
        );
    }
}

#[test]
fn types_and_enums_may_only_widen() {
    assert_cases(
        "
        'type':'integer' | 'type':'number','title':'new' |
        'type':'number' | 'type':'integer' | TYPE_NARROWED
        'type':'integer' | 'type':'boolean' | TYPE_CHANGED
        'type':'string' | |
        | 'type':'string' | TYPE_CHANGED
        'type':'string' | 'type':['null','string'] |
        'type':['null','string'] | 'type':'string' | TYPE_CHANGED
        'properties':{'a':INT} | 'type':'object','properties':{'a':INT} |
        'enum':['a','b'] | 'enum':['c','b','a'] |
        'enum':['a','b'] | 'enum':['a'] | ENUM_ARRAY_NARROWED
        'enum':['a','b'] | 'enum':['b','c'] | ENUM_ARRAY_CHANGED
        'const':1.0 | 'enum':[1,2] | TYPE_CHANGED
        'const':1 | 'const':2 | ENUM_ARRAY_CHANGED
        'enum':['a'] | 'type':'string' | TYPE_CHANGED
        'enum':['a'] | 'type':'integer' | TYPE_CHANGED
        'type':'string' | 'type':'string','enum':['a'] | TYPE_CHANGED",
    );
}

#[test]
fn each_bound_may_loosen_or_go_but_not_tighten_or_come() {
    let upper =
        "maximum:MAXIMUM exclusiveMaximum:EXCLUSIVE_MAXIMUM maxLength:MAX_LENGTH maxItems:MAX_ITEMS
        maxProperties:MAX_PROPERTIES";
    let lower = upper
        .replace("max", "min")
        .replace("Max", "Min")
        .replace("MAX", "MIN");
    for (bounds, loose, tight, change) in [(upper, 9, 5, "DECREASED"), (&lower, 5, 9, "INCREASED")]
    {
        for (keyword, name) in bounds
            .split_whitespace()
            .filter_map(|it| it.split_once(':'))
        {
            let kinds = [
                ("Length", "string"),
                ("Items", "array"),
                ("Properties", "object"),
            ];
            let kind = kinds
                .iter()
                .find(|it| keyword.ends_with(it.0))
                .map_or("number", |it| it.1);
            assert_cases(&format!(
                "
                '{keyword}':{tight} | '{keyword}':{loose} |
                '{keyword}':{tight} | |
                '{keyword}':{loose} | '{keyword}':{tight} | {name}_{change}
                'type':'{kind}' | '{keyword}':{tight} | {name}_ADDED"
            ));
        }
    }
}

#[test]
fn strings_and_numbers_have_further_rules() {
    assert_cases(
        "
        'pattern':'a' | |
        'type':'string' | 'pattern':'a' | PATTERN_ADDED
        'pattern':'a+' | 'pattern':'a*' | PATTERN_CHANGED
        'type':'string' | 'minLength':0 | MIN_LENGTH_ADDED
        'maximum':9007199254740993 | 'maximum':9007199254740992 | MAXIMUM_DECREASED
        'exclusiveMaximum':5 | 'maximum':5 | MAXIMUM_ADDED
        'maximum':5 | 'exclusiveMaximum':5 | EXCLUSIVE_MAXIMUM_ADDED
        DRAFT4,'minimum':5,'exclusiveMinimum':true | 'exclusiveMinimum':5 | EXCLUSIVE_MINIMUM_ADDED
        'multipleOf':6 | 'multipleOf':3 |
        'multipleOf':0.3 | 'multipleOf':0.1 |
        'multipleOf':3 | 'multipleOf':6 | MULTIPLE_OF_EXPANDED
        'multipleOf':3 | 'multipleOf':2 | MULTIPLE_OF_CHANGED
        'type':'number' | 'multipleOf':1 | MULTIPLE_OF_ADDED",
    );
}

#[test]
fn properties_come_and_go_as_the_content_models_allow() {
    assert_cases("
        'properties':{'a':INT} | 'properties':{'a':NUM} |
        'properties':{'a':NUM} | 'properties':{'a':INT} | TYPE_NARROWED
        'type':'object' | 'properties':{'a':INT} | OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL
        'type':'object' | 'properties':{'a':{'description':'any'}} |
        'properties':{'a':INT} | 'type':'object' |
        CLOSED | CLOSED,'properties':{'a':INT} |
        CLOSED,'properties':{'a':INT} | 'properties':{'b':INT} |
        CLOSED,'properties':{'a':INT} | CLOSED | PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL
        CLOSED,'properties':{'a':false} | CLOSED |
        'type':'object' | CLOSED | ADDITIONAL_PROPERTIES_REMOVED
        'type':'object' | 'additionalProperties':INT | ADDITIONAL_PROPERTIES_NARROWED
        'additionalProperties':INT | 'additionalProperties':NUM,'properties':{'a':NUM} |
        'additionalProperties':INT | 'properties':{'a':STR} | PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL
        CLOSED,'properties':{'a':INT} | 'additionalProperties':NUM |
        CLOSED,'properties':{'a':INT} | 'additionalProperties':STR | PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL
        'patternProperties':{'^s_':STR} | 'patternProperties':{'^s_':STR},'properties':{'s_a':STR} |
        'patternProperties':{'^s_':STR} | 'properties':{'s_a':INT} | PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL
        CLOSED,'properties':{'s_a':STR} | CLOSED,'patternProperties':{'^s_':STR} |
        'patternProperties':{'^s_':STR},'properties':{'s_a':{}} | |
        CLOSED,'patternProperties':{'^s_':STR} | CLOSED |
        'type':'object' | 'patternProperties':{'^s_':STR} |");
}

#[test]
fn the_reader_may_not_require_more_unless_it_has_a_default() {
    assert_cases("
        'required':['a','b'] | 'required':['a'] |
        'properties':{'a':INT} | 'properties':{'a':INT},'required':['a'] | REQUIRED_ATTRIBUTE_ADDED
        'properties':{'a':INT} | 'properties':{'a':{'default':0}},'required':['a'] |
        CLOSED | 'properties':{'a':INT},'required':['a'] | REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL
        CLOSED | 'properties':{'a':{'$ref':'#/definitions/a'}},'required':['a'],'definitions':{'a':{'default':0}} | REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL
        'dependencies':{'a':['b','c']} | DRAFT2020,'dependentRequired':{'a':['b']} |
        'type':'object' | DRAFT2020,'dependentRequired':{'a':['b']} | DEPENDENCY_ARRAY_ADDED
        'dependencies':{'a':['b']} | 'dependencies':{'a':['b','c']} | DEPENDENCY_ARRAY_EXTENDED
        'dependencies':{'a':['b']} | 'dependencies':{'a':['c']} | DEPENDENCY_ARRAY_CHANGED
        'type':'object' | 'dependencies':{'a':{'required':['b']}} | DEPENDENCY_SCHEMA_ADDED
        'dependencies':{'a':{}} | DRAFT2020,'dependentSchemas':{'a':{'required':['b']}} | TYPE_CHANGED");
}

#[test]
fn items_come_and_go_like_properties() {
    assert_cases("
        'items':INT | 'items':NUM |
        'items':INT | 'items':STR | TYPE_CHANGED
        'type':'array' | 'uniqueItems':true | UNIQUE_ITEMS_ADDED
        'items':[INT,INT] | 'items':[INT] |
        'items':[INT] | 'items':[INT,INT] | ITEM_ADDED_TO_OPEN_CONTENT_MODEL
        'items':[INT],'additionalItems':false | 'items':[INT,STR],'additionalItems':INT |
        'items':[INT,INT],'additionalItems':false | 'items':[INT],'additionalItems':false | ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL
        'items':[INT] | 'items':[INT],'additionalItems':false | ADDITIONAL_ITEMS_REMOVED
        'items':[INT] | 'items':INT | SCHEMA_ADDED
        'items':[INT],'additionalItems':INT | 'items':[INT,STR] | ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL
        'items':[INT],'additionalItems':STR | DRAFT2020,'prefixItems':[NUM],'items':STR |
        'items':[NUM] | DRAFT2020,'prefixItems':[INT] | TYPE_NARROWED");
}

#[test]
fn alternatives_may_come_and_conditions_may_go() {
    assert_cases("
        'type':'string' | 'oneOf':[INT,STR] |
        'oneOf':[STR] | 'type':'string' |
        'oneOf':[STR,INT] | 'anyOf':[NUM,{'type':'null'},STR] |
        'type':['string','integer'] | 'oneOf':[INT,STR] | COMBINED_TYPE_CHANGED
        'oneOf':[INT,STR] | 'type':['string','integer'] |
        'oneOf':[INT,STR] | 'oneOf':[STR] | SUM_TYPE_NARROWED
        'oneOf':[INT,STR] | 'type':'integer' | TYPE_CHANGED
        'anyOf':[INT,STR] | 'anyOf':[INT,{'type':'string','maxLength':1}] | COMBINED_TYPE_SUBSCHEMAS_CHANGED
        'allOf':[STR,{'maxLength':1}] | 'allOf':[STR] |
        'allOf':[STR,{'maxLength':1}] | 'allOf':[{'maxLength':2},STR] |
        'allOf':[STR,{'maxLength':1}] | 'allOf':[STR,{'minLength':1}] | COMBINED_TYPE_SUBSCHEMAS_CHANGED
        'allOf':[STR] | 'allOf':[STR,{'maxLength':1}] | PRODUCT_TYPE_EXTENDED
        'type':'object','oneOf':[{'required':['a']},{'required':['b']}] | 'type':'object','oneOf':[{'required':['b']},{'required':['c']},{'required':['a']}] |
        'type':'object','anyOf':[{'required':['a']}] | 'type':'object','maxProperties':1 | TYPE_CHANGED
        'not':NUM | 'not':INT |
        'not':INT | 'not':NUM | NOT_TYPE_EXTENDED
        'type':'string' | 'not':INT | TYPE_CHANGED
        'type':'object' | 'not':{} | TYPE_CHANGED");
}

#[test]
fn references_are_followed_also_in_circles() {
    assert_cases("
        'items':INT | 'items':{'$ref':'#/$defs/a'},'$defs':{'a':NUM} |
        'items':{'$ref':'#/$defs/a'},'$defs':{'a':NUM} | 'items':INT | TYPE_NARROWED
        'properties':{'next':{'$ref':'#'},'v':INT} | 'properties':{'next':{'$ref':'#'},'v':NUM} |
        'properties':{'next':{'$ref':'#'},'v':NUM} | 'properties':{'next':{'$ref':'#'},'v':INT} | TYPE_NARROWED");
    let with = |inner| {
        parse_with(
            "{'properties':{'a/b':{'$ref':'c.json'}}}",
            &[("c.json", inner)],
        )
        .unwrap()
    };
    let expected = "{errorType:\"OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL\", description:\"The property at path \
        '#/properties/a~1b/properties/x' is only in the reader's schema and restricts its values, but the writer's \
        schema allows any value there (open content model)\"}";
    assert_eq!(
        with("{'properties':{'x':{'type':'null'}}}").incompatibilities(&with("{'type':'object'}")),
        [expected]
    );
}

#[test]
fn what_was_assumed_in_a_failed_alternative_is_forgotten() {
    // While `a` is tried, `b` seems to fit, since it leads back to `a`.
    let with = |kind: &str| {
        schema(&format!("{{'items':[{{'anyOf':[{{'$ref':'#/$defs/a'}},true]}},{{'$ref':'#/$defs/b'}}],'$defs':{{
            'a':{{'items':[{{'$ref':'#/$defs/b'}},{{'type':'{kind}'}}]}},'b':{{'items':{{'$ref':'#/$defs/a'}}}}}}}}"))
    };
    assert_eq!(
        error_types(&with("integer"), &with("number")),
        "COMBINED_TYPE_SUBSCHEMAS_CHANGED TYPE_NARROWED"
    );
}

#[test]
fn at_most_a_hundred_incompatibilities_are_listed() {
    let many: Vec<String> = (0..150).map(|it| format!("'p{it}':false")).collect();
    let reader = schema(&format!("{{'properties':{{{}}}}}", many.join(",")));
    assert_eq!(
        reader.incompatibilities(&schema("{'type':'object'}")).len(),
        100
    );
}

#[test]
fn unevaluated_members_and_counts_of_contained_items_are_compared() {
    assert_cases("
        DRAFT2020,'properties':{},'unevaluatedProperties':false | DRAFT2020,'properties':{'a':INT},'unevaluatedProperties':false |
        DRAFT2020,'properties':{} | DRAFT2020,'properties':{},'unevaluatedProperties':false | UNEVALUATED_PROPERTIES_REMOVED
        DRAFT2020,'contains':INT | DRAFT2020,'contains':INT,'minContains':2 | MIN_CONTAINS_INCREASED
        DRAFT2020,'prefixItems':[INT,INT],'unevaluatedItems':STR | DRAFT2020,'prefixItems':[INT],'unevaluatedItems':STR | ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL");
}

#[test]
fn an_alternative_gives_up_its_partner_if_it_has_another() {
    assert_cases("'anyOf':[INT,NUM] | 'anyOf':[NUM,INT] |");
}

#[test]
fn the_lenient_policy_allows_optional_properties_in_open_objects() {
    let is_allowed = |reader| {
        let writer = schema("{'type':'object'}");
        schema(reader)
            .incompatibilities_under(ottla_schema::CompatibilityPolicy::Lenient, &writer)
            .is_empty()
    };
    assert!(is_allowed(
        "{'properties':{'a':{'type':'null'}},'additionalProperties':false}"
    ));
    assert!(!is_allowed(
        "{'properties':{'a':{'type':'null'}},'required':['a']}"
    ));
}
