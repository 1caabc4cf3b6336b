//! Plans when this broker's replicas start elections. Pure.
//!
//! The [rules](super::rules) say which groups are leaderless, and rank their replicas. The first
//! replica starts an election at once, the next one a step later, and so on,
//! repeatedly until there is a leader. Raft decides who wins; the delays only keep the replicas of a group
//! from competing. An election that begins voids the one before, so a replica starts none while one is pending,
//! and the delays double with each term that ends without a leader.
//!
//! If many groups are leaderless, those for which a client waits go first, then those that were in use, and then the idle ones.
//!
//! On a slow network a replica learns late of what the others do, so it also waits some round trips for that.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::LeaderEpoch;

/// Additional delay for each replica further down in the order of preference.
const RANK_DELAY: Duration = Duration::from_millis(150);
/// How long a candidate waits before it starts another election.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// How often the delays double.
const DOUBLINGS_MAX: i32 = 4;
/// How long a live leader may take to announce its leadership.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_millis(600);
/// How often a replica campaigns although it hears no majority. Only Raft's own messages then decide, so a mistake about who is
/// alive or who votes cannot keep a group without a leader. Sooner, it could replace a leader whose network has become slow.
const FALLBACK_INTERVAL: Duration = Duration::from_secs(10);
/// Elections started in one pass; others wait for the next.
pub(super) const ELECTIONS_PER_PASS_MAX: usize = 200;
/// No further elections are started while so many are pending. Their vote requests wait for the voters' disks, and
/// must leave room for heartbeats on the same connections.
const PENDING_ELECTIONS_MAX: usize = 400;
/// For this long after a group that clients need has lost its leader, ...
const HEAD_START: Duration = Duration::from_secs(2);
/// ... idle groups start elections only while fewer than this are pending. Each step of its election waits behind them.
const PENDING_IN_HEAD_START_MAX: usize = 16;
/// An election counts as pending for this long after its start, because its pre-vote does not show in the group's state.
const PRE_VOTE_TIME: Duration = Duration::from_millis(100);
/// Each time there are so many more leaderless groups, both delays grow by their initial value: when many
/// topics are created or a broker dies, elections take longer, and starting them again too early only
/// delays them.
const LEADERLESS_PER_DELAY: usize = 50;
/// The round trips that a replica waits for each more preferred one, whose vote request follows its pre-vote.
const ROUND_TRIPS_PER_RANK: u32 = 2;
/// The round trips from one sign of an election to the next: from a vote to the new leader's first entry, and from that to
/// its announcement.
const ROUND_TRIPS_PER_STEP: u32 = 4;

/// A group that has a replica here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct GroupElectionState {
    pub(super) group: u64,
    pub(super) state: CampaignState,
    pub(super) term: LeaderEpoch,
    /// How many replicas go first.
    pub(super) rank: u32,
    /// Whether the log has been written or read in the last seconds.
    pub(super) is_in_use: bool,
}

/// Where a replica stands whose group has no named leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CampaignState {
    /// The leader is alive but has not announced its leadership, perhaps just not yet.
    Unannounced,
    /// There is no leader, or it is dead.
    Leaderless,
    /// As above, and too few voters are heard.
    NoMajority,
    /// As above, but this replica must not campaign for a while.
    MustWait,
    /// As above, but an election is under way and may yet succeed.
    ElectionPending,
}

/// Tracks since when groups have been leaderless, and what was last seen of each, so that a pass need not visit them all.
#[derive(Debug, Default)]
pub(super) struct ElectionPlanner {
    leaderless: BTreeMap<u64, LeaderlessGroup>,
    /// What a round trip may take beyond that which the fixed delays allow for.
    excess_delay: Duration,
}

#[derive(Debug, Clone)]
struct LeaderlessGroup {
    view: GroupElectionState,
    since: Duration,
    urgency: Urgency,
    /// Of this replica; after a failed term, of any.
    last_campaign: Option<Duration>,
    /// How often the term has changed since.
    terms_begun: i32,
    /// When a term last began, or a leader appeared that has yet to announce itself.
    progressed_at: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    Awaited,
    InUse,
    Idle,
}

impl ElectionPlanner {
    /// Clients wait for the leaders of these groups.
    pub(super) fn hurry(&mut self, groups: impl IntoIterator<Item = u64>) {
        for group in groups {
            if let Some(known) = self.leaderless.get_mut(&group) {
                known.urgency = Urgency::Awaited;
            }
        }
    }

