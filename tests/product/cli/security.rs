//! `ottla user`, `acl`, `role`, `token` and `quota`.

use std::path::Path;

use ottla_tests::{BrokerKind, BrokerProcess, Suite, wait};
use serde_json::json;

use crate::product::common::authorized_broker::{APPLIED_WITHIN, AuthorizedBroker};
use crate::product::common::run::{expect_usage_error, json_lines};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("a_user_signs_in_until_it_is_deleted", users)
        .case("a_password_comes_from_a_file_as_people_save_it", passwords)
        .case("acls_are_created_explained_and_deleted", acls)
        .case("a_role_has_members_and_acls", roles)
        .case("a_delegation_token_is_its_owner_until_it_expires", tokens)
        .case("quotas_are_set_and_deleted", quotas)
        .case("a_missing_right_is_named", rejections);
}

fn users(shared: &BrokerProcess) {
    let broker = AuthorizedBroker::like(shared);
    let tried = broker.admin(&["user", "create", "ann", "--dry-run"]);
    assert_eq!(tried.succeed().stdout, "", "it has no password yet");
    let password = broker.create_user("ann");
    assert!(!broker.log().contains(&password), "the log has a password");
    broker
        .admin(&["user", "create", "ann"])
        .fail()
        .expect_error_text("user ann already exists");

    let changed = broker.admin(&["user", "password", "ann"]);
    changed.stdin("another\n").succeed();
    broker.wait_for("ann", "another");
    broker
        .user("ann", &password, &["topic", "list"])
        .fail()
        .expect_error_text("Authentication failed");

    let deletion = ["user", "delete", "ann"];
    expect_usage_error(broker.admin(&deletion), "--yes");
    broker.admin(&deletion).arg("--dry-run").succeed();
    broker.wait_for("ann", "another");
    broker.admin(&deletion).arg("--yes").succeed();
    broker.wait_for_rejection("ann", "another");
    broker
        .admin(&deletion)
        .arg("--yes")
        .fail()
        .expect_error_text("user ann does not exist");
    let again = broker.admin(&deletion);
    again.args(["--yes", "--if-exists"]).succeed();
}

fn passwords(shared: &BrokerProcess) {
    let broker = AuthorizedBroker::like(shared);
    let file = broker.file("password", b"\xef\xbb\xbftwo words\r\n");
    let create = |user: &str, file: &Path| {
        let file = format!("--password-file={}", file.display());
        broker.admin(&["user", "create", user, &file])
    };
    let created = create("ann", &file).succeed();
    assert_eq!(created.stdout, "");
    broker.wait_for("ann", "two words");
    let empty = broker.file("empty", b"\n");
    expect_usage_error(create("bob", &empty), "empty: the password is empty");
}

fn acls(shared: &BrokerProcess) {
    let broker = AuthorizedBroker::like(shared);
    let password = broker.create_user("ann");
    let create_topic = ["topic", "create", "orders-1"];
    let explain = ["acl", "explain", "User:ann", "create", "topic:orders-1"];
    let denied = broker.admin(&explain).succeed();
    let command = "acl create --allow User:ann --operation create --topic orders-1";
    denied
        .expect_text("denied: no ACL matches")
        .expect_text(command);
    broker
        .user("ann", &password, &create_topic)
        .fail()
        .expect_error_text("TOPIC_AUTHORIZATION_FAILED");

    let create = [
        "acl", "create", "--allow", "ann", "-o", "create", "--topic", "orders-*",
    ];
    broker.admin(&create).arg("--dry-run").succeed();
    let list = ["acl", "list", "--principal", "ann"];
    broker.expect_json(&list, &[]);
    broker.admin(&create).succeed();
    let acl = json!({
        "resource_type": "TOPIC",
        "pattern_type": "PREFIXED",
        "resource_name": "orders-",
        "principal": "User:ann",
        "permission": "ALLOW",
        "operation": "CREATE",
        "host": "*",
    });
    broker.expect_json(&list, std::slice::from_ref(&acl));
    let allowed = broker.admin(&explain).arg("--json").succeed();
    let answer = &json_lines(&allowed)[0];
    assert_eq!((&answer["allowed"], &answer["acl"]), (&json!(true), &acl));
    broker.user("ann", &password, &create_topic).succeed();

    let delete = ["acl", "delete", "--topic", "orders-*"];
    let dry = broker.admin(&delete).arg("--dry-run").succeed();
    let text = "allow User:ann CREATE on topic orders-*";
    assert!(
        dry.stderr.contains(&format!("would delete: {text}")),
        "{dry}"
    );
    let deleted = broker.admin(&delete).arg("--yes").succeed();
    assert!(
        deleted.stderr.contains(&format!("deleted: {text}")),
        "{deleted}"
    );
    broker.expect_json(&list, &[]);
    expect_usage_error(
        broker.admin(&["acl", "delete", "--yes"]),
        "specify which ACLs",
    );
}

