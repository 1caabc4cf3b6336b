//! A client's TLS and SASL settings, for a broker's HTTP port: it has the same users.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ottla_http_client::{HeaderValue, Url, is_encrypted, is_loopback};
use ottla_security::tls;

use super::login::SaslLogin;
use super::settings::SecuritySettings;
use super::tls_settings::client_config;

/// What a request to the HTTP port needs.
pub struct HttpSecurity {
    pub tls: Option<Arc<tls::ClientConfig>>,
    pub authorization: Option<HeaderValue>,
}

impl HttpSecurity {
    /// Reads files, and so may block.
    ///
    /// # Errors
    /// Says which setting cannot be used, and why.
    pub async fn open(settings: &SecuritySettings, url: &Url) -> Result<HttpSecurity, String> {
        let protocol = settings.protocol();
        let tls = if is_encrypted(url) {
            let tls = settings.tls_settings().map_err(|error| error.to_string())?;
            Some(client_config(&tls).map_err(|error| error.to_string())?)
        } else {
            None
        };
        if !protocol.uses_sasl() {
            return Ok(HttpSecurity {
                tls,
                authorization: None,
            });
        }
        if protocol.uses_tls() && tls.is_none() && !is_loopback(url) {
            return Err(format!(
                "with security.protocol={protocol}, credentials are only sent over TLS: use an https:// URL"
            ));
        }
        let header = match settings.login().map_err(|error| error.to_string())? {
            // Only MSK's own brokers may see its tokens.
            SaslLogin::Msk(_) => {
                return Ok(HttpSecurity {
                    tls,
                    authorization: None,
                });
            }
            SaslLogin::Password(login) if login.is_token => {
                return Err(
                    "the HTTP port does not accept delegation tokens: use a password or an OAuth \
                     access token"
                        .to_owned(),
                );
            }
            SaslLogin::Password(login) => {
                let credentials = format!("{}:{}", login.user, login.password.expose());
                format!("Basic {}", BASE64_STANDARD.encode(credentials))
            }
            SaslLogin::AccessToken(tokens) => {
                let token = tokens.token().await.map_err(|error| error.to_string())?;
                format!("Bearer {}", token.expose())
            }
        };
        let mut header = HeaderValue::try_from(header)
            .map_err(|_| "the access token contains control characters")?;
        header.set_sensitive(true);
        Ok(HttpSecurity {
            tls,
            authorization: Some(header),
        })
    }
}
