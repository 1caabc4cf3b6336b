//! Decides whether the lists of brokers that a command was given could belong to different clusters. Pure.
//!
//! Two lists belong to the same cluster if they have an address in common.

use ottla_client::Address;

use crate::escape::escaped;
use crate::failure::CommandError;

/// The bootstrap servers from one source.
#[derive(Debug)]
pub(crate) struct BrokerList {
    /// The source as messages name it, such as "profile prod".
    pub(crate) source: String,
    /// Whether the source was given on the command line.
    pub(crate) is_flag: bool,
    pub(crate) addresses: Vec<Address>,
}

impl BrokerList {
    pub(crate) fn parse(source: &str, is_flag: bool, text: &str) -> Result<Self, CommandError> {
        let addresses = Address::parse_list(text)
            .map_err(|error| CommandError::Usage(escaped(&format!("{source}: {error}"))))?;
        Ok(BrokerList {
            source: escaped(source),
            is_flag,
            addresses,
        })
    }
}

/// Fails if two of the lists have no address in common.
pub(crate) fn check_same_cluster(lists: &[BrokerList]) -> Result<(), CommandError> {
    for (index, one) in lists.iter().enumerate() {
        for other in &lists[index + 1..] {
            if !one.addresses.iter().any(|it| other.addresses.contains(it)) {
                return Err(CommandError::Usage(format!(
                    "cannot tell which cluster to use, because {} specifies {} and {} specifies \
                     {}: remove one of them, or choose the brokers with -b",
                    one.source,
                    abbreviated(&one.addresses),
                    other.source,
                    abbreviated(&other.addresses),
                )));
            }
        }
    }
    Ok(())
}

/// The first address of a list, for a message.
pub(crate) fn abbreviated(addresses: &[Address]) -> String {
    match addresses {
        [] => String::new(),
        [only] => escaped(&only.to_string()),
        [first, ..] => escaped(&format!("{first},…")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_accepted(texts: &[&str]) -> bool {
        let lists = texts
            .iter()
            .map(|it| BrokerList::parse("a file", false, it).unwrap());
        check_same_cluster(&lists.collect::<Vec<_>>()).is_ok()
    }

    #[test]
    fn every_pair_of_lists_needs_a_common_address() {
        assert!(is_accepted(&[]));
        assert!(is_accepted(&["a:1"]));
        assert!(is_accepted(&["a:1,b", "b:9092, c:1"]));
        assert!(!is_accepted(&["a:1", "a:2"]));
        assert!(!is_accepted(&["a:1", "a:1,b:1", "b:1"]));
    }
}
