//! Why a Kerberos client is rejected. The texts are for the broker's log, and contain no key.

use crate::name_mapping::KerberosMappingError;

/// Why a Kerberos client is rejected.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum KerberosError {
    #[error("the client's GSSAPI message is malformed, or is not for Kerberos 5")]
    Malformed,
    #[error("the client's GSSAPI message exceeds {0} bytes")]
    TooLong(usize),
    #[error("the broker's keytab cannot be used: {0}")]
    Keytab(String),
    #[error(
        "the client uses Kerberos encryption type {0}, which is not supported: configure the KDC to use AES for the \
         broker's principal"
    )]
    EncryptionType(i32),
    #[error(
        "the ticket is for {0:?}, which is not the broker's principal: check the client's \
         sasl.kerberos.service.name, and that advertised.listeners has the host name of the broker's principal"
    )]
    OtherService(String),
    #[error(
        "no key in the broker's keytab decrypts the ticket (encryption type {encryption_type}, key version \
         {version}): export the current keys of the broker's principal to the keytab"
    )]
    NoKey { encryption_type: i32, version: i64 },
    #[error("the client does not have the session key of its ticket")]
    Integrity,
    #[error("the ticket was issued to another principal than the one that presents it")]
    OtherClient,
    #[error("the ticket has expired")]
    Expired,
    #[error("the ticket is not valid yet")]
    NotYetValid,
    #[error("the ticket is anonymous")]
    Anonymous,
    #[error("the ticket has passed through other realms, and the KDC has not approved that path")]
    UncheckedPath,
    #[error(
        "the clocks of the client and the broker differ by {seconds} s, which exceeds \
         ottla.sasl.kerberos.clock.skew.seconds"
    )]
    ClockSkew { seconds: u64 },
    #[error("the client's authenticator has been used before, so the request may be a replay")]
    Replay,
    #[error(
        "the Kerberos replay cache has no room for this principal, because it authenticates too often"
    )]
    ReplayCacheFull,
    #[error(
        "the client asks for a SASL security layer, which Kafka does not use: use SASL_SSL for encryption"
    )]
    SecurityLayer,
    #[error(transparent)]
    Mapping(#[from] KerberosMappingError),
}

impl KerberosError {
    /// Whether the client may succeed if it tries again. Kafka also treats a replay like that, because two threads of one
    /// client can make the same authenticator.
    pub const fn is_temporary(&self) -> bool {
        matches!(
            self,
            KerberosError::Keytab(_) | KerberosError::Replay | KerberosError::ReplayCacheFull
        )
    }
}

impl From<der::Error> for KerberosError {
    fn from(_: der::Error) -> KerberosError {
        KerberosError::Malformed
    }
}

/// A rejection, with the client's principal if its ticket could be decrypted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct KerberosRejection {
    pub why: KerberosError,
    /// Empty if it is not known.
    pub client: String,
}

impl From<KerberosError> for KerberosRejection {
    fn from(why: KerberosError) -> KerberosRejection {
        KerberosRejection {
            why,
            client: String::new(),
        }
    }
}
