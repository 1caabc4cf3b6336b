//! Access tokens of OAUTHBEARER: JSON web tokens that an authorization server has signed. No I/O.
//!
//! - [`bearer_message`]: how a client sends its token;
//! - [`signing_keys`]: the public keys of the authorization server;
//! - [`signature`]: whether one of them has signed a token;
//! - [`access_token`], [`token_error`]: whether a token holds, and whom it names;
//! - [`open_id`]: the sign-in of a person in a browser, with OpenID Connect.

mod access_token;
mod bearer_message;
pub mod open_id;
pub mod parameters;
mod signature;
mod signing_keys;
#[cfg(test)]
mod tests;
mod token_error;

pub use access_token::{AccessToken, TokenRules};
pub use bearer_message::{BearerMessage, bearer_message};
pub use signing_keys::{SigningKeys, SigningKeysError};
pub use token_error::TokenError;
