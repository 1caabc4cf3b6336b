//! The messages that a client and a service exchange (RFC 4120, section 5). Fields that are not used have the type `Any`,
//! and so have strings, which can be UTF-8 although the RFC allows only ASCII.

use der::asn1::{Any, AnyRef, BitString, GeneralizedTime, OctetString};
use der::{Decode, DecodeOwned, Encode, Sequence, Tag, TagNumber, Tagged as _};

use super::error::KerberosError;
use super::key::{Key, KeyUsage};
use super::name::KerberosName;

pub(super) const VERSION: i32 = 5;
/// The identifier of Kerberos 5 among the mechanisms of GSSAPI, 1.2.840.113554.1.2.2, in DER.
const MECHANISM: &[u8] = &[6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 1, 2, 2];
/// The types of the tokens that contain an `ApRequest` and an `ApReply` (RFC 4121, section 4.1).
pub(super) const REQUEST_TOKEN: [u8; 2] = [1, 0];
pub(super) const REPLY_TOKEN: [u8; 2] = [2, 0];

/// The number in the tag `[APPLICATION n]` around a message.
#[derive(Clone, Copy)]
pub(super) enum MessageTag {
    GssToken = 0,
    Ticket = 1,
    Authenticator = 2,
    TicketContent = 3,
    ApRequest = 14,
    ApReply = 15,
    ReplyContent = 27,
}

/// `AP-REQ`.
#[derive(Clone, Sequence)]
pub(super) struct ApRequest {
    #[asn1(context_specific = "0")]
    pub(super) version: i32,
    #[asn1(context_specific = "1")]
    pub(super) message_type: i32,
    #[asn1(context_specific = "2")]
    pub(super) options: BitString,
    #[asn1(context_specific = "3")]
    pub(super) ticket: Any,
    #[asn1(context_specific = "4")]
    pub(super) authenticator: EncryptedData,
}

#[derive(Clone, Sequence)]
pub(super) struct Ticket {
    #[asn1(context_specific = "0")]
    pub(super) version: i32,
    #[asn1(context_specific = "1")]
    pub(super) realm: Any,
    #[asn1(context_specific = "2")]
    pub(super) service: PrincipalName,
    #[asn1(context_specific = "3")]
    pub(super) content: EncryptedData,
}

/// `EncTicketPart`.
#[derive(Clone, Sequence)]
pub(super) struct TicketContent {
    #[asn1(context_specific = "0")]
    pub(super) flags: BitString,
    #[asn1(context_specific = "1")]
    pub(super) session_key: TypedBytes,
    #[asn1(context_specific = "2")]
    pub(super) realm: Any,
    #[asn1(context_specific = "3")]
    pub(super) client: PrincipalName,
    #[asn1(context_specific = "4")]
    pub(super) transited_realms: TypedBytes,
    #[asn1(context_specific = "5")]
    pub(super) authenticated_at: GeneralizedTime,
    #[asn1(context_specific = "6", optional = "true")]
    pub(super) starts_at: Option<GeneralizedTime>,
    #[asn1(context_specific = "7")]
    pub(super) ends_at: GeneralizedTime,
    #[asn1(context_specific = "8", optional = "true")]
    pub(super) renewable_until: Option<Any>,
    #[asn1(context_specific = "9", optional = "true")]
    pub(super) addresses: Option<Any>,
    #[asn1(context_specific = "10", optional = "true")]
    pub(super) authorization_data: Option<Any>,
}

#[derive(Clone, Sequence)]
pub(super) struct Authenticator {
    #[asn1(context_specific = "0")]
    pub(super) version: i32,
    #[asn1(context_specific = "1")]
    pub(super) realm: Any,
    #[asn1(context_specific = "2")]
    pub(super) client: PrincipalName,
    #[asn1(context_specific = "3", optional = "true")]
    pub(super) checksum: Option<TypedBytes>,
    #[asn1(context_specific = "4")]
    pub(super) microseconds: i32,
    #[asn1(context_specific = "5")]
    pub(super) time: GeneralizedTime,
    #[asn1(context_specific = "6", optional = "true")]
    pub(super) subkey: Option<TypedBytes>,
    #[asn1(context_specific = "7", optional = "true")]
    pub(super) sequence_number: Option<i64>,
    #[asn1(context_specific = "8", optional = "true")]
    pub(super) authorization_data: Option<Any>,
}

/// `AP-REP`.
#[derive(Clone, Sequence)]
pub(super) struct ApReply {
    #[asn1(context_specific = "0")]
    pub(super) version: i32,
    #[asn1(context_specific = "1")]
    pub(super) message_type: i32,
    #[asn1(context_specific = "2")]
    pub(super) content: EncryptedData,
}

