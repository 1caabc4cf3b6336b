//! Closing the connections of a topic that has grown.

use ottla_protocol::TopicId;
use ottla_protocol::messages::ProduceResponse;

use super::{NetworkHarness, limits};
use crate::server::TopicUse;

#[tokio::test]
async fn only_the_users_of_a_topic_are_closed_and_they_get_their_responses_first() {
    let mut harness = NetworkHarness::start(limits()).await;
    let [topic, other] = ["MOtc1uhhTnOs14l-S-SqUQ", "3Zf0xO1kQmKxQ0m8dQJ7aw"]
        .map(|it| it.parse::<TopicId>().unwrap());
    let mut clients = Vec::new();
    for used in [
        (topic, TopicUse::Produce),
        (topic, TopicUse::Produce),
        (other, TopicUse::Produce),
        (topic, TopicUse::Consume),
    ] {
        let mut client = harness.connect().await;
        client.produce(1).await;
        let called = harness.called().await;
        called.peer.used_topics.add(used.0, used.1);
        called.answer(ProduceResponse::default());
        client.answered().await;
        clients.push(client);
    }
    clients[1].produce(2).await;
    let in_flight = harness.called().await;

    harness
        .network
        .metrics
        .connections
        .close_users_of(topic, TopicUse::Produce);
    clients[0].closed().await;
    in_flight.answer(ProduceResponse::default());
    assert_eq!(clients[1].answered().await, 2);
    clients[1].closed().await;
    for client in &mut clients[2..] {
        client.versions(3).await;
        assert_eq!(client.answered().await, 3);
    }
}
