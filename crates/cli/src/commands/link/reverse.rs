//! `ottla link switchover` and `ottla link rejoin`, which make a former source follow the other side.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use ottla_client::admin::{AlterConfigOp, LinkDescription, NewTopic};
use ottla_client::{Client, IsolationLevel, OffsetSpec};
use ottla_metadata::operations::CLONE_CONFIG;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::links::{MIRROR, MIRROR_SOURCE_ID, MirrorState, ROLE};
use tokio::time::{Instant, sleep};

use super::handle::{
    ChangeArgs, Link, LinkArgs, SourceArgs, names_of_links, not_following, warn_of,
};
use super::promote::{copy_offsets, named, partitions};
use crate::confirm::ConfirmArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::scan;

/// A switchover begins when no mirror is further behind than this.
const LAG_MS_MAX: i64 = 5000;
const TRANSACTION_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Swap the roles of two Ottla clusters without losing a record
///
/// The source needs a link to this cluster, created with --primary. This command closes the source's standby listeners, aborts
/// its open transactions, makes its topics mirrors, waits until all records are here, and promotes the mirrors here. It needs
/// the ALTER permission on both clusters. If it is interrupted, neither side is writable until you repeat it.
#[derive(Args, Debug)]
pub(crate) struct SwitchoverArgs {
    #[command(flatten)]
    source: SourceArgs,

    #[command(flatten)]
    change: ChangeArgs,

    #[command(flatten)]
    link: LinkArgs,
}

/// After a failover, make the former source follow the other cluster
///
/// A topic that has records which the other cluster lacks is cloned to TOPIC.unsent, and is then copied again from the start.
/// The same is done with any other mirror that has stopped.
#[derive(Args, Debug)]
pub(crate) struct RejoinArgs {
    #[command(flatten)]
    change: ChangeArgs,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    link: LinkArgs,
}

impl SwitchoverArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut link = self.link.open(self.change.timeout).await?;
        if !link.now.settings.prefix.is_empty() {
            return Err(CommandError::failed(
                "a link with a prefix cannot be switched over",
            ));
        }
        let mut back = link_back(self.source.connect(&link.now).await?, &link).await?;
        if self.change.dry_run {
            link.now.report.iter().for_each(warn_of);
            eprintln!(
                "would switch over {}",
                named(&self.change.mirrors(&link.now)?)
            );
            return Ok(());
        }
        let report = link.round("switchover").await?;
        let mirrors = self.change.mirrors(&link.now)?;
        if let Some(why) = report
            .source_error
            .or(report.problems.first().cloned())
            .filter(|_| !mirrors.is_empty())
        {
            return Err(CommandError::Failed(format!(
                "nothing was changed, because the link has a problem: {}",
                escaped(&why)
            )));
        }
        link.wait(|link| Ok(not_following(link, &mirrors)?.or_else(|| not_ready(link, &mirrors))))
            .await?;
        let began = Instant::now();
        if !mirrors.is_empty() {
            self.close_source(&link, &mut back, &mirrors).await?;
            let ends = Vec::from_iter(partitions(&back.now, &mirrors).map(|it| it.end_offset));
            link.wait(|link| {
                let here = Vec::from_iter(partitions(link, &mirrors).map(|it| it.end_offset));
                Ok(not_following(link, &mirrors)?.or_else(|| {
                    (here != ends).then(|| "the last records are being copied".to_owned())
                }))
            })
            .await?;
            warn_of(&copy_offsets(&mut link).await?);
        }
        link.promote(&mirrors, &self.change).await?;
        eprintln!(
            "switched over {} in {:.1} s",
            named(&mirrors),
            began.elapsed().as_secs_f64()
        );
        Ok(())
    }

    /// Returns when the source's topics can no longer change.
    async fn close_source(
        &self,
        link: &Link,
        back: &mut Link,
        mirrors: &[String],
    ) -> Result<(), CommandError> {
        let ids = BTreeMap::from_iter(
            link.client
                .admin()
                .list_topics()
                .await?
                .iter()
                .map(|it| (it.name.to_string(), it.id.to_string())),
        );
        let conversions = mirrors.iter().map(|name| {
            let changes = [
                (MIRROR, Some(&back.now.name)),
                (MIRROR_SOURCE_ID, ids.get(name)),
            ];
            (
                name.clone(),
                changes
                    .map(|(key, value)| AlterConfigOp::new(key, value.map(String::as_str)))
                    .into(),
            )
        });
        if self.change.topic.is_empty() {
            back.alter(&[AlterConfigOp::new(ROLE, None)], false).await?;
        }
        back.alter_topics(&Vec::from_iter(conversions)).await?;
        end_transactions(back, mirrors).await?;
        back.wait(|link| {
            let is_closed = |name: &&String| {
                link.topics
                    .get(*name)
                    .is_some_and(|it| it.partitions.iter().all(|it| it.is_read_only))
            };
            Ok(mirrors
                .iter()
                .find(|it| !is_closed(it))
                .map(|it| format!("topic {it} is not yet read-only in the source")))
        })
        .await
    }
}

