//! Runs a command on a runtime of the right size.

use std::future::Future;
use std::io;

use tokio::runtime::Builder;
use tracing_subscriber::fmt::writer::BoxMakeWriter;

use crate::arguments::{OttlaArgs, OttlaCommand};
use crate::failure::CommandError;
use crate::logging::{self, LogFormat};
use crate::output::Output;

/// Threads for a command that is a client: one for the network, one for itself.
const CLIENT_THREADS: usize = 2;

pub(crate) fn run(command: OttlaCommand) -> Result<(), CommandError> {
    match command {
        OttlaCommand::Serve(serve) => serve.run(),
        OttlaCommand::Completions(completions) => completions.run(OttlaArgs::clap_command()),
        OttlaCommand::Man(man) => man.run(OttlaArgs::clap_command()),
        OttlaCommand::Version => {
            let mut output = Output::new();
            output.bytes(OttlaArgs::clap_command().render_version().as_bytes())?;
            Ok(output.finish()?)
        }
        OttlaCommand::Dump(dump) => dump.run(),
        OttlaCommand::Profile(profile) => profile.run(),
        OttlaCommand::Dev(dev) => as_client(dev.run()),
        OttlaCommand::Topic(topic) => as_client(topic.run()),
        OttlaCommand::Partition(partition) => as_client(partition.run()),
        OttlaCommand::Transaction(transaction) => as_client(transaction.run()),
        OttlaCommand::Job(job) => as_client(job.run()),
        OttlaCommand::Function(function) => as_client(Box::pin(function.run())),
        OttlaCommand::FunctionWorker { .. } => {
            ottla_function_worker::run().map_err(CommandError::failed)
        }
        OttlaCommand::KubernetesRack(rack) => as_client(rack.run()),
        OttlaCommand::Push(push) => as_client(push.run()),
        OttlaCommand::Capture(capture) => as_client(Box::pin(capture.run())),
        OttlaCommand::Link(link) => as_client(link.run()),
        OttlaCommand::Tenant(tenant) => as_client(tenant.run()),
        OttlaCommand::Retry(retry) => as_client(retry.run()),
        OttlaCommand::Group(group) => as_client(group.run()),
        OttlaCommand::Cluster(cluster) => as_client(cluster.run()),
        OttlaCommand::Config(config) => as_client(config.run()),
        OttlaCommand::User(user) => as_client(user.run()),
        OttlaCommand::Acl(acl) => as_client(acl.run()),
        OttlaCommand::Role(role) => as_client(role.run()),
        OttlaCommand::Token(token) => as_client(token.run()),
        OttlaCommand::Quota(quota) => as_client(quota.run()),
        OttlaCommand::Schema(schema) => as_client(schema.run()),
        OttlaCommand::Health(health) => as_client(health.run()),
        OttlaCommand::Doctor(doctor) => as_client(doctor.run()),
        OttlaCommand::Top(top) => as_client(top.run()),
        OttlaCommand::Plan(plan) => as_client(plan.run()),
        OttlaCommand::Apply(apply) => as_client(apply.run()),
        OttlaCommand::Backup(backup) => as_client(backup.run()),
        OttlaCommand::Restore(restore) => as_client(restore.run()),
        OttlaCommand::Recover(recover) => as_client(recover.run()),
        OttlaCommand::Store(store) => as_client(store.run()),
        OttlaCommand::Perf(perf) => as_client(perf.run()),
        OttlaCommand::Produce(produce) => as_client(Box::pin(produce.run())),
        OttlaCommand::Get(get) => as_client(Box::pin(get.run())),
        OttlaCommand::Consume(consume) => as_client(Box::pin(consume.run())),
    }
}

pub(super) fn as_client(
    command: impl Future<Output = Result<(), CommandError>>,
) -> Result<(), CommandError> {
    logging::start(LogFormat::Text, "warn", BoxMakeWriter::new(io::stderr));
    let runtime = Builder::new_multi_thread()
        .worker_threads(CLIENT_THREADS)
        .enable_all()
        .build()
        .map_err(CommandError::failed)?;
    let result = runtime.block_on(command);
    // A thread that waits for standard input would otherwise delay the exit.
    runtime.shutdown_background();
    result
}
