//! The seeds that need nothing of Kafka's protocol.

#[allow(dead_code, reason = "only the encoder is used")]
#[path = "../../../crates/security/src/tls/der_parts.rs"]
mod der_parts;

use der_parts::{INTEGER, OCTET_STRING, SEQUENCE, encode, field};
use ottla_job_rules::function::frames::{FunctionResult, ResultPart, WorkerBatch, outcomes_frame};
use ottla_job_rules::function::state::PreviousState;
use ottla_schema::{Schema, SchemaType};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

pub fn certificates() -> std::io::Result<Vec<Vec<u8>>> {
    let mut seeds = Vec::new();
    for file in std::fs::read_dir("../crates/security/tests/certificates")? {
        seeds.extend(CertificateDer::from_pem_file(file?.path()).map(|it| it.to_vec()));
    }
    Ok(seeds)
}

pub fn kerberos() -> Vec<Vec<u8>> {
    let sequence = |fields: &[&[u8]]| {
        let fields: Vec<_> = (0..)
            .zip(fields)
            .map(|(number, value)| encode(field(number), &[value]))
            .collect();
        encode(SEQUENCE, &[&fields.concat()])
    };
    let (five, realm, time): (&[u8], &[u8], &[u8]) =
        (&[INTEGER, 1, 5], b"\x1b\x01R", b"\x18\x0f20270115080000Z");
    let client = sequence(&[five, &encode(SEQUENCE, &[b"\x1b\x03ann\x1b\x01h"])]);
    let bytes =
        |kind: u8, bytes: &[u8]| sequence(&[&[INTEGER, 1, kind], &encode(OCTET_STRING, &[bytes])]);
    let flags = [3, 5, 0, 0, 8, 0, 0];
    let ticket = sequence(&[
        &flags,
        &bytes(17, &[7; 16]),
        realm,
        &client,
        &bytes(1, b""),
        time,
        time,
        time,
    ]);
    let mut seeds = vec![b"\0\x05\x02\0\0\0\x25\0\x01\0\x01R\0\x01k\0\0\0\x01\0\0\0\0\x01\0\x11\0\x100123456789abcdef".to_vec(), vec![2, 0, 0x60]];
    for (choice, kind, flags) in [(3, 17, 0), (3, 19, 2), (0x23, 17, 6), (0x23, 19, 4)] {
        let authenticator = sequence(&[
            five,
            realm,
            &client,
            &bytes(1, b"sum"),
            five,
            time,
            &bytes(kind, &[9; 16]),
            five,
        ]);
        let last = [&[5, 4, flags, 255, 0, 12, 0, 0][..], &[1; 60]].concat();
        let parts = [
            [&[choice], &*encode(0x63, &[&ticket])].concat(),
            encode(0x62, &[&authenticator]),
            last,
        ];
        seeds.push(parts.join(&[255, 255][..]));
    }
    seeds
}

pub fn http_inputs() -> Vec<Vec<u8>> {
    let seeds = [
        "\0{\"records\": [{\"key\": \"a\\u00e4\", \"value\": {\"b\": [1.5e3, null, true]}, \"partition\": 0}]}",
        "\x01Basic YW5uOnNlY3JldA==",
        "\x01n,a=ann,\x01auth=Bearer abc\x01\x01",
        "\x01eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbm4iLCJleHAiOjk5OTk5OTk5OTl9.",
        "\x01eyJhbGciOiJFUzUxMiJ9.e30.AAAA",
        "\x01eyJhbGciOiJSUzI1NiIsImtpZCI6InIifQ.e30.AAAA",
        "\x01{\"keys\": [{\"kty\": \"RSA\", \"n\": \"AAEC+/8=\", \"e\": \"AQAB\"}]}",
        "\x02$.items[*].price > 10\n{\"items\": [{\"price\": 11}]}",
        "\x02$['a b'][0] != \"x\"\n{\"a b\": [\"y\"]}",
        "\x02@value_message == a or not (.n > 1,000 and @key | startswith('k'))\n{\"n\": 2}",
        "\x02.a[0], @key_message, @offset\n{\"a\": [1]}",
        "\x03{\"a\": [\"}\\\"\", {}]}\r\n[[1], {}]\"b\\\\\" 12 {\"c\n{}",
        "\x04{\"a long name\": [\"with \\\" and \\\\\", -1.50e0, true]}",
        "\x01eyJhbGciOiJub25lIn0.eyJleHAiOjk5OTksImVtYWlsIjoiYSIsImVtYWlsX3ZlcmlmaWVkIjp0cnVlLCJoYXNncm91cHMiOmZhbHNlLCJfY2xhaW1fbmFtZXMiOnsiZ3JvdXAiOiJzIn19.",
    ];
    seeds.map(|it| it.as_bytes().to_vec()).into()
}

