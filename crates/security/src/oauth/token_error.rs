//! Why an access token is not accepted.

/// Why a token is not accepted. The client only learns that it is invalid.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum TokenError {
    #[error("the token is malformed, or is signed with an unsupported algorithm")]
    Malformed,
    #[error("the token exceeds {0} bytes")]
    TooLong(usize),
    /// The authorization server could not be asked since the broker started.
    #[error(
        "the token cannot be verified, because the authorization server's signing keys have not been \
         loaded yet"
    )]
    NoKeys,
    /// The authorization server may have a new key.
    #[error("the authorization server has no signing key with the ID {0:?}")]
    UnknownKey(String),
    #[error("the token is signed, but this listener accepts only unsigned tokens")]
    Signed,
    #[error("the token's signature is invalid")]
    InvalidSignature,
    #[error("the token's signature algorithm is not supported for its signing key")]
    Algorithm,
    #[error("the token's `{0}` claim is missing or has the wrong type")]
    Claim(String),
    #[error(
        "the token does not list the user's groups, but says that its `{0}` claim is elsewhere: limit the groups \
         that the identity provider puts into tokens, for example to those that are assigned to the application"
    )]
    GroupsElsewhere(String),
    #[error("the identity provider has not verified the e-mail address that names the user")]
    UnverifiedEmail,
    #[error(
        "the token names {0:?}, who has a password or stands for anonymous clients: delete that user, or name users by \
         another claim in sasl.oauthbearer.sub.claim.name"
    )]
    ReservedName(String),
    #[error("the token lacks the scope `{0}`")]
    Scope(String),
    #[error("the token has expired")]
    Expired,
    #[error(
        "the token is not valid yet: check the clocks of the broker and the authorization server"
    )]
    NotYetValid,
    #[error("the token's audience does not match sasl.oauthbearer.expected.audience")]
    Audience,
    #[error("the token's issuer does not match sasl.oauthbearer.expected.issuer")]
    Issuer,
}
