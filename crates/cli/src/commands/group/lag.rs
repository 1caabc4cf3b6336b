//! `ottla group lag`.

use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::Args;
use ottla_client::{Client, ClientError};
use ottla_platform::clock::{Clock, SystemClock};
use serde_json::{Value, json};

use super::positions::{self, GroupPosition, TotalLag};
use super::record_age;
use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::table;

/// Show the lag of groups, once or repeatedly
///
/// Lag is the log end offset minus the committed offset. If the group has not committed an offset for a
/// partition, the lag is shown as - and excluded from the total, and a note says how many records such
/// partitions hold. For a share group, COMMITTED is the start
/// offset, and the lag is the number of unfinished records. The lag includes records that were deleted before the group
/// committed them, and a note gives their number.
///
/// SECONDS is the age of the oldest record that the group has not committed, by the brokers' clocks. With Kafka, it
/// is based on the record's timestamp. It is shown as - if you do not have permission to read the topic.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group lag                           all groups
  ottla group lag billing --watch --interval 5s
  ottla group lag --json | jq 'select(.lag > 1000)'")]
pub(crate) struct GroupLagArgs {
    /// The group IDs; if omitted, all groups are shown
    #[arg(value_name = "GROUP")]
    groups: Vec<String>,

    /// Show the lag in seconds too
    #[arg(short, long)]
    seconds: bool,

    /// Refresh the output until you press Ctrl-C; implies --seconds
    #[arg(short, long)]
    watch: bool,

    /// The time between updates with --watch
    #[arg(short, long, value_name = "TIME", default_value = "2s", value_parser = parse_duration, requires = "watch")]
    interval: Duration,

    /// Print one JSON object per group on every update, each on its own line
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

struct GroupLag {
    group: String,
    positions: Vec<GroupPosition>,
    /// For each position; `None` if it was not asked for.
    seconds: Option<Vec<Option<f64>>>,
}

impl GroupLagArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let result = self.query(&client).await;
        if !self.watch {
            return result;
        }
        // If the first query fails there is nothing to watch.
        result?;
        // One for all updates, so that an interrupt between two of them is not missed.
        let interrupted = tokio::signal::ctrl_c();
        tokio::pin!(interrupted);
        loop {
            tokio::select! {
                _ = &mut interrupted => return Ok(()),
                () = tokio::time::sleep(self.interval) => {}
            }
            tokio::select! {
                _ = &mut interrupted => return Ok(()),
                result = self.query(&client) => match result {
                    // A broker that is unavailable for a while is reported and queried again.
                    Ok(()) | Err(CommandError::PartlyFailed) => {}
                    Err(CommandError::Failed(text)) => message!("ottla: {text}"),
                    Err(other) => return Err(other),
                },
            }
        }
    }

    async fn query(&self, client: &Client) -> Result<(), CommandError> {
        let groups = if self.groups.is_empty() {
            let listed = client.admin().list_groups(&[]).await?;
            listed.into_iter().map(|group| group.id).collect()
        } else {
            self.groups.clone()
        };
        let mut outcomes = Vec::new();
        for group in groups {
            outcomes.push(lag_of(client, group, self.seconds || self.watch).await);
        }
        let mut lags = Vec::new();
        let result = report_each(outcomes, |lag| {
            lags.push(lag);
            Ok(())
        });
        self.print(&lags)?;
        if self.groups.is_empty() {
            client.admin().check_coordinators().await?;
        }
        result
    }

    fn print(&self, groups: &[GroupLag]) -> Result<(), CommandError> {
        let mut output = Output::new();
        if self.json {
            let now_ms = SystemClock::default().now_ms();
            for group in groups {
                output.json(&group.to_json(now_ms))?;
            }
            return Ok(output.finish()?);
        }
        if self.watch && io::stdout().is_terminal() {
            // Clears the screen.
            output.bytes(b"\x1b[H\x1b[2J")?;
        }
        for line in to_lines(groups) {
            output.line(&line)?;
        }
        output.finish()?;
        for group in groups.iter().filter(|it| {
            let total = TotalLag::of(&it.positions);
            total.is_partial() || total.expired_records > 0
        }) {
            message!(
                "the lag of {} is {}",
                escaped(&group.group),
                positions::total_text(&group.positions)
            );
        }
        Ok(())
    }
}

