//! Users with passwords, and quotas.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use crate::compat::differential::broker_pair::BrokerPair;

const SHA_256: i32 = 1;
const SHA_512: i32 = 2;

fn set(user: &str, mechanism: i32, iterations: i32) -> Value {
    json!({ "Name": user, "Mechanism": mechanism, "Iterations": iterations, "Salt": "salt", "SaltedPassword": "salted" })
}

fn delete(user: &str, mechanism: i32) -> Value {
    json!({ "Name": user, "Mechanism": mechanism })
}

fn alter(pair: &mut BrokerPair, deletions: &[Value], upsertions: &[Value]) {
    let body = json!({ "Deletions": deletions, "Upsertions": upsertions });
    pair.request_in_all_versions(ApiKey::AlterUserScramCredentials, body);
}

/// Waits until the brokers have applied all changes before this one: of the iterations of a user.
fn wait_until_applied(pair: &mut BrokerPair, iterations: i32) {
    alter(pair, &[], &[set("last", SHA_256, iterations)]);
    let last = json!({ "Users": [{ "Name": "last" }] });
    pair.wait_until(ApiKey::DescribeUserScramCredentials, 0, last, |response| {
        response["Results"][0]["CredentialInfos"][0]["Iterations"] == iterations
    });
}

fn describe(pair: &mut BrokerPair, users: &[&str]) {
    let users: Vec<Value> = users.iter().map(|name| json!({ "Name": name })).collect();
    let body = json!({ "Users": users });
    pair.request_in_all_versions(ApiKey::DescribeUserScramCredentials, body);
}

pub(crate) fn passwords(pair: &mut BrokerPair) {
    describe(pair, &[]);
    let all = json!({ "Users": null });
    pair.request_in_all_versions(ApiKey::DescribeUserScramCredentials, all.clone());
    alter(pair, &[], &[]);
    alter(
        pair,
        &[],
        &[set("ann", SHA_256, 4096), set("bob", SHA_512, 16_384)],
    );
    alter(pair, &[], &[set("ann", SHA_512, 8192)]);
    let mut iterations = 5000;
    wait_until_applied(pair, iterations);
    describe(pair, &["ann", "bob", "cy", "", "bob"]);
    pair.request_in_all_versions(ApiKey::DescribeUserScramCredentials, all);
    for (deletions, upsertions) in [
        (
            vec![],
            vec![set("few", SHA_256, 4095), set("many", SHA_512, 16_385)],
        ),
        (
            vec![],
            vec![
                set("zero", 0, 4096),
                set("three", 3, 4096),
                set("none", -1, 0),
            ],
        ),
        (vec![delete("", SHA_256)], vec![set("", SHA_512, 4096)]),
        (
            vec![
                delete("cy", SHA_256),
                delete("bob", SHA_256),
                delete("odd", 7),
            ],
            vec![],
        ),
        (
            vec![],
            vec![set("both", SHA_256, 4096), set("both", SHA_512, 4096)],
        ),
        (vec![delete("ann", SHA_256), delete("ann", SHA_512)], vec![]),
        (
            vec![delete("ann", SHA_256)],
            vec![set("ann", SHA_512, 4096)],
        ),
        (vec![delete("cy", SHA_256)], vec![set("cy", SHA_256, 4096)]),
        (
            vec![delete("bob", SHA_512)],
            vec![set("few", SHA_256, 1), set("new", SHA_256, 4096)],
        ),
    ] {
        alter(pair, &deletions, &upsertions);
        iterations += 1;
        wait_until_applied(pair, iterations);
        describe(pair, &[]);
    }
    alter(pair, &[delete("ann", SHA_256), delete("new", SHA_256)], &[]);
    alter(pair, &[delete("ann", SHA_512)], &[]);
    wait_until_applied(pair, iterations + 1);
    describe(pair, &[]);
}

/// Clients of this listener have not proven who they are.
pub(crate) fn tokens(pair: &mut BrokerPair) {
    let ann = json!({ "PrincipalType": "User", "PrincipalName": "ann" });
    for (renewers, lifetime) in [(vec![], -1), (vec![ann.clone()], 1000)] {
        let body = json!({
            "OwnerPrincipalType": "User", "OwnerPrincipalName": "bob", "Renewers": renewers, "MaxLifetimeMs": lifetime,
        });
        pair.request_in_all_versions(ApiKey::CreateDelegationToken, body);
    }
    let renew = json!({ "Hmac": "hmac", "RenewPeriodMs": 1000 });
    pair.request_in_all_versions(ApiKey::RenewDelegationToken, renew);
    let expire = json!({ "Hmac": "hmac", "ExpiryTimePeriodMs": -1 });
    pair.request_in_all_versions(ApiKey::ExpireDelegationToken, expire);
    for owners in [json!(null), json!([]), json!([ann])] {
        let body = json!({ "Owners": owners });
        pair.request_in_all_versions(ApiKey::DescribeDelegationToken, body);
    }
}

