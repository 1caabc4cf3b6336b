//! Chooses the branch of a union in the [exact style](JsonStyle::Exact). The first of these rules that applies decides.
//!
//! 1. If the source has another schema, the value keeps the type that it has at the same place in that schema. If a program has
//!    removed the name of a record's type, it is the type that the source has there.
//! 2. A value such as `{"shop.Deleted": {…}}` names its type.
//! 3. The value has the first type that holds it without rounding, or else the first that holds it. An object that several
//!    records can hold is rejected, unless it has all the fields of only one of them.
//!
//! The renderer asks the same code whether a value needs the name of its type, so the two cannot disagree.

use std::collections::BTreeSet;

use super::encode::AvroEncoder;
use super::json::AvroJson;
use super::name::shortened;
use super::place::AvroPlace;
use super::types::{AvroKind, AvroPrimitive, AvroType, AvroTypeId, AvroTypes};
use crate::schema::{JsonStyle, TypeNames};
use crate::source_place::SourcePlace;

#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) struct ChosenBranch {
    pub(super) index: usize,
    pub(super) is_named: bool,
}

/// What a value is according to the schema of the source.
struct SourceValue<'s, 'v> {
    types: &'s AvroTypes,
    id: AvroTypeId,
    /// It is without the name of its type.
    value: &'v AvroJson,
    /// The branches of its union, if the value had a choice between them.
    alternatives: &'s [AvroTypeId],
    /// A program has removed the name of its type, and the source has records of several of the alternatives.
    is_uncertain: bool,
}

/// The types that a value can get. A type that is not a union counts as a union with one branch, which has no index.
#[derive(Clone, Copy)]
pub(super) struct Branches<'b> {
    pub(super) ids: &'b [AvroTypeId],
    pub(super) is_union: bool,
}

/// Returns the branch that a value gets in a schema if none of its numbers may be rounded.
pub(super) fn branch_of(
    types: &AvroTypes,
    ids: &[AvroTypeId],
    value: &AvroJson,
    steps_left: &mut usize,
) -> Option<ChosenBranch> {
    let mut trial = AvroEncoder::new(types, JsonStyle::Exact, usize::MAX, *steps_left);
    trial.keeps_all_numbers = true;
    let branches = Branches {
        ids,
        is_union: true,
    };
    let chosen = trial.exact_branch(branches, value, 0).ok();
    *steps_left = trial.steps_left;
    chosen
}

pub(super) fn type_names(types: &AvroTypes, root: AvroTypeId) -> TypeNames {
    let (mut branches, mut unnamed, mut fields) = (BTreeSet::new(), vec![root], BTreeSet::new());
    for avro_type in &types.0 {
        match &avro_type.kind {
            AvroKind::Union(ids) if has_choice(types, ids) => {
                let named = ids.iter().map(|it| &types[*it]).filter(|it| !is_null(it));
                branches.extend(named.map(AvroType::label));
            }
            AvroKind::Union(ids) => unnamed.extend(ids),
            AvroKind::Array(inner) | AvroKind::Map(inner) => unnamed.push(*inner),
            AvroKind::Record(record) => {
                unnamed.extend(record.fields.iter().map(|it| it.type_id));
                fields.extend(record.fields.iter().map(|it| &*it.name));
            }
            _ => {}
        }
    }
    let records = unnamed
        .iter()
        .map(|it| &types[*it])
        .filter(|it| is_record(it));
    let implied = records
        .map(AvroType::label)
        .filter(|it| !fields.contains(&**it));
    TypeNames {
        branches: Vec::from_iter(branches),
        implied: Vec::from_iter(BTreeSet::from_iter(implied)),
    }
}

/// See [`Schema::implies_type`](crate::Schema::implies_type).
pub(super) fn implies_type(
    types: &AvroTypes,
    root: AvroTypeId,
    path: &[Option<&str>],
    name: &str,
) -> bool {
    let branches = |id: AvroTypeId| match &types[id].kind {
        AvroKind::Union(ids) => {
            Vec::from_iter(ids.iter().copied().filter(|it| !is_null(&types[*it])))
        }
        _ => vec![id],
    };
    let mut places = branches(root);
    for step in path {
        let inner = |id: AvroTypeId| match &types[id].kind {
            _ if *step == Some(&types[id].label()) => Some(id),
            AvroKind::Record(record) => Some(record.fields[record.position((*step)?)?].type_id),
            AvroKind::Array(inner) | AvroKind::Map(inner) => Some(*inner),
            _ => None,
        };
        let mut next = Vec::new();
        for id in places.into_iter().filter_map(inner).flat_map(branches) {
            if !next.contains(&id) {
                next.push(id);
            }
        }
        places = next;
    }
    matches!(places[..], [only] if is_record(&types[only]) && types[only].label() == name)
}

