//! Private keys that are encrypted with a password (PKCS#8), as `openssl pkcs8 -topk8` writes them.

use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};

use super::identity::KeyStoreError;
use crate::secret::Secret;

pub(super) fn decrypt(
    encrypted: &[u8],
    password: &Secret,
) -> Result<PrivateKeyDer<'static>, KeyStoreError> {
    let info = pkcs8::EncryptedPrivateKeyInfoRef::try_from(encrypted).ok();
    let Some(info) = info.filter(|info| info.encryption_algorithm.pbes2().is_some()) else {
        let key = super::pkcs12::decrypt_key(encrypted, password)?;
        return Ok(PrivatePkcs8KeyDer::from(key).into());
    };
    let key = info
        .decrypt(password.expose())
        .map_err(|_| KeyStoreError::WrongKeyPassword)?;
    Ok(PrivatePkcs8KeyDer::from(key.as_bytes().to_vec()).into())
}
