//! The clients, each on a host of its own.
//!
//! - `start`: starts them all;
//! - `connect`: how they connect to the cluster;
//! - [`writer`], [`reader`]: produce and consume records;
//! - `offset_prober`: requests earliest and latest offsets;
//! - `record_deleter`: deletes records;
//! - [`committer`]: commits a group's offsets and fetches them;
//! - `compacted_writer`: writes keyed records to a compacted topic;
//! - `group_member`: shares the partitions with the other members of a group;
//! - `groups`: the members of a consumer or streams group, all on one host;
//! - `queue`: the producer and the workers of a share group, all on one host;
//! - `tiered`: the clients of a tiered topic and its clones, all on one host;
//! - `backups`: the clients of topics that are backed up to the object store, all on one host;
//! - `lookups`: the same writers, and clients that look up their keys;
//! - `jobs`: the clients of delayed records, retries and expected offsets, all on one host;
//! - `growth`: the clients of a topic that grows, all on one host;
//! - `everything`: the clients of all features side by side, and a standby cluster;
//! - `topic_creator`: creates and deletes topics;
//! - `reassigner`: reassigns replicas and changes the voters of the metadata partition.

mod backups;
mod bank;
mod committer;
mod compacted_writer;
mod connect;
mod everything;
mod group_member;
mod groups;
mod growth;
mod jobs;
mod lookups;
mod offset_prober;
mod queue;
mod reader;
mod reassigner;
mod record_deleter;
mod start;
mod tiered;
mod topic_creator;
mod writer;

pub(super) use backups::{BACKUP_SETTINGS, run_backups};
pub(super) use bank::{EndOutcome, SimTransactionalProducer, TransactionVersion};
pub(super) use connect::{RETRY_DELAY, client_config};
pub(super) use everything::{SchemaRegistrar, start_everything};
pub(super) use groups::{broker_settings, chance, now, random_below, random_duration};
pub(super) use jobs::{WAITING_TOPICS, run_capture};
pub(super) use lookups::run_lookups;
pub(super) use queue::queue_broker_settings;
pub(super) use reader::value_of;
pub(super) use start::start_clients;
pub(super) use tiered::run_tiered;
