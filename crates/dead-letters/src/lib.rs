//! Lists, redrives and discards dead letters, which are the records that a group could not process or a job could not deliver.
//!
//! The command line and the console use this crate, and functions use its search for newer records. It does all its work
//! through ordinary client requests.
//!
//! - [`letter`] represents one dead letter.
//! - [`reader`] reads partitions.
//! - [`account`] tracks which dead letters are handled, and explains why none is handled twice.
//! - [`ledger`] stores that information in a topic.
//! - [`queue`] lists and selects the dead letters of a group.
//! - [`claims`] sends the records that a run has claimed, even if that run was killed.
//! - [`redrive`] and [`discard`] implement the two ways to handle a dead letter.
//! - [`job_input`] is the way back into a single job, and [`compacted`], [`newer`] and [`moved_keys`] find the records that
//!   would bring old values back.
//! - [`other_readers`] keeps a record from returning to a topic in which others have processed it.
//! - [`error`] defines the errors.

mod account;
mod claims;
mod compacted;
mod discard;
mod error;
mod job_input;
mod ledger;
mod letter;
mod moved_keys;
mod newer;
mod other_readers;
mod queue;
mod reader;
mod redrive;

pub use account::LetterState;
pub use error::{LetterError, LetterNotice};
pub use ledger::ledger_topic;
pub use letter::{Letter, LetterPlace, parse_place};
pub use newer::{NewestRecord, WatchedKeys};
pub use queue::{
    CAUSES, DeadLetterLimits, DeadLetterQueue, LetterScan, LetterSelection, TOPIC_CONFIG,
};
pub use reader::offset_of;
pub use redrive::{Redrive, RedriveOptions};
