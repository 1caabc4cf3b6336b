//! `ottla job transfer`.

use clap::Args;
use ottla_client::admin::ConfigResource;
use ottla_metadata::config::JOB_PRINCIPAL;
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::OWN_USER;
use ottla_security::principal::Principal;

use super::run::JobArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::principals::parse_principal;
use crate::topic_configs::alteration;

/// Take a job over, so that it runs with your permissions
///
/// Look at the job with `ottla job describe` first: it can then read and write everything that you can. With ALTER on the
/// cluster, you can also give the job to another user.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla job transfer big-orders
  ottla job transfer forward.orders.later --to billing")]
pub(crate) struct TransferJobArgs {
    #[command(flatten)]
    job: JobArgs,

    /// The job's new user, such as ann or User:ann [default: you]
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    to: Option<Principal>,
}

impl TransferJobArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, job) = self.job.open().await?;
        let resource = match job.kind {
            JobKind::Forward => ConfigResource::Topic(job.topic.to_string()),
            JobKind::Function | JobKind::Push | JobKind::Capture => {
                ConfigResource::Group(job.group())
            }
        };
        let to = self.to.map(|it| it.to_string());
        let user = to.clone().unwrap_or_else(|| OWN_USER.to_owned());
        let change = [alteration(JOB_PRINCIPAL, Some(&user))];
        client
            .admin()
            .alter_configs(&resource, &change, false)
            .await?;
        message!(
            "transferred job {} to {}",
            job.name,
            escaped(to.as_deref().unwrap_or("you"))
        );
        Ok(())
    }
}
