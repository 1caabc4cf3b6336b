//! Points in time on the command line. Every command says which time it has understood.

use ottla_platform::clock;

use crate::escape::escaped;
use crate::timestamps::{describe_timestamp, parse_timestamp};

/// A relative time counts from when the command line was read.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct TimeArg {
    text: String,
    pub(crate) ms: i64,
}

pub(crate) fn parse_time(text: &str) -> Result<TimeArg, String> {
    let ms = parse_timestamp(text, clock::system().now_ms())?;
    Ok(TimeArg {
        text: text.to_owned(),
        ms,
    })
}

impl TimeArg {
    /// Prints the time on standard error, and returns it.
    pub(crate) fn announced(&self, option: &str) -> i64 {
        announce(option, &self.text, self.ms);
        self.ms
    }
}

/// `text` is the value of the option.
pub(crate) fn announce(option: &str, text: &str, ms: i64) {
    let understood = describe_timestamp(ms, clock::system().now_ms());
    message!("{option} {} means {understood}", escaped(text));
}
