//! Requests that would cost many times their size get a quick error, and the largest ones that the limits admit are served.
//!
//! Each case sends eight requests at once, and prints the broker's peak memory and how long another client has waited.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{ApiVersionsRequest, ListTransactionsRequest, StrBytes};
use ottla_protocol::records::Compression;
use ottla_tests::client::{connect, create_topic};
use ottla_tests::{BrokerProcess, Suite, standalone_cases};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::product::registry::run::start;
use crate::product::registry::validation::{batch_of, produce, with_id};

const AT_ONCE: usize = 8;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_json_record_with_too_many_elements_is_rejected_before_it_is_parsed,
        a_registry_request_with_too_many_elements_is_rejected_before_it_is_parsed,
        a_long_pattern_of_transactional_ids_is_rejected,
    );
}

/// Whether the broker is a debug build, which takes too long for the largest inputs. `OTTLA_BIN` selects a release build.
fn is_debug_build() -> bool {
    !std::env::var("OTTLA_BIN").is_ok_and(|path| path.contains("/release/"))
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    Runtime::new().expect("a runtime").block_on(work)
}

async fn connection_to(
    broker: &BrokerProcess,
) -> (ottla_client::Client, ottla_client::BrokerConnection) {
    let client = connect(broker).await;
    let connection = client.connection(ottla_protocol::NodeId(1)).await;
    (client, connection.expect("the broker is there"))
}

fn measure(what: &str, broker: &BrokerProcess, send: impl Fn() + Sync) {
    let (is_over, began) = (AtomicBool::new(false), Instant::now());
    let longest = thread::scope(|scope| {
        let other = scope.spawn(|| block_on(longest_wait(broker, &is_over)));
        let senders = Vec::from_iter((0..AT_ONCE).map(|_| scope.spawn(&send)));
        let failures = senders.into_iter().filter_map(|it| it.join().err()).count();
        is_over.store(true, Ordering::Relaxed);
        assert_eq!(failures, 0, "{what}");
        other.join().expect("the other client is served")
    });
    let peak_mib = broker.usage().expect("it runs").peak_resident_bytes >> 20;
    println!(
        "{what}: {:.1?}, peak memory so far {peak_mib} MiB, another client waited at most {longest:.1?}",
        began.elapsed()
    );
}

