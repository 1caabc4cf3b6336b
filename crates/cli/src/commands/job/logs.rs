//! `ottla job logs`.

use ottla_protocol::extensions::job_kind::JobKind;

use super::run::JobArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;

/// It asks all brokers, because a former leader can still have output.
pub(super) async fn print(job: JobArgs) -> Result<(), CommandError> {
    let (client, job) = job.open_as(JobKind::Function).await?;
    let (admin, job) = (client.admin(), &job);
    let brokers = admin.describe_cluster().await?.brokers;
    let asked = brokers.iter().map(async |it| {
        admin
            .worker_log(job, it.broker.id)
            .await
            .map(|log| (it.broker.id, log))
    });
    let (mut output, mut is_empty) = (Output::new(), true);
    let result = report_each(futures::future::join_all(asked).await, |(broker, log)| {
        is_empty &= log.is_empty();
        Ok(log
            .lines()
            .try_for_each(|line| output.line(&format!("broker {broker}: {}", escaped(line))))?)
    });
    output.finish()?;
    if is_empty && result.is_ok() {
        message!(
            "function {} has printed nothing; a jq program prints with debug or stderr",
            job.name
        );
    }
    result
}
