//! The rules of `sasl.kerberos.principal.to.local.rules`, as Kafka's `KerberosShortNamer` applies them.
//!
//! ```text
//! rule = "DEFAULT" | "RULE:[" count ":" format "]" ["(" pattern ")"] ["s/" pattern "/" replacement "/" ["g"]] ["/"] ["L" | "U"]
//! ```
//!
//! A rule applies to names with `count` components. In the format, `$0` is the realm and `$1` and `$2` are the components.
//! `DEFAULT` gives the first component of a name in the default realm. The first rule that applies counts.

use super::java_regex::{Case, Substitution, TooSlow, WholePattern};
use super::rules::{RulesError, error};
use crate::kerberos::KerberosName;

const FORM: &str = "a rule must be DEFAULT or RULE:[count:format](pattern)s/pattern/replacement/, optionally followed by g \
                    and by /L or /U";

/// The rules of `sasl.kerberos.principal.to.local.rules`.
#[derive(Clone, Debug)]
pub struct KerberosMapping {
    /// `None` stands for `DEFAULT`.
    rules: Vec<Option<Rule>>,
}

#[derive(Clone, Debug)]
struct Rule {
    count: usize,
    /// Each text is followed by the realm or a component, if it has a number.
    format: Vec<(String, Option<usize>)>,
    condition: Option<WholePattern>,
    /// With whether it replaces all matches.
    substitution: Option<(Substitution, bool)>,
    case: Case,
}

/// Why a Kerberos principal has no user name. The client is rejected.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum KerberosMappingError {
    #[error("no rule in sasl.kerberos.principal.to.local.rules applies to the client's principal")]
    NoRule,
    #[error(
        "a rule in sasl.kerberos.principal.to.local.rules gives a user name that is empty or contains / or @"
    )]
    NotSimple,
    #[error(
        "the client's principal has more than two components, or a component that contains / or @"
    )]
    Unsupported,
    #[error("a rule in sasl.kerberos.principal.to.local.rules takes too long to evaluate")]
    TooSlow,
}

impl KerberosMapping {
    /// # Errors
    /// A rule is invalid.
    pub fn parse(rules: &[String]) -> Result<KerberosMapping, RulesError> {
        let rules = rules.iter().map(|text| match text.as_str() {
            "DEFAULT" => Ok(None),
            _ => Rule::parse(text)
                .map(Some)
                .map_err(|reason| error(text, reason)),
        });
        Ok(KerberosMapping {
            rules: rules.collect::<Result<_, _>>()?,
        })
    }

    /// The name of the user with this principal.
    ///
    /// # Errors
    /// It has none.
    pub fn map(
        &self,
        name: &KerberosName,
        default_realm: &str,
    ) -> Result<String, KerberosMappingError> {
        let is_simple = |text: &str| !text.is_empty() && !text.contains(['/', '@']);
        let parts: Vec<&str> = [&name.realm]
            .into_iter()
            .chain(&name.components)
            .map(String::as_str)
            .collect();
        if !(2..=3).contains(&parts.len()) || !parts.iter().all(|part| is_simple(part)) {
            return Err(KerberosMappingError::Unsupported);
        }
        for rule in &self.rules {
            let mapped = match rule {
                None => name
                    .components
                    .first()
                    .filter(|_| name.realm == default_realm)
                    .cloned(),
                Some(rule) => rule
                    .apply(&parts)
                    .map_err(|_| KerberosMappingError::TooSlow)?,
            };
            match mapped {
                Some(user) if is_simple(&user) => return Ok(user),
                Some(_) => return Err(KerberosMappingError::NotSimple),
                None => {}
            }
        }
        Err(KerberosMappingError::NoRule)
    }
}

impl Rule {
    fn parse(text: &str) -> Result<Rule, String> {
        let (count, rest) = text
            .strip_prefix("RULE:[")
            .and_then(|it| it.split_once(':'))
            .ok_or(FORM)?;
        let count = count.parse().map_err(|_| FORM)?;
        let (format, mut rest) = rest.split_once(']').ok_or(FORM)?;
        let (mut condition, mut substitution) = (None, None);
        if let Some((pattern, after)) = rest.strip_prefix('(').and_then(|it| it.split_once(')')) {
            (condition, rest) = (Some(WholePattern::new(pattern)?), after);
        }
        if let Some(parts) = rest.strip_prefix("s/") {
            let (pattern, after) = parts.split_once('/').ok_or(FORM)?;
            let (replacement, after) = after.split_once('/').ok_or(FORM)?;
            substitution = Some((
                Substitution::new(pattern, replacement)?,
                after.starts_with('g'),
            ));
            rest = after.strip_prefix('g').unwrap_or(after);
        }
        let (case, "") = Case::read(rest.strip_prefix('/').unwrap_or(rest)) else {
            return Err(FORM.to_owned());
        };
        Ok(Rule {
            count,
            format: parse_format(format, count)?,
            condition,
            substitution,
            case,
        })
    }

