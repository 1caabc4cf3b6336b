//! The value of an option that can also be set with an environment variable, and which of the two was used.

use std::ffi::OsStr;

use clap::builder::TypedValueParser;
use clap::parser::ValueSource;

#[derive(Clone, Debug)]
pub(crate) struct Sourced<T> {
    pub(crate) value: T,
    /// Whether the value is from the command line, and not from the environment.
    pub(crate) is_flag: bool,
}

/// Adds the source to the value that another parser returns.
#[derive(Clone)]
pub(crate) struct SourcedParser<P>(pub(crate) P);

impl<P: TypedValueParser> TypedValueParser for SourcedParser<P> {
    type Value = Sourced<P::Value>;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        text: &OsStr,
    ) -> Result<Self::Value, clap::Error> {
        self.parse_ref_(command, argument, text, ValueSource::CommandLine)
    }

    fn parse_ref_(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        text: &OsStr,
        source: ValueSource,
    ) -> Result<Self::Value, clap::Error> {
        Ok(Sourced {
            value: self.0.parse_ref(command, argument, text)?,
            is_flag: source == ValueSource::CommandLine,
        })
    }
}