fn roles(shared: &BrokerProcess) {
    let broker = AuthorizedBroker::like(shared);
    let role = |members: &[&str], acls| json!({"role": "Role:analyst", "members": members, "excluded": [], "acls": acls});
    let grant = ["role", "grant", "analyst", "ann", "User:bob"];
    broker.admin(&grant).arg("--dry-run").succeed();
    broker.expect_json(&["role", "list"], &[]);
    broker.admin(&grant).succeed();
    broker.expect_json(&["role", "list"], &[role(&["User:ann", "User:bob"], 0)]);
    let right = [
        "acl",
        "create",
        "--allow",
        "Role:analyst",
        "-o",
        "read",
        "-t",
        "orders",
    ];
    broker.admin(&right).succeed();
    broker
        .admin(&["role", "revoke", "analyst", "bob"])
        .succeed();
    broker.expect_json(&["role", "list"], &[role(&["User:ann"], 1)]);
    let of_ann = match shared.kind() {
        BrokerKind::Ottla => "allowed by: allow Role:analyst READ",
        BrokerKind::Kafka => "denied",
    };
    for (user, answer) in [("ann", of_ann), ("bob", "denied")] {
        let explain = ["acl", "explain", user, "read", "topic:orders"];
        broker.admin(&explain).succeed().expect_text(answer);
    }
    if shared.kind() == BrokerKind::Kafka {
        return; // it has no roles
    }
    let password = broker.create_user("ann");
    broker
        .admin(&["topic", "create", "orders", "others"])
        .succeed();
    let seen = broker.user("ann", &password, &["topic", "list"]).succeed();
    seen.expect_lines(&["orders"]);
}

fn tokens(shared: &BrokerProcess) {
    let broker = AuthorizedBroker::like(shared);
    let password = broker.create_user("ann");
    let ann = |arguments: &[&str]| broker.user("ann", &password, arguments);
    let created = ann(&["token", "create", "--max-lifetime", "2d"]).succeed();
    let settings = created.stdout;
    let token = wait::until("the token is listed", APPLIED_WITHIN, || {
        json_lines(&ann(&["token", "list", "--json"]).succeed()).pop()
    });
    assert_eq!(token["owner"], "User:ann");
    assert!(!token.to_string().contains("password"), "{token}");
    let id = token["id"].as_str().expect("it has an id");
    broker
        .with_settings(&settings, &["topic", "list"])
        .succeed();
    // Nobody gets a token with a token.
    broker
        .with_settings(&settings, &["token", "create"])
        .fail()
        .expect_error_text("DELEGATION_TOKEN_REQUEST_NOT_ALLOWED");

    let renewed = ann(&["token", "renew", id, "--period", "2h", "--json"]).succeed();
    let expires_ms = json_lines(&renewed)[0]["expires_ms"].as_i64();
    assert!(expires_ms < token["expires_ms"].as_i64(), "{renewed}");
    ann(&["token", "expire", id, "--dry-run"]).succeed();
    broker
        .with_settings(&settings, &["topic", "list"])
        .succeed();
    ann(&["token", "expire", id]).succeed();
    let left = ann(&["token", "list"]).succeed();
    left.expect_lines(&[]);
    ann(&["token", "expire", id])
        .fail()
        .expect_error_text("does not exist, or you do not have permission");
}