pub fn peer_messages() -> Vec<Vec<u8>> {
    let status = br#"{"version":1,"has_controller":true,"metadata_offset":5,"is_out_of_touch":false,"is_stopping":false,"reaches":[1,2]}"#;
    vec![
        [&[0xff; 20], &status[..]].concat(),
        br#"{"accepts_bundles":true,"accepts_pieces":true,"frame_bytes_max":1024,"relay_to":2}"#
            .to_vec(),
        // Two pieces, and a lookup of two keys.
        b"\x0b\x03\0\0\0\x03\0\0\0\0ab\x0a\x03\0\0\0\x03\0\0\0\x02c".to_vec(),
        [&[3], &[0; 13][..], b"\0\0\0\x01b\0\0\0\x01a"].concat(),
    ]
}

/// Names of objects, and write-ahead logs.
pub fn stored_files() -> Vec<Vec<u8>> {
    let names = [
        "5-2-0000abcd.segment",
        "7.manifest.deleted-99",
        "7.restored#1",
    ];
    let mut seeds = Vec::from(names.map(|it| [&[6], it.as_bytes()].concat()));
    let record = [&[0, 0xff], &[2; 48][..], b"\0\0\0\x01a"].concat();
    for first in [0, 10, u64::MAX - 3] {
        for rounds in [&[0, 2, 0, 4][..], &[0, 1, 0x12, 0x20], &[1, 0], &record] {
            seeds.push([&[7], &first.to_be_bytes()[..], rounds].concat());
        }
    }
    seeds
}

pub fn settings() -> Vec<Vec<u8>> {
    let seeds: &[&[u8]] = &[
        b"\0\xef\xbb\xbfa=\xc3\xa4\r\nb=\xe4",
        b"\0\xff\xfea\0\n\0\x3d\xd8\0\xde",
        b"\0\xfe\xff\0a\0\r\0\0",
        b"\x01SSL://a.example:9093, [fe80::1%eth0]:1,b",
        b"\x0110.1.2.3/8",
        b"\x012001:db8::1/64",
        b"\x02compact, delete",
        b"\x02user:ann",
        b"\x02AAAAAAAAAAAAAAAAAAAAAQ",
        b"\x02audience=a%20b&client%5Fsecret=c",
        b"\x02a.glue.cn-north-1.vpce.amazonaws.com.cn",
        b"\x020:15:disk, 1:7:compaction",
        b"\x023,6, 24",
        b"\x03ottla.function.topic=a\nottla.function.to=b\nottla.function.jq=.\nottla.function.stateful=true\n\
          ottla.function.state.retention.ms=1000\nottla.job.keys=not-crc32,schema-7",
        b"\x03ottla.push.topic=a\nottla.push.url=u\nerrors.deadletterqueue.topic.name=d\nottla.push.oauth.token.url=t\n\
          ottla.push.oauth.client.id=c\nottla.push.oauth.parameters=a=b",
        b"\x03bootstrap.servers=a:1\ntopics=__a.*,*b\nexclude.topics=c*\nschemas=true",
        b"\x03made.switchover.claim={\"number\":1,\"random\":2}\n\
          made.switchover.part={\"id\":{\"number\":1,\"random\":2},\"step\":\"closing\",\"topics\":[\"a*\"]}",
    ];
    seeds.iter().map(|it| it.to_vec()).collect()
}

pub fn jobs() -> Vec<Vec<u8>> {
    let result = |key, value| FunctionResult {
        topic: Some("t".to_owned()),
        timestamp: 5,
        key,
        value,
        headers: Some(Vec::new()),
    };
    let results = vec![
        result(ResultPart::Equal, ResultPart::Json("{}".into())),
        result(ResultPart::Raw("k".into()), ResultPart::Null),
    ];
    let outcomes = outcomes_frame(&[Ok(results), Err("why".to_owned())]);
    let previous = [
        PreviousState::Given(Some("1".into())),
        PreviousState::After(0),
    ];
    let batch = WorkerBatch::frame(("t", 0), &[], &previous);
    vec![
        b"\0\0\0\0\0\0\0\0\x141 id 7:0 0:900:4 10:800:12 state=20:0:8:false".to_vec(),
        b"\0\0\0\0\0\0\0\0\x051 id 7:0 0:900:4 10:800:12".to_vec(),
        b"\x0112:0000abcd".to_vec(),
        b"\x0112:0000abcd:00000001:1700000000000:0:job".to_vec(),
        [&[2], &outcomes[4..]].concat(),
        [&[3], &batch[4..]].concat(),
    ]
}

