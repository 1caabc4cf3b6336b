use super::*;
use crate::acl::{AclHost, Operation, PatternFilter, PatternType, Permission, ResourceType};

fn acl(principal: &str, name: &str) -> AclEntry {
    AclEntry {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        resource_name: name.to_owned(),
        principal: principal.to_owned(),
        host: AclHost::new("*"),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

fn create(image: &mut MetadataImage, acls: &[AclEntry]) -> (usize, Vec<Result<(), MetadataError>>) {
    let first = image.acls().count() as u128 + 1;
    let ids = (first..).map(Uuid::from_u128);
    let create = CreateAcls {
        acls: ids.zip(acls.iter().cloned()).collect(),
        secret: ClusterSecret([7; 32]),
    };
    let (records, outcomes) = create.decide(image, |_| true);
    records.iter().for_each(|record| image.apply(record));
    (records.len(), outcomes)
}

#[test]
fn an_acl_is_written_once() {
    let mut image = MetadataImage::default();
    let (ann, bob) = (acl("User:ann", "t"), acl("User:bob", "t"));
    let (records, outcomes) = create(&mut image, &[ann.clone(), bob.clone(), ann.clone()]);
    assert_eq!((records, outcomes), (3, vec![Ok(()); 3])); // with the cluster's secret
    assert_eq!(create(&mut image, &[bob]), (0, vec![Ok(())]));
    assert_eq!(image.acls().count(), 2);
}

#[test]
fn invalid_acls_are_refused_alone() {
    let mut image = MetadataImage::default();
    let mut network = acl("User:ann", "t");
    network.host = AclHost::new("10.0.0.0/99");
    let acls = [
        acl("ann", "t"),
        acl("User:ann", ""),
        network,
        acl("User:ann", "t"),
    ];
    let (_, outcomes) = create(&mut image, &acls);
    let codes = outcomes
        .iter()
        .map(|outcome| outcome.as_ref().err().map(|error| error.code));
    let invalid = Some(ErrorCode::InvalidRequest);
    assert_eq!(codes.collect::<Vec<_>>(), [invalid, invalid, invalid, None]);
    assert_eq!(image.acls().count(), 1);
}

#[test]
fn acls_are_deleted_by_filters() {
    let mut image = MetadataImage::default();
    create(
        &mut image,
        &[
            acl("User:ann", "a"),
            acl("User:ann", "*"),
            acl("User:bob", "b"),
        ],
    );
    let filter = |pattern, name: &str| AclFilter {
        pattern,
        resource_name: Some(name.to_owned()),
        ..AclFilter::default()
    };
    let filters = vec![
        filter(PatternFilter::Match, "a"),
        filter(PatternFilter::Any, "a"),
    ];
    let (records, deleted) = DeleteAcls {
        filters,
        scope: None,
    }
    .decide(&image, |_| true);
    let counts: Vec<usize> = deleted.unwrap().iter().map(Vec::len).collect();
    assert_eq!((records.len(), counts), (2, vec![2, 1]));
    records.iter().for_each(|record| image.apply(record));
    assert_eq!(
        image
            .acls()
            .map(|(_, acl)| &*acl.principal)
            .collect::<Vec<_>>(),
        ["User:bob"]
    );
}
