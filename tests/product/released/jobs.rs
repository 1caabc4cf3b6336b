//! The features that only a broker with jobs, a link and a tenant shows.

use std::time::Duration;

use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, folders};

use crate::product::released::Features;
use crate::product::released::services::{fields, name_of, objects, run};

/// No request is sent to it, because the subscription's topic stays empty.
pub(crate) const PUSH_URL: &str = "https://ship.example/hook";
pub(crate) const SETTLED_WITHIN: Duration = Duration::from_secs(60);

const SET_UP: &str = "
topic create in out empty
produce in --value 1
function create function --topic in --to out --from earliest --jq .
capture create capture --topic in
tenant create acme --admin User:ann --storage 1G --partitions 10 --produce-rate 1M --default retention.ms=7d --require partitions<=4
topic create acme.orders -c ottla.partitions.max=4
consume out --from earliest --count 1 --isolation read_committed
capture flush capture
";

/// Commands with `--json`.
const WITH_JSON: &str = "
function module list
job list
function list
push list
capture list
job describe capture
function describe function
push describe push
capture describe capture
link list
link describe old
link verify old
retry create billing --topic in
tenant list
tenant describe acme
topic grow acme.orders
transaction list
transaction describe ottla.job.function.0
transaction producers in
";

/// Returns the source of the link, which has to run until the routes and metrics are collected.
pub(crate) fn collect(broker: &BrokerProcess, offers: &mut Features) -> BrokerProcess {
    let source = BrokerProcess::start(BrokerKind::Ottla, BrokerSettings::quick());
    let source = source.unwrap_or_else(|error| panic!("{error}"));
    run(&source, "produce mirror --value 1").succeed();
    run(broker, "link create old --topic mirror")
        .arg("--source")
        .arg(source.bootstrap())
        .succeed();
    for line in SET_UP.trim().lines() {
        run(broker, line).succeed();
    }
    run(broker, "push create push --topic empty")
        .arg("--url")
        .arg(PUSH_URL)
        .succeed();
    run(broker, "function module upload")
        .arg(folders::workspace().join("tests/compat/transform/transform.wasm"))
        .succeed();
    // These fields, and others with them, appear only after a while.
    for (line, pointer, least) in [
        ("link describe old", "/topics/0/partitions/0/end_offset", 1),
        ("link describe old", "/lag_ms", 0),
        ("job describe capture", "/table/rows", 1),
        ("job describe capture", "/pending_records", 0),
        ("tenant describe acme", "/used/storage", 0),
    ] {
        until(&format!("`{line}` shows {pointer}"), SETTLED_WITHIN, || {
            let shown = objects(&run(broker, line).arg("--json").succeed().stdout);
            (shown.first()?.pointer(pointer)?.as_i64()? >= least).then_some(())
        });
    }
    for line in WITH_JSON.trim().lines() {
        fields(name_of(line), run(broker, line), offers);
    }
    source
}
