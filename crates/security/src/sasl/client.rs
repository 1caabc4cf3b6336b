//! The client's end of all mechanisms except GSSAPI.

use super::error::SaslClientError;
use super::mechanism::Mechanism;
use super::nonce::Nonce;
use super::scram_client::ScramClient;
use crate::oauth::bearer_message;
use crate::secret::Secret;

/// An authentication under way: [`step`](SaslClient::step) answers the server's messages.
pub struct SaslClient(Exchange);

enum Exchange {
    PlainSent,
    TokenSent,
    Scram(ScramClient),
    Ended,
}

impl SaslClient {
    /// Returns the first message, too. With `token`, the user is the id of a delegation token and the
    /// password its HMAC; only SCRAM has such tokens. With OAUTHBEARER the password is the access token, and names the user.
    ///
    /// # Panics
    /// The mechanism is GSSAPI.
    pub fn start(
        mechanism: Mechanism,
        user: &str,
        password: Secret,
        token: bool,
        nonce: Nonce,
    ) -> (SaslClient, Vec<u8>) {
        match mechanism {
            Mechanism::Plain => {
                let message = format!("\0{user}\0{}", password.expose()).into_bytes();
                (SaslClient(Exchange::PlainSent), message)
            }
            Mechanism::OauthBearer => {
                let message = bearer_message(&password);
                (SaslClient(Exchange::TokenSent), message)
            }
            Mechanism::Gssapi => unreachable!("the settings of a client do not accept GSSAPI"),
            Mechanism::Scram(mechanism) => {
                let (client, message) = ScramClient::start(mechanism, user, password, token, nonce);
                (SaslClient(Exchange::Scram(client)), message)
            }
        }
    }

    /// The next message for the server; `None` at the end. Costs milliseconds with SCRAM.
    pub fn step(&mut self, message: &[u8]) -> Result<Option<Vec<u8>>, SaslClientError> {
        match &mut self.0 {
            Exchange::Scram(client) => client.step(message),
            Exchange::PlainSent => {
                self.0 = Exchange::Ended;
                match message {
                    [] => Ok(None),
                    _ => Err(SaslClientError::UnexpectedMessage),
                }
            }
            Exchange::TokenSent => match message {
                [] => {
                    self.0 = Exchange::Ended;
                    Ok(None)
                }
                // The server has said why it rejects the token, and closes the connection after the answer.
                _ => Ok(Some(vec![1])),
            },
            Exchange::Ended => Err(SaslClientError::UnexpectedMessage),
        }
    }
}