/// Most unions only add null to a type.
pub(super) fn has_choice(types: &AvroTypes, branches: &[AvroTypeId]) -> bool {
    let mut others = branches.iter().filter(|it| !is_null(&types[**it]));
    others.nth(1).is_some()
}

pub(super) fn is_record(avro_type: &AvroType) -> bool {
    matches!(avro_type.kind, AvroKind::Record(_))
}

pub(super) fn is_null(avro_type: &AvroType) -> bool {
    matches!(avro_type.kind, AvroKind::Primitive(AvroPrimitive::Null))
}

/// As in Avro's schema resolution, the namespace does not count.
fn has_same_name(one: &AvroType, other: &AvroType) -> bool {
    one.label().rsplit('.').next() == other.label().rsplit('.').next()
}

pub(super) fn only_member(value: &AvroJson) -> Option<(&str, &AvroJson)> {
    match value {
        AvroJson::Object(members) if members.len() == 1 => Some((&members[0].0, &members[0].1)),
        _ => None,
    }
}

impl<'a> AvroEncoder<'a> {
    pub(super) fn exact_branch(
        &mut self,
        branches: Branches<'_>,
        value: &AvroJson,
        depth: usize,
    ) -> Result<ChosenBranch, String> {
        self.spend(branches.ids.len())?;
        let outer = self.source.clone();
        let source = self.source_value(value);
        if self.avro_source().is_some() {
            let place = |it: &SourceValue<'a, '_>| AvroPlace {
                types: it.types,
                id: it.id,
            };
            self.source = source.as_ref().map(place).map(SourcePlace::Avro);
        }
        let chosen = self.choose(branches, value, source.as_ref(), depth);
        self.source = outer;
        chosen
    }

