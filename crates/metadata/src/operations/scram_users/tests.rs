use super::*;
use crate::machine::{MetadataInput, MetadataReply};
use crate::operations::CreateClusterSecret;
use crate::testing::*;

const SHA_256: i8 = 1;
const SHA_512: i8 = 2;

fn secret(byte: u8) -> ClusterSecret {
    ClusterSecret([byte; 32])
}

fn set(user: &str, mechanism: i8, iterations: i32) -> ScramUpsertion {
    ScramUpsertion {
        user: user.into(),
        mechanism,
        credential: ScramCredential {
            salt: vec![1],
            stored_key: vec![2],
            server_key: vec![3],
            iterations,
        },
    }
}

fn delete(user: &str, mechanism: i8) -> ScramDeletion {
    ScramDeletion {
        user: user.into(),
        mechanism,
    }
}

/// The error code for each user, in the order of the reply.
fn alter(
    harness: &mut MetadataHarness,
    deletions: Vec<ScramDeletion>,
    upsertions: Vec<ScramUpsertion>,
) -> Vec<(String, Option<ErrorCode>)> {
    let alter = AlterScramUsers {
        deletions,
        upsertions,
        secret: secret(9),
    };
    match harness.execute(MetadataInput::AlterScramUsers(alter)) {
        MetadataReply::AlterScramUsers(outcomes) => outcomes
            .into_iter()
            .map(|outcome| (outcome.user, outcome.result.err().map(|error| error.code)))
            .collect(),
        other => panic!("{other:?}"),
    }
}

fn create_secret(harness: &mut MetadataHarness, byte: u8) -> Result<(), MetadataError> {
    let create = CreateClusterSecret {
        secret: secret(byte),
    };
    match harness.execute(MetadataInput::CreateClusterSecret(create)) {
        MetadataReply::CreateClusterSecret(result) => result,
        other => panic!("{other:?}"),
    }
}

#[test]
fn passwords_are_set_replaced_and_deleted_for_each_mechanism() {
    let mut harness = cluster(1);
    let ok = || vec![("ann".to_owned(), None)];
    assert_eq!(
        alter(&mut harness, vec![], vec![set("ann", SHA_256, 4096)]),
        ok()
    );
    assert_eq!(
        alter(&mut harness, vec![], vec![set("ann", SHA_512, 4096)]),
        ok()
    );
    assert_eq!(
        alter(&mut harness, vec![], vec![set("ann", SHA_512, 16_384)]),
        ok()
    );
    let iterations = |harness: &MetadataHarness, mechanism| {
        let credential = harness.state().scram_credential("ann", mechanism);
        credential.map(|credential| credential.iterations)
    };
    assert_eq!(iterations(&harness, SHA_256), Some(4096));
    assert_eq!(iterations(&harness, SHA_512), Some(16_384));
    assert_eq!(
        alter(&mut harness, vec![delete("ann", SHA_512)], vec![]),
        ok()
    );
    assert_eq!(iterations(&harness, SHA_256), Some(4096));
    assert_eq!(iterations(&harness, SHA_512), None);
    assert_eq!(
        alter(&mut harness, vec![delete("ann", SHA_256)], vec![]),
        ok()
    );
    assert_eq!(harness.state().scram_users().count(), 0);
}

#[test]
fn each_user_is_refused_or_changed_alone() {
    let mut harness = cluster(1);
    alter(
        &mut harness,
        vec![],
        vec![set("here", SHA_256, 4096), set("twice", SHA_256, 4096)],
    );
    let deletions = vec![
        delete("", SHA_256),
        delete("gone", SHA_256),
        delete("here", SHA_512),
        delete("odd", 3),
        delete("twice", SHA_256),
    ];
    let upsertions = vec![
        set("empty", SHA_256, 4096),
        set("few", SHA_256, 4095),
        set("gone", SHA_256, 4096),
        set("many", SHA_512, 16_385),
        set("new", SHA_512, 8192),
        set("strange", 0, 4096),
        set("twice", SHA_512, 4096),
    ];
    let mut upsertions = upsertions;
    upsertions[0].credential.stored_key.clear();
    let outcomes = alter(&mut harness, deletions, upsertions);
    let expected = [
        ("", Some(ErrorCode::UnacceptableCredential)),
        ("empty", Some(ErrorCode::UnacceptableCredential)),
        ("few", Some(ErrorCode::UnacceptableCredential)),
        ("gone", Some(ErrorCode::ResourceNotFound)),
        ("here", Some(ErrorCode::ResourceNotFound)),
        ("many", Some(ErrorCode::UnacceptableCredential)),
        ("new", None),
        ("odd", Some(ErrorCode::UnsupportedSaslMechanism)),
        ("strange", Some(ErrorCode::UnsupportedSaslMechanism)),
        ("twice", Some(ErrorCode::DuplicateResource)),
    ];
    assert_eq!(
        outcomes,
        expected.map(|(user, code)| (user.to_owned(), code))
    );
    let users: Vec<&str> = harness
        .state()
        .scram_users()
        .map(|(name, _)| name)
        .collect();
    assert_eq!(users, ["here", "new", "twice"]);
}

#[test]
fn a_user_occurs_once_in_a_request_even_with_two_mechanisms() {
    let mut harness = cluster(1);
    let both = vec![set("ann", SHA_256, 4096), set("ann", SHA_512, 4096)];
    let rejected = vec![("ann".to_owned(), Some(ErrorCode::DuplicateResource))];
    assert_eq!(alter(&mut harness, vec![], both), rejected);
    let thrice = vec![set("ann", SHA_256, 4096); 3];
    assert_eq!(alter(&mut harness, vec![], thrice), rejected);
    assert_eq!(
        harness.state().cluster_secret(),
        None,
        "nothing was written"
    );
}

#[test]
fn the_secret_is_written_once_before_the_first_user() {
    let mut harness = cluster(1);
    alter(&mut harness, vec![], vec![set("ann", SHA_256, 4096)]);
    assert_eq!(harness.state().cluster_secret(), Some(&secret(9)));
    let records = harness.records().len();
    assert_eq!(create_secret(&mut harness, 1), Ok(()));
    assert_eq!(harness.records().len(), records);
    assert_eq!(harness.state().cluster_secret(), Some(&secret(9)));
}

#[test]
fn keys_and_salts_are_not_printed() {
    let alter = AlterScramUsers {
        deletions: vec![],
        upsertions: vec![set("ann", SHA_256, 4096)],
        secret: secret(9),
    };
    assert_eq!(
        format!("{alter:?}"),
        "AlterScramUsers { deletions: [], upsertions: [ScramUpsertion { user: \"ann\", mechanism: 1, \
         credential: ScramCredential { iterations: 4096, .. } }], secret: ClusterSecret([hidden]) }"
    );
}

#[test]
fn an_account_outlives_a_new_password_but_not_a_new_user_with_its_name() {
    let mut harness = cluster(1);
    alter(&mut harness, vec![], vec![set("eve", SHA_256, 4096)]);
    let account = harness.state().user_account("eve").unwrap();
    alter(&mut harness, vec![], vec![set("eve", SHA_256, 5000)]);
    assert!(harness.state().has_account(&account));
    alter(&mut harness, vec![delete("eve", SHA_256)], vec![]);
    alter(&mut harness, vec![], vec![set("eve", SHA_256, 6000)]);
    assert!(!harness.state().has_account(&account));
}
