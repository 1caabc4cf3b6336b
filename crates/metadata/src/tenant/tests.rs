use ottla_protocol::{ErrorCode, NodeId};
use uuid::Uuid;

use super::*;
use crate::acl::{AclEntry, AclFilter, AclHost, Operation, PatternType, Permission, ResourceType};
use crate::image::{self, ConfigResourceId, Configs, MetadataImage};
use crate::machine::{MetadataInput, MetadataReply};
use crate::operations::{
    AlterConfigs, ConfigAlteration, DeleteAcls, KeyChange, MetadataError, ResourceChange,
};
use crate::record::{AccessControlEntryRecord, MetadataRecord};
use crate::testing::{
    MetadataHarness, assert_error_code, cluster, create, create_topics, new_topic,
};

/// Reads `NAME=VALUE` pairs that are separated by spaces.
pub(crate) fn configs(text: &str) -> Configs {
    let pairs = text.split_whitespace().filter_map(|it| it.split_once('='));
    pairs
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

/// An empty value removes the config.
fn change(kind: image::ResourceType, name: &str, text: &str) -> ResourceChange {
    let changes = configs(text).into_iter().map(|(key, value)| {
        (
            key,
            if value.is_empty() {
                KeyChange::Delete
            } else {
                KeyChange::Set(value)
            },
        )
    });
    ResourceChange {
        resource: ConfigResourceId {
            kind,
            name: name.into(),
        },
        change: ConfigAlteration::Update(changes.collect()),
    }
}

fn alter_all(
    harness: &mut MetadataHarness,
    resources: Vec<ResourceChange>,
) -> Vec<Result<(), MetadataError>> {
    let request = AlterConfigs {
        resources,
        validate_only: false,
        broker: NodeId(1),
        defaults: Default::default(),
    };
    match harness.execute(MetadataInput::AlterConfigs(request)) {
        MetadataReply::AlterConfigs(outcomes) => outcomes,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn alter(
    harness: &mut MetadataHarness,
    kind: image::ResourceType,
    name: &str,
    text: &str,
) -> Result<(), MetadataError> {
    alter_all(harness, vec![change(kind, name, text)]).remove(0)
}

pub(crate) fn define(
    harness: &mut MetadataHarness,
    name: &str,
    text: &str,
) -> Result<(), MetadataError> {
    alter(
        harness,
        image::ResourceType::Tenant,
        name,
        &format!("prefixes={name}. {text}"),
    )
}

fn three_tenants() -> MetadataHarness {
    let mut harness = cluster(1);
    define(
        &mut harness,
        "acme",
        "prefixes=acme.;connect-acme- admins=User:ann;User:acme.prod.lead members=Group:sales",
    )
    .unwrap();
    define(
        &mut harness,
        "acme.prod",
        "admins=User:bob members=User:ann;User:eve",
    )
    .unwrap();
    define(
        &mut harness,
        "globex",
        "admins=User:acme.consultant members=User:ann;User:acme.app",
    )
    .unwrap();
    define(&mut harness, "globex.dev", "admins=User:acme.app").unwrap();
    harness
}

fn acl(text: &str) -> AclEntry {
    let [principal, operation, kind, name] = Vec::from_iter(text.split(' '))[..] else {
        panic!("{text}");
    };
    let prefix = name.strip_suffix('*').filter(|it| !it.is_empty());
    AclEntry {
        resource_type: *ResourceType::ALL
            .iter()
            .find(|it| it.name() == kind)
            .unwrap(),
        pattern_type: prefix.map_or(PatternType::Literal, |_| PatternType::Prefixed),
        resource_name: prefix.unwrap_or(name).to_owned(),
        principal: principal.to_owned(),
        host: AclHost::new("*"),
        operation: *Operation::ALL
            .iter()
            .find(|it| it.name() == operation)
            .unwrap(),
        permission: Permission::Allow,
    }
}

#[test]
fn a_name_is_owned_by_its_prefix_also_behind_a_wrapper() {
    let harness = three_tenants();
    for (kind, name, expected) in [
        (ResourceType::Topic, "acme.orders", "acme"),
        (ResourceType::Topic, "acme.prod.orders", "acme acme.prod"),
        (ResourceType::Topic, "acme.production", "acme"),
        (ResourceType::Topic, "acme", ""),
        (ResourceType::Topic, "subject:dlq.globex.a-value", "globex"),
        (
            ResourceType::Topic,
            "subject:globex/common/money.proto",
            "globex",
        ),
        (
            ResourceType::Topic,
            "subject::.globex:orders-value",
            "globex",
        ),
        (
            ResourceType::Topic,
            "subject::.globex.test:orders-value",
            "globex",
        ),
        (ResourceType::Topic, "subject::.other:globex.a-value", ""),
        (ResourceType::Topic, "subject:globex:a", ""),
        (ResourceType::Topic, "subject:globexx/a", ""),
        (ResourceType::Topic, "ottla.job.acme.f", ""),
        (ResourceType::Group, "ottla.job.forward.acme.later", "acme"),
        (ResourceType::Group, "connect-acme-é", "acme"),
        (ResourceType::User, "Role:acme.readers", "acme"),
        (ResourceType::User, "acme.app", ""),
        (ResourceType::Cluster, "acme.", ""),
    ] {
        let owners = Vec::from_iter(
            harness
                .state()
                .tenants()
                .owners(kind, name)
                .map(|it| &*it.name),
        );
        assert_eq!(owners.join(" "), expected, "{name}");
    }
}

#[test]
fn a_client_belongs_to_one_tenant_and_one_of_its_namespaces() {
    let harness = three_tenants();
    for (principals, expected) in [
        ("User:acme.app", "acme"),
        ("User:ann", "acme acme.prod"),
        ("User:zoe Group:sales", "acme"),
        ("User:eve", ""),
        ("User:bob", ""),
    ] {
        let found = harness
            .state()
            .tenants()
            .memberships(&Vec::from_iter(principals.split(' ').map(str::to_owned)));
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| &*it.name)).join(" "),
            expected,
            "{principals}"
        );
    }
}

