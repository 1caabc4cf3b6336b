//! `ottla cluster health`.

use clap::Args;
use ottla_client::health::checks;
use serde_json::json;

use crate::failure::CommandError;
use crate::findings;
use crate::output::Output;
use crate::survey::SurveyArgs;

/// Check the health of the whole cluster, and report any problems and how to fix them
///
/// The result is healthy, degraded (one more failure would affect clients) or critical (clients are affected).
/// The exit status is 0 only if the cluster is healthy. `ottla health` checks a single broker.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla cluster health
  until ottla cluster health; do sleep 1; done      wait before restarting the next broker
  ottla cluster health --json | jq -r '.findings[].affected[]'")]
pub(crate) struct ClusterHealthArgs {
    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    survey: SurveyArgs,
}

impl ClusterHealthArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (summary, found) = match self.survey.take().await {
            Ok((client, survey)) => {
                let found = self
                    .survey
                    .with(&client)
                    .findings(&survey, client.admin().jobs())
                    .await;
                (checks::summary(&survey), found)
            }
            Err(CommandError::Failed(reason)) => (
                "failed to query the cluster".to_owned(),
                vec![checks::unreachable(reason)],
            ),
            Err(other) => return Err(other),
        };
        let verdict = findings::verdict(&found);
        let mut output = Output::new();
        let printed = if self.json {
            output.json(&json!({"verdict": verdict, "summary": summary, "findings": found}))
        } else {
            output.lines(
                &[
                    vec![format!("{verdict}: {summary}")],
                    findings::lines(&found),
                ]
                .concat(),
            )
        };
        let printed = printed.and_then(|()| output.finish());
        // A closed output must not turn the verdict into a success.
        if findings::is_healthy(&found) {
            Ok(printed?)
        } else {
            Err(CommandError::PartlyFailed)
        }
    }
}
