//! Push subscriptions. The example `webhooks` verifies signatures with a third-party library, and has an outage.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::registry::RegistryClient;
use ottla_tests::wait::until;
use ottla_tests::{Requirement, Suite, Tool};
use serde_json::json;

use crate::product::common::job_broker::{JobBroker, QUIET};
use crate::product::common::run::SETTLED_WITHIN;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "push_sends_records_with_headers_and_keeps_its_secrets",
        requests,
    );
    suite.standalone("push_treats_each_response_as_documented", responses);
    suite.standalone("push_lets_good_records_pass_bad_ones", bad_records);
    suite.standalone(
        "push_filters_records_and_renews_its_token",
        filter_and_token,
    );
    suite.standalone(
        "push_reports_records_that_retention_has_deleted",
        missed_records,
    );
    suite.standalone("push_stops_making_dead_letters_after_a_hundred", streak);
    suite.standalone("push_goes_only_to_allowed_urls", destinations);
    suite.standalone(
        "push_keeps_its_lock_while_the_endpoint_is_slow",
        slow_endpoint,
    );
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "push_waits_out_an_outage_and_kafkas_tool_shows_the_lag",
        outage,
    );
}

fn subscribed(endpoint: &TestEndpoint, options: &str) -> (JobBroker, String) {
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    let secret = broker
        .run(format!("push create p --topic in --url {} {options}", endpoint.url).trim())
        .stdout;
    (broker, secret.trim().to_owned())
}

