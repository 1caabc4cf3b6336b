//! The exchange after a valid ticket (RFC 4752, section 3.2).
//!
//! | the client sends | the broker responds |
//! |---|---|
//! | its ticket | with proof that it has the key, if the client wants that; otherwise with the offer below |
//! | an empty message, after such proof | with the security layers that it offers, which are none |
//! | the layer that it has chosen | with an empty message |

use super::error::KerberosError;
use super::key::KeyUsage;
use super::messages::{
    ApReply, EncryptedData, MessageTag, REPLY_TOKEN, ReplyContent, TypedBytes, VERSION, token,
};
use super::ticket::VerifiedTicket;
use super::wrap_token::{ContextKey, Sender};

/// The random bytes that an exchange needs.
pub const RANDOM_BYTES: usize = 32;
/// The bit of the layer that leaves all further traffic as it is.
const NO_SECURITY_LAYER: u8 = 1;
/// The only token that the broker wraps after its reply. Its key is new, so the number need not be random.
const FIRST_SEQUENCE_NUMBER: u32 = 1;
/// The longest last message that is read. It has only a few numbers and a name.
const CHOICE_BYTES_MAX: usize = 4096;

/// An exchange that waits for the client's next message.
pub struct GssapiServer {
    key: ContextKey,
    /// The offer of security layers, until it has been sent.
    offer: Option<Vec<u8>>,
}

pub enum GssapiStep {
    /// Send this, and wait for another message.
    Continue(GssapiServer, Vec<u8>),
    Authenticated,
}

impl GssapiServer {
    /// Returns the response to the ticket, too.
    pub fn start(ticket: VerifiedTicket, random: &[u8; RANDOM_BYTES]) -> (GssapiServer, Vec<u8>) {
        let offer = |key: &ContextKey, number: u32| {
            key.wrap(Sender::Broker, number.into(), &[NO_SECURITY_LAYER, 0, 0, 0])
        };
        let of_client = ticket.subkey.unwrap_or_else(|| ticket.session_key.clone());
        if !ticket.is_mutual {
            let key = ContextKey {
                key: of_client,
                is_of_broker: false,
            };
            // Both ends count from the client's number, which some clients encode as a signed number.
            let offer = offer(
                &key,
                ticket.authenticator.sequence_number.unwrap_or_default() as u32,
            );
            return (GssapiServer { key, offer: None }, offer);
        }
        // With a key of the broker's choice, a recorded exchange is useless even on another broker.
        let key = ContextKey {
            key: of_client.with_random(random),
            is_of_broker: true,
        };
        let content = MessageTag::ReplyContent.encode(&ReplyContent {
            time: ticket.authenticator.time,
            microseconds: ticket.authenticator.microseconds,
            subkey: TypedBytes::of_key(&key.key),
            sequence_number: FIRST_SEQUENCE_NUMBER,
        });
        let reply = MessageTag::ApReply.encode(&ApReply {
            version: VERSION,
            message_type: MessageTag::ApReply as i32,
            content: EncryptedData::new(&ticket.session_key, KeyUsage::Reply, &content),
        });
        let offer = Some(offer(&key, FIRST_SEQUENCE_NUMBER));
        (GssapiServer { key, offer }, token(REPLY_TOKEN, &reply))
    }

    /// Handles the client's next message. As in Kafka, a user that the client asks to act as is ignored.
    ///
    /// # Errors
    /// The client is not authenticated.
    pub fn step(mut self, message: &[u8]) -> Result<GssapiStep, KerberosError> {
        match (self.offer.take(), message) {
            (Some(offer), []) => Ok(GssapiStep::Continue(self, offer)),
            (Some(_), _) => Err(KerberosError::Malformed),
            (None, _) if message.len() > CHOICE_BYTES_MAX => {
                Err(KerberosError::TooLong(CHOICE_BYTES_MAX))
            }
            (None, _) => match *self.key.unwrap(Sender::Client, message)? {
                [NO_SECURITY_LAYER, _, _, _, ..] => Ok(GssapiStep::Authenticated),
                [_, _, _, _, ..] => Err(KerberosError::SecurityLayer),
                _ => Err(KerberosError::Malformed),
            },
        }
    }
}
