//! Acknowledged records survive the loss of a process, and of a cluster that has a backup.

use serde_json::Value;

use crate::broker::{Broker, numbers_as_lines};
use crate::command::until;

#[test]
fn a_killed_broker_has_all_acknowledged_records() {
    let mut broker = Broker::start();
    for round in 0..3 {
        broker.produce("orders", round * 500..(round + 1) * 500);
        broker.kill();
        broker.start_again();
    }
    assert_eq!(broker.consume("orders"), numbers_as_lines(0..1500));
}

#[test]
fn a_follower_takes_over_from_a_killed_leader_which_then_catches_up() {
    let mut brokers = Broker::start_three();
    until("the topic is created on three brokers", || {
        let create = "topic create orders --replication-factor 3 --if-not-exists";
        brokers[0].ottla(create).run().succeeded.then_some(())
    });
    brokers[0].produce("orders", 0..100);
    let leader = leader_with_all_in_sync(&brokers[0]) - 1;
    let survivor = (leader + 1) % 3;

    brokers[leader].kill();
    brokers[survivor].produce("orders", 100..200);
    assert_eq!(
        brokers[survivor].consume("orders"),
        numbers_as_lines(0..200)
    );

    brokers[leader].start_again();
    leader_with_all_in_sync(&brokers[leader]);
    // The first leader is now needed for a majority.
    brokers[survivor].kill();
    brokers[leader].produce("orders", 200..300);
    assert_eq!(brokers[leader].consume("orders"), numbers_as_lines(0..300));
}

/// Waits until all three replicas of `orders` are in sync, and returns the ID of its leader.
fn leader_with_all_in_sync(broker: &Broker) -> usize {
    until("all replicas are in sync", || {
        let topic = broker
            .ottla("topic describe orders --json")
            .run()
            .objects()
            .pop()?;
        let partition: &Value = &topic["partitions"][0];
        let leader = usize::try_from(partition["leader"].as_u64()?).ok()?;
        (partition["in_sync"].as_array()?.len() == 3).then_some(leader)
    })
}

#[test]
fn a_backup_is_restored_into_another_cluster() {
    let [lost, new] = [Broker::start(), Broker::start()];
    lost.produce("orders", 0..100);
    let file = new.directory.path().join("monday.backup");
    lost.ottla("backup --data").arg(&file).succeed();
    drop(lost);
    new.ottla("restore").arg(&file).succeed();
    assert_eq!(new.consume("orders"), numbers_as_lines(0..100));
}
