//! One link of a cluster. Commands change its configs, and then wait until the brokers have acted on them.

use std::sync::Arc;
use std::time::Duration;

use ottla_client::admin::{AlterConfigOp, ConfigResource, LinkDescription};
use ottla_client::{Client, ClientError};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::{
    CLAIM, Claim, LinkReport, MIRROR_CLAIM, MirrorState, MirrorStatus, REQUEST, RoundKind,
    RoundRequest, fits, selects,
};
use tokio::time::{Instant, sleep};

use super::error::OperatorError;
use crate::rules::requests::as_ordinary;

pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// A command that waits says why this often.
const NOTICE_INTERVAL: Duration = Duration::from_secs(5);

/// Shows a line to the operator. The text can come from the source, and is not escaped.
pub type Notifier = Arc<dyn Fn(&str) + Send + Sync>;

pub struct LinkHandle {
    pub client: Client,
    /// As it was read last.
    pub now: LinkDescription,
    /// For each step.
    pub(super) timeout: Duration,
    pub(super) notify: Notifier,
    pub(super) request_number: u64,
    /// That of a switchover. Each change carries it, and only a description that has it counts.
    pub(super) claim: Option<Claim>,
}

/// Limits the time of one step, and says from time to time what it waits for.
pub(super) struct Patience {
    began: Instant,
    shown_at: Instant,
}

impl Patience {
    pub(super) fn new() -> Patience {
        Patience {
            began: Instant::now(),
            shown_at: Instant::now(),
        }
    }

    pub(super) async fn wait(
        &mut self,
        link: &LinkHandle,
        why: String,
        pause: Duration,
    ) -> Result<(), OperatorError> {
        if self.began.elapsed() > link.timeout {
            return Err(OperatorError::TimedOut(why));
        } else if self.shown_at.elapsed() >= NOTICE_INTERVAL {
            (link.notify)(&format!("waiting: {why}"));
            self.shown_at = Instant::now();
        }
        sleep(pause).await;
        Ok(())
    }
}

/// # Errors
/// The cluster has no links, or does not respond.
pub async fn names_of_links(client: &Client) -> Result<Vec<String>, OperatorError> {
    match client.admin().list_links().await {
        Err(error) if error.is_unsupported() => Err(OperatorError::NoLinks),
        names => Ok(names?),
    }
}

impl LinkHandle {
    /// `now_ms` makes the requests of this command differ from those of earlier ones.
    pub fn new(
        client: Client,
        now: LinkDescription,
        timeout: Duration,
        (notify, now_ms): (Notifier, i64),
    ) -> LinkHandle {
        let request_number = RoundRequest::parse(&now.settings.request)
            .number
            .max(now_ms.unsigned_abs());
        LinkHandle {
            client,
            now,
            timeout,
            notify,
            request_number,
            claim: None,
        }
    }

    pub async fn open(
        client: Client,
        name: &str,
        timeout: Duration,
        context: (Notifier, i64),
    ) -> Result<LinkHandle, OperatorError> {
        names_of_links(&client).await?;
        let now = client.admin().describe_link(name).await?;
        let now = now.ok_or_else(|| OperatorError::UnknownLink(name.to_owned()))?;
        Ok(LinkHandle::new(client, now, timeout, context))
    }

    /// The mirrors that fit the patterns of a command. It is an error if a pattern fits no topic of the link.
    pub fn mirrors(&self, patterns: &[String]) -> Result<Vec<String>, OperatorError> {
        let differences = self.now.report.iter().flat_map(|it| &it.differences);
        let known = self
            .now
            .topics
            .keys()
            .chain(differences.filter_map(|it| it.topic.as_ref()));
        if let Some(unknown) = patterns
            .iter()
            .find(|pattern| !known.clone().any(|it| fits(pattern, it)))
        {
            return Err(OperatorError::UnknownMirror {
                link: self.now.name.clone(),
                pattern: unknown.clone(),
            });
        }
        Ok(self.current_mirrors(patterns))
    }

    pub(super) fn current_mirrors(&self, patterns: &[String]) -> Vec<String> {
        self.now
            .mirrors()
            .map(|it| it.0.clone())
            .filter(|it| selects(patterns, it))
            .collect()
    }

    pub async fn alter(
        &self,
        changes: &[AlterConfigOp],
        validate_only: bool,
    ) -> Result<(), OperatorError> {
        let link = ConfigResource::Link(self.now.name.clone());
        let changes = self.with_claim(CLAIM, changes);
        match self
            .client
            .admin()
            .alter_configs(&link, &changes, validate_only)
            .await
        {
            Err(error) if is_taken_over(&error) => Err(OperatorError::TakenOver),
            result => Ok(result?),
        }
    }

    pub(super) async fn alter_topics(
        &self,
        topics: impl IntoIterator<Item = (String, Vec<AlterConfigOp>)>,
    ) -> Result<(), OperatorError> {
        let topics = topics.into_iter();
        let topics = Vec::from_iter(topics.map(|it| (it.0, self.with_claim(MIRROR_CLAIM, &it.1))));
        match &self.client.admin().alter_topic_configs(&topics).await?[..] {
            [] => Ok(()),
            errors if errors.iter().any(is_taken_over) => Err(OperatorError::TakenOver),
            errors => Err(OperatorError::Rejected(
                errors.iter().map(ToString::to_string).collect(),
            )),
        }
    }

