//! `ottla plan failure`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use clap::Args;
use ottla_client::health::ClusterSurvey;
use ottla_protocol::NodeId;

use super::impact::{FailureImpact, impact};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::{self, CheckFinding};
use crate::output::Output;
use crate::quantities::format_bytes;
use crate::survey::SurveyArgs;
use crate::table;

/// Show what would happen now if a broker or a rack failed
///
/// By default, the command simulates the failure of each broker and each rack separately. The exit status is 1
/// if reads or writes would stop, so you can use it to check whether a broker is safe to stop. The cluster is
/// not changed.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla plan failure
  ottla plan failure --broker 2 && systemctl stop ottla
  ottla plan failure --rack east --broker 7        simulate both failing at once")]
pub(crate) struct PlanFailureArgs {
    /// Simulate these brokers failing at the same time
    #[arg(long, value_name = "NODE,…", value_delimiter = ',')]
    broker: Vec<i32>,

    /// Simulate all brokers in these racks failing at the same time
    #[arg(long, value_name = "RACK,…", value_delimiter = ',')]
    rack: Vec<String>,

    /// Print a JSON object for each simulated failure
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    survey: SurveyArgs,
}

type NamedBrokers = (String, BTreeSet<NodeId>);

impl PlanFailureArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (_, survey) = self.survey.take().await?;
        let failures = self.failures(&survey)?.into_iter();
        let impacts: Vec<FailureImpact> = failures
            .map(|(name, lost)| impact(&survey, name, &lost))
            .collect();
        let found: Vec<CheckFinding> = impacts.iter().flat_map(FailureImpact::findings).collect();
        let printed = self.print(&impacts, &found);
        // A closed output must not turn the answer into a yes.
        if findings::is_healthy(&found) {
            Ok(printed?)
        } else {
            Err(CommandError::PartlyFailed)
        }
    }

    fn failures(&self, survey: &ClusterSurvey) -> Result<Vec<NamedBrokers>, CommandError> {
        let mut each: Vec<NamedBrokers> = Vec::new();
        let mut racks: BTreeMap<String, BTreeSet<NodeId>> = BTreeMap::new();
        for broker in survey.cluster.brokers.iter().map(|it| &it.broker) {
            each.push((format!("broker {}", broker.id), BTreeSet::from([broker.id])));
            if let Some(rack) = &broker.rack {
                racks
                    .entry(format!("rack {rack}"))
                    .or_default()
                    .insert(broker.id);
            }
        }
        each.extend(racks);
        let brokers = self.broker.iter().map(|id| format!("broker {id}"));
        let names: Vec<String> = brokers
            .chain(self.rack.iter().map(|rack| format!("rack {rack}")))
            .collect();
        if names.is_empty() {
            return Ok(each);
        }
        let mut lost = BTreeSet::new();
        for name in &names {
            let found = each.iter().find(|(known, _)| known == name);
            let missing = || {
                CommandError::failed(format!(
                    "{name} does not exist: see `ottla cluster describe`"
                ))
            };
            lost.extend(&found.ok_or_else(missing)?.1);
        }
        Ok(vec![(names.join(" and "), lost)])
    }

    fn print(&self, impacts: &[FailureImpact], found: &[CheckFinding]) -> io::Result<()> {
        let mut output = Output::new();
        if self.json {
            impacts.iter().try_for_each(|impact| output.json(impact))?;
            return output.finish();
        }
        let row = |it: &FailureImpact| {
            let metadata = match it.metadata_has_majority {
                Some(true) => "goes on",
                Some(false) => "stops",
                None => "unknown",
            };
            vec![
                escaped(&it.lost),
                it.offline.len().to_string(),
                it.read_only.len().to_string(),
                metadata.to_owned(),
                it.leaders.values().max().unwrap_or(&0).to_string(),
                format_bytes(it.bytes_to_copy as f64),
                match (it.others_have_room, it.lacks_spare_broker) {
                    (true, _) => "yes",
                    (false, true) => "no spare broker",
                    (false, false) => "no disk space",
                }
                .to_owned(),
            ]
        };
        let heads = [
            "WITHOUT",
            ">OFFLINE",
            ">READ ONLY",
            "METADATA",
            ">MOST LEADERS",
            ">TO COPY",
            "ROOM",
        ];
        output.lines(&table::lines(
            &heads,
            &impacts.iter().map(row).collect::<Vec<_>>(),
        ))?;
        output.lines(&findings::lines(found))?;
        output.finish()
    }
}