async fn lag_of(
    client: &Client,
    group: String,
    with_seconds: bool,
) -> Result<GroupLag, ClientError> {
    // Describing needs the right to all its topics; the offsets of some can be had without.
    let described = client.admin().describe_group(&group).await;
    let positions = positions::positions(client, &group, described.as_ref().ok()).await?;
    if positions.is_empty() {
        // A group that does not exist has no offsets either, but must not look like one without lag.
        described?;
    }
    let seconds = if with_seconds {
        Some(record_age::lags_in_seconds(client, &positions).await)
    } else {
        None
    };
    Ok(GroupLag {
        group,
        positions,
        seconds,
    })
}

impl GroupLag {
    fn to_json(&self, now_ms: i64) -> Value {
        let partitions = self.positions.iter().map(positions::to_json);
        let mut object = json!({
            "timestamp": now_ms,
            "group": self.group,
            "partitions": partitions.collect::<Vec<Value>>(),
        });
        positions::add_total(&mut object, &self.positions);
        if let Some(seconds) = &self.seconds {
            object["lag_seconds"] = json!(self.seconds_max());
            for (index, seconds) in seconds.iter().enumerate() {
                object["partitions"][index]["lag_seconds"] = json!(seconds);
            }
        }
        object
    }

    fn seconds_max(&self) -> Option<f64> {
        self.seconds
            .iter()
            .flatten()
            .flatten()
            .copied()
            .reduce(f64::max)
    }
}

/// A row for each partition, and one with the total of each group.
fn to_lines(groups: &[GroupLag]) -> Vec<String> {
    let mut heads: Vec<&str> = ["GROUP"].into_iter().chain(positions::HEADS).collect();
    if groups.iter().any(|group| group.seconds.is_some()) {
        heads.push(">SECONDS");
    }
    let mut rows = Vec::new();
    for group in groups {
        // A cell without a head is not shown.
        let row = |cells: Vec<String>, seconds: Option<f64>| {
            let seconds = positions::number_or_dash(seconds.map(f64::round));
            [vec![escaped(&group.group)], cells, vec![seconds]].concat()
        };
        for (index, position) in group.positions.iter().enumerate() {
            rows.push(row(
                positions::cells(position),
                group.seconds.as_ref().and_then(|it| it[index]),
            ));
        }
        let total = TotalLag::of(&group.positions).records.to_string();
        let cells = ["(all)", "", "", "", total.as_str()];
        rows.push(row(cells.map(str::to_owned).to_vec(), group.seconds_max()));
    }
    table::lines(&heads, &rows)
}

#[cfg(test)]
mod tests {
    use ottla_client::TopicPartition;
    use ottla_protocol::Offset;

    use super::*;

    #[test]
    fn each_group_has_its_partitions_and_a_total() {
        let position = |number, committed| GroupPosition {
            share_lag: None,
            log_start: Some(Offset(0)),
            partition: TopicPartition::new("t", number),
            committed: Some(committed),
            end: Some(Offset(10)),
        };
        let group = GroupLag {
            group: "g".to_owned(),
            positions: vec![position(0, Offset(4)), position(1, Offset(10))],
            seconds: None,
        };
        let expected = "\
GROUP  TOPIC  PARTITION  COMMITTED  END  LAG
g      t              0          4   10    6
g      t              1         10   10    0
g      (all)                                6";
        assert_eq!(group.to_json(7)["lag"], 6);
        let lines = to_lines(&[group]).join("\n");
        assert_eq!(
            lines.split_whitespace().collect::<Vec<_>>(),
            expected.split_whitespace().collect::<Vec<_>>()
        );
    }
}
