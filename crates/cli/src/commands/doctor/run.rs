//! The command.

use std::path::{Path, PathBuf};

use clap::Args;
use ottla_client::Client;
use ottla_client::health::checks;
use ottla_http_client::Url;
use ottla_platform::clock::{Clock, SystemClock};
use ottla_platform::files::write_private;
use serde_json::{Value, json};

use super::machine::{self, MachineFacts};
use super::{bundle, diagnosis};
use crate::failure::CommandError;
use crate::findings::{self, FindingSeverity};
use crate::output::Output;
use crate::quantities::format_bytes;
use crate::survey::SurveyArgs;
use crate::timestamps::format_timestamp;
use crate::version::version;

/// Those of `ottla serve` and of the Debian package.
const USUAL_LOG_DIRS: [&str; 2] = ["ottla-data", "/var/lib/ottla"];

/// Check this machine (limits, disk, fsync speed, clock) and the cluster, and optionally write a support bundle
///
/// Run this command on a broker's machine, as the broker's OS user. To measure fsync latency, it writes up to
/// 400 KiB to a temporary file in the log directory, which is safe while the broker is running. The exit status
/// is 1 if there are any warnings or critical findings.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla doctor --data /var/lib/ottla --pid $(pidof ottla)
  ottla doctor --data /mnt/new-disk --no-cluster              check a disk before installing a broker
  ottla doctor --bundle report.json --http 127.0.0.1:9680")]
pub(crate) struct DoctorArgs {
    /// The log directory [default: ./ottla-data or /var/lib/ottla, if it exists]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,

    /// Check the resource limits of this broker process instead of those of the current shell
    #[arg(long, value_name = "PID")]
    pid: Option<u32>,

    /// Check only this machine, without connecting to the cluster
    #[arg(long)]
    no_cluster: bool,

    /// Write all findings, settings, topics and groups to a JSON file; records, users and secrets are excluded
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,

    /// Add the metrics from this broker HTTP address to the support bundle
    #[arg(long, value_name = "HOST:PORT", requires = "bundle", value_parser = parse_metrics_address)]
    http: Option<Url>,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    survey: SurveyArgs,
}

fn parse_metrics_address(text: &str) -> Result<Url, String> {
    let url = ottla_http_client::parse_url(&format!("http://{text}/metrics")).ok();
    let url = url.filter(|url| url.path() == "/metrics" && !text.contains('@'));
    url.ok_or_else(|| "expected HOST:PORT".to_owned())
}