pub(crate) fn quotas(pair: &mut BrokerPair) {
    let component = |entity_type: &str, match_type: i32, name: Option<&str>| json!({ "EntityType": entity_type, "MatchType": match_type, "Match": name });
    for components in [
        vec![],
        vec![
            component("user", 0, Some("ann")),
            component("client-id", 1, None),
        ],
        vec![component("ip", 2, None)],
        vec![component("", 2, None)],
        vec![component("user", 2, None), component("user", 1, None)],
        vec![component("broker", 2, None)],
        vec![component("user", 0, None)],
        vec![component("user", 1, Some("ann"))],
        vec![component("user", 2, Some("ann"))],
        vec![component("user", 3, None)],
        vec![component("ip", 2, None), component("client-id", 2, None)],
    ] {
        for strict in [false, true] {
            let body = json!({ "Components": components, "Strict": strict });
            pair.request_in_all_versions(ApiKey::DescribeClientQuotas, body);
        }
    }
}

/// An entity's parts, and its quotas; `None` removes one.
type Alteration<'a> = (
    &'a [(&'a str, Option<&'a str>)],
    &'a [(&'a str, Option<f64>)],
);

fn alter_quotas(pair: &mut BrokerPair, alterations: &[Alteration<'_>], validate_only: bool) {
    let entries = alterations.iter().map(|(parts, quotas)| {
        let parts = parts.iter();
        let parts = parts.map(|(kind, name)| json!({ "EntityType": kind, "EntityName": name }));
        let quotas = quotas.iter().map(|(key, rate)| {
            json!({ "Key": key, "Value": rate.unwrap_or(0.0), "Remove": rate.is_none() })
        });
        json!({ "Entity": parts.collect::<Vec<_>>(), "Ops": quotas.collect::<Vec<_>>() })
    });
    let body = json!({ "Entries": entries.collect::<Vec<_>>(), "ValidateOnly": validate_only });
    pair.request_in_all_versions(ApiKey::AlterClientQuotas, body);
}

pub(crate) fn altered_quotas(pair: &mut BrokerPair) {
    const FETCH: &str = "consumer_byte_rate";
    const TIME: &str = "request_percentage";
    const OPEN: &str = "connection_creation_rate";
    let ann = ("user", Some("ann"));
    let valid: [Alteration<'_>; 6] = [
        (&[ann], &[(FETCH, Some(1e6))]),
        (&[ann, ("client-id", None)], &[(TIME, Some(0.5))]),
        (
            &[("user", None)],
            &[("controller_mutation_rate", Some(2.5))],
        ),
        (&[("ip", Some("10.0.0.1"))], &[(OPEN, Some(5.0))]),
        (&[("ip", None)], &[(OPEN, Some(7.0))]),
        (
            &[("client-id", Some("app"))],
            &[("producer_byte_rate", None)],
        ),
    ];
    alter_quotas(pair, &valid[..1], true);
    for alteration in valid {
        alter_quotas(pair, &[alteration], false);
    }
    let invalid: [Alteration<'_>; 12] = [
        (&[], &[(FETCH, Some(1.0))]),
        (&[("group", Some("a"))], &[(FETCH, Some(1.0))]),
        (&[("user", Some(""))], &[(FETCH, Some(1.0))]),
        (&[ann], &[(FETCH, Some(0.0))]),
        (&[ann], &[(FETCH, Some(-1.0))]),
        (&[ann], &[(FETCH, Some(1.5))]),
        (&[ann], &[(OPEN, Some(1.0))]),
        (&[ann], &[("never.was", Some(1.0))]),
        (&[ann], &[("never.was", None)]),
        (&[ann], &[(FETCH, Some(1.0)), (FETCH, Some(2.0))]),
        (&[("ip", None)], &[(OPEN, Some(1e10))]),
        (&[("ip", None)], &[(TIME, Some(1.0))]),
    ];
    for alteration in invalid {
        alter_quotas(pair, &[alteration], false);
    }
    let removal: Alteration<'_> = (&[ann, ("client-id", None)], &[(TIME, None)]);
    alter_quotas(pair, &[removal], false);
    alter_quotas(pair, &[valid[0], valid[0]], false);
    let user = json!([{ "EntityType": "user", "MatchType": 2, "Match": null }]);
    let all = json!({ "Components": user, "Strict": true });
    pair.wait_until(ApiKey::DescribeClientQuotas, 1, all.clone(), |response| {
        response["Entries"]
            .as_array()
            .is_some_and(|entries| entries.len() == 2)
    });
    for entity in [ann, ("user", None), ("ip", None), ("ip", Some("10.0.0.1"))] {
        let (entity_type, name) = entity;
        let kind = i32::from(name.is_none());
        let component = json!([{ "EntityType": entity_type, "MatchType": kind, "Match": name }]);
        let body = json!({ "Components": component, "Strict": false });
        pair.request_in_all_versions(ApiKey::DescribeClientQuotas, body);
    }
    // It would throttle the later scenarios, on whichever broker creates topics faster.
    let removal: Alteration<'_> = (&[("user", None)], &[("controller_mutation_rate", None)]);
    alter_quotas(pair, &[removal], false);
}
