//! Tokens of an authorization server with two keys.

use std::time::Duration;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::{KeySize, PublicKeyComponents};
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P521_SHA512_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _,
    RSA_PKCS1_SHA256, RsaKeyPair,
};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE, URL_SAFE_NO_PAD};
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode};
use serde_json::{Value, json};

use super::{AccessToken, BearerMessage, SigningKeys, TokenError, TokenRules, bearer_message};
use crate::sasl::ServerError;
use crate::secret::Secret;

/// The time at which tokens are verified.
pub(super) const NOW: u64 = 1_000_000;

pub(super) struct TokenIssuer {
    keys: Vec<(Jwk, EncodingKey)>,
}

impl TokenIssuer {
    pub(super) fn new() -> TokenIssuer {
        let keys = ["first", "second"].map(|id| {
            let random = SystemRandom::new();
            let pair = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random);
            let key = EncodingKey::from_ec_der(pair.unwrap().as_ref());
            let mut public = Jwk::from_encoding_key(&key, Algorithm::ES256).unwrap();
            public.common.key_id = Some(id.to_owned());
            (public, key)
        });
        TokenIssuer { keys: keys.into() }
    }

    pub(super) fn keys(&self) -> SigningKeys {
        let keys: Vec<Value> = self.keys.iter().map(|(key, _)| json!(key)).collect();
        // Others are left out.
        let others = [
            json!({"kty": "oct", "k": "c2VjcmV0", "kid": "x"}),
            json!({"kty": 1}),
        ];
        let keys = [&keys[..], &others].concat();
        let set = json!({"keys": keys});
        SigningKeys::read(set.to_string().as_bytes()).unwrap()
    }

    pub(super) fn sign(&self, key: usize, id: Option<&str>, claims: &Value) -> Secret {
        let header = Header {
            kid: id.map(str::to_owned),
            ..Header::new(Algorithm::ES256)
        };
        Secret::new(encode(&header, claims, &self.keys[key].1).unwrap())
    }
}

pub(super) fn rules() -> TokenRules {
    TokenRules {
        audiences: Some(["kafka", "orders"].map(str::to_owned).into()),
        issuer: Some("https://login.example".to_owned()),
        subject_claim: "sub".to_owned(),
        scope_claim: "scope".to_owned(),
        required_scopes: Vec::new(),
        groups_claim: Some("groups".to_owned()),
        clock_skew: Duration::from_secs(30),
    }
}

fn claims() -> Value {
    json!({"sub": "ann", "aud": "kafka", "iss": "https://login.example", "iat": NOW - 60, "exp": NOW + 60})
}

fn verify(
    issuer: &TokenIssuer,
    token: &Secret,
    rules: &TokenRules,
) -> Result<AccessToken, TokenError> {
    AccessToken::verify(token, &issuer.keys(), rules, Duration::from_secs(NOW))
}

#[test]
fn groups_become_principals() {
    let issuer = TokenIssuer::new();
    let groups = |groups: Value, rules: &TokenRules| {
        let mut claims = claims();
        claims["groups"] = groups;
        let token = issuer.sign(0, Some("first"), &claims);
        verify(&issuer, &token, rules).map(|token| token.groups)
    };
    let both = ["Group:sales", "Group:ops"].map(str::to_owned).to_vec();
    assert_eq!(groups(json!(["sales", "ops"]), &rules()), Ok(both));
    assert_eq!(
        groups(json!("ops"), &rules()),
        Ok(vec!["Group:ops".to_owned()])
    );
    let malformed = Err(TokenError::Claim("groups".to_owned()));
    assert_eq!(groups(json!([1]), &rules()), malformed);
    let without = TokenRules {
        groups_claim: None,
        ..rules()
    };
    assert_eq!(groups(json!([1]), &without), Ok(Vec::new()));
}