/// The source's link to this cluster.
async fn link_back(source: Client, link: &Link) -> Result<Link, CommandError> {
    let own_id = link.client.view().cluster_id.clone().unwrap_or_default();
    for name in names_of_links(&source).await? {
        let back = Link::open(source.clone(), &name, link.timeout).await?;
        if back.now.settings.cluster_id == own_id && back.now.settings.prefix.is_empty() {
            return Ok(back);
        }
    }
    Err(CommandError::failed(
        "the source has no link to this cluster: create one there with `ottla link create --primary`",
    ))
}

/// Members that were cut off by an earlier switchover keep their group from getting offsets until their sessions time out.
fn not_ready(link: &LinkDescription, mirrors: &[String]) -> Option<String> {
    if partitions(link, mirrors).any(|it| it.lag_ms > Some(LAG_MS_MAX) && it.lag() > Some(10_000)) {
        return Some("the mirrors are catching up".to_owned());
    }
    let report = link.report.as_ref()?;
    let on_both_sides = Vec::from_iter(
        report
            .active_here
            .iter()
            .filter(|it| report.active_in_source.contains(it))
            .cloned(),
    );
    (!on_both_sides.is_empty() && !mirrors.is_empty()).then(|| {
        format!(
            "these groups still have members in this cluster: {}",
            on_both_sides.join(", ")
        )
    })
}

/// Aborts those that are open in these topics, and waits for those that are being completed, which may have offsets of groups.
async fn end_transactions(source: &Link, topics: &[String]) -> Result<(), CommandError> {
    let (admin, began) = (source.client.admin(), Instant::now());
    loop {
        let mut open = None;
        for listing in admin.list_transactions().await? {
            let is_ongoing = listing.state == "Ongoing";
            if listing.id.starts_with(ID_PREFIX)
                || !(is_ongoing || listing.state.starts_with("Prepare"))
            {
                continue;
            }
            let transaction = admin.describe_transaction(&listing.id).await?;
            if !is_ongoing
                || transaction
                    .partitions
                    .iter()
                    .any(|it| topics.iter().any(|topic| **topic == *it.topic))
            {
                if is_ongoing {
                    admin.fence_producer(&transaction).await?;
                }
                open = Some(listing.id);
            }
        }
        match open {
            None => return Ok(()),
            Some(id) if began.elapsed() > source.timeout => {
                return Err(CommandError::Failed(format!(
                    "timed out: transaction {} in the source has not ended",
                    escaped(&id)
                )));
            }
            Some(_) => sleep(TRANSACTION_CHECK_INTERVAL).await,
        }
    }
}

