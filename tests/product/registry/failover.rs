//! The registry of three brokers: any of them answers, and nothing is lost when one is killed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, RwLock};
use std::time::{Duration, Instant};

use ottla_protocol::records::Compression;
use ottla_tests::client::{connect_to, create_topic};
use ottla_tests::metrics_page::metric_at;
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{BrokerSettings, ClusterProcesses, Suite, standalone_cases, wait};
use serde_json::json;

use crate::product::registry::run::NO_BODY;
use crate::product::registry::validation::{batch_of, produce, with_id};

const WRITERS: usize = 8;
const KILLS: usize = 3;
const PATIENCE: Duration = Duration::from_secs(300);

fn start() -> (ClusterProcesses, Vec<RegistryClient>) {
    let mut cluster =
        ClusterProcesses::start(3, BrokerSettings::quick()).expect("the brokers start");
    let registries = cluster.brokers().iter().map(RegistryClient::of).collect();
    (cluster, registries)
}

fn controller(registries: &[RegistryClient]) -> usize {
    let is_controller =
        |it: &RegistryClient| metric_at(&it.address, "ottla_controller_active") == Ok(1.0);
    wait::until("a broker is the controller", PATIENCE, || {
        registries.iter().position(is_controller)
    })
}

/// Subject and id of each confirmed registration, by its number. As clients do, it turns to the next broker if one fails.
fn write(registries: &RwLock<Vec<RegistryClient>>, number: usize) -> (String, i64) {
    // Few subjects, so that writers at different brokers get in each other's way.
    let subject = format!("s{}", number % 100);
    let body = avro_record("A", &[&format!("f{number}?")]).to_string();
    let mut attempt = number;
    let id = wait::until("a registration is confirmed", PATIENCE, || {
        attempt += 1;
        let registry = registries.read().expect("no writer has failed")[attempt % 3].clone();
        let response = registry
            .try_send(
                &format!("POST /subjects/{subject}/versions"),
                body.as_bytes(),
            )
            .ok()?;
        assert!(
            response.status == 200 || response.status >= 500,
            "{response:?}"
        );
        response.json()["id"].as_i64()
    });
    (subject, id)
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        ids_are_unique_and_none_is_lost_while_the_controller_is_killed,
        what_one_broker_has_confirmed_the_others_know_at_once,
        without_a_controller_what_is_known_is_served_and_nothing_is_said_to_be_missing,
    );
}

/// `OTTLA_REGISTRATIONS` sets their number.
fn ids_are_unique_and_none_is_lost_while_the_controller_is_killed() {
    let count: usize = std::env::var("OTTLA_REGISTRATIONS").map_or(1000, |it| it.parse().unwrap());
    let (mut cluster, registries) = start();
    let registries = RwLock::new(registries);
    let (next, confirmed, longest) = (
        AtomicUsize::new(0),
        Mutex::new(BTreeMap::new()),
        Mutex::new(Duration::ZERO),
    );
    let began = Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..WRITERS {
            scope.spawn(|| {
                let numbers = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                for number in numbers.take_while(|number| *number < count) {
                    let asked = Instant::now();
                    let (subject, id) = write(&registries, number);
                    let mut longest = longest.lock().unwrap();
                    *longest = asked.elapsed().max(*longest);
                    assert_eq!(
                        confirmed.lock().unwrap().insert(id, (subject, number)),
                        None,
                        "id {id} twice"
                    );
                }
            });
        }
        let wait_for = |sevenths: usize| {
            let is_reached =
                || confirmed.lock().unwrap().len() >= count * sevenths / (2 * KILLS + 1);
            wait::until("registrations go on", PATIENCE, || {
                is_reached().then_some(())
            });
        };
        for kill in 0..KILLS {
            wait_for(2 * kill + 1);
            let index = controller(&registries.read().unwrap());
            let broker = &mut cluster.brokers()[index];
            broker.kill();
            wait_for(2 * kill + 2);
            broker.start_again().unwrap();
            let restarted = RegistryClient::of(broker);
            registries.write().unwrap()[index] = restarted;
        }
    });
    let (confirmed, seconds) = (
        confirmed.into_inner().unwrap(),
        began.elapsed().as_secs_f64(),
    );
    assert_eq!(confirmed.len(), count);
    for registry in registries.read().unwrap().iter() {
        let all = wait::until("the broker has all", PATIENCE, || {
            Some(registry.get("/schemas").as_array().unwrap().clone())
                .filter(|all| all.len() >= count)
        });
        assert_eq!(all.len(), count, "a retry has made a second version");
        for version in all {
            let (subject, number) = &confirmed[&version["id"].as_i64().unwrap()];
            assert_eq!(version["subject"], json!(subject));
            assert!(
                version["schema"]
                    .as_str()
                    .unwrap()
                    .contains(&format!("\"f{number}\"")),
                "{version}"
            );
        }
    }
    let (last_id, longest) = (
        confirmed.keys().next_back().unwrap(),
        longest.into_inner().unwrap(),
    );
    println!(
        "registrations={count} controllers_killed={KILLS} highest_id={last_id} lost=0 seconds={seconds:.1} longest={longest:.0?}"
    );
}

#[tokio::main(flavor = "current_thread")]
async fn what_one_broker_has_confirmed_the_others_know_at_once() {
    let (cluster, registries) = start();
    let client = connect_to(&cluster.bootstrap()).await;
    create_topic(
        &client,
        "t",
        1,
        &[("ottla.value.schema.validation", "full")],
    )
    .await;
    let mut connections = Vec::new();
    for broker in client.view().brokers.keys() {
        connections.push(client.connection(*broker).await.unwrap());
    }
    let mut accepted = 0;
    for number in 0..60 {
        let id = registries[number % 3]
            .register("t-value", &avro_record("A", &[&format!("f{number}?")]));
        if number % 2 == 0 {
            registries[(number + 1) % 3].get(&format!("/schemas/ids/{id}"));
        }
        for connection in &connections {
            let response = produce(
                connection,
                "t",
                batch_of(Compression::None, &[&with_id(id, b"\0")]),
            )
            .await;
            assert_eq!(response.record_errors, []);
            accepted += usize::from(response.error_code == 0);
        }
    }
    assert!(accepted > 0);
}

fn without_a_controller_what_is_known_is_served_and_nothing_is_said_to_be_missing() {
    let (mut cluster, registries) = start();
    let id = registries[0].register("a", &avro_record("A", &[]));
    cluster.brokers()[1..]
        .iter_mut()
        .for_each(|broker| broker.kill());
    registries[0].get(&format!("/schemas/ids/{id}"));
    assert_eq!(registries[0].register("a", &avro_record("A", &[])), id);
    wait::until("it knows that it does not know", PATIENCE, || {
        (registries[0].send("GET /schemas/ids/99", NO_BODY).json()["error_code"] == 50002)
            .then_some(())
    });
}