async fn longest_wait(broker: &BrokerProcess, is_over: &AtomicBool) -> Duration {
    let ((_client, connection), mut longest) = (connection_to(broker).await, Duration::ZERO);
    while !is_over.load(Ordering::Relaxed) {
        let (sent, request) = (Instant::now(), ApiVersionsRequest::default());
        connection
            .call_with_version(&request, 0)
            .await
            .expect("it responds");
        longest = longest.max(sent.elapsed());
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    longest
}

fn array_of(item: &str, count: usize) -> String {
    format!("[{}]", vec![item; count].join(","))
}

fn a_json_record_with_too_many_elements_is_rejected_before_it_is_parsed() {
    let (broker, registry) = start();
    let schema = json!({"schemaType": "JSON", "schema": r#"{"type": "array"}"#});
    let id = registry.register("t-value", &schema);
    let validation = [("ottla.value.schema.validation", "full")];
    block_on(async { create_topic(&connect(&broker).await, "t", 1, &validation).await });
    for (items, expected) in [
        (1_000_000, ErrorCode::InvalidRecord),
        (80_000, ErrorCode::None),
    ] {
        let value = with_id(id, array_of(r#"{"a":1}"#, items).as_bytes());
        measure(&format!("a record with {items} objects"), &broker, || {
            let response = block_on(async {
                let (_client, connection) = connection_to(&broker).await;
                produce(&connection, "t", batch_of(Compression::Zstd, &[&value])).await
            });
            assert_eq!(
                ErrorCode::from_code(response.error_code),
                expected,
                "{response:?}"
            );
        });
    }
    // A record may take 64 MiB after decompression.
    let length = if is_debug_build() { 1 << 20 } else { 63 << 20 };
    let value = with_id(id, format!("[\"{}\"]", "a".repeat(length)).as_bytes());
    measure(
        &format!("a record with a string of {length} bytes"),
        &broker,
        || {
            let response = block_on(async {
                produce(
                    &connection_to(&broker).await.1,
                    "t",
                    batch_of(Compression::Zstd, &[&value]),
                )
                .await
            });
            assert_eq!(
                ErrorCode::from_code(response.error_code),
                ErrorCode::None,
                "{response:?}"
            );
        },
    );
}

fn a_registry_request_with_too_many_elements_is_rejected_before_it_is_parsed() {
    let (broker, registry) = start();
    let rules = format!(
        r#"{{"schema": "\"int\"", "ruleSet": {{"domainRules": {}}}}}"#,
        array_of("{}", 2_000_000)
    );
    let objects = |count| array_of(r#"{"a":1}"#, count);
    let schema = |count| {
        let text = format!(r#"{{"type": "array", "examples": {}}}"#, objects(count));
        json!({"schemaType": "JSON", "schema": text}).to_string()
    };
    let patterns = |patterns: Vec<String>| {
        let all: Vec<_> = patterns.iter().map(|it| json!({"pattern": it})).collect();
        // Older drafts allow no flags in patterns.
        let schema =
            json!({"$schema": "https://json-schema.org/draft/2020-12/schema", "allOf": all});
        json!({"schemaType": "JSON", "schema": schema.to_string()}).to_string()
    };
    let classes = |count| patterns(vec![format!("(?i){}", r"[\u0000-\uFFFF]".repeat(count))]);
    let (classes_max, repeats_max) = if is_debug_build() {
        (2, 10)
    } else {
        (100, 6_000)
    };
    let compatibility = "POST /compatibility/subjects/s/versions";
    for (what, line, body, expected) in [
        (
            "2,000,000 rules",
            compatibility,
            rules,
            "limit of 50000 JSON elements",
        ),
        (
            "a config with 900,000 objects",
            "PUT /config/s",
            format!(r#"{{"x": {}}}"#, objects(900_000)),
            "limit of 50000 JSON elements",
        ),
        (
            "a schema with 120,000 objects",
            compatibility,
            schema(120_000),
            "too many elements",
        ),
        (
            "a schema with 40,000 objects",
            compatibility,
            schema(40_000),
            r#""is_compatible":true"#,
        ),
        (
            "a schema with 101 classes that ignore case",
            compatibility,
            classes(101),
            "limit of 100 character classes",
        ),
        (
            "a schema with the most classes that ignore case",
            compatibility,
            classes(classes_max),
            r#""is_compatible":true"#,
        ),
        (
            "a schema with the largest compiled patterns",
            compatibility,
            patterns(
                (0..3)
                    .map(|it| format!("^(?:.,){{1,{}}}$", repeats_max + it))
                    .collect(),
            ),
            r#""is_compatible":true"#,
        ),
    ] {
        measure(what, &broker, || {
            let response = registry
                .try_send(line, body.as_bytes())
                .expect("it responds");
            assert!(response.body.contains(expected), "{response:?}");
        });
    }
}

fn a_long_pattern_of_transactional_ids_is_rejected() {
    let (broker, _) = start();
    for (pattern, expected) in [
        (
            format!("(?i){}", r"[\s\S]".repeat(500)),
            ErrorCode::InvalidRegularExpression,
        ),
        (r"\W".repeat(16_000), ErrorCode::InvalidRegularExpression),
        // Each class takes milliseconds to compile.
        (
            format!(
                "(?i){}",
                r"[\s\S]".repeat(if is_debug_build() { 2 } else { 170 })
            ),
            ErrorCode::None,
        ),
    ] {
        let what = format!("a pattern of {} bytes", pattern.len());
        let request = ListTransactionsRequest::default()
            .with_transactional_id_pattern(Some(StrBytes::from_string(pattern)));
        measure(&what, &broker, || {
            let response = block_on(async {
                connection_to(&broker)
                    .await
                    .1
                    .call_with_version(&request, 2)
                    .await
            });
            assert_eq!(
                ErrorCode::from_code(response.expect("it responds").error_code),
                expected
            );
        });
    }
}
