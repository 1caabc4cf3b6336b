//! User names for the distinguished names of certificates and for Kerberos principals.
//!
//! The rules were written for Java's regular expressions, so they are translated for ours.
//!
//! Reading order: [`NameMapping`] and [`KerberosMapping`], the lists of rules; then a rule's pattern and its replacement.

mod java_regex;
mod java_replacement;
mod kerberos_rules;
mod rules;

pub use kerberos_rules::{KerberosMapping, KerberosMappingError};
pub use rules::{MappingError, NameMapping, RulesError};
