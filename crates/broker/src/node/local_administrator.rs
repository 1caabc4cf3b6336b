//! The local administrator: a user for whoever can read `admin.properties` in the log directory.
//!
//! The file has all settings that a client needs, so that it can be given to Kafka's tools and to ours. Its password is new
//! at each start. It helps where nobody knows a password, and where ACLs have locked everybody out.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;

use ottla_broker_state::stored_users::{LOCAL_ADMINISTRATOR, LocalAdministrator};
use ottla_config::{Config, ListenerConfig};
use ottla_platform::files;
use ottla_platform::seed::secret_bytes;
use ottla_security::sasl::{Mechanism, Nonce};
use ottla_security::secret::Secret;

use super::listener_keys::ListenerKeys;

const FILE: &str = "admin.properties";

/// The file, until the broker stops.
pub(super) struct AdministratorFile {
    path: PathBuf,
    listener: ListenerConfig,
    mechanism: Mechanism,
    /// The login module of that mechanism.
    module: &'static str,
    password: Secret,
}

impl AdministratorFile {
    /// Invents a password, if there is a listener on which it can be used.
    pub(super) fn new(config: &Config) -> Option<AdministratorFile> {
        if !config.security.local_administrator {
            return None;
        }
        let usable = |listener: &ListenerConfig| {
            let sasl = listener.sasl.as_ref()?;
            let modules = sasl.mechanisms.iter().filter_map(|enabled| {
                let module = match enabled.mechanism {
                    // It knows the cluster's users only where the listener has none of its own.
                    Mechanism::Plain if sasl.plain_users.is_none() => "plain.PlainLoginModule",
                    Mechanism::Scram(_) => "scram.ScramLoginModule",
                    Mechanism::Plain | Mechanism::OauthBearer | Mechanism::Gssapi => return None,
                };
                Some((enabled.mechanism, module))
            });
            modules.max_by_key(|(mechanism, _)| *mechanism != Mechanism::Plain)
        };
        let (listener, (mechanism, module)) = config
            .listeners
            .iter()
            .find_map(|listener| Some((listener, usable(listener)?)))?;
        Some(AdministratorFile {
            path: config.data_dir.join(FILE),
            listener: listener.clone(),
            mechanism,
            module,
            password: Secret::new(Nonce::from_random(secret_bytes()).as_str()),
        })
    }

    /// The user that has this password.
    pub(super) fn user(&self) -> LocalAdministrator {
        LocalAdministrator::new(&self.password)
    }

    /// Writes the file. The broker serves clients without it, too.
    pub(super) fn write(&self, listeners: &[(String, SocketAddr)], keys: &ListenerKeys) {
        let mut bound = listeners.iter();
        let Some((_, address)) = bound.find(|(name, _)| *name == self.listener.name) else {
            return;
        };
        let text = self.text(*address, keys);
        if let Err(error) = files::write_private(&self.path, text.as_bytes()) {
            let file = self.path.display();
            tracing::warn!(
                %file, %error,
                "Could not write admin.properties, so this credentials file cannot be used to recover \
                 administrator access on this broker; clients with their own credentials are not affected"
            );
        }
    }

    pub(super) fn remove(&self) {
        // A file that is left has a password that no longer works.
        let _ = files::remove(&self.path);
    }

    fn text(&self, bound: SocketAddr, keys: &ListenerKeys) -> String {
        let address = if bound.ip().is_unspecified() {
            format!("localhost:{}", bound.port())
        } else {
            bound.to_string()
        };
        let mut text = format!(
            "# Anyone who can read this file has full access to the cluster until the broker stops. For example:\n\
             #   ottla topic list --command-config {}\n\
             bootstrap.servers={address}\n\
             security.protocol={}\n\
             sasl.mechanism={}\n\
             sasl.jaas.config=org.apache.kafka.common.security.{} required username=\"{LOCAL_ADMINISTRATOR}\" \
             password=\"{}\";\n",
            self.path.display(),
            self.listener.protocol,
            self.mechanism,
            self.module,
            self.password.expose(),
        );
        if let Some(certificates) = keys.certificates(&self.listener.name) {
            write!(
                text,
                "ssl.truststore.type=PEM\n\
                 ssl.truststore.certificates={certificates}\n\
                 ssl.endpoint.identification.algorithm=\n"
            )
            .expect("a string takes all that is written");
        }
        text
    }
}
