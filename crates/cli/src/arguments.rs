//! The command line: its options and commands.
//!
//! Each command's own arguments are in its file under `commands`.

use std::ffi::OsString;

use clap::builder::StringValueParser;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::commands::{
    acl, apply, backup, capture, cluster, completions, config, consume, dev, doctor, dump,
    function, group, health, job, link, man, partition, perf, plan, produce, profile, push, quota,
    recover, restore, role, schema, serve, store, tenant, token, top, topic, transaction, user,
};
use crate::help::grouped_by_task;
use crate::sourced::{Sourced, SourcedParser};
use crate::usage::{with_helpful_tip, with_options_behind_command};
use crate::version::version;

/// A Kafka-compatible broker and its command-line tools, in one binary.
///
/// Most commands also work with Apache Kafka. Data goes to standard output, and messages go to standard error.
/// The exit status is 0 on success, 1 on failure and 2 on a usage error.
#[derive(Debug, Parser)]
#[command(name = "ottla", version = version(), propagate_version = false, after_help = EXAMPLES)]
pub(crate) struct OttlaArgs {
    /// The connection profile to use (see `ottla profile`)
    #[arg(long, global = true, value_name = "NAME", env = "OTTLA_PROFILE", value_parser = SourcedParser(StringValueParser::new()))]
    pub(crate) profile: Option<Sourced<String>>,

    #[command(subcommand)]
    pub(crate) command: OttlaCommand,
}

const EXAMPLES: &str = "\
Examples:
  ottla serve                              start a broker on 127.0.0.1:9092
  ottla dev                                start a local cluster of three brokers
  ottla topic create orders --partitions 3
  echo 'hello' | ottla produce orders
  ottla consume orders --from earliest --exit-at-end
  ottla group lag --watch
  ottla --profile prod cluster health";

#[derive(Debug, Subcommand)]
pub(crate) enum OttlaCommand {
    Serve(serve::ServeArgs),
    Dev(dev::DevArgs),
    #[command(subcommand)]
    Topic(topic::TopicCommand),
    #[command(subcommand)]
    Partition(partition::PartitionCommand),
    #[command(subcommand)]
    Group(group::GroupCommand),
    #[command(subcommand)]
    Transaction(transaction::TransactionCommand),
    #[command(subcommand)]
    Job(job::JobCommand),
    #[command(subcommand)]
    Retry(job::RetryCommand),
    #[command(subcommand)]
    Function(function::FunctionCommand),
    /// Run the program of a function; only brokers and `ottla function test` use this command
    #[command(hide = true)]
    FunctionWorker {
        /// The name of the function, for the list of processes
        name: String,
    },
    #[command(hide = true)]
    KubernetesRack(serve::KubernetesRackArgs),
    #[command(subcommand)]
    Push(push::PushCommand),
    #[command(subcommand)]
    Capture(capture::CaptureCommand),
    #[command(subcommand)]
    Link(link::LinkCommand),
    #[command(subcommand)]
    Tenant(Box<tenant::TenantCommand>),
    #[command(subcommand)]
    Config(config::ConfigCommand),
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    #[command(subcommand)]
    User(user::UserCommand),
    #[command(subcommand)]
    Acl(acl::AclCommand),
    #[command(subcommand)]
    Role(role::RoleCommand),
    #[command(subcommand)]
    Token(token::TokenCommand),
    #[command(subcommand)]
    Quota(quota::QuotaCommand),
    #[command(subcommand)]
    Schema(schema::SchemaCommand),
    Apply(apply::ApplyArgs),
    Backup(backup::BackupArgs),
    Restore(Box<restore::RestoreArgs>),
    Recover(Box<recover::RecoverArgs>),
    #[command(subcommand)]
    Store(store::StoreSubcommand),
    Health(health::HealthArgs),
    Doctor(doctor::DoctorArgs),
    Top(top::TopArgs),
    #[command(subcommand)]
    Plan(plan::PlanCommand),
    Produce(Box<produce::ProduceArgs>),
    Consume(Box<consume::ConsumeArgs>),
    Get(Box<crate::commands::get::GetArgs>),
    #[command(subcommand)]
    Perf(perf::PerfCommand),
    Dump(dump::DumpArgs),
    #[command(subcommand)]
    Profile(profile::ProfileCommand),
    Completions(completions::CompletionsArgs),
    Man(man::ManArgs),
    /// Print the version of this program
    Version,
}

/// Commands that do not connect to a cluster.
const OFFLINE_COMMANDS: [&str; 7] = [
    "serve",
    "dev",
    "dump",
    "profile",
    "completions",
    "man",
    "version",
];