fn quotas(shared: &BrokerProcess) {
    let broker = AuthorizedBroker::like(shared);
    let list = ["quota", "list"];
    let set = [
        "quota",
        "set",
        "--user",
        "ann",
        "--producer-byte-rate",
        "10M",
    ];
    broker.admin(&set).arg("--dry-run").succeed();
    broker.expect_json(&list, &[]);
    broker
        .admin(&set)
        .args(["--request-percentage", "50"])
        .succeed();
    let entity = json!({"user": "ann"});
    let both = json!({"producer_byte_rate": 10_485_760.0, "request_percentage": 50.0});
    broker.expect_json(&list, &[json!({"entity": entity, "quotas": both})]);
    let delete = ["quota", "delete", "--user", "ann"];
    let one = ["--quota", "request-percentage"];
    broker.admin(&delete).args(one).succeed();
    let left = json!({"producer_byte_rate": 10_485_760.0});
    broker.expect_json(&list, &[json!({"entity": entity, "quotas": left})]);
    broker.admin(&delete).arg("--dry-run").succeed();
    broker.admin(&delete).succeed();
    broker.expect_json(&list, &[]);
    broker
        .admin(&delete)
        .fail()
        .expect_error_text("no matching quota is set");
    // Only addresses have it.
    let wrong = [
        "quota",
        "set",
        "--user",
        "ann",
        "--connection-creation-rate",
        "5",
        "--dry-run",
    ];
    let rejected = broker.admin(&wrong).fail();
    assert!(rejected.stderr.contains("user ann: "), "{rejected}");
}

fn rejections(shared: &BrokerProcess) {
    let broker = AuthorizedBroker::like(shared);
    let password = broker.create_user("ann");
    for (line, right) in [
        ("user list", "DESCRIBE on the cluster"),
        ("user create bob", "DESCRIBE on the cluster"),
        ("acl list", "DESCRIBE on the cluster"),
        ("role list", "DESCRIBE on the cluster"),
        ("quota list", "DESCRIBE_CONFIGS on the cluster"),
        (
            "token create --owner bob",
            "CREATE_TOKENS on the user User:bob",
        ),
    ] {
        let arguments: Vec<&str> = line.split(' ').collect();
        let rejected = broker.user("ann", &password, &arguments).fail();
        assert!(rejected.stderr.contains(right), "{line}: {rejected}");
    }
    let may_see = [
        "acl",
        "create",
        "--allow",
        "ann",
        "-o",
        "describe,describe-configs",
    ];
    broker.admin(&may_see).arg("--cluster").succeed();
    broker.admin(&["topic", "create", "t"]).succeed();
    broker.admin(&["produce", "t", "--value", "a"]).succeed();
    broker.admin(&may_see).args(["-t", "t"]).succeed();
    broker.wait_for_success("ann", &password, &["topic", "describe", "t"]);
    for (line, right) in [
        ("topic delete t --dry-run", "DELETE on topic t"),
        (
            "topic trim t --before latest --dry-run",
            "DELETE on topic t",
        ),
        ("group delete g --dry-run", "DELETE on group g"),
        ("user create bob --dry-run", "ALTER on the cluster"),
        (
            "acl create --allow ann -o read -t x --dry-run",
            "ALTER on the cluster",
        ),
        ("user create bob", "ALTER on the cluster"),
        (
            "acl create --allow ann -o read -t x",
            "ALTER on the cluster",
        ),
        ("role grant x ann", "ALTER on the cluster"),
        (
            "quota set --user ann --request-percentage 5",
            "ALTER_CONFIGS on the cluster",
        ),
    ] {
        let arguments: Vec<&str> = line.split(' ').collect();
        let rejected = broker.user("ann", &password, &arguments).fail();
        assert!(rejected.stderr.contains(right), "{line}: {rejected}");
    }
}
