//! The health of a cluster, as `ottla cluster health` and the console show it.
//!
//! A [`Surveyor`] takes a [`ClusterSurvey`]. [`checks`], with the other modules of checks, turns it into [`findings`].

mod backlog_checks;
pub mod checks;
mod delay_checks;
mod disk_checks;
pub mod findings;
mod job_checks;
pub mod link_checks;
mod network_checks;
mod recovery_checks;
mod store_checks;
mod survey;
mod surveyor;
#[doc(hidden)]
pub mod testing;

pub use backlog_checks::STALLED_ADVICE;
pub use survey::{ClusterSurvey, TopicLimits, Unanswered};
pub use surveyor::{Surveyor, ask};

/// The check of a finding that says what could not be checked.
pub const UNCHECKED: &str = "unchecked";