    fn source_value<'v>(&mut self, value: &'v AvroJson) -> Option<SourceValue<'a, 'v>> {
        let AvroPlace { types, id } = self.avro_source()?;
        let found = |id, value, alternatives| {
            Some(SourceValue {
                types,
                id,
                value,
                alternatives,
                is_uncertain: false,
            })
        };
        let AvroKind::Union(ids) = &types[id].kind else {
            return found(id, value, &[]);
        };
        self.spend(ids.len()).ok()?;
        let mut others = ids.iter().filter(|it| !is_null(&types[**it]));
        let only = others.next().filter(|_| others.next().is_none());
        let may_be_named = only_member(value)
            .is_some_and(|(name, _)| ids.iter().any(|it| types[*it].label() == name));
        let chosen = match only {
            Some(_) if !may_be_named => None,
            _ => branch_of(types, ids, value, &mut self.steps_left),
        };
        // The fields that a program has left say nothing about the type.
        if let (Some(events), None, AvroJson::Object(_)) = (self.events, only, value)
            && !may_be_named
            && chosen.is_none_or(|it| is_record(&types[ids[it.index]]))
        {
            let is_present =
                |id: &&AvroTypeId| is_record(&types[**id]) && events.has(&types[**id].label());
            let mut present = ids.iter().filter(is_present);
            if let Some(first) = present.next() {
                let is_other_in_state = |id: &AvroTypeId| {
                    id != first && is_record(&types[*id]) && events.is_in_state(&types[*id].label())
                };
                return Some(SourceValue {
                    is_uncertain: present.next().is_some() || ids.iter().any(is_other_in_state),
                    ..found(*first, value, ids)?
                });
            }
        }
        let Some(chosen) = chosen else {
            return found(*only?, value, &[]);
        };
        let inner = only_member(value).filter(|_| chosen.is_named);
        found(ids[chosen.index], inner.map_or(value, |it| it.1), ids)
    }

    fn choose(
        &mut self,
        branches: Branches<'_>,
        value: &AvroJson,
        source: Option<&SourceValue<'_, '_>>,
        depth: usize,
    ) -> Result<ChosenBranch, String> {
        let types = self.types;
        let all = || branches.ids.iter().map(|it| &types[*it]).enumerate();
        let is_nothing = matches!(value, AvroJson::Null);
        let mut candidates = Vec::from_iter(
            all()
                .filter(|it| is_null(it.1) == is_nothing)
                .map(|it| it.0),
        );
        let named = only_member(value).filter(|_| branches.is_union);
        let named =
            named.and_then(|(name, inner)| Some((all().find(|it| it.1.label() == name)?.0, inner)));
        if let Some(source) = source {
            let own = &source.types[source.id];
            let same = all().find(|it| it.1.label() == own.label());
            let same = same.or_else(|| all().find(|it| has_same_name(it.1, own)));
            if let Some((index, _)) = same.filter(|_| !source.is_uncertain) {
                let written = self.branch(branches, index, source.value, depth);
                // A value that is known to have this type must not become another one.
                if written.is_ok()
                    || !source.alternatives.is_empty()
                    || is_record(own)
                        && named.is_none()
                        && matches!(value, AvroJson::Object(_))
                        && self.events.is_some()
                    || candidates == [index] && only_member(value).is_none()
                {
                    return written.map(|()| ChosenBranch {
                        index,
                        is_named: false,
                    });
                }
            }
            self.spend(candidates.len() * source.alternatives.len())?;
            let count = candidates.len();
            candidates.retain(|index| {
                let candidate = &types[branches.ids[*index]];
                let mut others = source.alternatives.iter().map(|it| &source.types[*it]);
                candidate.name().is_none() || !others.any(|it| has_same_name(it, candidate))
            });
            if candidates.is_empty() && source.is_uncertain {
                return Err(format!(
                    "the type of the value is not known: put it under the name of its type, as in {{\"{}\": {{...}}}}",
                    shortened(&own.label())
                ));
            } else if candidates.is_empty() && count > 0 {
                return Err(format!(
                    "the value has type '{}', which the schema does not allow here",
                    shortened(&own.label())
                ));
            }
        }
        let mut error = None;
        if let Some((index, inner)) = named {
            self.is_type_named = true;
            match self.branch(branches, index, inner, depth) {
                Ok(()) => {
                    return Ok(ChosenBranch {
                        index,
                        is_named: true,
                    });
                }
                Err(why) => error = Some((why, std::mem::take(&mut self.path))),
            }
        }
        match (
            self.first_candidate(branches, &candidates, value, depth),
            error,
        ) {
            (Ok(index), _) => Ok(ChosenBranch {
                index,
                is_named: false,
            }),
            (Err(why), None) => Err(why),
            (Err(_), Some((why, path))) => {
                self.path = path;
                Err(why)
            }
        }
    }

    /// Returns the only one of the candidates that an object can be, if any record holds it. It writes nothing.
    fn only_record(
        &mut self,
        branches: Branches<'_>,
        candidates: &[usize],
        (value, member_count): (&AvroJson, usize),
        depth: usize,
    ) -> Result<Option<usize>, String> {
        let (types, start) = (self.types, self.bytes.len());
        let mut fitting = Vec::new();
        for &index in candidates {
            if let AvroKind::Record(record) = &types[branches.ids[index]].kind
                && self.branch(branches, index, value, depth).is_ok()
            {
                self.bytes.truncate(start);
                fitting.push((index, record.fields.len() == member_count));
            }
        }
        self.path.clear();
        if fitting.iter().any(|it| it.1) {
            fitting.retain(|it| it.1);
        }
        let name = |index: usize| shortened(&types[branches.ids[index]].label());
        match fitting[..] {
            [] => Ok(None),
            [(only, _)] => Ok(Some(only)),
            [(one, _), (other, _), ..] => Err(format!(
                "the value could have type '{0}' or '{1}': put it under the name of its type, as in {{\"{0}\": {{...}}}}",
                name(one),
                name(other)
            )),
        }
    }

    fn first_candidate(
        &mut self,
        branches: Branches<'_>,
        candidates: &[usize],
        value: &AvroJson,
        depth: usize,
    ) -> Result<usize, String> {
        // The error of the only type says more than that none fits.
        if candidates.len() == 1 || branches.ids.len() == 1 {
            let index = candidates.first().copied().unwrap_or(0);
            return self.branch(branches, index, value, depth).map(|()| index);
        }
        let types = self.types;
        let is_record_at = |index: &usize| is_record(&types[branches.ids[*index]]);
        let mut candidates = candidates.to_vec();
        if let AvroJson::Object(members) = value
            && candidates.iter().filter(|it| is_record_at(it)).count() > 1
        {
            let only = self.only_record(branches, &candidates, (value, members.len()), depth)?;
            candidates.retain(|it| !is_record_at(it) || Some(*it) == only);
        }
        let first = |encoder: &mut Self| {
            let mut all = candidates.iter().copied();
            all.find(|index| encoder.branch(branches, *index, value, depth).is_ok())
        };
        let keeps_all_numbers = std::mem::replace(&mut self.keeps_all_numbers, true);
        let mut found = first(self);
        self.keeps_all_numbers = keeps_all_numbers;
        if found.is_none() && !keeps_all_numbers {
            found = first(self);
        }
        self.path.clear();
        self.spend(1)?;
        found.ok_or_else(|| match only_member(value) {
            Some((name, AvroJson::Object(_))) => format!(
                "the value does not match any type in the union, and '{}' is not one of them",
                shortened(name)
            ),
            _ => "the value does not match any type in the union".to_owned(),
        })
    }

    /// Writes nothing if the value does not fit.
    fn branch(
        &mut self,
        branches: Branches<'_>,
        index: usize,
        value: &AvroJson,
        depth: usize,
    ) -> Result<(), String> {
        let start = self.bytes.len();
        self.path.clear();
        if branches.is_union {
            self.count(index);
        }
        self.value(
            branches.ids[index],
            value,
            depth + usize::from(branches.is_union),
        )
        .inspect_err(|_| self.bytes.truncate(start))
    }
}
