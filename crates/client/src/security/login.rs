//! The SASL settings of a client: a mechanism with a user and a password, or with access tokens.

use ottla_security::jaas::{self, PLAIN_MODULE, SCRAM_MODULE};
use ottla_security::sasl::Mechanism;
use ottla_security::secret::Secret;

use super::access_tokens::AccessTokens;
use super::error::SecurityError;
use super::msk::{self, MskLogin};
use super::settings::SecuritySettings;

const MECHANISM: &str = "sasl.mechanism";
const JAAS: &str = "sasl.jaas.config";
const USER: &str = "sasl.username";
const PASSWORD: &str = "sasl.password";

/// How a client proves who it is.
#[derive(Debug)]
pub(crate) enum SaslLogin {
    Password(PasswordLogin),
    /// With OAUTHBEARER.
    AccessToken(AccessTokens),
    Msk(MskLogin),
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct PasswordLogin {
    pub(crate) mechanism: Mechanism,
    /// The id of a delegation token, if it is one.
    pub(crate) user: String,
    pub(crate) password: Secret,
    pub(crate) is_token: bool,
}

impl SaslLogin {
    pub(crate) fn mechanism(&self) -> Mechanism {
        match self {
            SaslLogin::Password(login) => login.mechanism,
            SaslLogin::AccessToken(_) | SaslLogin::Msk(_) => Mechanism::OauthBearer,
        }
    }

    /// For messages. Only an access token itself says whom it names.
    pub(crate) fn user(&self) -> &str {
        match self {
            SaslLogin::Password(login) => &login.user,
            SaslLogin::AccessToken(_) | SaslLogin::Msk(_) => "of the access token",
        }
    }
}

impl SecuritySettings {
    /// May read files.
    pub(super) fn login(&self) -> Result<SaslLogin, SecurityError> {
        let name = self.either(MECHANISM, "sasl.mechanisms")?;
        let name = name.ok_or(SecurityError::NoMechanism)?;
        let mechanism = Mechanism::from_name(&name.expose().to_ascii_uppercase());
        let module = || {
            self.secret(JAAS)
                .map(|text| jaas::parse(text.expose()))
                .transpose()
        };
        let has_handler = msk::HANDLERS.iter().any(|it| self.given(it).is_some());
        if name.expose().eq_ignore_ascii_case(msk::MECHANISM)
            || has_handler && mechanism == Some(Mechanism::OauthBearer)
        {
            return MskLogin::open(self, module()?.as_ref()).map(SaslLogin::Msk);
        } else if mechanism == Some(Mechanism::Gssapi) {
            return Err(SecurityError::Kerberos);
        }
        let mechanism =
            mechanism.ok_or_else(|| SecurityError::Mechanism(name.expose().to_owned()))?;
        if mechanism == Mechanism::OauthBearer {
            let tokens = AccessTokens::open(self, module()?.as_ref())?;
            return Ok(SaslLogin::AccessToken(tokens));
        }
        let named = (self.text(USER), self.secret(PASSWORD));
        let login = match self.secret(JAAS) {
            Some(text) => {
                let login = from_jaas(mechanism, &text)?;
                let (user, password) = &named;
                if user.as_ref().is_some_and(|user| *user != login.user) {
                    return Err(SecurityError::Contradiction(JAAS, USER));
                }
                if password.as_ref().is_some_and(|it| *it != login.password) {
                    return Err(SecurityError::Contradiction(JAAS, PASSWORD));
                }
                login
            }
            None => PasswordLogin {
                mechanism,
                user: named.0.ok_or(SecurityError::NoCredentials(USER))?,
                password: named.1.ok_or(SecurityError::NoCredentials(PASSWORD))?,
                is_token: false,
            },
        };
        Ok(SaslLogin::Password(login))
    }
}

/// As in Kafka, the module for SCRAM does for PLAIN as well, but not the other way round.
fn from_jaas(mechanism: Mechanism, text: &Secret) -> Result<PasswordLogin, SecurityError> {
    let mut module = jaas::parse(text.expose())?;
    match (module.class.as_str(), mechanism) {
        (SCRAM_MODULE, _) | (PLAIN_MODULE, Mechanism::Plain) => {}
        _ => return Err(SecurityError::LoginModule),
    }
    let mut option = |name| {
        let value = module.options.remove(name);
        value.filter(|value: &Secret| !value.expose().is_empty())
    };
    let is_token = option("tokenauth").is_some_and(|it| it.expose().eq_ignore_ascii_case("true"));
    if is_token && mechanism == Mechanism::Plain {
        return Err(SecurityError::TokenWithoutScram);
    }
    let user = option("username").ok_or(SecurityError::NoCredentials("username"))?;
    Ok(PasswordLogin {
        mechanism,
        user: user.expose().to_owned(),
        password: option("password").ok_or(SecurityError::NoCredentials("password"))?,
        is_token,
    })
}
