//! The records of share groups: sessions, locks, acknowledgements and dead letters.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::configs::{GROUP, SET, alter};
use super::consumer_groups::with;
use super::records::{KEEP_RECORDS, produce};
use super::share_groups::{alter_offset, describe_offsets, wait_for_coordinators};
use crate::compat::differential::batches;
use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

/// First offset, last offset and types.
type Acknowledged<'a> = &'a [(i64, i64, &'a [i8])];

/// A session on partition 0 of the topic with the group's name, and on a connection with the member's.
pub(super) struct SessionScript<'a> {
    group: &'a str,
    member: &'a str,
    version: i16,
    epoch: i32,
}

impl<'a> SessionScript<'a> {
    pub(super) fn new(group: &'a str, member: &'a str, version: i16) -> Self {
        Self {
            group,
            member,
            version,
            epoch: 0,
        }
    }

    fn send(
        &mut self,
        pair: &mut BrokerPair,
        api: ApiKey,
        acknowledged: Acknowledged<'_>,
        fields: Value,
    ) {
        let batches = acknowledged.iter().map(|(first, last, types)| json!({ "FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types }));
        let partition =
            json!({ "PartitionIndex": 0, "AcknowledgementBatches": batches.collect::<Vec<_>>() });
        let body = json!({ "GroupId": self.group, "MemberId": self.member, "ShareSessionEpoch": self.epoch,
                           "Topics": [{ "TopicId": format!("$id:{}", self.group), "Partitions": [partition] }] });
        self.epoch += i32::from(fields.get("ShareSessionEpoch").is_none());
        pair.on_connection(self.member)
            .request(api, self.version, with(&body, fields));
    }

    pub(super) fn fetch_with(
        &mut self,
        pair: &mut BrokerPair,
        acknowledged: Acknowledged<'_>,
        fields: Value,
    ) {
        let limits = json!({ "MaxWaitMs": 10_000, "MinBytes": 1, "MaxBytes": 100_000, "MaxRecords": 100, "BatchSize": 100 });
        self.send(
            pair,
            ApiKey::ShareFetch,
            acknowledged,
            with(&limits, fields),
        );
    }

    fn fetch(&mut self, pair: &mut BrokerPair) {
        self.fetch_with(pair, &[], json!({}));
    }

    /// Kafka does not wake a fetch for the records of a session that has ended, so this asks until it has them.
    fn fetch_in_new_session(&mut self, pair: &mut BrokerPair) {
        let topics = json!([{ "TopicId": format!("$id:{}", self.group), "Partitions": [{ "PartitionIndex": 0 }] }]);
        let body = json!({ "GroupId": self.group, "MemberId": self.member, "Topics": topics,
                           "MaxWaitMs": 100, "MinBytes": 1, "MaxRecords": 100, "BatchSize": 100 });
        pair.request_until(ApiKey::ShareFetch, self.version, &body, |it| {
            it["Responses"][0]["Partitions"][0]["AcquiredRecords"][0].is_object()
        });
        self.epoch = 1;
    }

    fn fetch_nothing(&mut self, pair: &mut BrokerPair) {
        self.fetch_with(pair, &[], json!({ "MaxWaitMs": 200 }));
    }

    fn acknowledge(&mut self, pair: &mut BrokerPair, acknowledged: Acknowledged<'_>) {
        self.send(pair, ApiKey::ShareAcknowledge, acknowledged, json!({}));
    }

    pub(super) fn close(&mut self, pair: &mut BrokerPair) {
        self.send(
            pair,
            ApiKey::ShareAcknowledge,
            &[],
            json!({ "ShareSessionEpoch": -1 }),
        );
    }
}

/// A group at the beginning of its topic, which has batches of these sizes.
fn prepare(pair: &mut BrokerPair, group: &str, configs: &[(&str, &str)], sizes: &[usize]) {
    pair.create_topic(group, 1, KEEP_RECORDS);
    wait_for_coordinators(pair, group);
    let changes: Vec<_> = configs
        .iter()
        .map(|(key, value)| (*key, SET, Some(*value)))
        .collect();
    alter(pair, 1, GROUP, group, &changes);
    alter_offset(pair, group, group, 0, 0);
    for size in sizes {
        produce(pair, 9, group, 0, &batches::plain(&vec!["job"; *size]));
    }
}

fn finish(pair: &mut BrokerPair, group: &str) {
    describe_offsets(pair, group, group);
    pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [group] }));
}

pub(crate) fn delivered(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::ShareFetch) {
        let group = &format!("share-delivered-{version}");
        prepare(pair, group, &[("share.delivery.count.limit", "2")], &[4, 2]);
        let (mut a, mut b) = (
            SessionScript::new(group, "a", version),
            SessionScript::new(group, "b", version),
        );
        a.fetch_with(pair, &[], json!({ "MaxRecords": 3 }));
        b.fetch(pair);
        b.fetch_nothing(pair);
        a.acknowledge(pair, &[(0, 3, &[RELEASE, ACCEPT, REJECT, GAP])]);
        describe_offsets(pair, group, group);
        b.fetch(pair);
        // At the delivery limit.
        b.acknowledge(pair, &[(0, 0, &[RELEASE])]);
        a.fetch_nothing(pair);
        b.close(pair);
        a.fetch_in_new_session(pair);
        a.fetch_with(
            pair,
            &[(4, 4, &[ACCEPT])],
            json!({ "MaxWaitMs": 0, "MaxRecords": 0 }),
        );
        a.fetch_with(pair, &[], json!({ "ShareSessionEpoch": -1 }));
        a.fetch(pair);
        pair.wait_until(
            ApiKey::DescribeShareGroupOffsets,
            1,
            json!({ "Groups": [{ "GroupId": group, "Topics": null }] }),
            |it| it["Groups"][0]["Topics"][0]["Partitions"][0]["Lag"] == 0,
        );
        finish(pair, group);
    }
}

