//! Verifies a client's first message: a ticket from the KDC, and an authenticator that proves that the client has the
//! ticket's session key (RFC 4120, section 3.2.3).
//!
//! As in Kafka, the addresses and the authorization data of a ticket, such as Active Directory's PAC, are not used.

use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};

use super::error::{KerberosError, KerberosRejection};
use super::key::{Key, KeyUsage};
use super::keytab::{Keytab, KeytabEntry};
use super::messages::{
    ApRequest, Authenticator, MessageTag, REQUEST_TOKEN, Ticket, TicketContent, VERSION, has_flag,
    token_content,
};
use super::name::{KerberosName, shown};

/// The longest token that is parsed. Windows limits its own to 65,535 bytes.
const TOKEN_BYTES_MAX: usize = 64 << 10;
/// How many keys are tried on a ticket.
const CANDIDATES_MAX: usize = 8;
/// An option of a request.
const MUTUAL_REQUIRED: usize = 2;
/// Flags of a ticket.
const INVALID: usize = 7;
const TRANSITED_POLICY_CHECKED: usize = 12;
/// The components of the anonymous principal (RFC 8062).
const ANONYMOUS: [&str; 2] = ["WELLKNOWN", "ANONYMOUS"];

/// A valid ticket with its authenticator. Whether the authenticator is new is for the replay cache to say.
pub struct VerifiedTicket {
    pub client: KerberosName,
    /// The realm of the broker's principal.
    pub service_realm: String,
    /// Identifies the authenticator.
    pub(super) fingerprint: u128,
    /// After this time since 1970, the authenticator is too old to be accepted.
    pub(super) usable_until: Duration,
    /// The client expects the broker to prove that it has the key.
    pub(super) is_mutual: bool,
    pub(super) session_key: Key,
    pub(super) subkey: Option<Key>,
    pub(super) authenticator: Authenticator,
}

impl VerifiedTicket {
    /// `now` is the time since 1970, and `skew` is by how much the clocks of the broker and others may differ from it.
    ///
    /// # Errors
    /// The client is not authenticated.
    pub fn verify(
        token: &[u8],
        keytab: &Keytab,
        now: Duration,
        skew: Duration,
    ) -> Result<VerifiedTicket, KerberosRejection> {
        let request = read_request(token)?;
        let (entry, ticket) = decrypt_ticket(&request, keytab)?;
        let client = ticket.client.in_realm(&ticket.realm)?;
        let verify = || {
            check_ticket(&ticket, &client, now, skew)?;
            let session_key = ticket.session_key.to_key()?;
            let plain = request
                .authenticator
                .decrypt(&session_key, KeyUsage::Authenticator);
            let authenticator: Authenticator =
                MessageTag::Authenticator.decode(&plain.ok_or(KerberosError::Integrity)?)?;
            if authenticator.client.in_realm(&authenticator.realm)? != client {
                return Err(KerberosError::OtherClient);
            }
            let sent = authenticator.time.to_unix_duration();
            if sent.abs_diff(now) > skew {
                return Err(KerberosError::ClockSkew {
                    seconds: sent.abs_diff(now).as_secs(),
                });
            }
            Ok(VerifiedTicket {
                client: client.clone(),
                service_realm: entry.principal.realm.clone(),
                fingerprint: fingerprint(request.authenticator.cipher.as_bytes()),
                usable_until: sent.saturating_add(skew),
                is_mutual: has_flag(&request.options, MUTUAL_REQUIRED),
                session_key,
                subkey: authenticator
                    .subkey
                    .as_ref()
                    .map(|it| it.to_key())
                    .transpose()?,
                authenticator,
            })
        };
        verify().map_err(|why| KerberosRejection {
            why,
            client: shown(&client),
        })
    }

    /// Rejects this client.
    pub fn rejection(&self, why: impl Into<KerberosError>) -> KerberosRejection {
        KerberosRejection {
            why: why.into(),
            client: shown(&self.client),
        }
    }
}

fn read_request(token: &[u8]) -> Result<ApRequest, KerberosError> {
    if token.len() > TOKEN_BYTES_MAX {
        return Err(KerberosError::TooLong(TOKEN_BYTES_MAX));
    }
    let request: ApRequest = MessageTag::ApRequest.decode(token_content(token, REQUEST_TOKEN)?)?;
    let is_known =
        (request.version, request.message_type) == (VERSION, MessageTag::ApRequest as i32);
    is_known.then_some(request).ok_or(KerberosError::Malformed)
}

/// Only the key authenticates a ticket. The name of the service and the key version are not encrypted, and an account in
/// Active Directory has several names for one key, so they only decide which keys are tried first.
fn decrypt_ticket<'a>(
    request: &ApRequest,
    keytab: &'a Keytab,
) -> Result<(&'a KeytabEntry, TicketContent), KerberosError> {
    let ticket: Ticket = MessageTag::Ticket.decode_value(request.ticket.to_ref())?;
    let (service, content) = (ticket.service.in_realm(&ticket.realm)?, &ticket.content);
    let named = service.to_string();
    let is_named = |entry: &KeytabEntry| entry.principal.to_string().eq_ignore_ascii_case(&named);
    let is_of_type = |entry: &&KeytabEntry| entry.key.encryption_type() == content.encryption_type;
    let mut candidates: Vec<_> = keytab.entries.iter().filter(is_of_type).collect();
    candidates.sort_by_cached_key(|it| {
        (
            !is_named(it),
            content.key_version != Some(it.version.into()),
        )
    });
    for entry in candidates.into_iter().take(CANDIDATES_MAX) {
        if let Some(plain) = content.decrypt(&entry.key, KeyUsage::Ticket) {
            return Ok((entry, MessageTag::TicketContent.decode(&plain)?));
        }
    }
    if !keytab.entries.iter().any(is_named) {
        return Err(KerberosError::OtherService(shown(&service)));
    }
    Key::check_type(content.encryption_type)?;
    Err(KerberosError::NoKey {
        encryption_type: content.encryption_type,
        version: content.key_version.unwrap_or_default(),
    })
}

fn check_ticket(
    ticket: &TicketContent,
    client: &KerberosName,
    now: Duration,
    skew: Duration,
) -> Result<(), KerberosError> {
    let starts = ticket
        .starts_at
        .unwrap_or(ticket.authenticated_at)
        .to_unix_duration();
    let has_transited = !ticket.transited_realms.bytes.as_bytes().is_empty();
    if has_flag(&ticket.flags, INVALID) || now.saturating_add(skew) < starts {
        Err(KerberosError::NotYetValid)
    } else if ticket.ends_at.to_unix_duration().saturating_add(skew) < now {
        Err(KerberosError::Expired)
    } else if has_transited && !has_flag(&ticket.flags, TRANSITED_POLICY_CHECKED) {
        Err(KerberosError::UncheckedPath)
    } else if client.components == ANONYMOUS {
        Err(KerberosError::Anonymous)
    } else {
        Ok(())
    }
}

pub(super) fn fingerprint(bytes: &[u8]) -> u128 {
    let hash = digest(&SHA256, bytes);
    u128::from_be_bytes(*hash.as_ref().first_chunk().expect("the hash has 32 bytes"))
}
