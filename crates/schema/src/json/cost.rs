//! How deep the validator recurses for a schema, and how much it may do for one value. It has no limits of its own, so a
//! schema beyond ours does not get to it. Nothing here recurses.

use std::collections::BTreeSet;

use super::graph::JsonGraph;
use super::limits::{
    APPLICATIONS_MAX, CHAIN_MAX, CHECK_LEVELS_MAX, COMPILE_LEVELS_MAX, RECORD_DEPTH_MAX, at_most,
};
use super::node::{JsonNode, JsonNodeId};

/// The validator's compiler follows so many references in a row, and then puts the next off until it has returned.
const REFERENCES_COMPILED_AT_ONCE: usize = 8;
/// A subschema with `unevaluatedProperties` or `unevaluatedItems` takes the compiler as much stack as so many others.
const LEVELS_OF_UNEVALUATED: usize = 3;

/// For each node those that it leads to.
type JsonEdges = Vec<Vec<JsonNodeId>>;

/// Returns how deeply records may be nested.
pub(super) fn vet(graph: &JsonGraph) -> Result<usize, String> {
    let same_value = edges(graph, |it| {
        it.for_same_value().chain(it.referred_to()).collect()
    });
    let (order, is_circular) = leaves_first(&same_value, graph.root);
    if is_circular {
        return Err(
            "the schema is circular: a $ref refers back to itself without passing through a \
         property or an array item"
                .into(),
        );
    }
    let members = edges(graph, |it| {
        it.for_one_member().chain(it.for_each_member()).collect()
    });
    let mut levels = one_step_further(
        &order,
        [&same_value, &members],
        &vec![0; order.len()],
        |_| 1,
    );
    let chain = levels.iter().copied().max().unwrap_or(0);
    at_most(
        chain,
        CHAIN_MAX,
        "levels of $ref, allOf and similar keywords for one value",
    )?;
    at_most(
        applications(graph),
        APPLICATIONS_MAX,
        "subschemas that apply to one value",
    )?;
    at_most(
        compile_levels(graph),
        COMPILE_LEVELS_MAX,
        "levels of subschemas along a chain of $refs",
    )?;

    for depth in 0..RECORD_DEPTH_MAX {
        let deeper = one_step_further(&order, [&same_value, &members], &levels, |_| 1);
        if deeper[graph.root] > CHECK_LEVELS_MAX {
            return Ok(depth);
        }
        if deeper == levels {
            break;
        }
        levels = deeper;
    }
    Ok(RECORD_DEPTH_MAX)
}

fn edges(graph: &JsonGraph, of: impl Fn(&JsonNode) -> Vec<JsonNodeId>) -> JsonEdges {
    graph.nodes.iter().map(of).collect()
}

/// All nodes, each after those that it leads to unless they form a circle; and whether any do.
fn leaves_first(edges: &JsonEdges, first: JsonNodeId) -> (Vec<JsonNodeId>, bool) {
    let (mut is_met, mut is_done) = (vec![false; edges.len()], vec![false; edges.len()]);
    let (mut order, mut is_circular) = (Vec::new(), false);
    let mut open = Vec::new();
    for start in [first].into_iter().chain(0..edges.len()) {
        if !std::mem::replace(&mut is_met[start], true) {
            open.push((start, edges[start].iter()));
        }
        while let Some((node, rest)) = open.last_mut() {
            match rest.next() {
                Some(&next) if is_met[next] => is_circular |= !is_done[next],
                Some(&next) => {
                    is_met[next] = true;
                    open.push((next, edges[next].iter()));
                }
                None => {
                    is_done[*node] = true;
                    order.push(*node);
                    open.pop();
                }
            }
        }
    }
    (order, is_circular)
}

/// The longest way from each node, with any number of `free` edges and one `counted` edge more than in `before`.
fn one_step_further(
    order: &[JsonNodeId],
    [free, counted]: [&JsonEdges; 2],
    before: &[usize],
    length_of: impl Fn(JsonNodeId) -> usize,
) -> Vec<usize> {
    let mut lengths = vec![0; order.len()];
    for &node in order {
        let rests = free[node]
            .iter()
            .map(|it| lengths[*it])
            .chain(counted[node].iter().map(|it| before[*it]));
        lengths[node] = length_of(node) + rests.max().unwrap_or(0);
    }
    lengths
}

fn compile_levels(graph: &JsonGraph) -> usize {
    let inner = edges(graph, |it| {
        it.for_same_value()
            .chain(it.for_one_member())
            .chain(it.for_each_member())
            .collect()
    });
    let referred = edges(graph, |it| it.referred_to().collect());
    let (order, _) = leaves_first(&inner, graph.root);
    let weight = |id: JsonNodeId| {
        if graph.nodes[id].has_unevaluated {
            LEVELS_OF_UNEVALUATED
        } else {
            1
        }
    };
    let further = |before: &[usize]| one_step_further(&order, [&inner, &referred], before, weight);
    // The `unevaluated` keywords follow references on their own account.
    let rounds = 1 + usize::from(graph.nodes.iter().any(|it| it.has_unevaluated));
    let heights = further(&vec![0; order.len()]);
    let longest = (0..REFERENCES_COMPILED_AT_ONCE * rounds)
        .fold(heights.clone(), |levels, _| further(&levels));
    let longest = longest.into_iter().max().unwrap_or(0);
    if graph.has_dynamic_anchors {
        return longest;
    }
    // That way may go round in a circle, while the compiler enters no target twice.
    let targets: BTreeSet<JsonNodeId> =
        referred.into_iter().flatten().chain([graph.root]).collect();
    let mut heights: Vec<usize> = targets.into_iter().map(|it| heights[it]).collect();
    heights.sort_unstable();
    longest.min(
        rounds
            * heights
                .iter()
                .rev()
                .take(REFERENCES_COMPILED_AT_ONCE + 1)
                .sum::<usize>(),
    )
}

/// Recursion counts once: the validator remembers its results for the targets of references.
fn applications(graph: &JsonGraph) -> usize {
    let all = edges(graph, |it| {
        let same_value = it.for_same_value().chain(it.referred_to());
        same_value
            .chain(it.for_one_member())
            .chain(it.for_each_member())
            .collect()
    });
    let mut counts = vec![1usize; all.len()];
    for id in leaves_first(&all, graph.root).0 {
        let node = &graph.nodes[id];
        let add = |sum: usize, it: JsonNodeId| sum.saturating_add(counts[it]);
        let together = node
            .for_same_value()
            .chain(node.referred_to())
            .chain(node.for_each_member())
            .fold(0, add);
        // To learn what was evaluated, the validator goes through all but the listed members again.
        let rounds = if node.has_unevaluated { 2 } else { 1 };
        let again = counts[node.other_properties.node()]
            .max(counts[node.later_items()])
            .saturating_mul(rounds);
        let one_member = node
            .for_one_member()
            .map(|it| counts[it].max(again))
            .max()
            .unwrap_or(0);
        counts[id] = together
            .saturating_mul(rounds)
            .saturating_add(one_member)
            .max(1);
    }
    counts[graph.root]
}