#[test]
fn a_token_has_to_fit_the_rules() {
    let issuer = TokenIssuer::new();
    let check = |changes: Value, expected: Result<u64, TokenError>| {
        let mut claims = claims();
        for (name, value) in changes.as_object().unwrap() {
            match value {
                Value::Null => drop(claims.as_object_mut().unwrap().remove(name)),
                value => claims[name] = value.clone(),
            }
        }
        let token = issuer.sign(0, Some("first"), &claims);
        let found = verify(&issuer, &token, &rules());
        let expected = expected.map(|seconds| AccessToken {
            groups: Vec::new(),
            lacks_groups_claim: true,
            subject: "ann".to_owned(),
            lifetime: Duration::from_secs(seconds),
        });
        assert_eq!(found, expected, "{changes}");
    };
    let claim = |name: &str| Err(TokenError::Claim(name.to_owned()));
    check(json!({}), Ok(60));
    check(
        json!({"aud": ["a", "orders"], "scope": ["a", "b"], "nbf": NOW}),
        Ok(60),
    );
    check(json!({"exp": NOW - 29}), Ok(0));
    check(json!({"exp": NOW - 30}), Err(TokenError::Expired));
    check(json!({"exp": null}), claim("exp"));
    check(json!({"exp": "tomorrow"}), claim("exp"));
    check(json!({"exp": -1}), claim("exp"));
    check(json!({"exp": 1e300}), claim("exp"));
    check(json!({"iat": null}), claim("iat"));
    check(json!({"iat": NOW + 31}), Err(TokenError::NotYetValid));
    check(json!({"nbf": NOW + 31}), Err(TokenError::NotYetValid));
    check(json!({"aud": "other"}), Err(TokenError::Audience));
    check(json!({"aud": null}), Err(TokenError::Audience));
    check(json!({"iss": "https://other"}), Err(TokenError::Issuer));
    check(json!({"iss": null}), Err(TokenError::Issuer));
    check(json!({"sub": " "}), claim("sub"));
    check(json!({"sub": 7}), claim("sub"));
    check(json!({"scope": ""}), claim("scope"));
}

#[test]
fn a_token_has_to_be_signed_with_a_known_key() {
    let issuer = TokenIssuer::new();
    let check = |token: &Secret, expected: Option<TokenError>| {
        assert_eq!(verify(&issuer, token, &rules()).err(), expected);
    };
    check(&issuer.sign(1, Some("second"), &claims()), None);
    check(
        &issuer.sign(1, Some("first"), &claims()),
        Some(TokenError::InvalidSignature),
    );
    let unknown = issuer.sign(0, Some("third"), &claims());
    check(&unknown, Some(TokenError::UnknownKey("third".to_owned())));
    check(&issuer.sign(0, None, &claims()), None);
    check(&issuer.sign(1, None, &claims()), None);
    check(
        &TokenIssuer::new().sign(1, None, &claims()),
        Some(TokenError::InvalidSignature),
    );
    // With its key as a password, everybody could sign.
    let header = Header {
        kid: Some("first".to_owned()),
        ..Header::new(Algorithm::HS256)
    };
    let by_password = encode(
        &header,
        &claims(),
        &EncodingKey::from_secret(b"secret").unwrap(),
    );
    check(
        &Secret::new(by_password.unwrap()),
        Some(TokenError::Algorithm),
    );
    // {"alg":"none"}
    let unsigned = Secret::new("eyJhbGciOiJub25lIn0.e30.");
    assert!(verify(&issuer, &unsigned, &rules()).is_err());
    for text in ["", ".", "..", "a.b.c", "e30.e30.e30"] {
        check(&Secret::new(text), Some(TokenError::Malformed));
    }
}

#[test]
fn groups_are_found_in_nested_claims() {
    let issuer = TokenIssuer::new();
    let mut claims = claims();
    claims["realm_access"] = json!({"roles": ["writer"]});
    claims["resource_access"] = json!({"my.app": {"roles": "reader"}});
    claims["https://example.com/roles"] = json!(["admin"]);
    claims["scope"] = Value::Null;
    let token = issuer.sign(0, Some("first"), &claims);
    for (path, group) in [
        ("realm_access.roles", Some("Group:writer")),
        ("resource_access.my.app.roles", Some("Group:reader")),
        ("https://example.com/roles", Some("Group:admin")),
        ("realm_access.groups", None),
        ("sub.roles", None),
    ] {
        let rules = TokenRules {
            groups_claim: Some(path.to_owned()),
            ..rules()
        };
        let found = verify(&issuer, &token, &rules).unwrap();
        assert_eq!(found.groups, group.as_slice(), "{path}");
        assert_eq!(found.lacks_groups_claim, group.is_none(), "{path}");
    }
}

/// A token that `sign` signs.
fn token_with(algorithm: &str, claims: &Value, sign: impl FnOnce(&[u8]) -> Vec<u8>) -> Secret {
    let parts =
        [&json!({"alg": algorithm}), claims].map(|it| URL_SAFE_NO_PAD.encode(it.to_string()));
    let signed = parts.join(".");
    Secret::new(format!(
        "{signed}.{}",
        URL_SAFE_NO_PAD.encode(sign(signed.as_bytes()))
    ))
}

fn verify_with_key(key: &Value, token: &Secret) -> Result<(), TokenError> {
    let keys = SigningKeys::read(json!({"keys": [key]}).to_string().as_bytes()).unwrap();
    AccessToken::verify(token, &keys, &rules(), Duration::from_secs(NOW)).map(drop)
}