pub fn schemas() -> Vec<Vec<u8>> {
    // One seed for each operation of the target.
    let seed = |language: u8, schema: &str, record: &[u8]| {
        let inputs = [b"", b"", b"", schema.as_bytes(), record, record, record];
        let choices = (language..).step_by(3);
        let seeds = inputs.into_iter().zip(choices);
        Vec::from_iter(seeds.map(|(input, it)| [&[it], schema.as_bytes(), &[0], input].concat()))
    };
    let avro = include_str!("../../../crates/schema/tests/avro_java.jsonl").lines();
    let avro = avro.filter_map(|line| {
        Some(
            serde_json::from_str::<serde_json::Value>(line).ok()?["text"]
                .as_str()?
                .to_owned(),
        )
    });
    let mut seeds: Vec<_> = avro
        .filter(|it| it.len() < 600)
        .take(100)
        .map(|it| seed(0, &it, b"\x02\x02a\0"))
        .collect();
    for schema in JSON_SCHEMAS {
        seeds.push(seed(
            1,
            schema,
            br#"{"a": "abc", "b": [1, 2.5, {"c": null}]}"#,
        ));
    }
    for record in [
        &b"\0\x0a\x01a\x12\x02\x01\x02\x1a\x05\x0a\x01k\x10\x01"[..],
        br#"{"a": "x", "b": [1], "m": {"k": "B"}}"#,
    ] {
        seeds.extend(PROTOBUF_SCHEMAS.map(|schema| seed(2, schema, record)));
    }
    seeds.push(seed(0, AVRO_UNION, b"\x02\x02a\x04\x02"));
    for text in PROTOBUF_SCHEMAS {
        let schema = Schema::parse(SchemaType::Protobuf, text, &[]).ok();
        let descriptor = schema.and_then(|it| it.formatted_text("serialized"));
        seeds.extend(descriptor.map(|it| seed(2, &it, b"\0\x0a\x01a")));
    }
    seeds.concat()
}

const AVRO_UNION: &str = r#"["null",{"type":"record","name":"a.A","fields":[{"name":"s","type":"string"},{"name":"u","type":["a.A","string","long",{"type":"map","values":"int"},{"type":"record","name":"B","fields":[]}]}]}]"#;

const JSON_SCHEMAS: [&str; 3] = [
    r#"{"type":"object","properties":{"a":{"type":"string","pattern":"^a.c$","maxLength":5},"b":{"type":"array","items":{"minimum":1,"multipleOf":0.5},"uniqueItems":true}},"required":["a"],"additionalProperties":false}"#,
    r##"{"$schema":"https://json-schema.org/draft/2020-12/schema","$defs":{"n":{"anyOf":[{"const":1},{"prefixItems":[{"$ref":"#/$defs/n"}]}]}},"patternProperties":{"^b":{"$ref":"#/$defs/n"}},"unevaluatedProperties":{"enum":["abc"]}}"##,
    r#"{"oneOf":[{"not":{"type":"null"}},{"allOf":[true]}],"if":{"minProperties":1},"then":{"dependencies":{"a":["b"]}},"propertyNames":{"format":"email"}}"#,
];

const PROTOBUF_SCHEMAS: [&str; 2] = [
    r#"syntax = "proto3"; package p.q; import "google/protobuf/any.proto"; option java_package = "x"; /* c */
       message M { string a = 1 [json_name = "a"]; repeated sint64 b = 2; map<string, E> m = 3;
       oneof o { M self = 4; google.protobuf.Any any = 5; } reserved 9 to 11, 20; reserved "z"; }
       enum E { A = 0; B = 1 [deprecated = true]; } service S { rpc R (M) returns (stream M); }"#,
    r#"syntax = "proto2"; import "google/protobuf/descriptor.proto";
       message M { required bytes a = 1 [default = "\x01\n"]; repeated int32 b = 2 [packed = true, (o) = { a: "x" b: [1, 2] }];
       optional group G = 4 { optional double d = 1 [default = -inf]; } extensions 100 to max; }
       extend M { optional fixed32 e = 100; } extend google.protobuf.FieldOptions { optional M o = 5000; }"#,
];