    pub(super) fn set_excess_delay(&mut self, excess: Duration) {
        self.excess_delay = excess;
    }

    pub(super) fn leaderless_count(&self) -> usize {
        self.leaderless.len()
    }

    /// The groups whose state can change without an event, because it only lasts for some time.
    pub(super) fn waiting_groups(&self) -> impl Iterator<Item = u64> {
        let views = self.leaderless.values().map(|it| &it.view);
        let waiting = views.filter(|it| it.state.delay().is_none());
        waiting.map(|it| it.group)
    }

    /// For how long this replica has named no leader.
    pub(super) fn time_without_leader(&self, group: u64, now: Duration) -> Duration {
        let since = self.leaderless.get(&group).map_or(now, |it| it.since);
        now.saturating_sub(since)
    }

    /// The group has a leader, or this replica cannot become one.
    pub(super) fn forget(&mut self, group: u64) {
        self.leaderless.remove(&group);
    }

    /// The groups for which this broker should start an election now. Those that are not in `views` have not changed.
    pub(super) fn plan(
        &mut self,
        now: Duration,
        views: impl IntoIterator<Item = GroupElectionState>,
    ) -> Vec<u64> {
        views.into_iter().for_each(|view| self.observe(now, view));
        let (mut counts, mut pending, mut is_head_start) = ([0; 3], 0, false);
        for group in self.leaderless.values() {
            counts[group.urgency as usize] += 1;
            pending += usize::from(group.is_pending(now));
            is_head_start |= group.urgency < Urgency::Idle && now < group.since + HEAD_START;
        }
        let room = PENDING_ELECTIONS_MAX.saturating_sub(pending);
        let factor =
            |groups: usize| u32::try_from(groups / LEADERLESS_PER_DELAY + 1).unwrap_or(u32::MAX);
        // A group waits only for those that are at least as urgent, but its election competes with all that are pending.
        let crowds = [1, 2, 3].map(|it| factor(counts[..it].iter().sum()));
        let (busy, excess) = (factor(pending), self.excess_delay);
        let is_due = |group: &&mut LeaderlessGroup| {
            let Some(delay) = group.view.state.delay() else {
                return false;
            };
            let (rank, crowd) = (group.view.rank, crowds[group.urgency as usize].max(busy));
            let (step, again) = (RANK_DELAY * crowd, RETRY_DELAY * crowd);
            let patience = 1 << (group.terms_begun - 1).clamp(0, DOUBLINGS_MAX);
            let due = match group.last_campaign {
                None => group.since + delay + step * rank,
                Some(stood) if group.view.state == CampaignState::NoMajority => stood + delay,
                Some(stood) => stood + (again + step / 3 * rank) * patience + excess,
            };
            let overdue = group
                .progressed_at
                .map(|at| at + excess * ROUND_TRIPS_PER_STEP);
            now >= due.max(overdue.unwrap_or(group.since) + excess * ROUND_TRIPS_PER_RANK * rank)
        };
        let mut due = Vec::from_iter(self.leaderless.values_mut().filter(is_due));
        due.sort_by_key(|it| it.urgency);
        if is_head_start {
            let urgent = due.partition_point(|it| it.urgency < Urgency::Idle);
            due.truncate(urgent.max(PENDING_IN_HEAD_START_MAX.saturating_sub(pending)));
        }
        let begin = |group: &mut LeaderlessGroup| {
            group.last_campaign = Some(now);
            group.view.group
        };
        due.into_iter()
            .take(ELECTIONS_PER_PASS_MAX.min(room))
            .map(begin)
            .collect()
    }

    fn observe(&mut self, now: Duration, view: GroupElectionState) {
        // The ranks count from the moment at which a majority is heard.
        let lacks_majority = |it: &GroupElectionState| it.state == CampaignState::NoMajority;
        let known = self.leaderless.get(&view.group);
        if known.is_some_and(|it| lacks_majority(&it.view) != lacks_majority(&view)) {
            self.forget(view.group);
        }
        let is_unannounced = view.state == CampaignState::Unannounced;
        let Some(known) = self.leaderless.get_mut(&view.group) else {
            let new = LeaderlessGroup {
                urgency: if view.is_in_use {
                    Urgency::InUse
                } else {
                    Urgency::Idle
                },
                view,
                since: now,
                last_campaign: None,
                terms_begun: 0,
                progressed_at: is_unannounced.then_some(now),
            };
            self.leaderless.insert(new.view.group, new);
            return;
        };
        if known.view.term != view.term || is_unannounced && known.view.state != view.state {
            known.progressed_at = Some(now);
        }
        if known.view.term != view.term {
            known.terms_begun = known.terms_begun.saturating_add(1);
            if known.terms_begun > 1 {
                known.last_campaign = Some(now);
            }
        }
        known.view = view;
    }
}