pub(crate) fn rejected(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::ShareFetch) {
        let group = &format!("share-records-refused-{version}");
        prepare(pair, group, &[], &[4]);
        let (mut a, mut b) = (
            SessionScript::new(group, "a", version),
            SessionScript::new(group, "b", version),
        );
        for api in [ApiKey::ShareFetch, ApiKey::ShareAcknowledge] {
            for fields in [
                json!({}),
                json!({ "ShareSessionEpoch": -1 }),
                json!({ "ShareSessionEpoch": 1 }),
                json!({ "GroupId": null }),
                json!({ "MemberId": null }),
                json!({ "MemberId": "" }),
            ] {
                a.send(
                    pair,
                    api,
                    &[(0, 0, &[ACCEPT])],
                    with(&json!({ "ShareSessionEpoch": 0 }), fields),
                );
            }
        }
        a.fetch(pair);
        b.fetch_nothing(pair);
        a.fetch_with(pair, &[], json!({ "ShareSessionEpoch": 7 }));
        a.send(
            pair,
            ApiKey::ShareAcknowledge,
            &[],
            json!({ "ShareSessionEpoch": 7 }),
        );
        b.acknowledge(pair, &[(0, 3, &[ACCEPT])]);
        let wrong: [Acknowledged<'_>; 12] = [
            &[(1, 0, &[ACCEPT])],
            &[(2, 3, &[ACCEPT]), (0, 1, &[ACCEPT])],
            &[(0, 1, &[])],
            &[(0, 2, &[ACCEPT, ACCEPT])],
            &[(0, 0, &[9])],
            &[(0, 0, &[RENEW])],
            &[(9, 9, &[ACCEPT])],
            // The second time it is not held, and then neither is the record beside it acknowledged.
            &[(2, 2, &[ACCEPT])],
            &[(2, 2, &[ACCEPT])],
            &[(1, 1, &[ACCEPT]), (2, 2, &[RELEASE])],
            &[(0, 1, &[ACCEPT])],
            &[(0, 0, &[REJECT])],
        ];
        for acknowledged in wrong {
            a.acknowledge(pair, acknowledged);
        }
        let batch = json!([{ "FirstOffset": 0, "LastOffset": 0, "AcknowledgeTypes": [ACCEPT] }]);
        // A partition that does not exist. Over a topic that does not, Kafka stumbles.
        let id = format!("$id:{group}");
        let topics = json!([{ "TopicId": id, "Partitions": [{ "PartitionIndex": 1, "AcknowledgementBatches": batch }] }]);
        a.send(
            pair,
            ApiKey::ShareAcknowledge,
            &[],
            json!({ "Topics": topics }),
        );
        a.fetch_with(pair, &[], json!({ "Topics": topics, "MaxWaitMs": 50 }));
        let forgotten = json!([{ "TopicId": id, "Partitions": [1] }]);
        a.fetch_with(
            pair,
            &[],
            json!({ "Topics": [], "ForgottenTopicsData": forgotten, "MaxWaitMs": 50 }),
        );
        a.acknowledge(pair, &[(3, 3, &[ACCEPT])]);
        a.close(pair);
        b.close(pair);
        finish(pair, group);
    }
}

