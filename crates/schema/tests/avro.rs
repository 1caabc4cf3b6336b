//! What Java's answers do not show: messages, the normalized text, the limits, and input that is made to hurt.
//!
//! Tests run on stacks of 2 MiB. The large cases would take minutes or forever with quadratic or exponential work.

use ottla_schema::{ReferencedText, Schema, SchemaType};
use proptest::prelude::*;

/// `'` stands for `"`.
fn parse(text: &str) -> Result<Schema, String> {
    Schema::parse(SchemaType::Avro, &text.replace('\'', "\""), &[]).map_err(|why| why.0)
}

fn valid(text: &str) -> Schema {
    parse(text).expect("the schema is valid")
}

fn rejection(text: &str) -> String {
    parse(text).err().expect("the schema is invalid")
}

fn mismatch(schema: &Schema, payload: &[u8]) -> String {
    schema.check(payload).expect_err("the bytes do not fit").0
}

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(",")
}

fn record(name: &str, fields: &str) -> String {
    format!("{{'type':'record','name':'{name}','fields':[{fields}]}}")
}

fn field(name: &str, type_text: &str) -> String {
    format!("{{'name':'{name}','type':{type_text}}}")
}

fn array(items: &str) -> String {
    format!("{{'type':'array','items':{items}}}")
}

