//! `ottla store adopt`: checks the store, claims it, lets the partitions pass over newer objects, and resumes writing.
//! The store stays paused from the claim to the last step, so an interrupted command can be run again.

use clap::Args;
use futures::{StreamExt, stream};
use ottla_protocol::extensions::store_command::{
    SegmentCheck, StoreCommand, StoreDescription, StoreDirectory, StoreRelation,
};
use ottla_protocol::{NodeId, Offset};
use tokio::time::sleep;

use super::adoption_plan::{AdoptionPlan, CheckedPartition};
use super::session::{POLL_INTERVAL, StoreArgs, StoreSession, check_loss, print_plan};
use crate::countdown::Countdown;
use crate::failure::CommandError;

const PARTITIONS_AT_ONCE: usize = 8;

/// Make the cluster the owner of the object store in ottla.remote.url, and resume writing to it
///
/// Use this after you have moved the store, after `ottla store pause`, or to let a copy or an outdated state of a
/// cluster take over. The command first checks the size and the index of every segment that the cluster needs, including those of backups. It is
/// rejected while another cluster is writing to the store.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla store adopt --dry-run          check the store, and show what would be lost
  ottla store adopt
  ottla store adopt --accept-loss      although segments are missing, or the store has newer records")]
pub(crate) struct AdoptArgs {
    /// Continue although the store lacks segments, or has records that the cluster does not have
    #[arg(long)]
    accept_loss: bool,

    #[command(flatten)]
    store: StoreArgs,
}

impl AdoptArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let session = self.store.connect().await?;
        let store = describe_everywhere(&session).await?;
        let is_owner = store.relation == StoreRelation::Owned && !store.is_paused;
        if !(is_owner && store.is_writable) {
            wait_until_owner_is_gone(&session, &store).await?;
        }
        if is_owner {
            message!("the cluster already owns the object store; nothing was changed");
            return Ok(());
        }
        let plan = make_plan(&session, store).await?;
        print_plan(&plan.lines())?;
        check_loss(plan.has_loss(), self.accept_loss)?;
        if !self.store.proceeds(
            &session,
            &format!("adopt the object store {}", plan.store.url),
        )? {
            return Ok(());
        }
        let owner = plan.store.owner.clone();
        let adopted = async {
            session.send::<()>(&StoreCommand::Claim { owner }).await?;
            finish(&session, &plan).await
        };
        adopted.await.map_err(|error| match error {
            CommandError::Failed(text) => CommandError::Failed(format!(
                "{text}; the adoption is not complete, so run the command again"
            )),
            other => other,
        })?;
        message!("the cluster has adopted the object store and writes to it again");
        Ok(())
    }
}

/// Fails unless all brokers find the same owner.
async fn describe_everywhere(session: &StoreSession) -> Result<StoreDescription, CommandError> {
    let first: StoreDescription = session.send(&StoreCommand::Describe).await?;
    for &node in &session.brokers[1..] {
        let other: StoreDescription = session.send_to(node, &StoreCommand::Describe).await?;
        // The generation changes while the owner is running.
        let cluster =
            |store: &StoreDescription| store.owner.as_ref().map(|owner| owner.cluster_id.clone());
        if other.url != first.url
            || other.relation != first.relation
            || cluster(&other) != cluster(&first)
        {
            return Err(CommandError::rejected(&[format!(
                "broker {} ({}) and broker {node} ({}) do not use the same object store: set the same \
                 ottla.remote.url on all brokers and, for a file:// URL, mount the same shared directory on each",
                session.brokers[0], first.url, other.url
            )]));
        }
    }
    Ok(first)
}

async fn wait_until_owner_is_gone(
    session: &StoreSession,
    first: &StoreDescription,
) -> Result<(), CommandError> {
    if first.owner_alive_ms == 0 {
        return Ok(());
    }
    message!(
        "waiting {} s to make sure that no other cluster is writing to the object store",
        first.owner_alive_ms.div_ceil(1000)
    );
    loop {
        sleep(POLL_INTERVAL).await;
        let now: StoreDescription = session.send(&StoreCommand::Describe).await?;
        if now.owner_alive_ms == 0 || now.is_writable && now.relation == StoreRelation::Owned {
            return Ok(());
        } else if now.owner_alive_until_ms != first.owner_alive_until_ms {
            return Err(CommandError::rejected(&[
                "another cluster is writing to the object store: stop that cluster, or give this one a copy of the \
                 store"
                    .to_owned(),
            ]));
        }
    }
}

async fn make_plan(
    session: &StoreSession,
    store: StoreDescription,
) -> Result<AdoptionPlan, CommandError> {
    let directories: Vec<StoreDirectory> = session.send(&StoreCommand::ListDirectories).await?;
    let (used, unused): (Vec<_>, Vec<_>) = directories
        .into_iter()
        .partition(|directory| directory.is_used);
    let mut countdown = Countdown::start("checking the object store", used.len() as u64);
    let checks = stream::iter(used).map(|directory| async move {
        let check = match directory.leader {
            Some(leader) => Some(check_partition(session, leader, &directory).await?),
            None => None,
        };
        Ok::<_, CommandError>(CheckedPartition { directory, check })
    });
    let (mut checks, mut partitions) = (checks.buffered(PARTITIONS_AT_ONCE), Vec::new());
    while let Some(checked) = checks.next().await {
        partitions.push(checked?);
        countdown.add(1);
    }
    Ok(AdoptionPlan {
        store,
        partitions,
        unused,
    })
}

async fn check_partition(
    session: &StoreSession,
    leader: NodeId,
    directory: &StoreDirectory,
) -> Result<SegmentCheck, CommandError> {
    let mut total = SegmentCheck {
        next: Some(Offset::ZERO),
        ..SegmentCheck::default()
    };
    while let Some(from) = total.next {
        let directory = directory.id;
        let page: SegmentCheck = session
            .send_to(leader, &StoreCommand::CheckSegments { directory, from })
            .await?;
        total.missing.extend(page.missing);
        total = SegmentCheck {
            checked: total.checked + page.checked,
            missing: total.missing,
            ..page
        };
    }
    Ok(total)
}

/// The steps after the claim.
async fn finish(session: &StoreSession, plan: &AdoptionPlan) -> Result<(), CommandError> {
    // Only now do two empty directories with the same path differ.
    describe_everywhere(session).await?;
    for (directory, _) in plan.overtaken() {
        if let Some(leader) = directory.leader {
            session
                .send_to::<()>(leader, &StoreCommand::Supersede(directory.id))
                .await?;
        }
    }
    for &node in &session.brokers {
        session.send_to::<()>(node, &StoreCommand::Resume).await?;
    }
    Ok(())
}
