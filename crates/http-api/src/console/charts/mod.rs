//! Charts of the cluster, a topic or a group, with a line for each broker: [`page`] asks the brokers, [`drawing`] draws.

mod drawing;
pub(super) mod page;
