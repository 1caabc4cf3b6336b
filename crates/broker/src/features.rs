//! The Kafka features that this broker supports, with their levels.
//!
//! Clients act on finalized features, so a feature is listed only if it is implemented.

pub(crate) use ottla_broker_state::share::SHARE_VERSION;

/// The features of the consumer protocol (KIP-848) and of the streams protocol (KIP-1071). A cluster that
/// was created without them has them off until an operator finalizes them.
pub(crate) const GROUP_VERSION: &str = "group.version";
pub(crate) const STREAMS_VERSION: &str = "streams.version";

pub(crate) struct Feature {
    pub(crate) name: &'static str,
    pub(crate) min: i16,
    pub(crate) max: i16,
    /// The finalized level of a new cluster; 0 is off.
    pub(crate) initial_level: i16,
}

/// All supported features, sorted by name.
pub(crate) const SUPPORTED_FEATURES: &[Feature] = &[
    Feature {
        name: GROUP_VERSION,
        min: 0,
        max: 1,
        initial_level: 1,
    },
    // Level 0 is a static controller quorum, with which a new Kafka cluster starts; level 1 a dynamic one.
    Feature {
        name: "kraft.version",
        min: 0,
        max: 1,
        initial_level: 0,
    },
    // From 3.3-IV3 to 4.4-IV2: which records the metadata log may contain.
    Feature {
        name: "metadata.version",
        min: 7,
        max: 33,
        initial_level: 33,
    },
    Feature {
        name: SHARE_VERSION,
        min: 0,
        max: 2,
        initial_level: 2,
    },
    Feature {
        name: STREAMS_VERSION,
        min: 0,
        max: 1,
        initial_level: 1,
    },
    // The transaction protocol: KIP-98; KIP-890 with flexible records; KIP-890 with a new epoch for each transaction.
    Feature {
        name: "transaction.version",
        min: 0,
        max: 2,
        initial_level: 2,
    },
];
