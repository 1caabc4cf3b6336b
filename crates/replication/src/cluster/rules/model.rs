//! Explores the rules exhaustively for a group of three, on top of a small model of Raft.
//!
//! First, any sequence of steps is taken: links break and return, messages are lost, and replicas campaign whenever the
//! rules let them. Then one lasting fault remains, or none. From *every* state that the first part reaches, and with every
//! such fault, the group has to find a leader that is named and can commit, and has to keep it.
//!
//! Safety is not explored here, because it is Raft's. Logs are reduced to the term of their last entry.

use ottla_platform::seed::HashSet;

use super::*;

const NODES: [usize; 3] = [0, 1, 2];
/// The first part ends at this term.
const TERM_MAX: i32 = 3;
const ROUND: Duration = Duration::from_secs(1);
/// The rounds after which the group has its leader for good. A leader may first have to find out that it cannot commit.
const ROUNDS_MAX: u32 = 20;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Replica {
    term: i32,
    /// The leader of that term, which may be this replica.
    leader: Option<usize>,
    last_term: i32,
    is_established: bool,
    latest_term: i32,
    announces: bool,
    /// The newest announcement that its broker has received, and whether it has been withdrawn.
    heard: Option<(usize, i32, bool)>,
}

type Group = [Replica; 3];

/// What is wrong for as long as the second part lasts.
#[derive(Debug, Clone, Copy, Default)]
struct Fault {
    /// The links between two brokers that are broken, by the number of the third.
    broken: [bool; 3],
    /// The fitness of one broker that is heard.
    unfit: Option<(usize, Fitness)>,
    /// The entries of this replica reach nobody, although its heartbeats and votes do.
    mute: Option<usize>,
}

impl Fault {
    fn connects(&self, one: usize, other: usize) -> bool {
        one == other || !self.broken[3 - one - other]
    }

    fn fitness(&self, seen_by: usize, node: usize) -> Fitness {
        match self.unfit {
            _ if !self.connects(seen_by, node) => Fitness::Dead,
            Some((unfit, fitness)) if unfit == node => fitness,
            _ => Fitness::Fit,
        }
    }

    fn takes_part(&self, from: usize, node: usize) -> bool {
        self.fitness(from, node).can_vote()
    }

    /// Whether this replica's entries can be committed.
    fn lets_commit(&self, node: usize) -> bool {
        let mut others = NODES.into_iter().filter(|it| *it != node);
        self.mute != Some(node) && others.any(|it| self.takes_part(node, it))
    }
}

fn id(node: usize) -> NodeId {
    NodeId(i32::try_from(node).unwrap())
}

fn announcement(group: &Group, at: usize) -> Option<Announcement> {
    let (node, epoch, _) = group[at].heard.filter(|(.., withdrawn)| !withdrawn)?;
    Some(Announcement {
        node: id(node),
        epoch: LeaderEpoch(epoch),
    })
}

fn named(group: &Group, at: usize, fault: &Fault) -> Option<Announcement> {
    announcement(group, at).filter(|it| is_named(fault.fitness(at, it.node.0 as usize)))
}

fn decide(group: &Group, me: usize, fault: &Fault, memory: &mut Memory, now: Duration) -> Decision {
    let own = group[me];
    let all = NODES.map(id);
    let is_in_sync = |it: &usize| fault.connects(me, *it) && group[*it].last_term == own.last_term;
    let in_sync = Vec::from_iter(NODES.into_iter().filter(is_in_sync).map(id));
    let role = if own.leader == Some(me) {
        let heard_term = own.heard.map_or(0, |(_, epoch, _)| epoch);
        Role::Leader(Leading {
            is_established: own.is_established,
            latest_term: LeaderEpoch(own.latest_term.max(heard_term)),
            transfer: Transfer::None,
            // A group is idle unless that would hide the fault.
            backlog: (!own.is_established || fault.mute == Some(me)).then_some(LogIndex::ZERO),
            in_sync: &in_sync,
        })
    } else {
        Role::Follower(Following {
            leader: own.leader.map(id),
            announced: announcement(group, me),
            may_campaign: true,
            must_not_vote: false,
            is_election_pending: false,
        })
    };
    let situation = Situation {
        me: id(me),
        term: LeaderEpoch(own.term),
        role,
        quorums: &[all.to_vec()],
        candidates: &all,
        fitness: &|node| fault.fitness(me, node.0 as usize),
        peer_timeout: Duration::ZERO,
    };
    situation.decide(memory, now)
}

fn enter_term(replica: &mut Replica, term: i32) {
    if term > replica.term {
        *replica = Replica {
            term,
            last_term: replica.last_term,
            heard: replica.heard,
            announces: false,
            ..Replica::default()
        };
    }
}

