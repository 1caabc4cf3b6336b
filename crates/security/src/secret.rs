//! Passwords and keys, which must not get into logs, messages or debug output.

use std::fmt;

/// A text that is shown as `[hidden]`, as in Kafka.
#[derive(Clone, Eq, PartialEq)]
pub struct Secret(String);

impl Secret {
    pub fn new(text: impl Into<String>) -> Secret {
        Secret(text.into())
    }

    /// The text itself: only for comparing, deriving and decrypting.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

/// The text with the user and password hidden, if it is an HTTP URL that has them.
pub fn without_url_credentials(text: &str) -> String {
    let hidden = text.split_once("://").and_then(|(scheme, rest)| {
        let authority = rest.split(['/', '?', '#']).next()?;
        let host = rest.get(authority.rfind('@')?..)?;
        let is_http = ["http", "https"]
            .iter()
            .any(|it| scheme.eq_ignore_ascii_case(it));
        is_http.then(|| format!("{scheme}://[hidden]{host}"))
    });
    hidden.unwrap_or_else(|| text.to_owned())
}

impl fmt::Display for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("[hidden]")
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_never_printed() {
        let secret = Secret::new("hunter2");
        assert_eq!(format!("{secret} {secret:?}"), "[hidden] [hidden]");
        assert_eq!(secret.expose(), "hunter2");
    }

    #[test]
    fn only_the_credentials_of_a_url_are_hidden() {
        assert_eq!(
            without_url_credentials("https://ann:a@b@host/x@y"),
            "https://[hidden]@host/x@y"
        );
        for text in [
            "https://host/x@y",
            "http://host?a=b@c",
            "ann@host",
            "abfs://container@account/x",
        ] {
            assert_eq!(without_url_credentials(text), text);
        }
    }
}
