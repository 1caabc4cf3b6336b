//! Signatures by the specification Standard Webhooks 1.0.

use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use crate::secret::Secret;

const SECRET_PREFIX: &str = "whsec_";

pub struct SigningKey(hmac::Key);

/// Returns a secret in the form that the receivers' libraries accept.
pub fn new_signing_secret(random: [u8; 32]) -> Secret {
    Secret::new(format!("{SECRET_PREFIX}{}", BASE64_STANDARD.encode(random)))
}

/// A short text by which two secrets can be compared. It reveals no more than the signature of a request does.
pub fn fingerprint_of_secret(secret: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.trim().as_bytes());
    BASE64_STANDARD.encode(&hmac::sign(&key, b"fingerprint").as_ref()[..9])
}

impl SigningKey {
    /// # Errors
    /// The secret has another form. The text does not quote it.
    pub fn parse(secret: &str) -> Result<SigningKey, String> {
        let bytes = secret
            .trim()
            .strip_prefix(SECRET_PREFIX)
            .and_then(|it| BASE64_STANDARD.decode(it).ok());
        let bytes = bytes.filter(|it| (24..=64).contains(&it.len()));
        let bytes =
            bytes.ok_or("a signing secret must be whsec_ followed by 24 to 64 bytes in base64")?;
        Ok(SigningKey(hmac::Key::new(hmac::HMAC_SHA256, &bytes)))
    }

    /// Returns an item for the header `webhook-signature`.
    pub fn sign(&self, id: &str, timestamp_seconds: &str, body: &[u8]) -> String {
        let mut context = hmac::Context::with_key(&self.0);
        for piece in [
            id.as_bytes(),
            b".",
            timestamp_seconds.as_bytes(),
            b".",
            body,
        ] {
            context.update(piece);
        }
        format!("v1,{}", BASE64_STANDARD.encode(context.sign()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_equals_that_in_the_tests_of_the_reference_libraries() {
        let key = SigningKey::parse("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        assert_eq!(
            key.sign(
                "msg_p5jXN8AQM9LWM0D4loKWxJek",
                "1614265330",
                br#"{"test": 2432232314}"#
            ),
            "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
        );
    }

    #[test]
    fn only_a_secret_of_the_specified_form_is_accepted() {
        assert!(SigningKey::parse(new_signing_secret([1; 32]).expose()).is_ok());
        for secret in ["", "password", "whsec_AAAA", "whsec_!"] {
            assert!(SigningKey::parse(secret).is_err());
        }
    }
}