fn heartbeat(group: &mut Group, from: usize, to: usize) {
    let sender = group[from];
    let heard = &mut group[to].heard;
    if sender.announces && heard.is_none_or(|(_, epoch, _)| epoch <= sender.term) {
        *heard = Some((from, sender.term, false));
    } else if let Some((_, _, withdrawn)) = heard.as_mut().filter(|it| it.0 == from) {
        *withdrawn |= !sender.announces;
    }
}

/// A leader sends its log to a follower that lacks it. An idle leader sends nothing.
fn append(group: &mut Group, from: usize, to: usize) {
    let leader = group[from];
    if leader.leader != Some(from) || group[to].last_term == leader.term {
        return;
    }
    let later_term = group[to].term;
    if later_term > leader.term {
        return enter_term(&mut group[from], later_term);
    }
    enter_term(&mut group[to], leader.term);
    (group[to].leader, group[to].last_term) = (Some(from), leader.term);
    group[from].is_established = true;
}

/// Whether a voter grants a pre-vote. A rejection by Raft tells the candidate the voter's term.
fn pre_vote(group: &mut Group, from: usize, to: usize, fault: &Fault) -> bool {
    let (candidate, voter) = (group[from], group[to]);
    if voter.leader == Some(to) {
        group[to].latest_term = voter.latest_term.max(candidate.term);
    }
    let terms = [voter.term, candidate.term].map(LeaderEpoch);
    if rejects_pre_vote(named(group, to, fault), terms[0], id(from), terms[1]) {
        return false;
    }
    enter_term(&mut group[from], voter.term);
    voter.term <= candidate.term && voter.last_term <= candidate.last_term
}

/// A candidate asks these voters in a new term. With `learns`, it gets their responses.
fn elect(group: &mut Group, me: usize, voters: &[usize], learns: bool) {
    let term = group[me].term + 1;
    enter_term(&mut group[me], term);
    let mut has_won = false;
    for voter in voters {
        has_won |= group[*voter].term < term && group[*voter].last_term <= group[me].last_term;
        enter_term(&mut group[*voter], term);
    }
    if has_won && learns {
        (group[me].leader, group[me].last_term) = (Some(me), term);
    }
}

fn reachable_voters(me: usize, fault: &Fault) -> Vec<usize> {
    let others = NODES.into_iter().filter(|it| *it != me);
    others.filter(|it| fault.takes_part(me, *it)).collect()
}

fn carry_out(group: &mut Group, me: usize, decision: Decision, fault: &Fault, learns: bool) {
    group[me].announces = matches!(decision, Decision::Lead | Decision::HandOver(_));
    match decision {
        Decision::StepDown(term) => enter_term(&mut group[me], term.0),
        Decision::HandOver(successor) => {
            let successor = successor.0 as usize;
            elect(
                group,
                successor,
                &reachable_voters(successor, fault),
                learns,
            );
        }
        Decision::Campaign { state, .. } if state.delay().is_some() => {
            let (voters, term) = (reachable_voters(me, fault), group[me].term);
            let grants = voters.iter().filter(|it| pre_vote(group, me, **it, fault));
            if grants.count() > 0 && group[me].term == term {
                elect(group, me, &voters, learns);
            }
        }
        _ => {}
    }
    heartbeat(group, me, me);
}

fn link_faults() -> impl Iterator<Item = Fault> {
    (0..8).map(|bits: u8| Fault {
        broken: NODES.map(|it| bits & (1 << it) != 0),
        ..Fault::default()
    })
}

/// The states after one step, whatever the links are like during it.
fn successors(group: &Group) -> Vec<Group> {
    let mut next = Vec::new();
    let mut add = |step: &dyn Fn(&mut Group)| {
        let mut changed = *group;
        step(&mut changed);
        next.push(changed);
    };
    for me in NODES {
        for other in NODES.into_iter().filter(|it| *it != me) {
            add(&|it| heartbeat(it, me, other));
            add(&|it| append(it, me, other));
        }
        // Only the links of this replica matter to it, and that between the others to their pre-votes.
        for fault in link_faults() {
            let decision = decide(group, me, &fault, &mut Memory::Nothing, Duration::ZERO);
            for learns in [true, false] {
                add(&|it| carry_out(it, me, decision, &fault, learns));
            }
        }
        if group[me].leader == Some(me) {
            let next_term = LeaderEpoch(group[me].term + 1);
            let fault = Fault::default();
            add(&|it| carry_out(it, me, Decision::StepDown(next_term), &fault, true));
        }
    }
    next.retain(|it| it.iter().all(|replica| replica.term <= TERM_MAX));
    next
}

