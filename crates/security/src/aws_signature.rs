//! AWS Signature Version 4, for services other than S3.
//!
//! The signer of `object_store` cannot make the token of Amazon MSK: it signs URLs only for S3, and never with their payload.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use chrono::DateTime;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use url::{Position, Url};

use crate::secret::Secret;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const MSK_TOKEN_SECONDS: &str = "900";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

#[derive(Clone, Debug)]
pub struct AwsCredentials {
    pub key_id: Secret,
    pub secret_key: Secret,
    pub session_token: Option<Secret>,
    /// Where they come from, for messages.
    pub origin: String,
}

/// A region can become part of a host name, so it has only letters, digits and hyphens.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AwsRegion(String);

pub struct AwsSigner<'a> {
    pub credentials: &'a AwsCredentials,
    pub region: &'a AwsRegion,
    pub now_ms: i64,
}

impl AwsRegion {
    pub fn parse(name: &str) -> Option<AwsRegion> {
        let is_valid = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-';
        (!name.is_empty() && name.bytes().all(is_valid)).then(|| AwsRegion(name.to_owned()))
    }

    /// The region in a name such as `glue.eu-west-1.amazonaws.com`.
    pub fn of_host(host: &str) -> Option<AwsRegion> {
        let host = host.to_ascii_lowercase();
        let (start, _) = host.rsplit_once(".amazonaws.com")?;
        AwsRegion::parse(start.rsplit('.').find(|it| *it != "vpce")?)
    }

    /// The URL of a service in this region.
    pub fn endpoint(&self, service: &str) -> String {
        let country = if self.0.starts_with("cn-") { ".cn" } else { "" };
        format!("https://{service}.{}.amazonaws.com{country}/", self.0)
    }
}

impl AwsSigner<'_> {
    /// The headers that authenticate a request.
    pub fn headers(
        &self,
        service: &str,
        (method, url): (&str, &Url),
        body: &[u8],
    ) -> Vec<(String, String)> {
        let mut headers = vec![
            (
                "host",
                url[Position::BeforeHost..Position::AfterPort].to_owned(),
            ),
            ("x-amz-content-sha256", sha256(body)),
            ("x-amz-date", self.time()),
        ];
        headers.extend(self.session_token().map(|it| ("x-amz-security-token", it)));
        let path = Vec::from_iter(url.path().split('/').map(escaped)).join("/");
        let query = Vec::from_iter(url.query_pairs().map(|it| (escaped(&it.0), escaped(&it.1))));
        let signature = self.signature(service, (method, &path, query), &headers, body);
        let authorization = format!(
            "{ALGORITHM} Credential={}, SignedHeaders={}, Signature={signature}",
            self.credential(service),
            names_of(&headers)
        );
        headers[0] = ("authorization", authorization);
        Vec::from_iter(headers.into_iter().map(|it| (it.0.to_owned(), it.1)))
    }

    /// The token for OAUTHBEARER, which is a signed URL in base64. It is valid at every cluster of the region.
    pub fn msk_token(&self) -> Secret {
        let (service, host) = (
            "kafka-cluster",
            format!("kafka.{}.amazonaws.com", self.region.0),
        );
        let mut query = vec![
            ("Action", "kafka-cluster:Connect".to_owned()),
            ("X-Amz-Algorithm", ALGORITHM.to_owned()),
            ("X-Amz-Credential", self.credential(service)),
            ("X-Amz-Date", self.time()),
            ("X-Amz-Expires", MSK_TOKEN_SECONDS.to_owned()),
            ("X-Amz-SignedHeaders", "host".to_owned()),
        ];
        query.extend(self.session_token().map(|it| ("X-Amz-Security-Token", it)));
        let query = Vec::from_iter(query.iter().map(|it| (it.0.to_owned(), escaped(&it.1))));
        let url = format!("https://{host}/?{}", joined(&query));
        let signature = self.signature(service, ("GET", "/", query), &[("host", host)], &[]);
        let url = format!("{url}&X-Amz-Signature={signature}&User-Agent=ottla");
        Secret::new(BASE64_URL_SAFE_NO_PAD.encode(url))
    }

    /// The path and the query are escaped, and the headers are sorted.
    fn signature(
        &self,
        service: &str,
        (method, path, mut query): (&str, &str, Vec<(String, String)>),
        headers: &[(&str, String)],
        body: &[u8],
    ) -> String {
        query.sort();
        let lines = String::from_iter(headers.iter().flat_map(|it| [it.0, ":", &it.1, "\n"]));
        let request = [
            method,
            path,
            &joined(&query),
            &lines,
            &names_of(headers),
            &sha256(body),
        ]
        .join("\n");
        let scope = self.scope(service);
        let signed = [ALGORITHM, &self.time(), &scope, &sha256(request.as_bytes())].join("\n");
        let secret = Vec::from(format!("AWS4{}", self.credentials.secret_key.expose()));
        hex::encode(
            scope
                .split('/')
                .chain([&*signed])
                .fold(secret, |key, part| {
                    let key = hmac::Key::new(hmac::HMAC_SHA256, &key);
                    hmac::sign(&key, part.as_bytes()).as_ref().to_vec()
                }),
        )
    }

    fn time(&self) -> String {
        let time = DateTime::from_timestamp_millis(self.now_ms).unwrap_or_default();
        time.format("%Y%m%dT%H%M%SZ").to_string()
    }

    fn scope(&self, service: &str) -> String {
        format!(
            "{}/{}/{service}/aws4_request",
            &self.time()[..8],
            self.region.0
        )
    }

    fn credential(&self, service: &str) -> String {
        format!(
            "{}/{}",
            self.credentials.key_id.expose(),
            self.scope(service)
        )
    }

    fn session_token(&self) -> Option<String> {
        Some(self.credentials.session_token.as_ref()?.expose().to_owned())
    }
}

