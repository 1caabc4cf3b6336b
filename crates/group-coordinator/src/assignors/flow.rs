//! The cheapest maximum flow through a network without cycles, by the primal-dual method: Dijkstra
//! finds the cost of the cheapest paths, Dinic fills all paths of that cost, and so on. There are
//! as many rounds as different costs of paths, which are few here.
//!
//! Invariants: the result depends only on the edges and their order; nothing recurses, because a
//! path can be as long as the network is large.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

pub(super) const SOURCE: usize = 0;
pub(super) const SINK: usize = 1;
pub(super) const UNLIMITED: usize = u32::MAX as usize;

const UNREACHED: u32 = u32::MAX;

pub(super) struct FlowNetwork {
    node_count: usize,
    /// Each with the node that it leaves.
    edges: Vec<(u32, FlowEdge)>,
}

/// A network with a flow in it. Each edge has a twin in the other direction, whose room is what
/// flows through the edge.
pub(super) struct Flow {
    /// Those that leave node `n` are at `starts[n]..starts[n + 1]`.
    edges: Vec<FlowEdge>,
    starts: Vec<usize>,
    /// With these added, no edge that has room costs less than 0, and the cheapest paths cost 0.
    potentials: Vec<i64>,
}

#[derive(Clone, Copy, Default)]
struct FlowEdge {
    to: u32,
    twin: u32,
    room: u32,
    cost: i32,
    is_forward: bool,
}

impl FlowNetwork {
    pub(super) fn new() -> Self {
        Self {
            node_count: 2,
            edges: Vec::new(),
        }
    }

    /// Returns the first of the new nodes; the others follow it.
    pub(super) fn add_nodes(&mut self, count: usize) -> usize {
        self.node_count += count;
        self.node_count - count
    }

    /// `cost` is for each unit, and not negative.
    pub(super) fn add_edge(&mut self, from: usize, to: usize, capacity: usize, cost: i32) {
        let edge = FlowEdge {
            to: to as u32,
            twin: 0,
            room: capacity.min(UNLIMITED) as u32,
            cost,
            is_forward: true,
        };
        self.edges.push((from as u32, edge));
    }

    pub(super) fn solve(self) -> Flow {
        let mut flow = self.without_flow();
        while flow.raise_potentials() {
            while let Some(levels) = flow.levels() {
                flow.fill(&levels);
            }
        }
        flow
    }

    fn without_flow(self) -> Flow {
        let mut starts = vec![0; self.node_count + 1];
        for (from, edge) in &self.edges {
            starts[*from as usize + 1] += 1;
            starts[edge.to as usize + 1] += 1;
        }
        for node in 0..self.node_count {
            starts[node + 1] += starts[node];
        }
        let mut free = starts.clone();
        let mut take = |node: u32| {
            free[node as usize] += 1;
            free[node as usize] as u32 - 1
        };
        let mut edges = vec![FlowEdge::default(); 2 * self.edges.len()];
        for (from, edge) in self.edges {
            let (at, twin) = (take(from), take(edge.to));
            edges[at as usize] = FlowEdge { twin, ..edge };
            edges[twin as usize] = FlowEdge {
                to: from,
                twin: at,
                room: 0,
                cost: -edge.cost,
                is_forward: false,
            };
        }
        Flow {
            edges,
            starts,
            potentials: vec![0; self.node_count],
        }
    }
}

impl Flow {
    /// For each node, whether more could flow to it from the source: that side of a minimum cut.
    pub(super) fn reachable(&self) -> Vec<bool> {
        let levels = self.search(|_, edge| edge.room > 0);
        levels.iter().map(|&level| level != UNREACHED).collect()
    }