#[test]
fn an_admin_manages_only_what_cannot_give_it_more() {
    let mut image: MetadataImage = three_tenants().state().clone();
    let acls = [
        "Role:acme.wide READ TOPIC *",
        "User:acme.joined ALL USER Role:acme.wide",
        "User:acme.above READ GROUP glo*",
        "User:acme.app READ TOPIC public.*",
        "User:acme.app IDEMPOTENT_WRITE CLUSTER kafka-cluster",
        "User:zoe READ TOPIC acme.orders",
    ];
    for (id, text) in (1..).map(Uuid::from_u128).zip(acls) {
        image.apply(&MetadataRecord::AccessControlEntry(
            AccessControlEntryRecord { id, acl: acl(text) },
        ));
    }
    let [tenant, namespace] = ["acme", "acme.prod"].map(|it| TenantScope([it.to_owned()].into()));
    let managed = tenant.in_image(&image);
    for (user, is_managed) in [
        ("acme.app", true),
        ("acme.prod.lead", true),
        ("acme.joined", false),
        ("acme.above", false),
        ("acme.consultant", false),
        ("ann", false),
    ] {
        assert_eq!(managed.check_user(user).is_ok(), is_managed, "{user}");
    }
    assert!(
        namespace
            .in_image(&image)
            .check_user("acme.prod.lead")
            .is_err()
    );
    for (text, is_managed) in [
        ("User:* READ TOPIC acme.*", true),
        ("User:zoe ALL USER Role:acme.readers", true),
        ("User:zoe ALL USER Role:acme.wide", false),
        ("User:zoe CREATE_TOKENS USER User:acme.*", false),
        ("User:zoe READ TOPIC acme*", false),
        ("User:zoe READ TOPIC dlq.*", false),
    ] {
        assert_eq!(managed.check_acl(&acl(text)).is_ok(), is_managed, "{text}");
    }
    let everything = DeleteAcls {
        filters: vec![AclFilter::default()],
        scope: Some(tenant.clone()),
    };
    assert_eq!(
        everything.decide(&image, |_| true).1,
        Ok(vec![vec![acl(acls[5])]])
    );
}

#[test]
fn the_parts_of_one_request_see_each_other() {
    let mut harness = cluster(1);
    let tenant = |name, text| change(image::ResourceType::Tenant, name, text);
    let request = vec![
        tenant("a", "prefixes=a.;x- limit.partitions=5"),
        tenant("a.b", "prefixes=a.b. limit.partitions=2"),
        tenant("c", "prefixes=c.;x-y."),
    ];
    assert_eq!(
        Vec::from_iter(alter_all(&mut harness, request).iter().map(Result::is_ok)),
        [true, true, false]
    );
    let topics = [
        ("a.b.one", 2),
        ("a.b.two", 1),
        ("x-three", 4),
        ("a.four", 3),
        ("free", 9),
    ]
    .map(|(name, count)| new_topic(name, count, 1));
    let outcomes = create_topics(&mut harness, create(topics.into()));
    assert_eq!(
        Vec::from_iter(outcomes.iter().map(|it| it.result.is_ok())),
        [true, false, false, true, true]
    );
}

#[test]
fn a_tenant_keeps_the_prefixes_of_its_namespaces() {
    let mut harness = three_tenants();
    define(
        &mut harness,
        "acme.prod",
        "prefixes=acme.prod.;connect-acme-prod.",
    )
    .unwrap();
    assert_error_code(define(&mut harness, "acme", ""), ErrorCode::InvalidConfig);
    assert_error_code(
        define(&mut harness, "acme.dev", "prefixes=acme.dev.;connect-acme-"),
        ErrorCode::InvalidConfig,
    );
}

#[test]
fn tenants_are_restored_from_their_records() {
    let harness = three_tenants();
    let mut restored = MetadataImage::default();
    harness
        .state()
        .to_records()
        .for_each(|it| restored.apply(&it));
    assert_eq!(restored.tenants(), harness.state().tenants());
}
