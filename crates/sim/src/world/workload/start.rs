//! Starts the clients of a run.

use std::future::Future;
use std::time::Duration;

use tokio::time::timeout;
use turmoil::Sim;

use super::{
    bank, committer, compacted_writer, group_member, groups, growth, jobs, offset_prober, queue,
    reader, reassigner, record_deleter, topic_creator, writer,
};
use crate::world::shared::RunState;
use crate::world::swarm::RunConfig;

/// The time limit for an operation after all faults are healed.
pub(super) const AFTER_HEAL_MAX: Duration = Duration::from_secs(30);

/// Starts all clients of a run, each on a host of its own. Returns the names of the hosts.
pub(in crate::world) fn start_clients(
    sim: &mut Sim<'_>,
    swarm: &RunConfig,
    shared: &RunState,
) -> Vec<String> {
    let mut names = Vec::new();
    let mut name = |text: String| {
        names.push(text.clone());
        text
    };
    if swarm.has_jobs {
        sim.client(name("jobs".to_owned()), jobs::run_jobs(shared.clone()));
        return names;
    }
    if swarm.has_functions {
        sim.client(
            name("functions".to_owned()),
            jobs::run_functions(shared.clone()),
        );
        return names;
    }
    if swarm.has_state {
        sim.client(name("state".to_owned()), jobs::run_state(shared.clone()));
        return names;
    }
    if swarm.has_growth {
        sim.client(
            name("growth".to_owned()),
            growth::run_growth(shared.clone()),
        );
        return names;
    }
    if swarm.queue.is_some() {
        sim.client(name("queue".to_owned()), queue::run_queue(shared.clone()));
        return names;
    }
    if let Some(kind) = swarm.modern_group {
        let is_alone = swarm.is_focused();
        sim.client(
            name("group".to_owned()),
            groups::run_group(shared.clone(), kind, is_alone),
        );
        if is_alone {
            return names;
        }
    }
    for (writer, writing) in (0..).zip(swarm.writers.iter().copied()) {
        let host = name(format!("writer{writer}"));
        sim.client(host, writer::write(shared.clone(), writer, writing));
    }
    for reader in 0..swarm.readers {
        let host = name(format!("reader{reader}"));
        sim.client(host, reader::read(shared.clone(), reader));
    }
    sim.client(
        name("prober".to_owned()),
        offset_prober::probe_offsets(shared.clone()),
    );
    if swarm.deletes_records {
        sim.client(
            name("trimmer".to_owned()),
            record_deleter::delete_records(shared.clone()),
        );
    }
    if swarm.commits_offsets {
        sim.client(
            name("committer".to_owned()),
            committer::commit(shared.clone()),
        );
    }
    if swarm.writes_compacted_topic {
        sim.client(
            name("keeper".to_owned()),
            compacted_writer::write_keys(shared.clone()),
        );
    }
    for banker in 0..swarm.bankers {
        let host = name(format!("banker{banker}"));
        sim.client(host, bank::transfer(shared.clone(), banker));
    }
    if swarm.bankers > 0 {
        sim.client(name("forwarder".to_owned()), bank::forward(shared.clone()));
        sim.client(name("auditor".to_owned()), bank::audit(shared.clone()));
    }
    for member in 0..swarm.group_members {
        let host = name(format!("member{member}"));
        sim.client(host, group_member::run_member(shared.clone(), member));
    }
    if swarm.creates_topics {
        sim.client(
            name("topics".to_owned()),
            topic_creator::create_and_delete_topics(shared.clone()),
        );
    }
    if swarm.reassigns_replicas {
        sim.client(
            name("mover".to_owned()),
            reassigner::reassign_replicas(shared.clone()),
        );
    }
    names
}

/// Runs an operation that must succeed after all faults are healed, and reports it if it does not.
pub(super) async fn must_succeed_after_heal<T>(
    shared: &RunState,
    what: &str,
    work: impl Future<Output = T>,
) -> Option<T> {
    let done = timeout(AFTER_HEAL_MAX, work).await.ok();
    if done.is_none() {
        let seconds = AFTER_HEAL_MAX.as_secs();
        shared.report_no_progress(format!("{what}: not within {seconds} s"));
    }
    done
}
