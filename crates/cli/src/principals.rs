//! Principals as options name them: `User:ann`, `Role:analyst`, and `ann` for `User:ann`.

use ottla_security::principal::Principal;

/// Parses a principal. Its name may have colons, too.
pub(crate) fn parse_principal(text: &str) -> Result<Principal, String> {
    let (kind, name) = text.split_once(':').unwrap_or(("User", text));
    if kind.is_empty() || name.is_empty() {
        Err(format!(
            "\"{text}\" is not a valid principal: use TYPE:NAME, such as User:ann"
        ))
    } else {
        Ok(Principal {
            kind: kind.to_owned(),
            name: name.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_without_a_type_is_a_user() {
        for (text, expected) in [
            ("ann", Some("User:ann")),
            ("User:CN=ann,O=a:b", Some("User:CN=ann,O=a:b")),
            ("Role:x", Some("Role:x")),
            ("", None),
            ("User:", None),
            (":ann", None),
        ] {
            let parsed = parse_principal(text).ok().map(|it| it.to_string());
            assert_eq!(parsed.as_deref(), expected, "{text}");
        }
    }
}