/// The smallest of the states that differ only in the numbers of the brokers. Every lasting fault is tried at each broker.
fn canonical(group: &Group) -> Group {
    let orders = [
        [0, 1, 2],
        [0, 2, 1],
        [1, 0, 2],
        [1, 2, 0],
        [2, 0, 1],
        [2, 1, 0],
    ];
    let renumbered = orders.map(|new: [usize; 3]| {
        let mut next = *group;
        for (old, replica) in group.iter().enumerate() {
            next[new[old]] = Replica {
                leader: replica.leader.map(|it| new[it]),
                heard: replica.heard.map(|it| (new[it.0], it.1, it.2)),
                ..*replica
            };
        }
        next
    });
    let key = |it: &Replica| {
        let flags = (it.is_established, it.announces);
        (
            it.term,
            it.leader,
            it.last_term,
            it.latest_term,
            flags,
            it.heard,
        )
    };
    let smallest = renumbered
        .into_iter()
        .min_by_key(|it| it.each_ref().map(key));
    smallest.unwrap()
}

/// All messages arrive, and then each replica acts once: those that campaign in the order of their ranks.
fn run_round(group: &mut Group, memories: &mut [Memory; 3], fault: &Fault, now: Duration) {
    let deliver = |group: &mut Group| {
        for (from, to) in NODES.into_iter().flat_map(|it| NODES.map(|to| (it, to))) {
            if from != to && fault.takes_part(from, to) && fault.mute != Some(from) {
                append(group, from, to);
            }
            if fault.connects(from, to) {
                heartbeat(group, from, to);
            }
        }
    };
    deliver(group);
    let mut order = NODES;
    order.sort_by_cached_key(|it| {
        match decide(group, *it, fault, &mut memories[*it].clone(), now) {
            Decision::Campaign { rank, .. } => rank + 1,
            _ => 0,
        }
    });
    for me in order {
        let decision = decide(group, me, fault, &mut memories[me], now);
        let had_term = group[me].term;
        carry_out(group, me, decision, fault, true);
        deliver(group);
        // The others wait for an election that is under way.
        if group[me].term > had_term && group[me].leader == Some(me) {
            break;
        }
    }
}

/// The leader, if it can commit, is in service, and is named by every broker that hears it.
fn working_leader(group: &Group, fault: &Fault) -> Option<usize> {
    NODES.into_iter().find(|leader| {
        let own = Announcement {
            node: id(*leader),
            epoch: LeaderEpoch(group[*leader].term),
        };
        let mut hearers = NODES.into_iter().filter(|it| fault.connects(*it, *leader));
        let mut voters = reachable_voters(*leader, fault).into_iter();
        fault.lets_commit(*leader)
            && fault.fitness(*leader, *leader).is_in_service()
            && hearers.all(|it| named(group, it, fault) == Some(own))
            && voters.all(|it| group[it].leader == Some(*leader))
    })
}

fn check_progress(start: &Group, fault: &Fault) {
    let (mut group, mut memories) = (*start, [Memory::Nothing; 3]);
    for round in 0..ROUNDS_MAX {
        let before = (group, memories);
        run_round(&mut group, &mut memories, fault, ROUND * round);
        let is_steady = before.0 == group && working_leader(&group, fault).is_some();
        if is_steady {
            return;
        }
    }
    panic!("no lasting leader with {fault:?}\nfrom {start:#?}\nto {group:#?}");
}

/// Every fault that leaves a majority which can work.
fn lasting_faults() -> Vec<Fault> {
    let mut faults = Vec::from_iter(link_faults().filter(|it| it.broken.contains(&false)));
    for node in NODES {
        let kinds = [Fitness::OutOfService, Fitness::Stopping, Fitness::Stalled];
        faults.extend(kinds.map(|fitness| Fault {
            unfit: Some((node, fitness)),
            ..Fault::default()
        }));
        faults.push(Fault {
            mute: Some(node),
            ..Fault::default()
        });
    }
    faults
}

#[test]
fn from_every_state_a_majority_finds_a_lasting_leader() {
    let faults = lasting_faults();
    let mut seen = HashSet::from_iter([Group::default()]);
    let mut open = vec![Group::default()];
    while let Some(group) = open.pop() {
        for fault in &faults {
            check_progress(&group, fault);
        }
        let distinct = HashSet::<Group>::from_iter(successors(&group));
        let next = distinct.iter().map(canonical);
        open.extend(next.filter(|it| seen.insert(*it)));
    }
    println!("{} states, {} faults", seen.len(), faults.len());
    assert!(seen.len() > 1_000, "{} states", seen.len());
}
