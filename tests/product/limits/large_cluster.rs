//! What grows with the size of a cluster, or with the number of its clients.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread;

use ottla_protocol::messages::{InitProducerIdRequest, StrBytes};
use ottla_protocol::{ErrorCode, NodeId};
use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, ClusterProcesses};

use super::kafka::call;
use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::link_site::{Site, settings, start};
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
    site.run("topic create t source -p 1");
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
    // Clients that fill the table do not stop jobs.
    site.run("produce source --value 7");
    site.run("function create copy --topic source --to t --jq . --from earliest");
    site.wait_for("consume t -f earliest -e", "7");
}

pub(super) fn long_lists_of_partitions_count_toward_the_request_quota() {
    let (broker, site) = start(settings());
    site.run("topic create large -p 1001");
    site.run("quota set --client-id lister --request-percentage 0.01");
    let mut socket = TcpStream::connect(broker.address()).unwrap();
    // Metadata of version 4 for the topic.
    let request = b"\0\x03\0\x04\0\0\0\x01\0\x06lister\0\0\0\x01\0\x05large\0";
    until("the client is throttled", SETTLED_WITHIN, || {
        send(&mut socket, request);
        let response = receive(&mut socket);
        assert!(response.len() > 1001 * 20);
        // The throttle time follows the correlation ID, and the number of brokers follows it.
        assert_eq!(response[8..12], [0, 0, 0, 1]);
        (response[4..8] != [0; 4]).then_some(())
    });
}

/// That is twice as many as the controller queues, and as a connection between brokers handles at once.
pub(super) fn two_thousand_changes_of_metadata_at_once_all_succeed() {
    let mut cluster = ClusterProcesses::start(2, settings()).unwrap();
    let access = RecordAccess::at(&cluster.bootstrap());
    let quorum = access
        .runtime
        .block_on(access.client.admin().describe_quorum());
    let other = &cluster.brokers()[usize::from(quorum.unwrap().leader == NodeId(1))];
    Site(other.bootstrap()).run("topic create t");
    // IncrementalAlterConfigs of version 0, which sets a config of the topic.
    let request =
        b"\0\x2c\0\0\0\0\0\x01\0\0\0\0\0\x01\x02\0\x01t\0\0\0\x01\0\x0cretention.ms\0\0\x07";
    let mut sockets = connections(other, 2_048);
    for (socket, value) in sockets.iter_mut().zip(1_000_000..) {
        send(socket, &[request, format!("{value}\0").as_bytes()].concat());
    }
    for socket in &mut sockets {
        assert_eq!(receive(socket)[12..14], [0, 0], "the error code");
    }
}

/// That is twice as many as a coordinator queues.
pub(super) fn eight_thousand_offset_commits_at_once_are_all_answered() {
    let (broker, site) = start(settings());
    site.run("topic create t -p 1");
    site.run("group reset-offsets g --topic t --to earliest --execute");
    // OffsetCommit of version 2, of the offset 7 for the group g without a member.
    let request = [
        &b"\0\x08\0\x02\0\0\0\x01\0\0\0\x01g\xff\xff\xff\xff\0\0"[..],
        &(-1_i64).to_be_bytes(),
        b"\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\0",
        &7_i64.to_be_bytes(),
        b"\0\0",
    ]
    .concat();
    let mut sockets = connections(&broker, 8_192);
    sockets.iter_mut().for_each(|it| send(it, &request));
    let code = |it: Vec<u8>| i16::from_be_bytes(*it.last_chunk().unwrap());
    let mut codes = BTreeSet::from_iter(sockets.iter_mut().map(receive).map(code));
    // Clients try again after this error.
    codes.remove(&ErrorCode::NotCoordinator.code());
    assert_eq!(codes, [0].into());
    site.run("group describe g").expect_text(" 7 ");
}

pub(super) fn a_quiet_partition_is_compacted_after_the_maximum_lag() {
    let (_broker, site) = start(settings());
    site.run("topic create t -p 1 -c cleanup.policy=compact -c max.compaction.lag.ms=3000");
    let produce = site.tool("produce t --key-separator :");
    produce.stdin("k:secret\nk:newer\n").succeed();
    until("the old value is gone", SETTLED_WITHIN, || {
        (site.run("consume t -f earliest -e").stdout.trim() == "newer").then_some(())
    });
}

pub(super) fn a_decommission_respects_the_replica_limit_and_moves_many_partitions() {
    let mut cluster =
        ClusterProcesses::start(4, settings().with("ottla.replicas.max", "200")).unwrap();
    let site = Site(cluster.brokers()[0].bootstrap());
    site.run("topic create t -p 180 -r 3");
    site.run("topic create more -p 40 -r 3");
    site.expect_error(
        "cluster decommission 4 --yes",
        "has memory for only 200 replicas",
    );
    site.run("topic delete more --yes");
    until("the topic is gone", SETTLED_WITHIN, || {
        (site.tool("cluster decommission 4 --dry-run").run().code == Some(0)).then_some(())
    });
    // The command marks the broker as leaving, so the balancer moves partitions at the same time.
    site.run("cluster decommission 4 --yes");
}

fn connections(broker: &BrokerProcess, count: usize) -> Vec<TcpStream> {
    ottla_platform::process::raise_open_files();
    let connect = |_| {
        let mut socket = TcpStream::connect(broker.address()).unwrap();
        // ApiVersions, so that the listener's backlog does not overflow.
        send(&mut socket, b"\0\x12\0\0\0\0\0\x01\0\0");
        receive(&mut socket);
        socket
    };
    (0..count).map(connect).collect()
}

fn send(socket: &mut TcpStream, request: &[u8]) {
    let length = u32::try_from(request.len()).unwrap().to_be_bytes();
    socket.write_all(&[&length, request].concat()).unwrap();
}

fn receive(socket: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 4];
    socket.read_exact(&mut length).unwrap();
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    socket.read_exact(&mut response).unwrap();
    response
}
