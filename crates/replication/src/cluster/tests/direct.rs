//! Writes that bypass openraft, and the events that hand a group back to it.

use std::sync::atomic::Ordering;

use super::*;

impl ClusterHarness {
    fn direct_batches(&self) -> u64 {
        let counters = self.nodes.values().map(|it| it.groups.append_counters());
        counters
            .map(|it| it.direct_batches.load(Ordering::Relaxed))
            .sum()
    }

    /// Writes until so many batches in a row have been appended directly. Returns the offset of the last one.
    async fn produce_directly(&self, count: u64) -> i64 {
        let (deadline, mut in_a_row) = (Instant::now() + DEADLINE, 0);
        loop {
            assert!(
                Instant::now() < deadline,
                "the group does not become steady"
            );
            let before = self.direct_batches();
            let offset = self.produce(1, "direct").await;
            in_a_row = (in_a_row + 1) * (self.direct_batches() - before);
            if in_a_row >= count {
                return offset;
            } else if in_a_row == 0 {
                sleep(Duration::from_millis(20)).await;
            }
        }
    }

    async fn expect_records_through(&self, offset: i64) {
        let frames = self.frames(1).await;
        let records = frames.iter().filter(|it| !it.is_raft_only()).count();
        assert!(
            records as i64 > offset,
            "{records} records, but offset {offset} was acknowledged"
        );
    }
}

#[tokio::test]
async fn a_follower_that_openraft_has_not_heard_from_is_elected_with_all_records() {
    let mut harness = ClusterHarness::start(1).await;
    let offset = harness.produce_directly(300).await;
    harness.stop(harness.leader(1).await).await;
    assert_eq!(harness.produce(1, "after the election").await, offset + 1);
    harness.expect_records_through(offset + 1).await;
}

#[tokio::test]
async fn a_group_stays_direct_while_a_follower_is_down_and_lets_it_catch_up() {
    let mut harness = ClusterHarness::start(1).await;
    harness.produce_directly(5).await;
    let follower = harness.leader(1).await % 3 + 1;
    harness.stop(follower).await;
    let offset = harness.produce_directly(300).await;
    harness.restart(follower).await;
    harness.expect_records_through(offset).await;
    let offset = harness.produce_directly(5).await;
    harness.expect_records_through(offset).await;
}

#[tokio::test]
async fn a_direct_append_renews_the_promise_not_to_vote() {
    let harness = ClusterHarness::start(1).await;
    harness.produce_directly(5).await;
    let id = harness.leader(1).await % 3 + 1;
    let (follower, clock) = (&harness.nodes[&id].partitions[&1], &harness.clocks[&id]);
    let candidate = crate::types::RaftNodeId(id % 3 + 1);
    let is_free = || follower.state.leadership.unless_promised(candidate, || ());
    clock.freeze();
    let has_expired = || {
        clock.suspend(Duration::from_secs(1));
        is_free()
    };
    until("the promise expires", has_expired).await;
    let offset = harness.produce_directly(1).await;
    harness.expect_records_through(offset).await;
    assert_eq!(is_free(), None);
}

#[tokio::test]
async fn a_vote_that_ignores_direct_entries_stops_the_replica_before_it_is_saved() {
    let harness = ClusterHarness::start(1).await;
    let offset = harness.produce_directly(5).await;
    harness.expect_records_through(offset).await;
    let leader = &harness.nodes[&harness.leader(1).await].partitions[&1];
    let (term, saved) = (
        crate::types::Term(LeaderEpoch(99)),
        leader.log().read_vote(),
    );
    let request = leader.own_vote_request(crate::types::Vote::new(term, leader.state.me));
    assert!(leader.raft.vote(request).await.is_err());
    assert_eq!(leader.log().read_vote(), saved);
}
