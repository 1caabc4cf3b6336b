//! Prepares the listeners with GSSAPI (Kerberos), and checks their keytabs before the broker starts.

use std::sync::Arc;

use ottla_config::Config;
use ottla_network::metrics::Metrics;
use ottla_network::server::{TicketVerifier, UsedAuthenticators};
use ottla_platform::clock::Clock;

use super::startup_context::StartError;

pub(super) struct Keytabs {
    verifiers: Vec<(String, Arc<TicketVerifier>)>,
    used: Arc<UsedAuthenticators>,
}

impl Keytabs {
    /// A keytab that cannot be used stops the start only if its listener has no other mechanism.
    pub(super) fn check(config: &Config, clock: &Arc<dyn Clock>) -> Result<Keytabs, StartError> {
        let used = Arc::new(UsedAuthenticators::new(Arc::clone(clock)));
        let mut verifiers = Vec::new();
        for listener in &config.listeners {
            let sasl = listener.sasl.as_ref();
            let Some((sasl, settings)) = sasl.and_then(|it| Some((it, it.kerberos.clone()?)))
            else {
                continue;
            };
            let (verifier, listener) = (
                TicketVerifier::new(settings, Arc::clone(&used)),
                listener.name.clone(),
            );
            match verifier.read_keytab() {
                Ok(keytab) => {
                    tracing::info!(%listener, principals = ?keytab.principals(), "The listener accepts Kerberos tickets");
                }
                Err(reason) if sasl.mechanisms.len() == 1 => {
                    return Err(StartError::Keytab { listener, reason });
                }
                Err(reason) => tracing::error!(
                    %listener, reason,
                    "The Kerberos keytab cannot be used; GSSAPI clients cannot authenticate until it is replaced"
                ),
            }
            verifiers.push((listener, Arc::new(verifier)));
        }
        Ok(Keytabs { verifiers, used })
    }

    /// The verifier of the listener with this name, if it has GSSAPI.
    pub(super) fn verifier(&self, listener: &str) -> Option<Arc<TicketVerifier>> {
        let found = self.verifiers.iter().find(|(name, _)| name == listener);
        found.map(|(_, verifier)| Arc::clone(verifier))
    }

    pub(super) fn register_metrics(&self, metrics: &Metrics) {
        let used = Arc::clone(&self.used);
        metrics.register_collector(move |page| {
            page.family("ottla_kerberos_replay_cache_entries")
                .sample(&[], used.count());
        });
    }
}