impl OttlaArgs {
    /// Parses the command line, or exits with help or a usage error.
    pub(crate) fn parse_or_exit() -> Self {
        OttlaArgs::parse_words(std::env::args_os()).unwrap_or_else(|error| error.exit())
    }

    pub(crate) fn parse_words(
        words: impl IntoIterator<Item = OsString>,
    ) -> Result<Self, clap::Error> {
        let program = OttlaArgs::clap_command();
        let words = with_options_behind_command(&program, words);
        OttlaArgs::read(
            &program
                .try_get_matches_from(words)
                .map_err(with_helpful_tip)?,
        )
    }

    /// The parser. It hides `--profile` from commands that do not connect to a cluster.
    pub(crate) fn clap_command() -> clap::Command {
        let line = grouped_by_task(OttlaArgs::command());
        let profile = line.get_arguments().find(|it| it.get_id() == "profile");
        let hidden = profile.expect("it is defined above").clone().hide(true);
        OFFLINE_COMMANDS.into_iter().fold(line, |line, name| {
            line.mut_subcommand(name, |command| command.arg(hidden.clone()))
        })
    }

    fn read(matches: &clap::ArgMatches) -> Result<Self, clap::Error> {
        let is_flag = matches.value_source("profile") == Some(ValueSource::CommandLine);
        let command = matches.subcommand_name().unwrap_or_default();
        // The environment variable is meant for other commands.
        if is_flag && OFFLINE_COMMANDS.contains(&command) {
            let text = "this command does not connect to a cluster: --profile cannot be used";
            return Err(OttlaArgs::command().error(ErrorKind::ArgumentConflict, text));
        }
        OttlaArgs::from_arg_matches(matches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_arguments_are_consistent() {
        OttlaArgs::clap_command().debug_assert();
    }

    #[test]
    fn only_commands_that_connect_to_a_cluster_show_the_profile() {
        let help = |line: &str| {
            let words = line.split(' ').chain(["--help"]);
            let shown = OttlaArgs::clap_command().try_get_matches_from(words);
            shown.unwrap_err().to_string()
        };
        for line in ["ottla", "ottla topic list", "ottla health"] {
            assert!(help(line).contains("--profile"), "{line}");
        }
        for line in ["ottla serve", "ottla dump", "ottla profile set"] {
            assert!(!help(line).contains("--profile <NAME>"), "{line}");
        }
    }

    #[test]
    fn a_profile_may_be_named_before_and_after_the_command() {
        for line in [
            "ottla --profile p topic list",
            "ottla topic list --profile p",
        ] {
            let arguments = OttlaArgs::try_parse_from(line.split(' ')).unwrap();
            let profile = arguments.profile.unwrap();
            assert_eq!(
                (profile.value.as_str(), profile.is_flag),
                ("p", true),
                "{line}"
            );
        }
    }

    #[test]
    fn offline_commands_refuse_a_profile() {
        for (line, is_read) in [
            ("ottla topic list --profile p", true),
            ("ottla serve --profile p", false),
            ("ottla --profile p dump x", false),
            ("ottla dump x", true),
        ] {
            let matches = OttlaArgs::clap_command()
                .try_get_matches_from(line.split(' '))
                .unwrap();
            assert_eq!(OttlaArgs::read(&matches).is_ok(), is_read, "{line}");
        }
    }

    #[test]
    fn wrong_usage_exits_with_2_and_help_with_0() {
        for line in [
            "ottla",
            "ottla nonsense",
            "ottla topic create",
            "ottla produce",
            "ottla consume t --count x",
        ] {
            let error = OttlaArgs::try_parse_from(line.split(' ')).unwrap_err();
            assert_eq!(error.exit_code(), 2, "{line}");
        }
        for line in ["ottla --help", "ottla topic --help", "ottla --version"] {
            let error = OttlaArgs::try_parse_from(line.split(' ')).unwrap_err();
            assert_eq!(error.exit_code(), 0, "{line}");
        }
    }

    #[test]
    fn every_command_and_option_has_help() {
        fn check(command: &clap::Command) {
            assert!(
                command.get_about().is_some(),
                "{} has no help",
                command.get_name()
            );
            for argument in command.get_arguments() {
                assert!(
                    argument.get_help().is_some(),
                    "{} {} has no help",
                    command.get_name(),
                    argument.get_id()
                );
            }
            command.get_subcommands().for_each(check);
        }
        check(&OttlaArgs::clap_command());
    }
}
