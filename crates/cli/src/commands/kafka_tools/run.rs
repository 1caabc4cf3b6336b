//! Chooses a tool by the name under which the program was started.

use std::ffi::OsString;
use std::path::Path;

use clap::{CommandFactory, FromArgMatches, Parser};

use super::acls::AclsTool;
use super::configs::ConfigsTool;
use super::consumer::ConsumerTool;
use super::groups::GroupsTool;
use super::probes::{ApiVersionsTool, ClusterTool, CubTool, StorageTool};
use super::producer::ProducerTool;
use super::quorum::QuorumTool;
use super::topics::TopicsTool;
use crate::commands::run::as_client;
use crate::failure::CommandError;
use crate::version::version;

/// `None` if the program's name is not that of a tool.
pub(crate) fn run_if_named() -> Option<Result<(), CommandError>> {
    let program = std::env::args_os().next()?;
    let name = Path::new(&program).file_name()?.to_str()?;
    Some(match name.strip_suffix(".sh").unwrap_or(name) {
        "kafka-topics" => as_client(parse::<TopicsTool>().run()),
        "kafka-configs" => as_client(parse::<ConfigsTool>().run()),
        "kafka-console-producer" => as_client(parse::<ProducerTool>().run()),
        "kafka-console-consumer" => as_client(parse::<ConsumerTool>().run()),
        "kafka-broker-api-versions" => as_client(parse::<ApiVersionsTool>().run()),
        "kafka-cluster" => as_client(parse::<ClusterTool>().run()),
        "kafka-acls" => as_client(parse::<AclsTool>().run()),
        "kafka-consumer-groups" => as_client(parse::<GroupsTool>().run()),
        "kafka-metadata-quorum" => as_client(parse::<QuorumTool>().run()),
        "kafka-storage" => parse::<StorageTool>().run(),
        "cub" => as_client(parse::<CubTool>().run()),
        _ => return None,
    })
}

/// Like Kafka's tools, accepts any unambiguous start of a flag.
fn parse<T: Parser>() -> T {
    let command = <T as CommandFactory>::command()
        .version(version())
        .infer_long_args(true)
        .after_help("This is Ottla's version of the tool, with the most common flags. See also `ottla --help`.");
    // An empty name stands for the default entity, and keeps its place among the other names.
    let arguments = std::env::args_os().map(|it| match it.to_str() {
        Some("--entity-default") => OsString::from("--entity-name="),
        _ => it,
    });
    let matches = command.get_matches_from(arguments);
    <T as FromArgMatches>::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_of_all_tools_are_consistent() {
        TopicsTool::command().debug_assert();
        ConfigsTool::command().debug_assert();
        ProducerTool::command().debug_assert();
        ConsumerTool::command().debug_assert();
        ApiVersionsTool::command().debug_assert();
        ClusterTool::command().debug_assert();
        StorageTool::command().debug_assert();
        AclsTool::command().debug_assert();
        GroupsTool::command().debug_assert();
        QuorumTool::command().debug_assert();
        CubTool::command().debug_assert();
    }
}
