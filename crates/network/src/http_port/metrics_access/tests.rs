use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use ottla_security::sasl::{Credential, ScramMechanism, UnknownUsers};
use ottla_security::secret::Secret;
use parking_lot::Mutex;

use super::*;
use crate::http_port::testing::{SASL, connection, sign_in};
use crate::server::StoredUsers;

const ANN: &str = "Basic YW5uOnNlY3JldA=="; // ann:secret
const ANN_WRONG: &str = "Basic YW5uOndyb25n"; // ann:wrong
const ANN_CHANGED: &str = "Basic YW5uOmNoYW5nZWQ="; // ann:changed
const BOB: &str = "Basic Ym9iOnNlY3JldA=="; // bob:secret

const HERE: &str = "10.0.0.1";
const ELSEWHERE: &str = "10.0.0.2";

/// Has the user ann, if she has a password.
struct CountingUsers {
    password: Mutex<Option<&'static str>>,
    unknown_users: UnknownUsers,
    /// Each check of a password asks for the unknown users.
    checks: AtomicU32,
}

impl StoredUsers for CountingUsers {
    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        let password = self.password.lock().filter(|_| user == "ann")?;
        let credential = Credential::derive(mechanism, &Secret::new(password), vec![1], 4096);
        Some(credential.unwrap())
    }

    fn exists(&self, user: &str) -> bool {
        user == "ann" && self.any_exists()
    }

    fn any_exists(&self) -> bool {
        self.password.lock().is_some()
    }

    fn unknown_users(&self) -> &UnknownUsers {
        self.checks.fetch_add(1, Ordering::Relaxed);
        &self.unknown_users
    }
}

const UNAUTHORIZED: &str = "10.0.0.9";
const AUTHENTICATED: [&str; 2] = [
    "ottla.http.access=authenticated",
    "ottla.http.plaintext.passwords=true",
];

fn access_with(
    settings: &[&str],
    password: Option<&'static str>,
) -> (MetricsAccess, Arc<CountingUsers>) {
    let users = Arc::new(CountingUsers {
        password: Mutex::new(password),
        unknown_users: UnknownUsers::new(b"test"),
        checks: AtomicU32::new(0),
    });
    let access = MetricsAccess::for_users(HttpAccess::Authenticated);
    access.set_users(MetricsUsers {
        sign_in: Arc::new(sign_in(settings, Arc::clone(&users) as _)),
        is_authorized: Box::new(|peer| peer.address.ip().to_string() != UNAUTHORIZED),
        series_filter: Box::new(|_| None),
    });
    (access, users)
}

fn access() -> (MetricsAccess, Arc<CountingUsers>) {
    access_with(&AUTHENTICATED, Some("secret"))
}

async fn check(
    access: &MetricsAccess,
    client: &str,
    header: Option<&str>,
    expected: Result<(), MetricsRejection>,
) {
    let checked = access
        .check(&connection(client), header.map(str::as_bytes))
        .await;
    assert_eq!(checked.map(drop), expected, "{header:?} from {client}");
}

fn rejected(why: SignInRejection) -> Result<(), MetricsRejection> {
    Err(MetricsRejection::NotAuthenticated(why))
}

fn wrong(user: &str) -> Result<(), MetricsRejection> {
    let user = user.to_owned();
    rejected(SignInRejection::WrongPassword { user })
}

#[tokio::test]
async fn a_user_does_not_close_the_metrics_of_an_open_cluster() {
    let (access, _) = access_with(&["listeners=PLAINTEXT://0.0.0.0:0"], Some("secret"));
    check(&access, HERE, None, Ok(())).await;
    check(&access, HERE, Some(ANN), Ok(())).await;
    let asked = rejected(SignInRejection::NoCredentials);
    check(&access, UNAUTHORIZED, None, asked).await;
}

#[tokio::test]
async fn the_users_of_a_listener_close_the_metrics_and_need_tls_from_other_machines() {
    let (access, _) = access_with(&SASL, None);
    check(
        &access,
        HERE,
        None,
        rejected(SignInRejection::NoCredentials),
    )
    .await;
    check(
        &access,
        HERE,
        Some(ANN),
        rejected(SignInRejection::NotEncrypted),
    )
    .await;
    check(&access, "127.0.0.1", Some(ANN), Ok(())).await;
}

