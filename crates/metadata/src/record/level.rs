//! Record levels: which records a program can read.
//!
//! A program stops when it reads a record that it does not know. So each broker registers the newest
//! level that it reads, and nothing writes a record of a level that some registered broker does not
//! read.
//!
//! | level | records |
//! |---|---|
//! | 0 | all that are not below |
//! | 1 | `ClusterSecretRecord`, always the first one of this level; SCRAM users; delegation tokens; ACLs; quotas |
//! | 2 | none: older programs skip the tags of witnesses and of the balancer's moves, but would not act on them |
//! | 3 | those of the schema registry |
//! | 4 | those of the object store and of clones, whose logs have new kinds of frames too |
//! | 5 | those of disaster recovery, which an older program would skip or not act on |
//! | 6 | the topic configs of jobs and of expected offsets: an older program would ignore them, and delete waiting records |
//! | 7 | the configs of links and mirrors, whose logs have a new kind of frame too |
//! | 8 | the group configs of functions, push subscriptions and captures: an older program would not run them, or keep their secrets |
//! | 9 | tenants and the growth of topics: an older program would not separate tenants, and would serve held partitions |
//! | 10 | `LogShorteningRecord`: an older program skips snapshots, so it needs the log from its first record; the configs of [`JOB_OPTIONS_LEVEL`], which it would ignore; `StoreBackupsRecord`: it would serve a partition that is half restored |

/// The newest record level that this program reads.
pub const RECORD_LEVEL: i16 = SHORTENING_LEVEL;

/// The level of a metadata log that may begin with a snapshot.
pub const SHORTENING_LEVEL: i16 = 10;

/// The level of strict expected offsets, of key indexes, of redrive topics, and of the newer options of functions and push subscriptions.
pub const JOB_OPTIONS_LEVEL: i16 = 10;

/// The level of backups in the object store.
pub const BACKUPS_LEVEL: i16 = 10;

/// The level of tenants and of the growth of topics.
pub const TENANTS_LEVEL: i16 = 9;

/// The level of functions, push subscriptions and captures.
pub const FUNCTIONS_LEVEL: i16 = 8;

/// The level of links and mirrors.
pub const LINKS_LEVEL: i16 = 7;

/// The level of delayed delivery, retries and expected offsets.
pub const JOBS_LEVEL: i16 = 6;

/// The level of forced reconfigurations, of new cluster IDs, and of the object store's proof of ownership.
pub const RECOVERY_LEVEL: i16 = 5;

/// The level of tiered storage and clones.
pub const TIERING_LEVEL: i16 = 4;

/// The level of schemas, subjects and their settings.
pub const REGISTRY_LEVEL: i16 = 3;

/// The level of witnesses, of lost replicas, and of automatic balancing.
pub const PLACEMENT_LEVEL: i16 = 2;

/// The level of the cluster's secret, of SCRAM users, delegation tokens, ACLs and quotas.
pub const SECURITY_LEVEL: i16 = 1;
