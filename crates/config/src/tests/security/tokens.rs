//! The settings for access tokens.

use super::*;

const OAUTH: &str = "sasl.enabled.mechanisms=OAUTHBEARER";
const KEYS: &str = "sasl.oauthbearer.jwks.endpoint.url=https://login.example/keys";

#[test]
fn settings_for_access_tokens_are_read() {
    let jaas = "listener.name.sasl_ssl.oauthbearer.sasl.jaas.config=a.B required ssl.truststore.location='/t';";
    let own_audience = "listener.name.sasl_ssl.oauthbearer.sasl.oauthbearer.expected.audience=a,b";
    let (listener, warnings) = listener(
        "SASL_SSL",
        &[
            KEY,
            OAUTH,
            KEYS,
            jaas,
            own_audience,
            "sasl.oauthbearer.expected.audience=c",
            "sasl.oauthbearer.expected.issuer=https://login.example",
            "sasl.oauthbearer.sub.claim.name=name",
        ],
    );
    assert_eq!(warnings, [""; 0]);
    let settings = OauthSettings {
        keys: Some(KeySetSettings {
            url: Secret::new("https://login.example/keys"),
            token_file: None,
            trust_store: Some(KeyMaterial::File {
                path: PathBuf::from("/t"),
                password: None,
            }),
            refresh_interval: Duration::from_secs(3600),
            retry_backoff: Duration::from_millis(100),
            retry_backoff_max: Duration::from_secs(10),
        }),
        rules: TokenRules {
            required_scopes: Vec::new(),
            audiences: Some(["a", "b"].map(str::to_owned).into()),
            issuer: Some("https://login.example".to_owned()),
            subject_claim: "name".to_owned(),
            scope_claim: "scope".to_owned(),
            groups_claim: None,
            clock_skew: Duration::from_secs(30),
        },
    };
    assert_eq!(listener.sasl.unwrap().oauth, Some(settings));
}

#[test]
fn tokens_that_nobody_checks_have_to_be_allowed() {
    let address = "listeners=SASL_PLAINTEXT://a:1";
    assert_eq!(
        rejected(set(&[address, OAUTH])),
        [
            "sasl.oauthbearer.jwks.endpoint.url= (default): OAUTHBEARER requires the authorization server's \
             public keys (JWKS): specify their https: or file: URL. To accept unsigned tokens in tests, set \
             ottla.sasl.oauthbearer.allow.unsigned=true",
            "sasl.oauthbearer.expected.audience= (default): OAUTHBEARER requires this setting; to accept access \
             tokens without verifying the corresponding claim, set \
             sasl.oauthbearer.allow.unverified.audience=true",
            "sasl.oauthbearer.expected.issuer= (default): OAUTHBEARER requires this setting; to accept access \
             tokens without verifying the corresponding claim, set \
             sasl.oauthbearer.allow.unverified.issuer=true",
        ]
    );
    let (listener, warnings) = listener(
        "SASL_PLAINTEXT",
        &[
            OAUTH,
            "sasl.oauthbearer.jwks.endpoint.url=http://a/",
            "sasl.oauthbearer.allow.unverified.audience=true",
            "sasl.oauthbearer.allow.unverified.issuer=true",
        ],
    );
    let rules = listener.sasl.unwrap().oauth.unwrap().rules;
    assert_eq!((rules.audiences, rules.issuer), (None, None));
    assert_eq!(
        warnings,
        [
            "sasl.oauthbearer.jwks.endpoint.url (flag --set) does not use HTTPS: an attacker who intercepts the \
             connection can forge access tokens"
        ]
    );
}