#[test]
fn es512_is_verified() {
    let [pair, other] =
        [(); 2].map(|()| EcdsaKeyPair::generate(&ECDSA_P521_SHA512_FIXED_SIGNING).unwrap());
    let (x, y) = pair.public_key().as_ref()[1..].split_at(66);
    let [x, y] = [x, y].map(|it| URL_SAFE_NO_PAD.encode(it.strip_prefix(&[0]).unwrap_or(it)));
    let key = json!({"kty": "EC", "crv": "P-521", "alg": "ES512", "x": x, "y": y});
    let sign = |pair: &EcdsaKeyPair| {
        token_with("ES512", &claims(), |it| {
            pair.sign(&SystemRandom::new(), it)
                .unwrap()
                .as_ref()
                .to_vec()
        })
    };
    assert_eq!(verify_with_key(&key, &sign(&pair)), Ok(()));
    assert_eq!(
        verify_with_key(&key, &sign(&other)),
        Err(TokenError::InvalidSignature)
    );
    let issuer = TokenIssuer::new();
    assert_eq!(
        verify(&issuer, &sign(&pair), &rules()),
        Err(TokenError::Algorithm)
    );
}

#[test]
fn a_modulus_may_have_a_leading_zero_or_padding() {
    let pair = RsaKeyPair::generate(KeySize::Rsa2048).unwrap();
    let token = token_with("RS256", &claims(), |signed| {
        let mut signature = vec![0; 256];
        pair.sign(
            &RSA_PKCS1_SHA256,
            &SystemRandom::new(),
            signed,
            &mut signature,
        )
        .unwrap();
        signature
    });
    let modulus = PublicKeyComponents::<Vec<u8>>::from(pair.public_key()).n;
    let signed = [&[0], &*modulus].concat();
    for n in [
        URL_SAFE_NO_PAD.encode(&signed),
        URL_SAFE.encode(&modulus),
        STANDARD.encode(&signed),
    ] {
        assert_eq!(
            verify_with_key(&json!({"kty": "RSA", "n": n, "e": "AQAB"}), &token),
            Ok(()),
            "{n}"
        );
    }
}

#[test]
fn unsigned_tokens_are_judged_by_their_claims_only_where_they_are_allowed() {
    let rules = TokenRules {
        audiences: None,
        issuer: None,
        required_scopes: vec!["write".to_owned()],
        ..rules()
    };
    let read = |token: &Secret| {
        AccessToken::read_unsigned(token, &rules, Duration::from_secs(NOW)).map(|it| it.subject)
    };
    let unsigned = |claims: Value| token_with("none", &claims, |_| Vec::new());
    assert_eq!(
        read(&unsigned(
            json!({"sub": "ann", "exp": NOW + 1, "scope": "read write"})
        )),
        Ok("ann".to_owned())
    );
    assert_eq!(
        read(&unsigned(json!({"sub": "ann", "exp": NOW + 1}))),
        Err(TokenError::Scope("write".to_owned()))
    );
    assert_eq!(
        read(&unsigned(json!({"sub": "ann", "exp": NOW - 30}))),
        Err(TokenError::Expired)
    );
    let issuer = TokenIssuer::new();
    assert_eq!(
        read(&issuer.sign(0, None, &claims())),
        Err(TokenError::Signed)
    );
    assert!(verify(&issuer, &unsigned(claims()), &self::rules()).is_err());
}

#[test]
fn a_key_set_needs_a_public_key() {
    for set in [
        "",
        "[]",
        "{}",
        r#"{"keys":[]}"#,
        r#"{"keys":[{"kty":"oct","k":"AA"}]}"#,
    ] {
        assert!(SigningKeys::read(set.as_bytes()).is_err(), "{set}");
    }
}

#[test]
fn messages_are_read_as_by_kafka() {
    let check = |text: &str, expected: Option<(&str, &str)>| {
        let found = BearerMessage::read(text.as_bytes());
        let found = found.map(|it| (it.authorization_id, it.token.expose().to_owned()));
        let expected = expected.map(|(user, token)| (user.to_owned(), token.to_owned()));
        let expected = expected.ok_or(ServerError::MalformedBearerMessage);
        assert_eq!(found, expected, "{text:?}");
    };
    check("n,,\x01auth=Bearer abc\x01\x01", Some(("", "abc")));
    check(
        "n,a=a=2Cb,\x01x=y\x01auth=bearer  abc\x01\x01",
        Some(("a,b", "abc")),
    );
    check("n,,\x01auth=Basic abc\x01\x01", None);
    check("n,,\x01auth=Bearer \x01\x01", None);
    check("n,,\x01x=y\x01\x01", None);
    check("y,,\x01auth=Bearer abc\x01\x01", None);
    check("n,\x01auth=Bearer abc\x01\x01", None);
    check("n,,auth=Bearer abc", None);
    check("", None);
    let sent = bearer_message(&Secret::new("abc"));
    assert_eq!(
        BearerMessage::read(&sent).unwrap().token,
        Secret::new("abc")
    );
}