fn requests() {
    let (endpoint, directory) = (
        TestEndpoint::start(|_, _| status("204 No Content")),
        tempfile::tempdir().unwrap(),
    );
    let file = directory.path().join("headers.txt");
    std::fs::write(&file, "\u{feff}Authorization: Bearer hunter2\r\n").unwrap();
    let (broker, secret) = subscribed(&endpoint, &format!("--header-file {}", file.display()));
    let records = json!([{"key": "a\r\nb: c", "value": "1", "headers": {"x y": "\u{e9}"}}, {"key": "gone", "value": null}]);
    broker
        .tool("produce in --input records")
        .stdin(records.to_string())
        .succeed();
    let headers = endpoint.wait_for("1").headers;
    for (name, value) in [
        ("authorization", "Bearer hunter2"),
        ("content-type", "application/json"),
        ("ottla-key", "a%0D%0Ab%3A%20c"),
        ("ottla-header-x%20y", "%C3%A9"),
        ("ottla-offset", "0"),
        ("ottla-attempt", "1"),
    ] {
        assert_eq!(headers[name], value);
    }
    let deletion = endpoint.wait_for(r#"{"ottla-key":"gone","ottla-tombstone":true}"#);
    assert_eq!(deletion.headers["ottla-tombstone"], "true");
    let after = |line: &str, body: &str| {
        broker.run(line);
        sleep(QUIET);
        broker.feed(body);
        endpoint.wait_for(body).headers
    };
    assert_eq!(
        after("push rotate-secret p", "2")["webhook-signature"]
            .split(' ')
            .count(),
        2
    );
    let shown = [
        "job describe p",
        "config describe group ottla.job.p",
        "apply --export",
    ]
    .map(|it| broker.run(it).stdout)
    .concat();
    assert!(
        [shown, broker.0.log()]
            .iter()
            .all(|it| !it.contains(&secret) && !it.contains("hunter2"))
    );
    assert_eq!(
        after("push rotate-secret p --finish", "3")["webhook-signature"]
            .split(' ')
            .count(),
        1
    );
    assert!(
        !after(&format!("push update p --url {}/new", endpoint.url), "4")
            .contains_key("authorization")
    );

    RegistryClient::of(&broker.0).register("out-value", &json!({"schema": "\"string\""}));
    broker.run(&format!(
        "push create typed --topic out --url {}",
        endpoint.url
    ));
    broker
        .tool("produce out")
        .stdin("\0\0\0\0\u{1}\u{2}a\nno schema\n")
        .succeed();
    endpoint.wait_for("\"a\"");
    broker.expect_reasons("dlq.typed", &["has no schema ID"]);
    broker.run("job delete p --yes");
    broker
        .function("create p --topic in --to out", "empty")
        .succeed();
    assert_eq!(endpoint.requests_with("1").len(), 1);
}

fn responses() {
    let elsewhere = TestEndpoint::start(|_, _| status("200 OK"));
    let redirect = format!("307 Moved\r\nlocation: {}", elsewhere.url);
    let endpoint = TestEndpoint::start(move |request, earlier| match (&*request.body, earlier) {
        ("invalid", _) => "HTTP/1.1 422 No\r\ncontent-length: 8\r\n\r\n<html>\r\n".to_owned(),
        ("broken", _) | ("flaky", 0) => status("500 Error"),
        ("garbage", 0) => "\0\u{1}nonsense\r\n\r\n".to_owned(),
        ("silent", 0) => String::new(),
        ("endless", _) => format!(
            "HTTP/1.1 200 OK\r\ncontent-length: 99999999\r\n\r\n{}",
            "x".repeat(100_000)
        ),
        ("busy", 0..3) => status("429 Busy\r\nretry-after: 1"),
        ("moved", 0..3) => status(&redirect),
        _ => status("200 OK"),
    });
    let (broker, _) = subscribed(&endpoint, "--attempts 2 --timeout 2s");
    let counts = [
        ("invalid", 1),
        ("flaky", 2),
        ("garbage", 2),
        ("silent", 2),
        ("endless", 1),
        ("busy", 4),
        ("moved", 4),
    ];
    // One at a time, and each after a success, so that no record is judged by the others.
    for (body, _) in counts {
        broker.feed("good");
        broker.wait_until_idle("p");
        broker.feed(body);
        endpoint.wait_for(body);
        broker.wait_until_idle("p");
    }
    broker.expect_metric(r#"ottla_push_requests_total{outcome="unavailable"}"#, 9.0);
    // Only a later success shows that the record is at fault, and not the endpoint.
    broker.feed("broken");
    broker.expect_job("p", "HTTP status 500");
    assert_eq!(broker.values("dlq.p"), ["invalid"]);
    broker.feed("good");
    broker.expect_reasons("dlq.p", &["HTTP status 422", "HTTP status 500"]);
    assert_eq!(
        counts.map(|it| (it.0, endpoint.requests_with(it.0).len())),
        counts
    );
    assert_eq!(broker.values("dlq.p"), ["invalid", "broken"]);
    assert!(elsewhere.requests_with("moved").is_empty());
    let broken = endpoint.requests_with("broken");
    let last = &broken[broken.len() - 1];
    assert_eq!(
        (
            &broken[0].headers["webhook-id"],
            &*last.headers["ottla-attempt"]
        ),
        (&last.headers["webhook-id"], "2")
    );
    broker.expect_metric(r#"ottla_push_records_total{outcome="dead_letter"}"#, 2.0);
}

fn streak() {
    let is_repaired = Arc::new(AtomicBool::new(false));
    let accepts = Arc::clone(&is_repaired);
    let endpoint = TestEndpoint::start(move |_, _| {
        status(if accepts.load(Ordering::Relaxed) {
            "200 OK"
        } else {
            "400 No"
        })
    });
    let (broker, _) = subscribed(&endpoint, "--value json");
    let expect_halt = |letters: usize, reason: &str| {
        let count = || broker.values("dlq.p").len();
        until("the dead letters arrive", SETTLED_WITHIN, || {
            (count() >= letters).then_some(())
        });
        assert_eq!(count(), letters);
        broker.expect_job("p", "100 records in a row were rejected");
        broker.expect_job("p", reason);
        assert_eq!(count(), letters);
    };
    broker.feed(&String::from_iter((0..500).map(|it| format!("{it}\n"))));
    expect_halt(100, "HTTP status 400");
    broker.run("job resume p");
    expect_halt(200, "HTTP status 400");
    is_repaired.store(true, Ordering::Relaxed);
    broker.run("job resume p");
    broker.wait_until_idle("p");
    broker.expect_metric(r#"ottla_push_requests_total{outcome="accepted"}"#, 300.0);
    broker.feed(&"not JSON\n".repeat(150));
    expect_halt(300, "JSON");
}

fn bad_records() {
    let endpoint = TestEndpoint::start(|request, _| {
        status(if request.body == "0" {
            "404 No"
        } else {
            "200 OK"
        })
    });
    let (broker, _) = subscribed(&endpoint, "--attempts 2");
    broker.feed(&"0\n".repeat(1500));
    broker.expect_job("p", "HTTP status 404");
    broker.feed("1\n");
    endpoint.wait_for("1");
    let mut number = 1;
    until(
        "the bad records become dead letters",
        SETTLED_WITHIN,
        || {
            number += 1;
            broker.feed(&format!("{number}\n"));
            (!broker.values("dlq.p").is_empty()).then_some(())
        },
    );
    assert!(broker.values("dlq.p").iter().all(|it| it == "0"));
}

fn filter_and_token() {
    let server = TestEndpoint::start(|request, earlier| {
        // This server accepts credentials only in the form.
        if let Some(basic) = request.headers.get("authorization") {
            assert_eq!((&**basic, earlier), ("Basic aWQ6aHVudGVyMg==", 0));
            return status("401 No");
        }
        assert!(
            request
                .body
                .ends_with("&client_id=id&client_secret=hunter2")
        );
        let body =
            json!({"access_token": format!("token{earlier}"), "expires_in": 3600}).to_string();
        format!(
            "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
    });
    // The first token is revoked after one request.
    let endpoint = TestEndpoint::start(|request, _| {
        let is_valid =
            request.body.contains('6') || request.headers["authorization"] != "Bearer token0";
        status(if is_valid { "200 OK" } else { "401 No" })
    });
    let allowed = format!("{},{}", endpoint.url, server.url);
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &allowed)]);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "hunter2\r\n").unwrap();
    let create = |token_url: &str, filter: &str| {
        let line = format!(
            "push create p --topic in --url {} --value json --oauth-token-url {token_url} --oauth-client-id id \
             --oauth-secret-file {}",
            endpoint.url,
            file.path().display()
        );
        broker.tool(&line).args(["--filter", filter])
    };
    create(&server.url, ".n >")
        .fail()
        .expect_error_text("the filter is invalid");
    create(&format!("{}s", server.url), ".n")
        .fail()
        .expect_error_text("does not allow this URL");
    create(&server.url, ".n > 5").succeed();
    broker.feed("{\"n\":5}\n{\"n\":6}\nnot json\n{\"n\":7}\n");
    broker.expect_reasons("dlq.p", &["the filter cannot read the value"]);
    broker.wait_until_idle("p");
    assert!(endpoint.requests_with(r#"{"n":5}"#).is_empty());
    let last = endpoint.requests_with(r#"{"n":7}"#).pop().unwrap();
    assert_eq!(last.headers["authorization"], "Bearer token1");
    broker.expect_metric(r#"ottla_push_records_total{outcome="filtered"}"#, 1.0);
    let shown = [
        "job describe p",
        "config describe group ottla.job.p",
        "apply --export",
    ];
    assert!(
        shown
            .iter()
            .all(|it| !broker.run(it).stdout.contains("hunter2"))
    );
    broker.run("push rotate-secret p");
    broker.expect_error("push rotate-secret p", "--finish");
    broker.run(&format!("push update p --url {}/other", endpoint.url));
    broker.expect_job("p", "no OAuth client secret");
}

fn missed_records() {
    let endpoint = TestEndpoint::start(|_, _| status("200 OK"));
    let (broker, _) = subscribed(&endpoint, "");
    broker.run("job pause p");
    broker.feed("1\n2\n3\n");
    broker.run("topic trim in --before 2 --yes");
    broker.run("job resume p");
    endpoint.wait_for("3");
    broker.expect_metric(r#"ottla_push_records_total{outcome="expired"}"#, 2.0);
    broker.expect_job("p", "2 offsets were deleted");
    broker.run("topic delete in --yes");
    broker.expect_metric(r#"ottla_job_partitions{job_name="p",state="waiting"}"#, 1.0);
}

fn destinations() {
    let (endpoint, other) = (
        TestEndpoint::start(|_, _| status("200 OK")),
        TestEndpoint::start(|_, _| status("200 OK")),
    );
    let (mut broker, _) = subscribed(&endpoint, "");
    for url in [
        other.url.clone(),
        format!("{}s", endpoint.url),
        format!("{}/../admin", endpoint.url),
    ] {
        broker.expect_error(
            &format!("push create q --topic in --url {url}"),
            "does not allow this URL",
        );
    }
    broker.expect_error(
        &format!(
            "push update p --url {}",
            endpoint.url.replace("//", "//user:password@")
        ),
        "must not have a user",
    );
    assert!(!broker.run("topic list").stdout.contains("dlq.q"));
    // A wildcard matches the name, but not the address behind it.
    let wildcard = endpoint.url.replace("127.0.0.1", "*");
    broker.0.set_config("ottla.push.allowed.urls", &wildcard);
    broker.0.restart().unwrap();
    broker.feed("1\n");
    broker.expect_job("p", "does not allow this URL");
    broker.run(&format!(
        "push update p --url {}",
        wildcard.replace('*', "localhost")
    ));
    broker.expect_job("p", "the host has no public address");
    assert!(endpoint.requests_with("1").is_empty());
    broker.0.set_config(
        "ottla.push.allowed.urls",
        &wildcard.replace('*', "localhost"),
    );
    broker.0.restart().unwrap();
    endpoint.wait_for("1");
}

fn slow_endpoint() {
    let endpoint = TestEndpoint::start(|_, _| {
        sleep(Duration::from_secs(7));
        status("200 OK")
    });
    let settings = [
        ("ottla.push.allowed.urls", &*endpoint.url),
        ("group.share.min.record.lock.duration.ms", "1000"),
    ];
    let broker = JobBroker::with_settings(&settings);
    broker.run("config alter group ottla.job.p --set share.record.lock.duration.ms=3000");
    broker.run(&format!("push create p --topic in --url {}", endpoint.url));
    broker.feed("1\n");
    endpoint.wait_for("1");
    broker.wait_until_idle("p");
    assert_eq!(
        (
            endpoint.requests_with("1").len(),
            broker.values("dlq.p").len()
        ),
        (1, 0)
    );
}

fn outage() {
    let endpoint = TestEndpoint::start(|request, _| {
        status(if request.headers.contains_key("token") {
            "200 OK"
        } else {
            "401 No"
        })
    });
    let (broker, _) = subscribed(&endpoint, "--attempts 2");
    broker.feed("1\n2\n3\n");
    broker.expect_job("p", "the server returned HTTP status 401");
    let tool = Tool::kafka("org.apache.kafka.tools.consumer.group.ShareGroupCommand");
    let described = tool
        .args([
            "--bootstrap-server",
            &broker.0.bootstrap(),
            "--describe",
            "--group",
            "ottla.job.p",
        ])
        .succeed();
    assert!(
        described
            .lines()
            .iter()
            .any(|it| it.starts_with("ottla.job.p") && it.trim_end().ends_with(" 3")),
        "{described}"
    );
    // Neither a pause nor a resume uses up an attempt.
    for _ in 0..3 {
        broker.run("job pause p");
        broker.run("job resume p");
        sleep(QUIET);
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "Token: 1").unwrap();
    broker
        .tool("push update p")
        .arg("--header-file")
        .arg(file.path())
        .succeed();
    broker.wait_until_idle("p");
    assert!(["1", "2", "3"].iter().all(|it| {
        endpoint
            .requests_with(it)
            .pop()
            .unwrap()
            .headers
            .contains_key("token")
    }));
    assert_eq!(broker.values("dlq.p").len(), 0);
}