/// `EncAPRepPart`.
#[derive(Clone, Sequence)]
pub(super) struct ReplyContent {
    #[asn1(context_specific = "0")]
    pub(super) time: GeneralizedTime,
    #[asn1(context_specific = "1")]
    pub(super) microseconds: i32,
    #[asn1(context_specific = "2")]
    pub(super) subkey: TypedBytes,
    #[asn1(context_specific = "3")]
    pub(super) sequence_number: u32,
}

#[derive(Clone, Sequence)]
pub(super) struct PrincipalName {
    #[asn1(context_specific = "0")]
    pub(super) name_type: i32,
    #[asn1(context_specific = "1")]
    pub(super) components: Vec<Any>,
}

#[derive(Clone, Sequence)]
pub(super) struct EncryptedData {
    #[asn1(context_specific = "0")]
    pub(super) encryption_type: i32,
    #[asn1(context_specific = "1", optional = "true")]
    pub(super) key_version: Option<i64>,
    #[asn1(context_specific = "2")]
    pub(super) cipher: OctetString,
}

/// `EncryptionKey`, `Checksum` and `TransitedEncoding` have this form.
#[derive(Clone, Sequence)]
pub(super) struct TypedBytes {
    #[asn1(context_specific = "0")]
    pub(super) kind: i32,
    #[asn1(context_specific = "1")]
    pub(super) bytes: OctetString,
}

impl MessageTag {
    pub(super) fn decode<T: DecodeOwned<Error = der::Error>>(
        self,
        bytes: &[u8],
    ) -> Result<T, KerberosError> {
        self.decode_value(AnyRef::from_der(bytes)?)
    }

    pub(super) fn decode_value<T: DecodeOwned<Error = der::Error>>(
        self,
        value: AnyRef<'_>,
    ) -> Result<T, KerberosError> {
        Ok(T::from_der(self.content(value)?)?)
    }

    pub(super) fn encode(self, message: &impl Encode) -> Vec<u8> {
        self.around(&message.to_der().expect("messages are short"))
    }

    fn content(self, value: AnyRef<'_>) -> Result<&[u8], KerberosError> {
        let is_expected = value.tag() == self.tag();
        is_expected
            .then(|| value.value())
            .ok_or(KerberosError::Malformed)
    }

    fn around(self, content: &[u8]) -> Vec<u8> {
        let tagged = AnyRef::new(self.tag(), content).and_then(|it| it.to_der());
        tagged.expect("messages are short")
    }

    const fn tag(self) -> Tag {
        Tag::Application {
            constructed: true,
            number: TagNumber(self as u32),
        }
    }
}

/// The Kerberos message in a GSSAPI token of this type (RFC 2743, section 3.1).
pub(super) fn token_content(token: &[u8], token_type: [u8; 2]) -> Result<&[u8], KerberosError> {
    let content = MessageTag::GssToken.content(AnyRef::from_der(token)?)?;
    let message = content
        .strip_prefix(MECHANISM)
        .and_then(|it| it.strip_prefix(&token_type));
    message.ok_or(KerberosError::Malformed)
}

pub(super) fn token(token_type: [u8; 2], message: &[u8]) -> Vec<u8> {
    MessageTag::GssToken.around(&[MECHANISM, &token_type, message].concat())
}

/// Whether a flag is set. The first flag has the number 0.
pub(super) fn has_flag(flags: &BitString, number: usize) -> bool {
    flags.bits().nth(number) == Some(true)
}

impl PrincipalName {
    pub(super) fn in_realm(&self, realm: &Any) -> Result<KerberosName, KerberosError> {
        // A lossy conversion would give different principals the same name.
        let text = |string: &Any| match (string.tag(), str::from_utf8(string.value())) {
            (Tag::GeneralString, Ok(text)) => Ok(text.to_owned()),
            _ => Err(KerberosError::Malformed),
        };
        Ok(KerberosName {
            components: self.components.iter().map(text).collect::<Result<_, _>>()?,
            realm: text(realm)?,
        })
    }
}

impl EncryptedData {
    pub(super) fn new(key: &Key, usage: KeyUsage, plain: &[u8]) -> EncryptedData {
        EncryptedData {
            encryption_type: key.encryption_type(),
            key_version: None,
            cipher: OctetString::new(key.encrypt(usage, plain)).expect("messages are short"),
        }
    }

    /// `None` if it was not encrypted with this key.
    pub(super) fn decrypt(&self, key: &Key, usage: KeyUsage) -> Option<Vec<u8>> {
        let key = Some(key).filter(|key| key.encryption_type() == self.encryption_type)?;
        key.decrypt(usage, self.cipher.as_bytes())
    }
}

impl TypedBytes {
    pub(super) fn of_key(key: &Key) -> TypedBytes {
        TypedBytes {
            kind: key.encryption_type(),
            bytes: OctetString::new(key.expose()).expect("keys are short"),
        }
    }

    pub(super) fn to_key(&self) -> Result<Key, KerberosError> {
        Key::new(self.kind, self.bytes.as_bytes())
    }
}
