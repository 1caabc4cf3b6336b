//! What grows with the size of a cluster, or with the number of its clients.

use std::collections::BTreeSet;
use std::thread;

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{InitProducerIdRequest, StrBytes};
use ottla_tests::BrokerKind;
use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;

use super::kafka::call;
use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::link_site::{settings, start};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, json_lines};

pub(super) fn clients_that_list_a_large_cluster_together_see_only_their_own_topics() {
    let broker = AuthorizedBroker::start(BrokerKind::Ottla, settings());
    let admin = |line: &str| broker.admin(&Vec::from_iter(line.split(' '))).succeed();
    admin("topic create large -p 1001");
    let users = ["ann", "bob"].map(|name| {
        admin(&format!("topic create {name}"));
        admin(&format!(
            "acl create --allow User:{name} --operation describe --topic {name}"
        ));
        (name, broker.create_user(name))
    });
    let lists = users.iter().cycle().take(12);
    let lists = Vec::from_iter(lists.map(|(name, password)| {
        (
            name,
            broker.user(name, password, &["topic", "list", "--json"]),
        )
    }));
    thread::scope(|scope| {
        for (name, list) in lists {
            scope.spawn(move || {
                let topics = json_lines(&list.succeed());
                let names = BTreeSet::from_iter(topics.iter().map(|it| it["name"].as_str()));
                assert_eq!(names, [Some(*name)].into());
            });
        }
    });
    assert!(admin("topic list").stdout.contains("large"));
}

pub(super) fn transactions_work_at_the_limits_on_partitions_and_transactional_ids() {
    let (mut broker, site) = start(
        settings()
            .with("ottla.cluster.partitions.max", "2")
            .with("ottla.transactions.memory.bytes", "1"),
    );
    site.run("topic create t -p 2");
    site.expect_error("topic create more -p 1", "ottla.cluster.partitions.max");
    site.transaction("known", "t", Some(true));
    broker.restart().unwrap();
    site.transaction("known", "t", Some(true));
    let (access, request) = (RecordAccess::at(&site.0), InitProducerIdRequest::default());
    let request = request
        .with_transactional_id(Some(StrBytes::from("new").into()))
        .with_transaction_timeout_ms(60_000);
    until("a new ID is rejected", SETTLED_WITHIN, || {
        let code = call(&access, &request, 2).error_code;
        assert_ne!(code, 0);
        (code == ErrorCode::CoordinatorNotAvailable.code()).then_some(())
    });
    let shortages = r#"ottla_memory_shortages_total{part="transactions"}"#;
    assert!(metric(&broker, shortages).unwrap() > 0.0);
}