    fn with_claim(&self, name: &str, changes: &[AlterConfigOp]) -> Vec<AlterConfigOp> {
        let claim = self
            .claim
            .map(|it| AlterConfigOp::new(name, Some(&it.encode())));
        changes.iter().cloned().chain(claim).collect()
    }

    /// Reads the link until `obstacle` returns nothing, and shows what it returns meanwhile.
    pub async fn wait(
        &mut self,
        mut obstacle: impl FnMut(&LinkDescription) -> Result<Option<String>, OperatorError>,
    ) -> Result<(), OperatorError> {
        let mut patience = Patience::new();
        loop {
            let read_at = Instant::now();
            // A broker may not know a new link yet.
            let link = self.client.admin().describe_link(&self.now.name).await?;
            let stored = link
                .as_ref()
                .and_then(|it| Some(it.switchover.as_ref()?.claim));
            let why = match link {
                Some(_) if self.claim.is_some() && stored > self.claim => {
                    return Err(OperatorError::TakenOver);
                }
                Some(_) if stored < self.claim => Some("a broker has old metadata".to_owned()),
                Some(link) => {
                    self.now = link;
                    obstacle(&self.now)?
                }
                None => Some("the link does not exist".to_owned()),
            };
            let Some(why) = why else {
                return Ok(());
            };
            patience
                .wait(
                    self,
                    why,
                    CHECK_INTERVAL.max(read_at.elapsed().min(NOTICE_INTERVAL / 5)),
                )
                .await?;
        }
    }

    /// Has the controller run a round now, and returns its report.
    pub async fn round(
        &mut self,
        kind: RoundKind,
        patterns: &[String],
    ) -> Result<LinkReport, OperatorError> {
        if self.now.settings.is_paused {
            return Err(OperatorError::Paused(self.now.name.clone()));
        }
        let mut patience = Patience::new();
        loop {
            self.request_number += 1;
            let request = RoundRequest {
                kind,
                number: self.request_number,
                topics: patterns.to_vec(),
            }
            .to_string();
            self.alter(&[AlterConfigOp::new(REQUEST, Some(&request))], false)
                .await?;
            let ordinary = as_ordinary(&request);
            let is_new = |it: &LinkReport| it.request == request || it.request == ordinary;
            self.wait(|link| {
                let is_done = link.report.as_ref().is_some_and(is_new);
                Ok((!is_done).then(|| "the controller is comparing the clusters".to_owned()))
            })
            .await?;
            if let Some(report) = self.now.report.as_ref().filter(|it| it.request == request) {
                return Ok(report.clone());
            }
            // The controller has changed, or its next round has already replaced the report.
            let why = "the controller has not confirmed the request".to_owned();
            patience.wait(self, why, CHECK_INTERVAL).await?;
        }
    }

    /// Shows what a round has left out, except for the texts that the caller shows itself.
    pub fn warn_of(&self, report: &LinkReport, except: &[String]) {
        let problems = report
            .source_error
            .iter()
            .chain(&report.problems)
            .map(|it| ("warning", it));
        for (label, text) in problems
            .chain(report.notes.iter().map(|it| ("note", it)))
            .filter(|it| !except.contains(it.1))
        {
            (self.notify)(&format!("{label}: {text}"));
        }
        if !report.active_here.is_empty() && report.is_paired != Some(true) {
            let groups = report.active_here.join(", ");
            (self.notify)(&format!(
                "note: the offsets of these groups are not copied, because they have members here: {groups}"
            ));
        }
    }
}

fn is_taken_over(error: &ClientError) -> bool {
    error.code() == Some(ErrorCode::InvalidUpdateVersion)
}

pub(super) fn partitions<'a>(
    link: &'a LinkDescription,
    mirrors: &'a [String],
) -> impl Iterator<Item = (&'a String, usize, &'a MirrorStatus)> {
    let topics = mirrors
        .iter()
        .filter_map(|name| Some((name, link.topics.get(name)?)));
    topics.flat_map(|(name, topic)| {
        topic
            .partitions
            .iter()
            .enumerate()
            .map(move |it| (name, it.0, it.1))
    })
}

/// Why one of these mirrors is not following its source. It is an error if one never will.
pub(super) fn not_following(
    link: &LinkDescription,
    mirrors: &[String],
) -> Result<Option<String>, OperatorError> {
    let others = partitions(link, mirrors).filter(|it| it.2.state != MirrorState::Following);
    let Some((name, number, status)) = others.max_by_key(|it| it.2.state) else {
        return Ok(None);
    };
    let reason = status
        .reason
        .as_ref()
        .map_or(String::new(), |it| format!(": {it}"));
    let text = format!("{name}-{number} is {}{reason}", status.state.name());
    match status.state {
        MirrorState::Stopped => Err(OperatorError::Stopped(text)),
        MirrorState::Paused => Err(OperatorError::Paused(link.name.clone())),
        _ => Ok(Some(text)),
    }
}
