//! What a run with two linked clusters has observed. Each topic has one partition.

use std::collections::BTreeMap;

/// The text of the record at each offset. A transaction marker has its checksum as its text.
pub type LinkedLog = BTreeMap<i64, String>;

/// The logs of a topic in both clusters at the end of a run.
#[derive(Debug, Clone, Default)]
pub struct LinkedLogs {
    pub source: LinkedLog,
    pub mirror: LinkedLog,
    /// Where the mirror ended when it was promoted in a failover. Without a failover, it has caught up.
    pub failover_offset: Option<i64>,
    /// After a failover, where the mirror tells clients that each of the source's leader epochs ends.
    pub epoch_ends: BTreeMap<i32, i64>,
}

/// A group's offset that was found in the standby cluster.
#[derive(Debug, Clone)]
pub struct CopiedPosition {
    /// The record that the application has written in the transaction that committed this offset.
    pub output: String,
    /// The last stable offset of the output's mirror, read afterward. Once the link has stopped waiting for the open
    /// transactions of other producers, it is the high watermark.
    pub stable_end: i64,
}

#[derive(Debug, Clone, Default)]
pub struct LinkHistory {
    /// The topic of the plain writer.
    pub input: LinkedLogs,
    /// The topic of the transactional application.
    pub output: LinkedLogs,
    /// The offset and text of each record that either cluster has acknowledged to the plain writer.
    pub acknowledged: Vec<(i64, String)>,
    pub positions: Vec<CopiedPosition>,
}