impl DoctorArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let usual = USUAL_LOG_DIRS
            .into_iter()
            .map(Path::new)
            .find(|path| path.is_dir());
        let mut machine = machine::measure(self.data.as_deref().or(usual), self.pid)
            .map_err(CommandError::Failed)?;
        let (mut of_cluster, mut summary, mut details) = (Vec::new(), None, Value::Null);
        if !self.no_cluster {
            match self.survey.take().await {
                Ok((client, survey)) => {
                    (of_cluster, summary) =
                        (checks::check(&survey), Some(checks::summary(&survey)));
                    if survey.quorum.is_ok() {
                        machine.clock_ahead_ms = self.clock_ahead_ms(&client).await;
                    }
                    // Other clusters have no tenants, and the user may lack the permission to see them.
                    let tenants = self.survey.ask(client.admin().tenant_status("")).await;
                    let next_step = "run `ottla tenant describe` to see the limits and rules; a topic that breaks a rule keeps working";
                    let warnings = tenants
                        .map(|it| it.warnings)
                        .unwrap_or_default()
                        .into_iter();
                    of_cluster.extend(
                        warnings.map(|it| FindingSeverity::Note.finding("tenants", it, next_step)),
                    );
                    if self.bundle.is_some() {
                        details = bundle::cluster(&client, &self.survey, &survey).await;
                    }
                }
                Err(CommandError::Failed(reason)) => of_cluster.push(checks::unreachable(reason)),
                Err(other) => return Err(other),
            }
        }
        let found = [diagnosis::diagnose(&machine), of_cluster].concat();
        let verdict = findings::verdict(&found);
        let report =
            json!({"verdict": verdict, "machine": machine, "summary": summary, "findings": found});
        if let Some(path) = &self.bundle {
            self.write_bundle(path, report.clone(), details).await?;
        }
        let mut output = Output::new();
        let printed = if self.json {
            output.json(&report)
        } else {
            output.lines(
                &[
                    lines(&machine, summary),
                    findings::lines(&found),
                    vec![verdict.to_owned()],
                ]
                .concat(),
            )
        };
        let printed = printed.and_then(|()| output.finish());
        if findings::is_healthy(&found) {
            Ok(printed?)
        } else {
            Err(CommandError::PartlyFailed)
        }
    }

    /// The leader of the metadata tells its time as that of its own last fetch.
    async fn clock_ahead_ms(&self, client: &Client) -> Option<i64> {
        let clock = SystemClock::default();
        let asked_ms = clock.now_ms();
        let quorum = self
            .survey
            .ask(client.admin().describe_quorum())
            .await
            .ok()?;
        let leader_ms = Some(quorum.voter(quorum.leader)?.last_fetch_ms).filter(|ms| *ms > 0)?;
        // Any time between question and answer is no difference.
        Some(leader_ms.clamp(asked_ms, clock.now_ms().max(asked_ms)) - leader_ms)
    }

    async fn write_bundle(
        &self,
        path: &Path,
        mut bundle: Value,
        cluster: Value,
    ) -> Result<(), CommandError> {
        bundle["version"] = json!(version());
        bundle["time"] = json!(format_timestamp(SystemClock::default().now_ms()));
        bundle["cluster"] = cluster;
        if let Some(url) = &self.http {
            bundle["metrics"] = match ottla_http_client::fetch(url, None).await {
                Ok(page) => {
                    let page = String::from_utf8_lossy(&page);
                    // Clients choose the labels of their own metrics, and quotas name users.
                    let is_kept = |line: &&str| {
                        !line.starts_with('#')
                            && !line.starts_with("ottla_client_")
                            && !line.contains("user=\"")
                    };
                    page.lines().filter(is_kept).collect()
                }
                Err(error) => {
                    message!(
                        "ottla: the bundle has no metrics because the request to {url} \
                         failed: {error}"
                    );
                    Value::Null
                }
            };
        }
        let written = write_private(path, format!("{bundle:#}\n").as_bytes());
        written.map_err(|error| CommandError::failed(format!("{}: {error}", path.display())))?;
        message!(
            "wrote {}; the file contains host, topic and group names, so review it before you share it",
            path.display()
        );
        Ok(())
    }
}

fn lines(machine: &MachineFacts, cluster: Option<String>) -> Vec<String> {
    let or_dash = |text: Option<String>| text.unwrap_or("-".to_owned());
    let size = |bytes: u64| format_bytes(bytes as f64);
    let mut lines = vec![
        format!(
            "machine  {} processors, {} of memory{}, kernel {}",
            or_dash(machine.processors.map(|it| it.to_string())),
            or_dash(machine.memory_bytes.map(size)),
            machine
                .memory_limit_bytes
                .map_or_else(String::new, |it| format!(" (limited to {})", size(it))),
            or_dash(machine.kernel.clone()),
        ),
        format!(
            "limits   {} open files, {} memory mappings",
            or_dash(machine.open_files_max.map(|it| it.to_string())),
            or_dash(machine.mappings_max.map(|it| it.to_string())),
        ),
    ];
    if let Some(disk) = &machine.disk {
        let (path, kind) = (disk.path.display(), or_dash(disk.file_system.clone()));
        lines.push(format!(
            "disk     {path} on {kind}, {} of {} free",
            size(disk.free_bytes),
            size(disk.total_bytes)
        ));
        let syncs = disk.sync_median_ms.zip(disk.sync_max_ms);
        lines.extend(
            syncs.map(|(median, max)| {
                format!("sync     {median:.2} ms median, {max:.2} ms maximum")
            }),
        );
        lines.extend(disk.default_producer_bytes_per_second.map(|it| {
            format!(
                "produce  about {}/s to one partition with a producer's default settings",
                size(it)
            )
        }));
    }
    lines.extend(
        machine
            .clock_ahead_ms
            .map(|ms| format!("clock    {ms:+} ms relative to the metadata leader")),
    );
    lines.extend(cluster.map(|summary| format!("cluster  {summary}")));
    lines
}
