//! The metrics of clients: subscriptions, and what clients are told.

use ottla_protocol::api::ApiKey;
use serde_json::json;

use super::configs::{APPEND, CLIENT_METRICS, DELETE, SET, alter};
use super::consumer_groups::with;
use crate::compat::differential::broker_pair::BrokerPair;

const GET: ApiKey = ApiKey::GetTelemetrySubscriptions;

fn describe(pair: &mut BrokerPair, name: &str) {
    let resources = json!([{ "ResourceType": CLIENT_METRICS, "ResourceName": name, "ConfigurationKeys": null }]);
    pair.request_in_all_versions(
        ApiKey::DescribeConfigs,
        json!({ "Resources": resources, "IncludeSynonyms": true }),
    );
    pair.request(ApiKey::ListConfigResources, 0, json!({}));
}

fn delete(pair: &mut BrokerPair, name: &str) {
    let changes = ["metrics", "interval.ms", "match"].map(|key| (key, DELETE, None));
    alter(pair, 1, CLIENT_METRICS, name, &changes);
    pair.wait_until(ApiKey::ListConfigResources, 0, json!({}), |it| {
        it["ConfigResources"] == json!([])
    });
}

pub(crate) fn subscriptions(pair: &mut BrokerPair) {
    let name = "altered";
    for (key, operation, value) in [
        ("metrics", SET, "a., b."),
        ("metrics", SET, "a.,,b."),
        ("interval.ms", SET, "99"),
        ("interval.ms", SET, "3600001"),
        ("interval.ms", SET, "soon"),
        ("interval.ms", APPEND, "1"),
        ("match", SET, "client_id"),
        ("match", SET, "client_id="),
        ("match", SET, "user=ann"),
        ("match", SET, "client_id=("),
        ("match", SET, "client_id=a.*,client_source_port=1"),
        ("interval.ms", SET, " 1000"),
    ] {
        alter(
            pair,
            1,
            CLIENT_METRICS,
            name,
            &[(key, operation, Some(value))],
        );
    }
    let resources = json!([{ "ResourceType": CLIENT_METRICS, "ResourceName": name, "ConfigurationKeys": ["interval.ms"] }]);
    pair.wait_until(
        ApiKey::DescribeConfigs,
        4,
        json!({ "Resources": resources }),
        |it| it["Results"][0]["Configs"][0]["Value"] == "1000",
    );
    describe(pair, name);
    delete(pair, name);
    describe(pair, name);
}

pub(crate) fn pushes(pair: &mut BrokerPair) {
    let name = "pushed";
    let changes = [
        ("metrics", SET, Some("app.")),
        ("interval.ms", SET, Some("60000")),
        ("match", SET, Some("client_software_name=.+")),
    ];
    alter(pair, 1, CLIENT_METRICS, name, &changes);
    pair.wait_until(GET, 0, json!({}), |it| it["PushIntervalMs"] == 60_000);
    let cases = [
        json!({}),
        json!({ "Terminating": true }),
        json!({ "SubscriptionId": 0 }),
        json!({ "CompressionType": 9 }),
        json!({ "ClientInstanceId": format!("{:032x}", 0) }),
    ];
    for (number, fields) in (100..).zip(cases) {
        let instance = json!({ "ClientInstanceId": format!("{number:032x}") });
        let subscribed = pair.request(GET, 0, instance.clone());
        pair.remember("subscription", &subscribed, "/SubscriptionId");
        let push = with(
            &with(&instance, json!({ "SubscriptionId": "$subscription" })),
            fields,
        );
        pair.request(ApiKey::PushTelemetry, 0, push.clone());
        pair.request(GET, 0, instance);
        // After a rejection Kafka has the client wait for an interval; Ottla does not.
        if number < 102 {
            pair.request(ApiKey::PushTelemetry, 0, push);
        }
    }
    delete(pair, name);
}