pub(crate) fn locks(pair: &mut BrokerPair) {
    let group = "share-locks";
    prepare(
        pair,
        group,
        &[("share.record.lock.duration.ms", "2000")],
        &[4],
    );
    let (mut a, mut b) = (
        SessionScript::new(group, "a", 2),
        SessionScript::new(group, "b", 2),
    );
    let exactly = |records| json!({ "ShareAcquireMode": 1, "MaxRecords": records });
    a.fetch_with(pair, &[], exactly(1));
    let renewal = json!({ "IsRenewAck": true, "MaxWaitMs": 0, "MinBytes": 0, "MaxBytes": 0, "MaxRecords": 0 });
    a.fetch_with(
        pair,
        &[(0, 0, &[RENEW])],
        json!({ "IsRenewAck": true, "ShareSessionEpoch": 1 }),
    );
    a.fetch_with(pair, &[(0, 0, &[RENEW])], renewal);
    a.send(
        pair,
        ApiKey::ShareAcknowledge,
        &[(0, 0, &[RENEW])],
        json!({ "IsRenewAck": true }),
    );
    b.fetch_with(pair, &[], exactly(3));
    b.acknowledge(pair, &[(1, 3, &[ACCEPT])]);
    // It waits until the lock has expired.
    b.fetch(pair);
    a.acknowledge(pair, &[(0, 0, &[ACCEPT])]);
    // A frame that is no request ends the connection, and with it the session.
    pair.on_connection("b")
        .send_as(ApiKey::ShareFetch, 99, None, json!({}));
    a.fetch_in_new_session(pair);
    a.acknowledge(pair, &[(0, 0, &[ACCEPT])]);
    a.close(pair);
    finish(pair, group);
}

pub(crate) fn dead_letters(pair: &mut BrokerPair) {
    for copies in ["false", "true"] {
        let (group, letters) = (&format!("share-dead-{copies}"), &format!("dlq.{copies}"));
        pair.create_topic(
            letters,
            1,
            &[("errors.deadletterqueue.group.enable", "true")],
        );
        let configs = [
            ("errors.deadletterqueue.topic.name", &**letters),
            ("errors.deadletterqueue.copy.record.enable", copies),
            ("share.delivery.count.limit", "2"),
        ];
        prepare(pair, group, &configs, &[2]);
        let mut a = SessionScript::new(group, "a", 2);
        let topics =
            json!([{ "Name": letters, "Partitions": [{ "PartitionIndex": 0, "Timestamp": -1 }] }]);
        for (offset, types) in [(0, &[REJECT, RELEASE][..]), (1, &[RELEASE])] {
            a.fetch(pair);
            a.acknowledge(pair, &[(offset, 1, types)]);
            pair.request_until(
                ApiKey::ListOffsets,
                7,
                &json!({ "ReplicaId": -1, "Topics": topics }),
                |it| it["Topics"][0]["Partitions"][0]["Offset"] == offset + 1,
            );
        }
        let topics = json!([{ "Topic": letters, "Partitions": [{ "Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 100_000 }] }]);
        pair.request(ApiKey::Fetch, 12, json!({ "Topics": topics }));
        pair.wait_until(
            ApiKey::DescribeShareGroupOffsets,
            1,
            json!({ "Groups": [{ "GroupId": group, "Topics": null }] }),
            |it| it["Groups"][0]["Topics"][0]["Partitions"][0]["Lag"] == 0,
        );
        a.close(pair);
        finish(pair, group);
    }
}

pub(crate) fn settings(pair: &mut BrokerPair) {
    for (key, value) in [
        ("share.auto.offset.reset", "by_duration:PT1H"),
        ("share.auto.offset.reset", "by_duration:1h"),
        ("share.auto.offset.reset", "none"),
        ("share.isolation.level", "read_committed"),
        ("share.isolation.level", "serializable"),
        ("share.delivery.count.limit", "1"),
        ("share.delivery.count.limit", "11"),
        ("share.partition.max.record.locks", "100"),
        ("share.partition.max.record.locks", "4001"),
        ("share.record.lock.duration.ms", "60001"),
        ("share.renew.acknowledge.enable", "false"),
        ("share.session.timeout.ms", "1"),
        ("errors.deadletterqueue.topic.name", "__internal"),
        ("errors.deadletterqueue.topic.name", "dlq.missing"),
        ("errors.deadletterqueue.topic.name", "no name"),
    ] {
        alter(pair, 1, GROUP, "share-settings", &[(key, SET, Some(value))]);
    }
}
