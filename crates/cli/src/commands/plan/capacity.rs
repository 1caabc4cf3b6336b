//! `ottla plan capacity`.

use clap::Args;

use ottla_client::health::ClusterSurvey;

use super::forecast::{CapacityForecast, forecast};
use super::load::LoadSampleArgs;
use crate::durations::format_seconds;
use crate::failure::CommandError;
use crate::output::Output;
use crate::own_tenants::OwnedNames;
use crate::quantities::{counted, format_bytes};
use crate::survey::SurveyArgs;
use crate::table;

const TOPICS_SHOWN_MAX: usize = 10;

/// Measure the produce load, and estimate the disk space and brokers needed for the topics' retention settings
///
/// The byte rate is the growth of the logs, but at most the record rate times the average size of a record on disk. This
/// estimate is too low for compacted topics, which are assumed to stay at their current size. CPU usage and
/// consumer traffic are not measured.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla plan capacity
  ottla plan capacity --sample 10m --growth 2       measure for ten minutes, plan for twice that load")]
pub(crate) struct PlanCapacityArgs {
    /// Print a JSON object, with all topics
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    load: LoadSampleArgs,

    #[command(flatten)]
    survey: SurveyArgs,
}

impl PlanCapacityArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, mut before) = self.survey.take().await?;
        // The admin of a tenant also sees the topics that others share with it.
        let owned = OwnedNames::read(&client).await?;
        before.topics.retain(|it| owned.has_topic(&it.name));
        require_sizes_and_limits(&before)?;
        let led = before.partitions().filter(|(_, it)| it.leader.is_some());
        let partitions: Vec<_> = led.map(|(name, _)| name).collect();
        let begun = std::time::Instant::now();
        let mut loads = self.load.measure(&client, &partitions).await?;
        let seconds = begun.elapsed().as_secs_f64();
        let mut after = self.survey.take_from(&client).await?;
        for (name, load) in &mut loads {
            let grown = (after.size_bytes(name) as f64 - before.size_bytes(name) as f64) / seconds;
            let is_written = grown > 0.0 && load.records_per_second > 0.0;
            load.bytes_per_second = is_written.then_some(grown * self.load.growth);
        }
        after.topics.retain(|it| owned.has_topic(&it.name));
        let forecast = forecast(&after, &loads);
        let mut output = Output::new();
        if self.json {
            output.json(&forecast)?
        } else {
            output.lines(&lines(&forecast))?
        }
        Ok(output.finish()?)
    }
}

fn require_sizes_and_limits(survey: &ClusterSurvey) -> Result<(), CommandError> {
    for answer in survey.log_dirs.values() {
        if let Err(error) = answer {
            return Err(CommandError::failed(format!(
                "cannot read the replica sizes: {}",
                error.reason()
            )));
        }
    }
    match survey
        .topics
        .iter()
        .find(|it| !survey.limits.contains_key(&it.name))
    {
        Some(topic) => Err(CommandError::failed(format!(
            "cannot read the retention settings of topic {}: check that you have the \
             DESCRIBE_CONFIGS permission, or increase --timeout",
            topic.name
        ))),
        None => Ok(()),
    }
}

fn size(bytes: f64) -> String {
    if bytes.is_finite() {
        format_bytes(bytes)
    } else {
        "no limit".to_owned()
    }
}

/// A table of the brokers that have several disks, if there are any.
fn disk_lines(forecast: &CapacityForecast) -> Vec<String> {
    let brokers = forecast.brokers.iter().filter(|it| it.disks.len() > 1);
    let disks = brokers.flat_map(|broker| broker.disks.iter().map(|it| (broker.id, it)));
    let rows = Vec::from_iter(disks.map(|(id, it)| {
        vec![
            id.to_string(),
            it.path.clone(),
            size(it.bytes),
            size(it.bytes_at_retention),
            it.free_bytes
                .map_or("-".to_owned(), |bytes| size(bytes as f64)),
            it.full_in_seconds.map_or("-".to_owned(), format_seconds),
        ]
    }));
    if rows.is_empty() {
        return Vec::new();
    }
    let heads = [
        ">BROKER",
        "LOG DIRECTORY",
        ">ON DISK",
        ">AT RETENTION",
        ">FREE",
        ">FULL IN",
    ];
    [table::lines(&heads, &rows), vec![String::new()]].concat()
}

fn lines(forecast: &CapacityForecast) -> Vec<String> {
    let topics = forecast.topics.iter().take(TOPICS_SHOWN_MAX).map(|it| {
        let records = format!("{:.0}", it.records_per_second);
        vec![
            it.topic.clone(),
            records,
            size(it.bytes_per_second),
            size(it.bytes),
            size(it.bytes_at_retention),
        ]
    });
    let heads = [
        "TOPIC",
        ">RECORDS/S",
        ">BYTES/S",
        ">ON DISKS",
        ">AT RETENTION",
    ];
    let mut lines = table::lines(&heads, &topics.collect::<Vec<_>>());
    if let Some(more @ 1..) = forecast.topics.len().checked_sub(TOPICS_SHOWN_MAX) {
        lines.push(format!("and {}", counted(more, "smaller topic")));
    }
    lines.push(String::new());
    let brokers = forecast.brokers.iter().map(|it| {
        vec![
            it.id.to_string(),
            size(it.in_bytes_per_second),
            size(it.replication_out_bytes_per_second),
            size(it.bytes),
            size(it.bytes_at_retention),
            it.free_bytes
                .map_or("-".to_owned(), |bytes| size(bytes as f64)),
            it.full_in_seconds.map_or("-".to_owned(), format_seconds),
        ]
    });
    let heads = [
        ">BROKER",
        ">IN/S",
        ">TO FOLLOWERS/S",
        ">ON DISK",
        ">AT RETENTION",
        ">FREE",
        ">FULL IN",
    ];
    lines.extend(table::lines(&heads, &brokers.collect::<Vec<_>>()));
    lines.push(String::new());
    lines.extend(disk_lines(forecast));
    let is_endless = forecast
        .topics
        .iter()
        .any(|it| it.bytes_at_retention.is_infinite());
    lines.push(match forecast.brokers_needed {
        Some(needed) => format!(
            "This load needs {} to keep the disks at most 80 % full, assuming the current average disk size. The \
             cluster has {}.",
            counted(needed, "broker"),
            forecast.brokers.len()
        ),
        None if is_endless => {
            "Topics with unlimited retention will eventually fill any disk: set their \
             retention.ms or retention.bytes."
                .to_owned()
        }
        None => "The brokers do not report the size of their disks.".to_owned(),
    });
    lines
}