fn long(value: i64) -> Vec<u8> {
    let mut bits = ((value << 1) ^ (value >> 63)) as u64;
    let mut bytes = Vec::new();
    while bits >= 0x80 {
        bytes.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    bytes.push(bits as u8);
    bytes
}

/// Records `T0` to `T{last}`, each with fields made from the name of the one before.
fn chain(last: usize, first_fields: &str, fields: impl Fn(&str) -> String) -> Vec<String> {
    let links = (0..last).map(|n| record(&format!("T{}", n + 1), &fields(&format!("'T{n}'"))));
    [record("T0", first_fields)]
        .into_iter()
        .chain(links)
        .collect()
}

/// A schema that uses the types of a chain, each of which is a reference.
fn with_chain(text: &str, chain: &[String]) -> Schema {
    let texts: Vec<_> = chain.iter().map(|link| link.replace('\'', "\"")).collect();
    let references: Vec<_> = texts
        .iter()
        .map(|text| ReferencedText { name: "T", text })
        .collect();
    let schema = Schema::parse(SchemaType::Avro, &text.replace('\'', "\""), &references);
    schema.expect("the schema is valid")
}

fn union(branches: &[String]) -> String {
    format!("[{}]", branches.join(","))
}

fn two_of(inner: &str) -> String {
    format!("{},{}", field("a", inner), field("b", inner))
}

fn use_in_every_way(schema: &Schema, payload: &[u8]) {
    assert!(parse_exactly(&schema.text()).is_some());
    schema.normalized_text();
    schema.formatted_text("resolved");
    schema.incompatibilities(schema);
    let _fits = schema.check(payload);
}

fn parse_exactly(text: &str) -> Option<Schema> {
    Schema::parse(SchemaType::Avro, text, &[]).ok()
}

#[test]
fn a_schema_can_be_shared_between_threads() {
    fn is_shared<T: Send + Sync>() {}
    is_shared::<Schema>();
}

#[test]
fn only_a_named_type_has_a_record_name() {
    assert_eq!(valid(&record("n.R", "")).record_names(), ["n.R"]);
    assert_eq!(
        valid("{'type':'fixed','name':'F','size':1}").record_names(),
        ["F"]
    );
    assert_eq!(valid(&array(&record("R", ""))).record_names(), [""; 0]);
}

#[test]
fn a_stored_schema_may_have_names_and_defaults_that_a_new_one_may_not() {
    let text = r#"{"type":"record","name":"R","namespace":"a-b","fields":[{"name":"x y","type":"string","default":null}]}"#;
    assert!(Schema::parse(SchemaType::Avro, text, &[]).is_err());
    let stored = Schema::parse_stored(SchemaType::Avro, text, &[]).unwrap();
    assert_eq!(
        (stored.text(), stored.check(b"\x02a")),
        (text.to_owned(), Ok(()))
    );
    assert!(
        stored.normalized_text().contains("a-b.R") || stored.normalized_text().contains("\"a-b\"")
    );
    assert_eq!(stored.incompatibilities(&stored), [""; 0]);
}

#[test]
fn a_refusal_names_the_cause_and_the_place() {
    let of_field = |type_text| rejection(&record("n.R", &field("a", type_text)));
    assert_eq!(
        of_field("['null','X']"),
        "in field 'a' of 'n.R': the type 'n.X' is not defined"
    );
    assert_eq!(
        of_field("['int','int']"),
        "in field 'a' of 'n.R': the union contains 'int' twice"
    );
    assert_eq!(
        of_field("'string','default':null"),
        "in field 'a' of 'n.R': the default null is not valid for the field's type (string)"
    );
    assert_eq!(
        of_field("{'type':'enum','name':'E'}"),
        "in enum 'n.E': \"symbols\" is missing"
    );
    assert_eq!(
        rejection("[\n 'int' 'long']"),
        "invalid JSON at line 2, column 8: expected , or ]"
    );
    let references = [ReferencedText {
        name: "n.X",
        text: "{}",
    }];
    let why = Schema::parse(SchemaType::Avro, "\"int\"", &references)
        .err()
        .unwrap();
    assert_eq!(why.0, "in the reference 'n.X': \"type\" is missing");
}

#[test]
fn a_refusal_quotes_little_of_a_long_text() {
    let long = "é".repeat(100_000);
    for text in [
        format!("'{long}'"),
        record(&long, ""),
        record(&format!("{long}.R"), ""),
        record("R", &field(&long, "'int'")),
        record("R", &field("a", &format!("'int','default':'{long}'"))),
    ] {
        assert!(rejection(&text).chars().count() < 200);
    }
    assert!(rejection(&record(&"a".repeat(1025), "")).contains("longer than 1024 bytes"));
}

#[test]
fn a_byte_order_mark_is_skipped_and_an_infinite_number_refused() {
    assert_eq!(valid("\u{feff}'int'").text(), "\"int\"");
    assert!(rejection("{'type':'int','p':1e999}").contains("too large"));
}

#[test]
fn normalizing_sorts_what_has_no_order_and_spells_defaults_by_their_type() {
    let normalized = |text: &str| valid(text).normalized_text().replace('"', "'");
    assert_eq!(
        normalized(
            "{'type':'bytes','z':{'b':1,'a':2},'a':1,'scale':2,'precision':4,'logicalType':'decimal'}"
        ),
        "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2,'a':1,'z':{'a':2,'b':1}}"
    );
    assert_eq!(
        normalized("{'type':'int','logicalType':'uuid','a':1}"),
        "{'type':'int','a':1,'logicalType':'uuid'}"
    );
    assert_eq!(
        normalized("{'type':'fixed','name':'n.F','doc':'','size':1,'aliases':['b','z.a','a']}"),
        "{'type':'fixed','name':'F','namespace':'n','size':1,'aliases':['a','b','z.a']}"
    );
    assert_eq!(
        normalized(&record(
            "R",
            &field("a", "'float','default':16777217,'aliases':['c','b']")
        )),
        record(
            "R",
            &field("a", "'float','default':1.6777216E7,'aliases':['b','c']")
        )
    );
    assert_eq!(
        normalized("{'type':'string','logicalType':'uuid','avro.java.string':'String'}"),
        "{'type':'string','avro.java.string':'String','logicalType':'uuid'}"
    );
    let of_second_branch = record("R", &field("a", "['null','string'],'default':'x'"));
    assert_eq!(normalized(&of_second_branch), of_second_branch);
}

#[test]
fn an_incompatibility_has_the_form_of_the_registry() {
    let reader = valid(&record("R", &field("a", "'int'")));
    assert_eq!(
        reader.incompatibilities(&valid(&record("R", ""))),
        [
            "{errorType:'READER_FIELD_MISSING_DEFAULT_VALUE', description:'A field in the reader schema \
             has no default value and is missing from the writer schema at path '/fields/0'', additionalInfo:'a'}"
        ]
    );
}

#[test]
fn a_mismatch_names_the_field_and_no_value() {
    let line = record(
        "L",
        &format!("{},{}", field("none", "'null'"), field("note", "'string'")),
    );
    let lines = field("lines", &format!("{{'type':'map','values':{line}}}"));
    let schema = valid(&record(
        "R",
        &format!("{},{lines}", field("paid", "'boolean'")),
    ));
    assert_eq!(schema.check(b"\x01\x02\x06key\x02x\x00"), Ok(()));
    assert_eq!(
        mismatch(&schema, b"\x01\x02\x06key\x02\xff\x00"),
        "at lines[].note: the string is not valid UTF-8"
    );
    assert_eq!(
        mismatch(&schema, b"\x01\x02\x02\xff"),
        "at lines[]: the string is not valid UTF-8"
    );
    assert_eq!(
        mismatch(&schema, b"\x02\x00"),
        "at paid: the boolean is neither 0 nor 1"
    );
    assert_eq!(
        mismatch(&schema, b"\x01\x00\x00"),
        "there are extra bytes after the Avro value"
    );
}

#[test]
fn numbers_and_indexes_must_be_in_their_range() {
    let (int, long_schema) = (valid("'int'"), valid("'long'"));
    for value in [i32::MIN, i32::MAX].map(i64::from) {
        assert_eq!(int.check(&long(value)), Ok(()));
        assert!(mismatch(&int, &long(value + value.signum())).contains("32 bits"));
    }
    assert_eq!(long_schema.check(&long(i64::MIN)), Ok(()));
    assert!(mismatch(&long_schema, &[&[0xff; 9][..], &[2]].concat()).contains("64 bits"));
    assert!(mismatch(&long_schema, &[0x80; 11]).contains("64 bits"));
    for index in [-1, 1] {
        assert!(mismatch(&valid("['null']"), &long(index)).contains("union index is out of range"));
        let enumeration = valid("{'type':'enum','name':'E','symbols':['A']}");
        assert!(mismatch(&enumeration, &long(index)).contains("enum index is out of range"));
    }
    assert!(mismatch(&valid("'string'"), &long(-1)).contains("negative"));
    assert!(mismatch(&valid("'string'"), &long(i64::MAX)).contains("truncated"));
}

#[test]
fn a_block_with_a_negative_count_must_have_its_size() {
    let schema = valid(&array("'int'"));
    assert_eq!(schema.check(&[3, 4, 0, 0, 2, 0, 0]), Ok(()));
    assert!(mismatch(&schema, &[3, 6, 0, 0, 0]).contains("size"));
    assert!(mismatch(&schema, &long(i64::MIN)).contains("items"));
}

#[test]
fn bytes_have_no_length_only_at_the_top() {
    assert_eq!(valid("'bytes'").check(b"\xffraw"), Ok(()));
    assert!(
        valid(&record("R", &field("a", "'bytes'")))
            .check(b"\xffraw")
            .is_err()
    );
}

#[test]
fn items_without_bytes_take_no_time() {
    let doubling = chain(200, "", two_of);
    for items in ["'null'", "'T200'", "{'type':'fixed','name':'F','size':0}"] {
        let schema = with_chain(&array(&array(items)), &doubling);
        let inner = [long(2_000_000_000), long(0)].concat();
        assert_eq!(
            schema.check(&[long(1000), inner.repeat(1000), long(0)].concat()),
            Ok(())
        );
        assert!(mismatch(&schema, &[long(1), long(1 << 60)].concat()).contains("items"));
    }
}

#[test]
fn a_record_that_always_contains_itself_is_valid_and_has_no_value() {
    for fields in [
        field("a", "'R'"),
        two_of("'R'"),
        field("a", &record("S", &field("b", "'R'"))),
    ] {
        let schema = valid(&record("R", &fields));
        assert!(mismatch(&schema, &[]).contains("contains itself"));
        assert!(schema.incompatibilities(&schema).is_empty());
        assert_eq!(valid(&array(&record("R", &fields))).check(&[0]), Ok(()));
    }
}

#[test]
fn a_value_may_be_deep_up_to_a_limit() {
    for (next, end) in [("['null','R']".to_owned(), 1), (array("'R'"), 1000)] {
        let schema = valid(&record(
            "R",
            &format!("{},{}", field("v", "'int'"), field("next", &next)),
        ));
        assert_eq!(
            schema.check(&[[0, 2].repeat(999), vec![0; 1 + end]].concat()),
            Ok(())
        );
        let why = mismatch(&schema, &[0, 2].repeat(100_000));
        assert!(why.contains("deeper than 2000") && why.len() < 200, "{why}");
    }
    let only_arrays = valid(&record("R", &field("a", &array("'R'"))));
    assert!(mismatch(&only_arrays, &[2; 100_000]).contains("deeper than 2000"));
}

#[test]
fn a_text_may_be_deep_up_to_a_limit() {
    let arrays = |depth| (0..depth).fold("'int'".to_owned(), |inner, _| array(&inner));
    let records = (0..85).fold("'int'".to_owned(), |inner, n| {
        record(&format!("R{n}"), &field("a", &inner))
    });
    let value = format!("{}{}", "[".repeat(250), "]".repeat(250));
    let inner = record(
        "I",
        &field(
            "a",
            &format!("{},'default':{value},'p':{value}", arrays(250)),
        ),
    );
    for text in [arrays(256), records, record("R", &two_of(&inner))] {
        let schema = valid(&text);
        use_in_every_way(&schema, &[2; 300]);
        assert!(schema.incompatibilities(&schema).is_empty());
    }
    for text in [arrays(257), "[".repeat(1 << 20), "{'a':".repeat(200_000)] {
        assert!(rejection(&text).contains("deeper than 256"));
    }
}

#[test]
fn a_chain_of_thousands_of_types_is_read_printed_and_checked() {
    let mut links = chain(12_000, &field("a", "'int'"), |inner| field("a", inner));
    let flat = valid(&union(&links));
    assert!(flat.incompatibilities(&flat).is_empty());

    let deep = with_chain(&array("'T12000'"), &links);
    assert!(deep.formatted_text("resolved").unwrap().contains("\"T0\""));
    assert!(deep.incompatibilities(&deep)[0].contains("deeper than 512"));
    assert_eq!(
        deep.check(&[long(200_000), vec![0; 200_001]].concat()),
        Ok(())
    );
    assert_eq!(
        mismatch(&deep, &[2]),
        "at [].a.a.a.a….a.a.a.a.a: the data is truncated"
    );

    links.reverse();
    let why = rejection(&union(&links));
    assert!(
        why.contains("first use") && why.contains("deeper than 256"),
        "{why}"
    );
}

#[test]
fn exponentially_many_incompatibilities_give_a_hundred_short_messages() {
    let schema = |leaf| with_chain("'T400'", &chain(400, &field("a", leaf), two_of));
    let messages = schema("'int'").incompatibilities(&schema("'string'"));
    assert_eq!(messages.len(), 100);
    assert!(
        messages
            .iter()
            .all(|it| it.contains("TYPE_MISMATCH") && it.len() < 600)
    );
}

#[test]
fn wide_types_are_compared_in_few_steps() {
    let fields = record(
        "R",
        &list(20_000, |n| field(&format!("f{n}"), "['null','int']")),
    );
    let symbols = format!(
        "{{'type':'enum','name':'E','symbols':[{}]}}",
        list(50_000, |n| format!("'s{n}'"))
    );
    let namesakes = format!(
        "[{}]",
        list(10_000, |n| record(
            &format!("n{n}.V"),
            &field(&format!("f{n}"), "'int'")
        ))
    );
    for schema in [fields, symbols, namesakes].map(|text| valid(&text)) {
        assert!(schema.incompatibilities(&schema).is_empty());
    }
}

#[test]
fn a_comparison_of_each_type_with_each_ends_at_a_limit() {
    let writer = valid(&format!(
        "[{}]",
        list(1000, |n| record(&format!("n{n}.V"), ""))
    ));
    let reader = valid(&record(
        "V",
        &list(2000, |n| field(&format!("f{n}"), "'int','default':0")),
    ));
    assert_eq!(
        reader.incompatibilities(&writer),
        [
            "The schemas cannot be compared: the schemas are too complex for the compatibility check, \
             which is limited to 1000000 steps"
        ]
    );
}

#[test]
fn defaults_that_rely_on_defaults_end_at_a_limit() {
    let doubling = chain(60, "", |inner| two_of(&format!("{inner},'default':{{}}")));
    assert!(rejection(&union(&doubling)).contains("steps"));
    let uses = |name, other| {
        record(
            name,
            &field("a", &format!("['null','{other}'],'default':{{}}")),
        )
    };
    assert!(rejection(&union(&[uses("A", "B"), uses("B", "A")])).contains("deeper than 512"));
}

/// Mostly valid, with few names so that they meet.
fn any_schema_text() -> impl Strategy<Value = String> {
    let name = || prop::sample::select(&["A", "B", "n.A"][..]);
    let primitives = &[
        "null", "boolean", "int", "long", "double", "bytes", "string",
    ][..];
    let leaf = prop_oneof![
        6 => prop::sample::select(primitives).prop_map(|it| format!("'{it}'")),
        1 => name().prop_map(|it| format!("'{it}'")),
        1 => name().prop_map(|it| format!("{{'type':'fixed','name':'{it}','size':0}}")),
        1 => name().prop_map(|it| format!("{{'type':'enum','name':'{it}','symbols':['x']}}")),
    ];
    let defaults = &[
        "",
        "",
        "",
        ",'default':{}",
        ",'default':null",
        ",'default':[1]",
    ][..];
    leaf.prop_recursive(4, 12, 3, move |inner| {
        let fields = prop::collection::vec((inner.clone(), prop::sample::select(defaults)), 0..3);
        prop_oneof![
            inner.clone().prop_map(|it| array(&it)),
            inner
                .clone()
                .prop_map(|it| format!("{{'type':'map','values':{it}}}")),
            prop::collection::vec(inner, 0..3).prop_map(|it| union(&it)),
            (name(), fields).prop_map(|(name, fields)| {
                let one =
                    |n: usize| field(&format!("f{n}"), &format!("{}{}", fields[n].0, fields[n].1));
                record(name, &list(fields.len(), one))
            }),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_schema_and_no_bytes_panic(
        texts in [any_schema_text(), any_schema_text()],
        payload in prop::collection::vec(prop_oneof![0..5_u8, any::<u8>()], 0..24),
    ) {
        let schemas: Vec<_> = texts.iter().flat_map(|text| parse(text)).collect();
        for schema in &schemas {
            use_in_every_way(schema, &payload);
            schema.incompatibilities(&schemas[0]);
        }
    }

    #[test]
    fn no_text_panics(
        text in any_schema_text(),
        at in any::<prop::sample::Index>(),
        noise in r#"[\[\]{}"\\/*,:.eu0-9é\n-]{0,4}|\PC{0,8}"#,
    ) {
        let (before, after) = text.split_at(at.index(text.len()));
        for text in [format!("{before}{noise}{after}"), format!("{before}{noise}"), noise] {
            if let Ok(schema) = parse(&text) {
                use_in_every_way(&schema, text.as_bytes());
            }
        }
    }
}
