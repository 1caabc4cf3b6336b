//! Work that the brokers do themselves: delayed records and functions.

use crate::broker::Broker;
use crate::command::Ottla;

const MODULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/compat/transform");

#[test]
fn a_delayed_record_is_overtaken_by_one_that_is_due_earlier() {
    let broker = Broker::start();
    broker.ottla("topic create orders").succeed();
    broker
        .ottla("topic create orders.later --config ottla.forward.to=orders")
        .succeed();
    broker
        .ottla("produce orders.later --value tomorrow --delay 24h")
        .succeed();
    broker
        .ottla("produce orders.later --value soon --delay 1s")
        .succeed();
    assert_eq!(first_committed(&broker, "orders", 1), "soon\n");
}

#[test]
fn a_function_in_jq_filters_and_changes_records() {
    let broker = Broker::start();
    broker.ottla("topic create in out").succeed();
    let create = broker.ottla("function create double --topic in --to out --from earliest");
    create
        .arg("--jq")
        .arg("select(.value > 2) | .value *= 2")
        .succeed();
    broker.produce("in", 0..5);
    assert_eq!(first_committed(&broker, "out", 2), "6\n8\n");
}

#[test]
fn a_function_in_webassembly_changes_records() {
    let broker = Broker::start();
    broker.ottla("topic create in out").succeed();
    let create = "function create mask --topic in --to out --from earliest --env SECRET=1234";
    let module = format!("{MODULES}/transform.wasm");
    broker.ottla(create).arg("--wasm").arg(module).succeed();
    broker.ottla("produce in --value pin=1234").succeed();
    assert_eq!(first_committed(&broker, "out", 1), "pin=***\n");
}

/// An optimized interpreter can leave a frame on the native stack for each instruction that accesses memory. One large record
/// then overflows the stack, and so do many small ones.
#[test]
fn a_module_that_parses_json_runs_in_constant_stack() {
    let mut lengths = vec![2_000];
    lengths.extend([10; 300]);
    let record = |length: &usize| {
        let items = vec![serde_json::json!({"quantity": 2}); *length];
        format!("{}\n", serde_json::json!({"value": {"items": items}}))
    };
    let test = Ottla::new("function test --wasm").arg(format!("{MODULES}/total.wasm"));
    let results = test
        .stdin(String::from_iter(lengths.iter().map(record)))
        .succeed();
    let totals = Vec::from_iter(
        results
            .objects()
            .iter()
            .map(|it| it["value"]["total"].as_u64()),
    );
    assert_eq!(
        totals,
        Vec::from_iter(lengths.iter().map(|it| Some(2 * *it as u64)))
    );
}

fn first_committed(broker: &Broker, topic: &str, count: usize) -> String {
    let line =
        format!("consume {topic} --from earliest --isolation read_committed --count {count}");
    broker.ottla(&line).succeed().stdout
}