    /// Follows one unit from each of `origins` to the first node that `is_end`. The edges of a node
    /// take turns, so that neighbouring origins have different ends.
    pub(super) fn ends(
        &self,
        origins: impl Iterator<Item = usize>,
        is_end: impl Fn(usize) -> bool,
    ) -> Vec<usize> {
        let outflows = |node| {
            let forward = self.edges_of(node).iter().filter(|edge| edge.is_forward);
            let units = forward.map(|edge| (edge.to, self.edges[edge.twin as usize].room));
            units.filter(|&(_, units)| units > 0).collect()
        };
        let mut turns: Vec<VecDeque<_>> = (0..self.potentials.len()).map(outflows).collect();
        let follow = |mut node| {
            while !is_end(node) {
                let (to, units) = turns[node].pop_front().expect("what enters a node leaves");
                if units > 1 {
                    turns[node].push_back((to, units - 1));
                }
                node = to as usize;
            }
            node
        };
        origins.map(follow).collect()
    }

    /// Makes the cheapest paths to the sink free. False if there is no path.
    fn raise_potentials(&mut self) -> bool {
        let mut distances = vec![i64::MAX; self.potentials.len()];
        distances[SOURCE] = 0;
        let mut queue = BinaryHeap::from([Reverse((0, SOURCE))]);
        while let Some(Reverse((distance, node))) = queue.pop() {
            if node == SINK {
                for (potential, own) in self.potentials.iter_mut().zip(distances) {
                    *potential += own.min(distance);
                }
                return true;
            }
            if distance > distances[node] {
                continue;
            }
            for edge in self.edges_of(node).iter().filter(|edge| edge.room > 0) {
                let (to, through) = (edge.to as usize, distance + self.reduced_cost(node, edge));
                if through < distances[to] {
                    distances[to] = through;
                    queue.push(Reverse((through, to)));
                }
            }
        }
        false
    }

    /// The number of free edges from the source to each node, if they lead to the sink.
    fn levels(&self) -> Option<Vec<u32>> {
        let levels = self.search(|node, edge| self.is_free(node, edge));
        (levels[SINK] != UNREACHED).then_some(levels)
    }

    fn search(&self, is_open: impl Fn(usize, &FlowEdge) -> bool) -> Vec<u32> {
        let mut levels = vec![UNREACHED; self.potentials.len()];
        levels[SOURCE] = 0;
        let mut queue = VecDeque::from([SOURCE]);
        while let Some(node) = queue.pop_front() {
            if node == SINK {
                continue;
            }
            for edge in self.edges_of(node) {
                if levels[edge.to as usize] == UNREACHED && is_open(node, edge) {
                    levels[edge.to as usize] = levels[node] + 1;
                    queue.push_back(edge.to as usize);
                }
            }
        }
        levels
    }

    /// Fills the free paths that rise by one level with each edge. The last edge need not: that
    /// spares a search for each length of path.
    fn fill(&mut self, levels: &[u32]) {
        // The edges of a node before this one are full or lead nowhere.
        let mut next = self.starts.clone();
        let mut path = vec![SOURCE];
        while let Some(&node) = path.last() {
            if node == SINK {
                path.pop();
                let rooms = path.iter().map(|&node| self.edges[next[node]].room);
                let units = rooms.min().unwrap_or(0);
                for &node in &path {
                    let twin = self.edges[next[node]].twin as usize;
                    self.edges[next[node]].room -= units;
                    self.edges[twin].room += units;
                }
                path.truncate(1);
                continue;
            }
            let untried = &self.edges[next[node]..self.starts[node + 1]];
            let found = untried.iter().position(|edge| {
                let to = edge.to as usize;
                (levels[to] == levels[node] + 1 || to == SINK)
                    && next[to] < self.starts[to + 1]
                    && self.is_free(node, edge)
            });
            next[node] += found.unwrap_or(untried.len());
            match found {
                Some(at) => path.push(untried[at].to as usize),
                None => path.truncate(path.len() - 1),
            }
        }
    }

    fn edges_of(&self, node: usize) -> &[FlowEdge] {
        &self.edges[self.starts[node]..self.starts[node + 1]]
    }

    fn is_free(&self, from: usize, edge: &FlowEdge) -> bool {
        edge.room > 0 && self.reduced_cost(from, edge) == 0
    }

    fn reduced_cost(&self, from: usize, edge: &FlowEdge) -> i64 {
        i64::from(edge.cost) + self.potentials[from] - self.potentials[edge.to as usize]
    }
}
