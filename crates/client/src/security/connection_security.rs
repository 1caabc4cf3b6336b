//! What connections need to be secure, built once and shared by them.

use std::fmt;
use std::io;
use std::sync::Arc;

use ottla_platform::work::blocking;
use ottla_security::tls::{self, TlsError};

use super::error::SecurityError;
use super::login::SaslLogin;
use super::settings::SecuritySettings;
use super::tls_settings::client_config;
use crate::connection::Dialer;

/// TLS and SASL of a connection. The default is neither.
#[derive(Clone, Default)]
pub struct ConnectionSecurity {
    pub(crate) tls: Option<Arc<tls::ClientConfig>>,
    pub(crate) login: Option<Arc<SaslLogin>>,
    /// Instead of both.
    pub(crate) dialer: Option<Arc<dyn Dialer>>,
}

impl ConnectionSecurity {
    /// Checks the settings, and reads the files that they name. Relative paths start in the working directory.
    ///
    /// # Errors
    /// The settings do not fit together, or a file cannot be used.
    pub async fn open(settings: &SecuritySettings) -> Result<ConnectionSecurity, SecurityError> {
        let protocol = settings.protocol();
        let unused = settings.unused();
        if !unused.is_empty() {
            let unused = unused.join(", ");
            tracing::warn!(
                "These settings have no effect with security.protocol={protocol}: {unused}"
            );
        }
        let login = if protocol.uses_sasl() {
            let settings = settings.clone();
            let login = blocking(move || settings.login()).await;
            Some(Arc::new(login.map_err(unfinished)??))
        } else {
            None
        };
        let tls = if protocol.uses_tls() {
            let settings = settings.tls_settings()?;
            // Key stores derive a key from their password, which takes a while.
            let config = blocking(move || client_config(&settings)).await;
            Some(config.map_err(unfinished)?.map_err(Arc::new)?)
        } else {
            None
        };
        Ok(ConnectionSecurity {
            tls,
            login,
            dialer: None,
        })
    }

    pub(crate) fn is_plaintext(&self) -> bool {
        self.tls.is_none() && self.login.is_none()
    }
}

impl fmt::Debug for ConnectionSecurity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ConnectionSecurity")
            .field("tls", &self.tls.is_some())
            .field("login", &self.login)
            .field("dialer", &self.dialer.is_some())
            .finish()
    }
}

/// The process is ending.
fn unfinished(why: io::Error) -> SecurityError {
    let file = "the key store".to_owned();
    SecurityError::Tls(Arc::new(TlsError::Unreadable { file, why }))
}
