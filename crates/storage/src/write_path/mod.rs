//! The way of appended frames to the disk, for all logs of a directory.
//!
//! | step | by | then the frame is |
//! |---|---|---|
//! | `LogShared::append` (`log/shared.rs`) assigns offset, index and place | the appending thread | [`Stage::Appended`]: readable from memory |
//! | [`submit`]: the caller asks to be called back | the appending thread | the same |
//! | [`writer`]: takes the steps to write ([`write_work`]) and carries them out | the writer, or the appending thread if it is little | [`Stage::Written`]: survives the process |
//! | [`flusher`]: syncs all logs of the directory in one round ([`flush_work`]) | the flusher, or one of the [`syncers`] for large appends | [`Stage::Durable`]: survives a power cut |
//!
//! While the disk keeps up ([`backlog`]), appends take a shorter way ([`logging`]): the submission copies them to the directory's
//! [WAL](crate::wal), whose threads sync only that. They survive a power cut from then on, and pass the last two stages later.
//!
//! The [`callbacks`] are called in the order of their submissions: after the sync, or under asynchronous flush after
//! the write, unless they are behind a vote, a membership or a remote change that is not durable.
//! [`progress`] has the state of all this
//! for one log: how far its frames are ([`Stage`]), and what it waits for from the two workers ([`WorkerState`]).
//! [`work_queue`] holds the logs that wait for a worker, and [`together`] wakes a thread once for a whole request.

mod backlog;
mod callbacks;
mod flush_work;
pub(crate) mod flusher;
mod logging;
mod progress;
mod submit;
pub(crate) mod syncers;
mod together;
mod work_queue;
mod write_work;
pub(crate) mod writer;

pub(crate) use backlog::Gathering;
pub(crate) use logging::sync_written;
pub(crate) use progress::{Stage, WriteProgress};
pub(crate) use submit::log_closed_error;
pub(crate) use syncers::Syncers;
pub(crate) use together::notify_with_others;
pub use together::submit_together;
pub(crate) use work_queue::{WorkQueue, WriterQueues};
pub(crate) use write_work::SegmentRoll;
pub(crate) use writer::{InlineWriteBackoff, create_segment};
