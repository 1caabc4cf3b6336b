//! What a browser would hide of sessions: cookies that it has dropped, and their attributes.

use ottla_tests::folders::key_store;
use ottla_tests::{Tool, wait};

use crate::product::console::fixtures::{PATIENCE, secured, start, url};

fn curl(arguments: &[&str]) -> String {
    // The certificate of the tests is not for this address.
    let curl =
        Tool::program("curl").args(["--silent", "--include", "--insecure", "--noproxy", "*"]);
    curl.args(arguments).succeed().stdout
}

/// Returns the cookie with its attributes.
fn sign_in(url: &str) -> String {
    wait::until("the user can sign in", PATIENCE, || {
        let response = curl(&[
            "--data",
            "user=admin&password=secret",
            &format!("{url}/ui/sign-in"),
        ]);
        response
            .lines()
            .find_map(|line| Some(line.strip_prefix("set-cookie: ")?.to_owned()))
    })
}

fn is_signed_in(url: &str, cookie: &str) -> bool {
    let (pair, _) = cookie.split_once(';').expect("it has attributes");
    curl(&["--cookie", pair, &format!("{url}/ui/")]).contains("Sign out")
}

pub(crate) fn expiry() {
    let broker = start(secured().with("ottla.http.session.ms", "3000"));
    let url = url(&broker);
    let cookie = wait::until("a new session is valid", PATIENCE, || {
        Some(sign_in(&url)).filter(|cookie| is_signed_in(&url, cookie))
    });
    wait::until("it has ended", PATIENCE, || {
        (!is_signed_in(&url, &cookie)).then_some(())
    });
}

pub(crate) fn with_tls() {
    let settings = secured()
        .with("ottla.http.address", "https://127.0.0.1:0, 127.0.0.1:0")
        .with(
            "listener.name.http.ssl.keystore.location",
            &key_store("plain.pem"),
        );
    let broker = start(settings);
    let url = wait::until("the log names the address", PATIENCE, || {
        let log = broker.log();
        let ports = log.split("https://127.0.0.1:").skip(1);
        let mut ports = ports.filter_map(|it| it.split(|it: char| !it.is_ascii_digit()).next());
        ports
            .find(|it| *it != "0")
            .map(|port| format!("https://127.0.0.1:{port}"))
    });
    let cookie = sign_in(&url);
    assert!(cookie.starts_with("__Host-ottla-"), "{cookie}");
    assert!(
        cookie.ends_with("; Path=/; Secure; HttpOnly; SameSite=Strict"),
        "{cookie}"
    );
    assert!(is_signed_in(&url, &cookie));
}

pub(crate) fn behind_proxy() {
    let broker = start(secured().with("ottla.console.url", "https://kafka.example"));
    let signing_in = Tool::program("curl")
        .args([
            "--silent",
            "--include",
            "--noproxy",
            "*",
            "--data",
            "user=admin&password=secret",
        ])
        .arg(format!("{}/ui/sign-in", url(&broker)));
    signing_in
        .succeed()
        .expect_text("__Host-ottla-")
        .expect_text("; Secure;");
}
