//! Record levels: which records a program can read.
//!
//! A program stops when it reads a record that it does not know. So each broker registers the newest level that it reads, and
//! nothing writes a record of a level that some registered broker does not read. Once the metadata
//! [needs a level](crate::image::MetadataImage::record_level), older brokers cannot register, or open their directories.
//!
//! Level 11 adds partitions that have a replica and a witness on one broker while they move, the topic configs
//! `ottla.earlier.partition.counts` and `ottla.grown.at.ms`, the claims of switchovers, and partitions that continue
//! from their backups. Its brokers also back up tiered topics, and run stateful functions.
//! All other records have level 10 or lower. A stored registration can name a lower level, but its broker can only come back with
//! a program that reads level 10.

/// The newest record level that this program reads.
pub const RECORD_LEVEL: i16 = 11;

/// The level that every broker of a cluster reads. It is that of release 0.3.0.
pub const RECORD_LEVEL_MIN: i16 = 10;

/// An older controller would reject each change of the configs of a topic that has its earlier numbers of partitions.
pub(crate) const EARLIER_COUNTS_LEVEL: i16 = 11;

/// An older controller would accept the changes of a switchover that a later command has undone.
pub(crate) const SWITCHOVER_LEVEL: i16 = 11;

/// An older leader would never confirm a round of backups for a tiered partition.
pub(crate) const TIERED_BACKUPS_LEVEL: i16 = 11;

/// An older leader would run a stateful function without its state, and let others write to its target.
pub(crate) const STATEFUL_FUNCTIONS_LEVEL: i16 = 11;

/// An older leader would give the offsets of the backup's records to new ones.
pub const BACKUP_CONTINUATION_LEVEL: i16 = 11;
