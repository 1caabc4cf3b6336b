//! What a new certificate of a listener may change, as Kafka decides it: a wrong file must not replace a good one.

use super::settings::TlsSettings;
use crate::distinguished_name::CertificateSubject;

/// Why a new certificate is not used.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ReplacementError {
    #[error(
        "the new certificate is for {new}, but the current one is for {old}: set ssl.allow.dn.changes=true \
         to allow this change"
    )]
    OtherName { old: String, new: String },
    #[error(
        "the new certificate lacks subject alternative names that the current one has ({0}): set \
         ssl.allow.san.changes=true to allow this change"
    )]
    MissingNames(String),
}

/// Checks whether a certificate may replace another one.
///
/// # Errors
/// It is for another subject, and the settings do not allow that.
pub fn check_replacement(
    old: &CertificateSubject,
    new: &CertificateSubject,
    settings: &TlsSettings,
) -> Result<(), ReplacementError> {
    if !settings.allow_dn_changes && old.distinguished_name != new.distinguished_name {
        return Err(ReplacementError::OtherName {
            old: old.distinguished_name.clone(),
            new: new.distinguished_name.clone(),
        });
    }
    let missing: Vec<_> = old
        .alternative_names
        .difference(&new.alternative_names)
        .map(String::as_str)
        .collect();
    if !settings.allow_san_changes && !missing.is_empty() {
        return Err(ReplacementError::MissingNames(missing.join(", ")));
    }
    Ok(())
}
