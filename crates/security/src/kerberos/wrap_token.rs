//! The tokens in which both ends protect a message with their key (RFC 4121, section 4.2.6.2).
//!
//! | field | bytes |
//! |---|---|
//! | 5, 4 | 2 |
//! | flags | 1 |
//! | 255 | 1 |
//! | length of the checksum, or of the padding if the token is encrypted | 2 |
//! | by how many bytes the rest is rotated to the right | 2 |
//! | sequence number | 8 |
//! | the message and its checksum, or the encrypted message, padding and header | the rest |

use subtle::ConstantTimeEq as _;

use super::error::KerberosError;
use super::key::{Key, KeyUsage};

const HEADER_BYTES: usize = 16;
const SENT_BY_BROKER: u8 = 1;
const ENCRYPTED: u8 = 2;
const WITH_SUBKEY_OF_BROKER: u8 = 4;

/// The key that both ends have agreed on.
pub(super) struct ContextKey {
    pub(super) key: Key,
    /// The broker has chosen it in its reply.
    pub(super) is_of_broker: bool,
}

/// Who has made a token.
#[derive(Clone, Copy)]
pub(super) enum Sender {
    Broker,
    Client,
}

impl ContextKey {
    /// Adds a checksum to a message.
    pub(super) fn wrap(&self, sender: Sender, sequence_number: u64, message: &[u8]) -> Vec<u8> {
        let (flags, sequence) = (self.flags(sender), sequence_number.to_be_bytes());
        let checksum = self.key.checksum(
            sender.usage(),
            &[message, &header(flags, 0, sequence)].concat(),
        );
        let length = u16::try_from(checksum.len()).expect("checksums are short");
        [&*header(flags, length, sequence), message, &checksum].concat()
    }

    /// The message in a token. Each end sends only one token, so the sequence number has nothing to order, and clients
    /// differ in which one they send.
    pub(super) fn unwrap(&self, sender: Sender, token: &[u8]) -> Result<Vec<u8>, KerberosError> {
        let (head, body) = token
            .split_first_chunk::<HEADER_BYTES>()
            .ok_or(KerberosError::Malformed)?;
        let [
            5,
            4,
            flags,
            0xff,
            extra_high,
            extra_low,
            rotation_high,
            rotation_low,
            sequence @ ..,
        ] = *head
        else {
            return Err(KerberosError::Malformed);
        };
        if flags & (SENT_BY_BROKER | WITH_SUBKEY_OF_BROKER) != self.flags(sender) {
            return Err(KerberosError::Integrity);
        }
        let extra = u16::from_be_bytes([extra_high, extra_low]);
        let rotation = usize::from(u16::from_be_bytes([rotation_high, rotation_low]));
        let mut body = body.to_vec();
        let rotation = rotation
            .checked_rem(body.len())
            .ok_or(KerberosError::Malformed)?;
        body.rotate_left(rotation);
        let message = if flags & ENCRYPTED == 0 {
            without_last(&body, extra)
                .filter(|message| {
                    let covered = [message, &header(flags, 0, sequence)[..]].concat();
                    let expected = self.key.checksum(sender.usage(), &covered);
                    body.get(message.len()..)
                        .is_some_and(|it| expected.ct_eq(it).into())
                })
                .map(<[u8]>::to_vec)
        } else {
            self.key.decrypt(sender.usage(), &body).and_then(|plain| {
                let padded = plain.strip_suffix(&*header(flags, extra, sequence))?;
                without_last(padded, extra).map(<[u8]>::to_vec)
            })
        };
        message.ok_or(KerberosError::Integrity)
    }

    fn flags(&self, sender: Sender) -> u8 {
        let subkey = if self.is_of_broker {
            WITH_SUBKEY_OF_BROKER
        } else {
            0
        };
        match sender {
            Sender::Broker => SENT_BY_BROKER | subkey,
            Sender::Client => subkey,
        }
    }
}

impl Sender {
    const fn usage(self) -> KeyUsage {
        match self {
            Sender::Broker => KeyUsage::WrappedByBroker,
            Sender::Client => KeyUsage::WrappedByClient,
        }
    }
}

/// A header without rotation.
fn header(flags: u8, extra: u16, sequence_number: [u8; 8]) -> Vec<u8> {
    [
        &[5, 4, flags, 0xff][..],
        &extra.to_be_bytes(),
        &[0, 0],
        &sequence_number,
    ]
    .concat()
}

fn without_last(bytes: &[u8], count: u16) -> Option<&[u8]> {
    bytes.get(..bytes.len().checked_sub(count.into())?)
}