impl LeaderlessGroup {
    fn is_pending(&self, now: Duration) -> bool {
        self.view.state == CampaignState::ElectionPending
            || self
                .last_campaign
                .is_some_and(|it| now < it + PRE_VOTE_TIME)
    }
}

impl CampaignState {
    /// How long the most preferred replica waits before its first election; `None` if it must not start one.
    pub(super) fn delay(self) -> Option<Duration> {
        match self {
            CampaignState::Leaderless => Some(Duration::ZERO),
            CampaignState::Unannounced => Some(ANNOUNCEMENT_TIMEOUT),
            CampaignState::NoMajority if PlantedBug::ElectionByAppliedMembers.is_active() => None,
            CampaignState::NoMajority => Some(FALLBACK_INTERVAL),
            CampaignState::MustWait | CampaignState::ElectionPending => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOBODY: [u64; 0] = [];

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn view(group: u64, standing: CampaignState) -> GroupElectionState {
        GroupElectionState {
            group,
            state: standing,
            term: LeaderEpoch(1),
            rank: 0,
            is_in_use: false,
        }
    }

    fn ranked(rank: u32, view: GroupElectionState) -> GroupElectionState {
        GroupElectionState { rank, ..view }
    }

    /// When a replica starts elections, with a pass every 50 ms.
    fn campaigns_at(rank: u32, state: impl Fn(u64) -> CampaignState) -> Vec<u64> {
        let mut elections = ElectionPlanner::default();
        let stands = (0..30_000).step_by(50).filter(|at| {
            let views = [ranked(rank, view(9, state(*at)))];
            !elections.plan(ms(*at), views).is_empty()
        });
        stands.take(3).collect()
    }

    #[test]
    fn replicas_campaign_in_the_order_of_their_ranks() {
        let leaderless = |_| CampaignState::Leaderless;
        assert_eq!(campaigns_at(0, leaderless), [0, 100, 200]);
        assert_eq!(campaigns_at(1, leaderless), [150, 300, 450]);
    }

    #[test]
    fn a_replica_that_hears_no_majority_campaigns_rarely_and_then_waits_for_its_turn() {
        let state = |at| match at {
            ..25_000 => CampaignState::NoMajority,
            _ => CampaignState::Leaderless,
        };
        assert_eq!(campaigns_at(1, state), [10_150, 20_150, 25_150]);
    }

    #[test]
    fn an_election_that_takes_long_is_left_alone_after_a_few_terms() {
        let mut planners: [ElectionPlanner; 3] = Default::default();
        let (mut term, mut begun_at) = (LeaderEpoch(1), 0);
        let is_finished = |at: &u64| {
            for (planner, rank) in planners.iter_mut().zip(0..) {
                let views = [GroupElectionState {
                    term,
                    rank,
                    ..view(9, CampaignState::Leaderless)
                }];
                if !planner.plan(ms(*at), views).is_empty() {
                    (term, begun_at) = (LeaderEpoch(term.0 + 1), *at);
                }
            }
            at - begun_at >= 1_000
        };
        assert!((0..4_000).step_by(50).find(is_finished).is_some());
    }

    #[test]
    fn delays_restart_when_a_group_loses_its_leader_again() {
        let mut elections = ElectionPlanner::default();
        for start in [0, 1_000] {
            let views = [ranked(1, view(9, CampaignState::Leaderless))];
            assert_eq!(elections.plan(ms(start), views), NOBODY);
            assert_eq!(elections.plan(ms(start + 150), []), [9]);
            elections.forget(9);
            assert_eq!(elections.plan(ms(start + 500), []), NOBODY);
        }
    }

    #[test]
    fn a_replica_that_must_not_vote_campaigns_as_soon_as_it_may() {
        let mut elections = ElectionPlanner::default();
        let mut plan = |at, standing| {
            let views = [view(9, standing)];
            elections.plan(ms(at), views)
        };
        assert_eq!(plan(0, CampaignState::MustWait), NOBODY);
        assert_eq!(plan(5000, CampaignState::MustWait), NOBODY);
        assert_eq!(plan(5050, CampaignState::Leaderless), [9]);
    }

    #[test]
    fn a_pending_election_is_not_interrupted_and_limits_the_number_of_new_ones() {
        let mut elections = ElectionPlanner::default();
        let mut plan = |at, pending: u64| {
            let state = |group| {
                if group < pending {
                    CampaignState::ElectionPending
                } else {
                    CampaignState::Leaderless
                }
            };
            let views = (0..1_000).map(|group| view(group, state(group)));
            elections.plan(ms(at), views)
        };
        assert_eq!(plan(0, 398), [398, 399]);
        assert_eq!(plan(60_000, 400), NOBODY);
        assert_eq!(plan(60_050, 0)[..2], [0, 1]);
    }

    #[test]
    fn a_live_leader_has_time_to_announce_its_leadership() {
        let mut elections = ElectionPlanner::default();
        let mut plan = |at, standing| {
            let views = [view(9, standing)];
            elections.plan(ms(at), views)
        };
        assert_eq!(plan(0, CampaignState::Unannounced), NOBODY);
        assert_eq!(plan(550, CampaignState::Unannounced), NOBODY);
        assert_eq!(plan(600, CampaignState::Unannounced), [9]);
    }

    #[test]
    fn on_a_slow_network_replicas_wait_for_the_round_trips_of_the_others() {
        let first_campaigns = |place: u32, state, term_begins_at| {
            let mut elections = ElectionPlanner::default();
            elections.set_excess_delay(ms(1_000));
            let campaigns = (0..20_000).step_by(50).filter(|at| {
                let term = LeaderEpoch(1 + i32::from(*at >= term_begins_at));
                let views = [GroupElectionState {
                    term,
                    rank: place - 1,
                    ..view(9, state)
                }];
                !elections.plan(ms(*at), views).is_empty()
            });
            Vec::from_iter(campaigns.take(2))
        };
        let (leaderless, never) = (CampaignState::Leaderless, u64::MAX);
        assert_eq!(first_campaigns(1, leaderless, never), [0, 1_100]);
        assert_eq!(first_campaigns(2, leaderless, never), [2_000, 3_150]);
        assert_eq!(first_campaigns(1, leaderless, 1_000), [0, 5_000]);
        assert_eq!(first_campaigns(2, leaderless, 1_500)[0], 7_500);
        assert_eq!(
            first_campaigns(1, CampaignState::Unannounced, never)[0],
            4_000
        );
    }

    #[test]
    fn delays_grow_with_the_number_of_leaderless_groups() {
        let mut elections = ElectionPlanner::default();
        let stands = |at: &u64| {
            let views = (0..100).map(|group| ranked(1, view(group, CampaignState::Leaderless)));
            !elections.plan(ms(*at), views).is_empty()
        };
        let stands: Vec<u64> = (0..1500).step_by(50).filter(stands).collect();
        assert_eq!(stands, [450, 900, 1350]);
    }

    #[test]
    fn elections_for_many_groups_are_spread_over_several_passes() {
        let mut elections = ElectionPlanner::default();
        // The groups are visited only once.
        let mut views = (0..500).map(|group| view(group, CampaignState::Leaderless));
        let begun = [0, 20, 40, 100].map(|at| elections.plan(ms(at), &mut views).len());
        assert_eq!(begun, [200, 200, 0, 100]);
    }

    #[test]
    fn groups_that_clients_need_go_first_and_do_not_wait_for_the_crowd() {
        let mut elections = ElectionPlanner::default();
        let views = (0..5_000).map(|group| GroupElectionState {
            is_in_use: group == 4_000,
            rank: u32::from(group == 4_999),
            ..view(group, CampaignState::Leaderless)
        });
        let first = elections.plan(ms(0), views);
        assert_eq!((first[0], first.len()), (4_000, PENDING_IN_HEAD_START_MAX));
        elections.forget(4_000);
        elections.hurry([4_999]);
        assert_eq!(elections.plan(ms(150), [])[..2], [4_999, 15]);
        assert_eq!(elections.plan(HEAD_START, []).len(), ELECTIONS_PER_PASS_MAX);
    }

    #[test]
    fn only_groups_that_wait_for_time_to_pass_have_to_be_visited() {
        let mut elections = ElectionPlanner::default();
        let states = [
            CampaignState::NoMajority,
            CampaignState::Unannounced,
            CampaignState::Leaderless,
            CampaignState::MustWait,
            CampaignState::ElectionPending,
        ];
        let views = (0..).zip(states).map(|(group, state)| view(group, state));
        elections.plan(ms(0), views);
        assert_eq!(Vec::from_iter(elections.waiting_groups()), [3, 4]);
    }
}