impl RejoinArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut link = self.link.open(self.change.timeout).await?;
        // Every round makes mirrors of the topics that the other side has promoted.
        if let Some(why) = link.round("rejoin").await?.source_error {
            return Err(CommandError::Failed(escaped(&why)));
        }
        link.wait(|_| Ok(None)).await?;
        let mirrors = self.change.mirrors(&link.now)?;
        if mirrors.is_empty() {
            return Err(CommandError::failed(
                "there is nothing to rejoin, because the other cluster has promoted no topic of this one",
            ));
        }
        link.wait(|link| {
            let undecided = Vec::from_iter(
                mirrors
                    .iter()
                    .filter(|it| {
                        link.topics
                            .get(*it)
                            .is_some_and(|it| it.state() != MirrorState::Stopped)
                    })
                    .cloned(),
            );
            not_following(link, &undecided)
        })
        .await?;
        let stopped = link
            .now
            .mirrors()
            .filter(|it| mirrors.contains(it.0) && it.1.state() == MirrorState::Stopped);
        let stopped = Vec::from_iter(stopped.map(|it| it.0.clone()));
        if self.change.dry_run {
            eprintln!("would clone and copy again {}", named(&stopped));
            return Ok(());
        }
        if !stopped.is_empty() {
            self.confirm.ask_on_cluster(
                &link.client,
                &format!("clone, delete and copy again {}", named(&stopped)),
            )?;
        }
        if let Some(topic) = stopped.iter().find(|it| {
            !link
                .now
                .settings
                .selects_topic(link.now.settings.source_name(it))
        }) {
            return Err(CommandError::Failed(format!(
                "the link does not select topic {topic}: add it with `ottla link alter --topic`"
            )));
        }
        if self.change.topic.is_empty() || !stopped.is_empty() {
            link.alter(&[AlterConfigOp::new(ROLE, None)], false).await?;
        }
        for topic in &stopped {
            eprintln!(
                "the records that {topic} had are in {}",
                set_aside(&link.client, topic).await?
            );
        }
        warn_of(&link.round("rejoin").await?);
        eprintln!("rejoined {}", named(&mirrors));
        Ok(())
    }
}

/// Clones a topic, and deletes it once the clone has all its records. Returns the clone's name.
async fn set_aside(client: &Client, topic: &str) -> Result<String, CommandError> {
    let topics = client.admin().list_topics().await?;
    let names = BTreeSet::from_iter(topics.iter().map(|it| &*it.name));
    let mut candidates = std::iter::once(format!("{topic}.unsent"))
        .chain((2..=names.len() + 2).map(|it| format!("{topic}.unsent.{it}")));
    let name = candidates
        .find(|it| !names.contains(it.as_str()))
        .unwrap_or_default();
    let count = client.admin().describe_topic(topic).await?.partitions.len() as i32;
    let ends_of = async |topic: &str| {
        let ends = scan::offsets(
            client,
            &Vec::from_iter(scan::partitions_of(topic, count)),
            OffsetSpec::Latest,
            IsolationLevel::ReadCommitted,
        )
        .await?;
        Ok::<_, CommandError>(Vec::from_iter(ends.into_values()))
    };
    let ends = ends_of(topic).await?;
    let origin = format!(
        "{topic}:{}",
        Vec::from_iter(ends.iter().map(ToString::to_string)).join(",")
    );
    let configs = [
        (CLONE_CONFIG, origin.as_str()),
        ("retention.ms", "-1"),
        ("retention.bytes", "-1"),
    ];
    let clone = NewTopic {
        name: name.clone(),
        configs: configs
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into(),
        ..NewTopic::default()
    };
    client
        .admin()
        .create_topics(&[clone], false)
        .await?
        .into_iter()
        .try_for_each(|it| it.map(drop))?;
    if ends_of(&name)
        .await?
        .iter()
        .zip(&ends)
        .any(|(cloned, end)| cloned < end)
    {
        return Err(CommandError::Failed(format!(
            "topic {name} lacks records of {topic}, so that topic is not deleted"
        )));
    }
    client
        .admin()
        .delete_topics(&[topic])
        .await?
        .into_iter()
        .collect::<Result<(), _>>()?;
    Ok(name)
}
