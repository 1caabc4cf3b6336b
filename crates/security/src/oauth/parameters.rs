//! Further parameters of a request to an authorization server, in the form `NAME=VALUE&NAME=VALUE`.

/// The requests have these already. The parameters are also shown as plain text, so they must not have the secret.
const OWN: [&str; 11] = [
    "client_id",
    "client_secret",
    "code_challenge",
    "code_challenge_method",
    "grant_type",
    "nonce",
    "redirect_uri",
    "response_type",
    "response_mode",
    "scope",
    "state",
];

pub const PARAMETERS_RULE: &str = "NAME=VALUE pairs separated by &, without client_id, client_secret, scope and the other \
     parameters that the request already has";

/// Whether they follow [`PARAMETERS_RULE`].
pub fn are_further_parameters(text: &str) -> bool {
    let is_further = |name: &str| !name.is_empty() && name.trim() == name && !OWN.contains(&name);
    url::form_urlencoded::parse(text.as_bytes())
        .all(|(name, value)| is_further(&name) && !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_need_values_and_cannot_replace_those_of_the_request() {
        assert!(
            ["", "audience=https://api/&resource=a"]
                .into_iter()
                .all(are_further_parameters)
        );
        assert!(
            ![
                "audience",
                "a=1& b=2",
                "client%5Fsecret=x",
                "grant_type=password"
            ]
            .into_iter()
            .any(are_further_parameters)
        );
    }
}
