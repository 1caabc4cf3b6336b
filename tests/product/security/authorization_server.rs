//! An authorization server: it grants tokens to one client, and shows the keys with which they are verified.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode};
use serde_json::{Value, json};

pub(crate) const CLIENT: &str = "ann";
/// A token cannot name ann, who has a password.
const SUBJECT: &str = "service-of-ann";
pub(crate) const SECRET: &str = "secret of ann";
pub(crate) const AUDIENCE: &str = "kafka";
pub(crate) const ISSUER: &str = "https://login.example";
/// `ann:secret of ann` in base64.
const AUTHORIZATION: &str = "authorization: basic yw5uonnly3jldcbvzibhbm4=";

pub(crate) struct AuthorizationServer {
    address: String,
    /// It signs with the last one.
    keys: Arc<Mutex<Vec<SigningKey>>>,
}

struct SigningKey {
    number: usize,
    private: EncodingKey,
}

impl SigningKey {
    fn new(number: usize) -> SigningKey {
        let random = SystemRandom::new();
        let pair = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random);
        SigningKey {
            number,
            private: EncodingKey::from_ec_der(pair.expect("a key").as_ref()),
        }
    }

    fn id(&self) -> String {
        format!("key-{}", self.number)
    }

    fn sign(&self, claims: &Value) -> String {
        let header = Header {
            kid: Some(self.id()),
            ..Header::new(Algorithm::ES256)
        };
        encode(&header, claims, &self.private).expect("claims can be signed")
    }

    fn public(&self) -> Jwk {
        let mut key = Jwk::from_encoding_key(&self.private, Algorithm::ES256).expect("a key");
        key.common.key_id = Some(self.id());
        key
    }
}

/// The server of all cases.
pub(crate) fn shared() -> &'static AuthorizationServer {
    static SERVER: OnceLock<AuthorizationServer> = OnceLock::new();
    SERVER.get_or_init(AuthorizationServer::start)
}

/// Kafka contacts only servers that an option of the JVM names.
pub(crate) fn allowed_urls() -> String {
    let server = shared();
    let (keys, tokens) = (server.keys_url(), server.token_url());
    format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keys},{tokens}")
}

impl AuthorizationServer {
    /// Serves until the process ends.
    fn start() -> AuthorizationServer {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("it listens").to_string();
        let keys = Arc::new(Mutex::new(vec![SigningKey::new(1)]));
        let shared = Arc::clone(&keys);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let keys = Arc::clone(&shared);
                // The client may have gone.
                thread::spawn(move || answer(client, &keys).ok());
            }
        });
        AuthorizationServer { address, keys }
    }

    pub(crate) fn keys_url(&self) -> String {
        format!("http://{}/keys", self.address)
    }

    pub(crate) fn token_url(&self) -> String {
        format!("http://{}/token", self.address)
    }

    /// Signs with another key from now on.
    pub(crate) fn replace_key(&self) {
        let mut keys = self.keys.lock().expect("no thread has panicked");
        let number = keys.len() + 1;
        keys.push(SigningKey::new(number));
    }

    /// A token with these claims instead of the usual ones.
    pub(crate) fn token(&self, changes: &[(&str, Value)]) -> String {
        let mut claims = claims();
        for (name, value) in changes {
            claims[*name] = value.clone();
        }
        sign(&self.keys, &claims)
    }
}

pub(crate) fn now() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.as_ref().map_or(0, Duration::as_secs)
}

fn claims() -> Value {
    json!({
        "sub": SUBJECT, "aud": AUDIENCE, "iss": ISSUER, "scope": "orders",
        "iat": now(), "exp": now() + 600,
    })
}

fn sign(keys: &Mutex<Vec<SigningKey>>, claims: &Value) -> String {
    let keys = keys.lock().expect("no thread has panicked");
    keys.last().expect("there is one").sign(claims)
}

fn answer(mut client: TcpStream, keys: &Mutex<Vec<SigningKey>>) -> std::io::Result<()> {
    let mut reader = BufReader::new(client.try_clone()?);
    let (mut head, mut length) = (String::new(), 0);
    loop {
        let start = head.len();
        reader.read_line(&mut head)?;
        let line = head[start..].trim().to_ascii_lowercase();
        if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().unwrap_or(0);
        }
        if line.is_empty() {
            break;
        }
    }
    let mut form = vec![0; length];
    reader.read_exact(&mut form)?;
    let is_client = head.to_ascii_lowercase().contains(AUTHORIZATION);
    let (status, body) = match head.split(' ').nth(1) {
        Some("/keys") => {
            let keys = keys.lock().expect("no thread has panicked");
            let keys: Vec<Jwk> = keys.iter().map(SigningKey::public).collect();
            ("200 OK", json!({ "keys": keys }))
        }
        Some("/token") if is_client => {
            let token = sign(keys, &claims());
            let body = json!({"access_token": token, "token_type": "Bearer", "expires_in": 600});
            ("200 OK", body)
        }
        Some("/token") => ("401 Unauthorized", json!({"error": "invalid_client"})),
        _ => ("404 Not Found", json!({})),
    };
    let body = body.to_string();
    let length = body.len();
    write!(
        client,
        "HTTP/1.1 {status}\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\
         connection: close\r\n\r\n{body}"
    )
}
