//! Random sequences of changes to a schema, with records of its versions in any order.
//!
//! Each value is the number that identifies its field, so a value in a wrong column is seen.

use std::collections::{BTreeMap, BTreeSet};

use ottla_schema::{DataField, DataType, DataValue, UnionRole};
use parquet::record::Field;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::files::{merge, rows, write};
use crate::columns::TableColumns;
use crate::former_names::add_history;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Language {
    Avro,
    Protobuf,
    /// Protobuf in which fields are numbered by their positions.
    Connect,
}

#[derive(Clone, Copy, Debug)]
enum Change {
    Add,
    Drop,
    Rename,
    Widen,
    ToUnion,
    Move,
}

#[derive(Clone, Debug)]
struct ModelField {
    identity: i64,
    name: String,
    /// In the version that renames it.
    alias: Option<String>,
    data_type: DataType,
    is_union: bool,
}

/// The first version has one field that is never changed.
fn versions(language: Language, changes: &[(Change, usize)]) -> Vec<Vec<ModelField>> {
    let new = |identity| ModelField {
        identity,
        name: format!("f{identity}"),
        alias: None,
        data_type: DataType::Int,
        is_union: false,
    };
    let mut all = vec![Vec::from_iter((0..4).map(new))];
    for (number, (change, choice)) in (4..).zip(changes) {
        let mut fields = all[all.len() - 1].clone();
        fields.iter_mut().for_each(|it| it.alias = None);
        let index = choice % fields.len();
        let field = &mut fields[index];
        match change {
            Change::Add => fields.insert(index + 1, new(number)),
            _ if index == 0 => {}
            Change::Drop => drop(fields.remove(index)),
            Change::Rename if language != Language::Connect => {
                field.alias = Some(std::mem::replace(&mut field.name, format!("r{number}")));
            }
            Change::Widen if !field.is_union => field.data_type = DataType::Long,
            Change::ToUnion => {
                field.is_union |= language == Language::Avro && field.data_type == DataType::Int
            }
            Change::Move => fields[1..=index].rotate_right(1),
            Change::Rename | Change::Widen => {}
        }
        all.push(fields);
    }
    all
}

/// The fields are there twice: at the top, and in the items of a list.
fn data_type(language: Language, fields: &[ModelField]) -> DataType {
    let field = |(position, model): (u32, &ModelField)| {
        let mut field = DataField::new(&model.name, model.data_type.clone());
        match language {
            Language::Protobuf => field.number = Some(model.identity as u32),
            Language::Connect => field.number = Some(position),
            Language::Avro => {
                field.aliases.extend(model.alias.clone());
                field.union = UnionRole::Branch("int".to_owned());
            }
        }
        if model.is_union {
            let branches = [
                DataField::new("string", DataType::String),
                DataField::new("int", DataType::Int),
            ];
            (field.data_type, field.union) = (DataType::Struct(branches.into()), UnionRole::Union);
        }
        field
    };
    let mut fields = Vec::from_iter((1..).zip(fields).map(field));
    fields.push(DataField::new(
        "items",
        DataType::List(DataType::Struct(fields.clone()).into()),
    ));
    DataType::Struct(fields)
}

fn data_value(fields: &[ModelField]) -> DataValue<'static> {
    let value = |it: &ModelField| match DataValue::Integer(it.identity) {
        number if it.is_union => DataValue::Struct(vec![DataValue::Null, number]),
        number => number,
    };
    let mut values = Vec::from_iter(fields.iter().map(value));
    let item = DataValue::Struct(values.clone());
    values.push(DataValue::List(vec![item.clone(), DataValue::Null, item]));
    DataValue::Struct(values)
}

/// Adds the path and the value of each number.
fn numbers(field: &Field, path: &str, to: &mut Vec<(String, i64)>) {
    match field {
        Field::Int(it) => to.push((path.to_owned(), (*it).into())),
        Field::Long(it) => to.push((path.to_owned(), *it)),
        Field::Group(row) => row
            .get_column_iter()
            .for_each(|it| numbers(it.1, &format!("{path}/{}", it.0), to)),
        Field::ListInternal(list) => list.elements().iter().for_each(|it| numbers(it, path, to)),
        _ => {}
    }
}

fn check(language: Language, changes: &[(Change, usize)], order: &[usize]) {
    let versions = versions(language, changes);
    let types = Vec::from_iter(versions.iter().map(|it| data_type(language, it)));
    let types = Vec::from_iter((0..types.len()).map(|version| {
        let (mut own, earlier) = (
            types[version].clone(),
            (0..version).rev().map(|it| (it as i32, &types[it])),
        );
        add_history((version as i32, &mut own), &Vec::from_iter(earlier));
        own
    }));
    let order = Vec::from_iter(order.iter().map(|it| it % versions.len()));
    let (mut columns, mut files) = (TableColumns::default(), Vec::new());
    let fields_of = |it: &DataType| {
        if let DataType::Struct(fields) = it {
            fields.clone()
        } else {
            unreachable!()
        }
    };
    for &version in &order {
        files.push(write(
            &mut columns,
            &fields_of(&types[version]),
            vec![data_value(&versions[version])],
        ));
    }
    let settled = columns.clone();
    order
        .iter()
        .for_each(|it| drop(columns.bind(&fields_of(&types[*it]))));
    assert_eq!(
        columns, settled,
        "a version that was bound changes nothing later"
    );

    let mut paths = BTreeMap::<i64, BTreeSet<String>>::new();
    let merged = rows(merge(&columns, &files));
    assert_eq!(merged.len(), order.len());
    for (row, version) in merged.into_iter().zip(&order) {
        let mut found = Vec::new();
        numbers(&Field::Group(row), "", &mut found);
        assert_eq!(found.len(), 3 * versions[*version].len());
        found
            .into_iter()
            .for_each(|(path, identity)| _ = paths.entry(identity).or_default().insert(path));
    }
    let newest_first = Vec::from_iter(BTreeSet::from_iter(order).into_iter().rev());
    for (identity, found) in paths {
        let newest = newest_first
            .iter()
            .find_map(|it| versions[*it].iter().find(|it| it.identity == identity));
        let name = &newest.unwrap().name;
        let found = Vec::from_iter(found.iter().map(|it| it.trim_end_matches("/int")));
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(
            found.contains(&&*format!("/{name}")) && found.contains(&&*format!("/items/{name}")),
            "{name} is in {found:?}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn each_field_has_one_column_with_its_newest_name(
        language in prop::sample::select(&[Language::Avro, Language::Protobuf, Language::Connect][..]),
        changes in prop::collection::vec((prop::sample::select(&[Change::Add, Change::Drop, Change::Rename, Change::Widen, Change::ToUnion, Change::Move][..]), 0..60_usize), 1..12),
        order in prop::collection::vec(0..1000_usize, 1..8),
    ) {
        check(language, &changes, &order);
    }
}