    /// `parts` are the realm and the components.
    fn apply(&self, parts: &[&str]) -> Result<Option<String>, TooSlow> {
        if parts.len() - 1 != self.count {
            return Ok(None);
        }
        let mut name = String::new();
        for (text, number) in &self.format {
            name.push_str(text);
            name.extend(number.and_then(|number| parts.get(number).copied()));
        }
        if let Some(condition) = &self.condition
            && !condition.matches(&name)?
        {
            return Ok(None);
        }
        if let Some((substitution, replaces_all)) = &self.substitution {
            name = substitution.apply(&name, *replaces_all)?;
        }
        Ok(Some(self.case.apply(name)))
    }
}

fn parse_format(mut rest: &str, count: usize) -> Result<Vec<(String, Option<usize>)>, String> {
    let mut parts = Vec::new();
    while let Some((text, after)) = rest.split_once('$') {
        rest = after.trim_start_matches(|it: char| it.is_ascii_digit());
        let number = after
            .strip_suffix(rest)
            .and_then(|digits| digits.parse().ok());
        let number = number.filter(|number| *number <= count);
        let number = number
            .ok_or_else(|| format!("each $ in the format needs a number from 0 to {count}"))?;
        parts.push((text.to_owned(), Some(number)));
    }
    parts.push((rest.to_owned(), None));
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(rules: &str, principal: &str, expected: Result<&str, KerberosMappingError>) {
        let rules: Vec<String> = rules.split(',').map(str::to_owned).collect();
        let mapped = KerberosMapping::parse(&rules)
            .unwrap()
            .map(&KerberosName::parse(principal), "HOME");
        assert_eq!(mapped, expected.map(str::to_owned), "{rules:?} {principal}");
    }

    #[test]
    fn the_default_rule_applies_only_to_the_default_realm() {
        check("DEFAULT", "ann@HOME", Ok("ann"));
        check("DEFAULT", "billing/host.example@HOME", Ok("billing"));
        check("DEFAULT", "ann@home", Err(KerberosMappingError::NoRule));
        check(
            "DEFAULT",
            "a/b/c@HOME",
            Err(KerberosMappingError::Unsupported),
        );
        check(
            "DEFAULT",
            "ann@OTHER@HOME",
            Err(KerberosMappingError::Unsupported),
        );
    }

    #[test]
    fn the_first_rule_that_applies_gives_the_name() {
        let rules = r"RULE:[1:$1@$0](.*@AWAY)s/@.*//L,RULE:[2:$1-$2](app\..*)s/\./_/g/U,RULE:[2:$1.$2]s/\./_/,DEFAULT";
        check(rules, "Ann@AWAY", Ok("ann"));
        check(rules, "Ann@HOME", Ok("Ann"));
        check(rules, "Ann@AWAY2", Err(KerberosMappingError::NoRule));
        check(rules, "app.one/a.b@HOME", Ok("APP_ONE-A_B"));
        check(rules, "web/a.b@HOME", Ok("web_a.b"));
        check("RULE:[1:$1](a.*)s/(.)(.*)/$2$1/", "ann@HOME", Ok("nna"));
        check("RULE:[1:$1]/U", "ann@HOME", Ok("ANN"));
        check(
            "RULE:[1:$1@$0],DEFAULT",
            "ann@HOME",
            Err(KerberosMappingError::NotSimple),
        );
        check(
            "RULE:[1:$1]s/.*//",
            "ann@HOME",
            Err(KerberosMappingError::NotSimple),
        );
    }

    #[test]
    fn invalid_rules_are_rejected_when_they_are_read() {
        for rule in [
            "",
            "default",
            "RULE:[1:$1",
            "RULE:[x:$1]",
            "RULE:[1:$2]",
            "RULE:[1:$]",
            "RULE:[1:$1](a",
            "RULE:[1:$1]([)",
            "RULE:[1:$1]s/a/b",
            "RULE:[1:$1]/X",
        ] {
            let error = KerberosMapping::parse(&[rule.to_owned()]).unwrap_err();
            assert_eq!(error.rule, rule);
        }
    }
}
