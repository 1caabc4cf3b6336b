//! Compares things that have a name, such as ACLs, with those of the source. A link changes or removes only what it *owns*.
//!
//! Any link owns what it has created. A standby also owns all that its primary has, and all that it had itself when it was the
//! primary. So a permission that is revoked on either primary stays revoked.

use std::collections::{BTreeMap, BTreeSet};

/// What the source is to this cluster.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Relation {
    /// Any cluster, such as the old one of a migration.
    Independent,
    /// The primary of which this cluster is the standby.
    Primary,
}

/// Each is a list of names.
#[derive(Debug, Default, Eq, PartialEq)]
pub(crate) struct Changes {
    /// To be noted as owned, before anything is changed.
    pub(crate) adopted: Vec<String>,
    /// To be created or changed.
    pub(crate) set: Vec<String>,
    /// To be removed, and then forgotten.
    pub(crate) removed: Vec<String>,
    /// Owned, but gone on both sides.
    pub(crate) forgotten: Vec<String>,
    /// They differ, but were defined here.
    pub(crate) conflicts: Vec<String>,
}

pub(crate) fn compare<V: PartialEq>(
    wanted: &BTreeMap<String, V>,
    here: &BTreeMap<String, V>,
    owned: &BTreeSet<String>,
    relation: Relation,
) -> Changes {
    let mut changes = Changes::default();
    for (name, value) in wanted {
        let may_own =
            owned.contains(name) || relation == Relation::Primary || !here.contains_key(name);
        if may_own && !owned.contains(name) {
            changes.adopted.push(name.clone());
        }
        match (here.get(name) == Some(value), may_own) {
            (true, _) => {}
            (false, true) => changes.set.push(name.clone()),
            (false, false) => changes.conflicts.push(name.clone()),
        }
    }
    let obsolete = owned.iter().filter(|it| !wanted.contains_key(*it)).cloned();
    (changes.removed, changes.forgotten) = obsolete.partition(|it| here.contains_key(it));
    changes
}

#[cfg(test)]
mod tests {
    use ottla_platform::seed::Random;

    use super::*;

    fn some(random: &mut Random) -> BTreeMap<String, u64> {
        let all = (0..6).map(|it| (it.to_string(), random.next_u64() % 3));
        all.filter(|it| it.1 > 0).collect()
    }

    #[test]
    fn one_round_reaches_the_source_and_touches_only_what_the_link_may_own() {
        for seed in 0..500 {
            let random = &mut Random::new(seed);
            let (wanted, before) = (some(random), some(random));
            let owned_before = BTreeSet::from_iter(some(random).into_keys());
            for relation in [Relation::Independent, Relation::Primary] {
                let changes = compare(&wanted, &before, &owned_before, relation);
                let (mut here, mut owned) = (before.clone(), owned_before.clone());
                owned.extend(changes.adopted);
                for name in changes.set {
                    assert!(owned.contains(&name), "seed {seed}");
                    here.insert(name.clone(), wanted[&name]);
                }
                for name in changes.removed.iter().chain(&changes.forgotten) {
                    assert!(owned.remove(name), "seed {seed}");
                    here.remove(name);
                }
                for (name, value) in before.iter().filter(|it| !owned_before.contains(it.0)) {
                    let follows = relation == Relation::Primary && wanted.contains_key(name);
                    assert!(follows || here.get(name) == Some(value), "seed {seed}");
                }
                let differing = wanted.keys().filter(|it| here.get(*it) != wanted.get(*it));
                assert!(differing.eq(&changes.conflicts), "seed {seed}");
                assert!(relation == Relation::Independent || changes.conflicts.is_empty());
                let settled = Changes {
                    conflicts: changes.conflicts,
                    ..Changes::default()
                };
                assert_eq!(
                    compare(&wanted, &here, &owned, relation),
                    settled,
                    "seed {seed}"
                );
            }
        }
    }
}