#[tokio::test]
async fn nobody_is_let_in_before_the_users_are_known() {
    let access = MetricsAccess::for_users(HttpAccess::Authenticated);
    check(&access, HERE, Some(ANN), Err(MetricsRejection::Starting)).await;
    check(
        &MetricsAccess::for_users(HttpAccess::Anonymous),
        HERE,
        None,
        Ok(()),
    )
    .await;
    check(&MetricsAccess::open(), HERE, None, Ok(())).await;
}

#[tokio::test]
async fn a_user_needs_the_right_password_and_the_right() {
    let (access, _) = access();
    check(&access, HERE, Some(ANN_WRONG), wrong("ann")).await;
    check(&access, HERE, Some(BOB), wrong("bob")).await;
    let rejection = MetricsRejection::NotAuthorized(Principal::user("ann"));
    check(&access, UNAUTHORIZED, Some(ANN), Err(rejection)).await;
}

#[tokio::test]
async fn a_password_is_checked_once_until_it_changes() {
    let (access, users) = access();
    for _ in 0..20 {
        check(&access, HERE, Some(ANN), Ok(())).await;
    }
    assert_eq!(users.checks.load(Ordering::Relaxed), 1);
    *users.password.lock() = Some("changed");
    check(&access, HERE, Some(ANN), wrong("ann")).await;
    check(&access, HERE, Some(ANN_CHANGED), Ok(())).await;
    assert_eq!(users.checks.load(Ordering::Relaxed), 3);
}

#[tokio::test(start_paused = true)]
async fn a_client_with_an_old_password_shuts_out_only_its_user_at_its_address() {
    let (access, _) = access();
    let wait = Duration::from_secs(60);
    let too_many = rejected(SignInRejection::TooManyFailures { wait });
    for attempt in 0..500 {
        let expected = if attempt < 10 {
            wrong("ann")
        } else {
            too_many.clone()
        };
        check(&access, HERE, Some(ANN_WRONG), expected).await;
    }
    check(&access, HERE, Some(ANN), too_many).await;
    check(&access, HERE, Some(BOB), wrong("bob")).await;
    check(&access, ELSEWHERE, Some(ANN), Ok(())).await;
    tokio::time::advance(wait).await;
    check(&access, HERE, Some(ANN), Ok(())).await;
}

#[tokio::test(start_paused = true)]
async fn guesses_are_limited_but_do_not_shut_out_who_is_signed_in() {
    let (access, users) = access();
    check(&access, HERE, Some(ANN), Ok(())).await;
    for attempt in 0..100 {
        let guesser = format!("10.0.1.{attempt}");
        check(&access, &guesser, Some(ANN_WRONG), wrong("ann")).await;
    }
    let wait = Duration::from_secs(60);
    let too_many = rejected(SignInRejection::TooManyFailures { wait });
    check(&access, ELSEWHERE, Some(ANN), too_many).await;
    check(&access, HERE, Some(ANN), Ok(())).await;
    assert_eq!(users.checks.load(Ordering::Relaxed), 101);
}

#[tokio::test]
async fn a_client_that_does_not_wait_for_the_answer_has_guessed_too() {
    let ((access, _), client) = (access(), connection(HERE));
    for _ in 0..10 {
        let checked = access.check(&client, Some(ANN_WRONG.as_bytes()));
        // The answer may already be there.
        let _ = checked.now_or_never();
    }
    assert!(matches!(
        access.check(&client, Some(ANN.as_bytes())).await,
        Err(MetricsRejection::NotAuthenticated(
            SignInRejection::TooManyFailures { .. }
        ))
    ));
}

#[tokio::test]
async fn many_right_passwords_at_once_are_no_guesses() {
    let (access, users) = access();
    let all = (0..30).map(|_| check(&access, HERE, Some(ANN), Ok(())));
    futures::future::join_all(all).await;
    assert_eq!(users.checks.load(Ordering::Relaxed), 1);
}