fn escaped(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn joined(query: &[(String, String)]) -> String {
    Vec::from_iter(query.iter().map(|(name, value)| format!("{name}={value}"))).join("&")
}

fn names_of(headers: &[(&str, String)]) -> String {
    Vec::from_iter(headers.iter().map(|it| it.0)).join(";")
}

fn sha256(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA256, bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The results of botocore 1.45 and of aws-msk-iam-sasl-signer-python 1.0.2.
    #[test]
    fn signatures_equal_those_of_the_libraries_of_aws() {
        let table = "https://s3tables.eu-west-1.amazonaws.com/iceberg/v1/arn%3Aaws%3As3tables%3Abucket%2Fb/namespaces/a%1Fb/tables";
        let config = "http://127.0.0.1:8181/v1/config?warehouse=123%3Aa%2Fb%20c&after=~";
        for (session_token, expected) in [
            (
                None,
                [
                    "e2c1d799322f381c0ea687a9be29946b62a88b8ac176aadd1c749fe0b5cd86f9",
                    "b749820e7510ef4af82916e08b646f224f1a0c81239159599e005ebfa8969b81",
                    "b945bde5760dcab809577561db032eecf3585bef23dc9e4ec65fb85b8cea7e41",
                ],
            ),
            (
                Some("to/ken+="),
                [
                    "f81b19e807a6a278b92c3f5d9657a8f89d04fe41943466d38df863b221a31a68",
                    "118f6a68e9ea361ed7a50865bc7596eb17fe8aeb0bc6dfcd3c372dcd26537652",
                    "2e26f0d9dd57d28047297d7b2fb049cb1f1c779b5619b9c1ad9aa5299a9a918e",
                ],
            ),
        ] {
            let credentials = AwsCredentials {
                key_id: Secret::new("AKIDEXAMPLE"),
                secret_key: Secret::new("secret/+key"),
                session_token: session_token.map(Secret::new),
                origin: String::new(),
            };
            let signer = AwsSigner {
                credentials: &credentials,
                region: &AwsRegion::parse("eu-west-1").unwrap(),
                now_ms: 1_800_000_000_000,
            };
            let header = |service, method, url, body: &str| {
                let url = Url::parse(url).unwrap();
                signer
                    .headers(service, (method, &url), body.as_bytes())
                    .remove(0)
                    .1
            };
            let token = BASE64_URL_SAFE_NO_PAD.decode(signer.msk_token().expose());
            let signed = [
                header("s3tables", "POST", table, r#"{"name":"é"}"#),
                header("glue", "GET", config, ""),
                String::from_utf8(token.unwrap()).unwrap(),
            ];
            for (text, signature) in signed.iter().zip(expected) {
                assert!(text.contains(&format!("Signature={signature}")), "{text}");
            }
        }
    }

    #[test]
    fn the_region_is_found_in_the_names_of_aws() {
        for (host, region) in [
            (
                "b-1.prod.x7.c2.kafka.us-east-1.amazonaws.com",
                Some("us-east-1"),
            ),
            (
                "boot-x.c1.kafka-serverless.cn-north-1.amazonaws.com.cn",
                Some("cn-north-1"),
            ),
            (
                "vpce-1.glue.eu-west-1.vpce.amazonaws.com",
                Some("eu-west-1"),
            ),
            ("kafka.example", None),
        ] {
            assert_eq!(AwsRegion::of_host(host), region.and_then(AwsRegion::parse));
        }
        assert_eq!(AwsRegion::parse("other.example/"), None);
    }
}
