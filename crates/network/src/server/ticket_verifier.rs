//! Verifies the Kerberos tickets of a listener's clients.
//!
//! The keytab is read for each authentication. A KDC issues tickets for a new key as soon as that key is exported, so any
//! delay in noticing the new keytab would reject clients.

use std::sync::Arc;
use std::time::Duration;

use ottla_platform::clock::Clock;
use ottla_platform::files::read_limited;
use ottla_platform::seed::secret_bytes;
use ottla_security::kerberos::{
    GssapiServer, KEYTAB_BYTES_MAX, KerberosError, KerberosRejection, Keytab, ReplayCache,
    VerifiedTicket,
};
use ottla_security::name_mapping::KerberosMapping;
use ottla_security::sasl_settings::KerberosSettings;
use parking_lot::Mutex;

use super::password_check::PasswordTurn;

/// The authenticators that any listener of a broker has accepted. Listeners can have the same keys.
pub struct UsedAuthenticators {
    /// The clock is read while it is locked, and nothing else is locked then.
    cache: Mutex<ReplayCache>,
    clock: Arc<dyn Clock>,
}

pub struct TicketVerifier {
    settings: KerberosSettings,
    mapping: KerberosMapping,
    used: Arc<UsedAuthenticators>,
}

/// A client whose ticket is valid, and which still has to complete the exchange.
pub(super) struct AcceptedTicket {
    pub(super) user: String,
    pub(super) server: GssapiServer,
    pub(super) response: Vec<u8>,
}

impl UsedAuthenticators {
    pub fn new(clock: Arc<dyn Clock>) -> UsedAuthenticators {
        UsedAuthenticators {
            cache: Mutex::default(),
            clock,
        }
    }

    pub fn count(&self) -> usize {
        let mut cache = self.cache.lock();
        cache.count(self.now())
    }

    fn admit(&self, ticket: &VerifiedTicket) -> Result<(), KerberosError> {
        let mut cache = self.cache.lock();
        cache.admit(ticket, self.now())
    }

    fn now(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.clock.now_ms()).unwrap_or_default())
    }
}

impl TicketVerifier {
    /// # Panics
    /// The rules in the settings are invalid.
    pub fn new(settings: KerberosSettings, used: Arc<UsedAuthenticators>) -> TicketVerifier {
        let mapping = KerberosMapping::parse(&settings.mapping_rules);
        TicketVerifier {
            mapping: mapping.expect("the configuration was checked"),
            settings,
            used,
        }
    }

    /// Reads the keytab, and so may block.
    ///
    /// # Errors
    /// It cannot be used; the text names the file.
    pub fn read_keytab(&self) -> Result<Keytab, String> {
        let path = &self.settings.keytab;
        let failed = |why: &dyn std::error::Error| format!("{}: {why}", path.display());
        let bytes = read_limited(path, KEYTAB_BYTES_MAX).map_err(|why| failed(&why))?;
        Keytab::read(&bytes, &self.settings.principal).map_err(|why| failed(&why))
    }

    /// Handles a client's first message, away from the threads that serve clients.
    pub(super) async fn accept(
        self: &Arc<Self>,
        token: &[u8],
    ) -> Result<AcceptedTicket, KerberosRejection> {
        let turn = PasswordTurn::wait().await;
        let (verifier, token) = (Arc::clone(self), token.to_vec());
        let accepted = turn.run(move || verifier.accept_now(&token)).await;
        accepted.map_err(|error| KerberosError::Keytab(error.to_string()))?
    }

    fn accept_now(&self, token: &[u8]) -> Result<AcceptedTicket, KerberosRejection> {
        let keytab = self.read_keytab().map_err(KerberosError::Keytab)?;
        let ticket =
            VerifiedTicket::verify(token, &keytab, self.used.now(), self.settings.clock_skew)?;
        let default_realm = self
            .settings
            .default_realm
            .as_ref()
            .unwrap_or(&ticket.service_realm);
        let user = self
            .mapping
            .map(&ticket.client, default_realm)
            .map_err(|why| ticket.rejection(why))?;
        self.used
            .admit(&ticket)
            .map_err(|why| ticket.rejection(why))?;
        let (server, response) = GssapiServer::start(ticket, &secret_bytes());
        Ok(AcceptedTicket {
            user,
            server,
            response,
        })
    }
}
