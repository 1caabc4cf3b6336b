//! Which column a field gets.

use ottla_schema::{DataField, DataType, TypeRules, UnionRole};
use serde_json::json;

use crate::columns::TableColumns;
use crate::data_file::DataFileWriter;
use crate::error::TableError;
use crate::evolution::Binding;
use crate::former_names::add_history;
use crate::position::TablePosition;
use crate::view::{NewestColumns, SqlDialect, StateView, columns_of_change};

/// Returns the name and the type of the column of each field.
fn bound(columns: &mut TableColumns, fields: &[DataField]) -> Vec<String> {
    let Ok(Binding::Struct(bound)) = columns.bind(fields) else {
        panic!("they fit")
    };
    let column_of = |position| {
        &columns.columns[bound
            .iter()
            .position(|it| it.as_ref().is_some_and(|it| it.0 == position))
            .unwrap()]
    };
    Vec::from_iter(
        (0..fields.len())
            .map(column_of)
            .map(|it| format!("{} {}", it.name, it.column_type)),
    )
}

#[test]
fn a_column_is_widened_where_possible_and_added_otherwise() {
    let (mut columns, list) = (TableColumns::default(), |it: DataType| {
        DataType::List(it.into())
    });
    for (data_type, expected) in [
        (DataType::Int, "a int"),
        (DataType::String, "a_2 string"),
        (DataType::Long, "a long"),
        (DataType::Int, "a long"),
        (list(DataType::Float), "a_3 list<float>"),
        (list(DataType::Double), "a_3 list<double>"),
        (
            DataType::Decimal {
                precision: 4,
                scale: 2,
            },
            "a_4 decimal(4, 2)",
        ),
        (
            DataType::Decimal {
                precision: 9,
                scale: 2,
            },
            "a_4 decimal(9, 2)",
        ),
        (
            DataType::Decimal {
                precision: 9,
                scale: 3,
            },
            "a_5 decimal(9, 3)",
        ),
    ] {
        assert_eq!(
            bound(&mut columns, &[DataField::new("a", data_type)]),
            [expected]
        );
    }
    let many = Vec::from_iter((0..2001).map(|it| DataField::new(&it.to_string(), DataType::Int)));
    assert_eq!(
        TableColumns::default().bind(&many),
        Err(TableError::TooManyColumns)
    );
}

fn named(name: &str) -> DataField {
    DataField::new(name, DataType::Int)
}

fn renamed(name: &str, alias: &str) -> DataField {
    DataField {
        aliases: vec![alias.to_owned()],
        ..named(name)
    }
}

#[test]
fn a_field_is_matched_by_name_or_alias_and_renames_its_column_once() {
    let mut columns = TableColumns::default();
    assert_eq!(
        bound(&mut columns, &[named("a"), named("b"), named("B")]),
        ["a int", "b int", "B_2 int"]
    );
    assert_eq!(
        bound(&mut columns, &[named("B"), renamed("c", "a"), named("e.f")]),
        ["B_2 int", "c int", "e_f int"]
    );
    assert_eq!(bound(&mut columns, &[named("a")]), ["c int"]);
    assert_eq!(
        bound(&mut columns, &[named("a"), named("c")]),
        ["a int", "c int"]
    );
    assert_eq!(bound(&mut columns, &[renamed("y", "x")]), ["y int"]);
    assert_eq!(bound(&mut columns, &[named("x")]), ["y int"]);
}

#[test]
fn a_table_of_the_last_release_keeps_its_names_and_gets_each_value_by_its_name() {
    let mut columns = TableColumns {
        rules: TypeRules::Basic,
        ..TableColumns::default()
    };
    bound(&mut columns, &[named("email"), named("phone")]);
    // That release has matched the renumbered field by its number.
    columns
        .sources
        .get_mut(&1)
        .unwrap()
        .extend(["M#2", "phone"].map(str::to_owned));
    assert_eq!(bound(&mut columns, &[named("phone")]), ["phone int"]);
    assert_eq!(
        bound(&mut columns, &[renamed("mobile", "email")]),
        ["email int"]
    );
    columns.bind_row(None).unwrap();
    assert!(columns.columns.iter().all(|it| it.name != "_generation"));
}

#[test]
fn a_column_of_another_program_is_used_if_it_can_hold_the_field() {
    let mut columns = TableColumns {
        last_id: 3,
        ..TableColumns::default()
    };
    let list = json!({"type": "list", "element-id": 3, "element": "int", "element-required": true});
    columns.columns = serde_json::from_value(json!([
        {"id": 1, "name": "City", "required": false, "type": "long"},
        {"id": 2, "name": "all", "required": false, "type": list},
    ]))
    .unwrap();
    let all = DataField::new("all", DataType::List(DataType::Int.into()));
    assert_eq!(
        bound(&mut columns, &[named("city"), all]),
        ["City long", "all_2 list<int>"]
    );
    assert!(DataFileWriter::new(&columns.columns).is_ok());
    columns.columns[1].required = true;
    assert_eq!(
        DataFileWriter::new(&columns.columns).err(),
        Some(TableError::RequiredColumn("all".to_owned()))
    );
}

#[test]
fn a_record_that_becomes_a_branch_of_a_union_keeps_its_column() {
    let record = DataType::Struct(vec![named("id")]);
    let card = DataField {
        union: UnionRole::Branch("Card".to_owned()),
        ..DataField::new("p", record.clone())
    };
    let branches = ["Cash", "Card"].map(|it| DataField::new(it, record.clone()));
    let either = DataField {
        union: UnionRole::Union,
        ..DataField::new("p", DataType::Struct(branches.into()))
    };
    for (versions, expected) in [
        (
            [&card, &either, &card],
            "p struct<id: int>, p_Cash struct<id: int>",
        ),
        (
            [&either, &card, &either],
            "p struct<Cash: struct<id: int>, Card: struct<id: int>>",
        ),
    ] {
        let mut columns = TableColumns::default();
        versions
            .into_iter()
            .for_each(|it| drop(columns.bind(std::slice::from_ref(it)).unwrap()));
        let shown = columns
            .columns
            .iter()
            .map(|it| format!("{} {}", it.name, it.column_type));
        assert_eq!(Vec::from_iter(shown).join(", "), expected);
    }
}

#[test]
fn branches_with_the_same_short_name_keep_their_columns_in_any_order() {
    let branch = |origin: &str| DataField {
        origin: Some(origin.to_owned()),
        ..named("Created")
    };
    let (mut columns, [order, refund]) = (
        TableColumns::default(),
        ["order.Created", "refund.Created"].map(branch),
    );
    assert_eq!(
        bound(&mut columns, &[order.clone(), refund.clone()]),
        ["Created int", "Created_2 int"]
    );
    assert_eq!(
        bound(&mut columns, &[refund, order]),
        ["Created_2 int", "Created int"]
    );
}

/// The path of the column that gets each record in the field `p`, after the versions before it. A version lists its branches.
fn columns_of_records(versions: &[&[&str]]) -> Vec<Vec<String>> {
    let record = || DataType::Struct(vec![named("id")]);
    let mut columns = TableColumns::default();
    let of_version = |names: &&[&str]| {
        let (union, data_type) = match names {
            [only] => (UnionRole::Branch((*only).to_owned()), record()),
            _ => {
                let branches = names.iter().map(|it| DataField::of_branch(it, record()));
                (UnionRole::Union, DataType::Struct(branches.collect()))
            }
        };
        let field = DataField {
            union,
            ..DataField::new("p", data_type)
        };
        let Binding::Struct(bound) = columns.bind(&[field]).unwrap() else {
            unreachable!()
        };
        let mut paths = vec![String::new(); names.len()];
        for (column, (_, binding)) in columns
            .columns
            .iter()
            .zip(bound)
            .filter_map(|it| Some((it.0, it.1?)))
        {
            match binding {
                Binding::Branch(branch, _) => paths[branch] = column.name.clone(),
                Binding::Struct(_) if names.len() == 1 => paths[0] = column.name.clone(),
                Binding::Struct(inner) | Binding::InUnion(inner) => {
                    for (field, it) in column.column_type.fields().unwrap().iter().zip(inner) {
                        if let Some((branch, _)) = it {
                            paths[branch] = format!("{}.{}", column.name, field.name);
                        }
                    }
                }
                other => panic!("{other:?}"),
            }
        }
        paths
    };
    versions.iter().map(of_version).collect()
}

#[test]
fn records_with_the_same_short_name_and_shape_never_share_a_column() {
    let (order, refund) = ("order.Created", "refund.Created");
    assert_eq!(
        columns_of_records(&[&[refund], &[order, refund], &[order], &[refund, order]]),
        [
            &["p"][..],
            &["p_Created", "p"],
            &["p_Created"],
            &["p", "p_Created"]
        ]
    );
    assert_eq!(
        columns_of_records(&[&[order, refund], &[refund], &[order]]),
        [
            &["p.Created", "p.Created_2"][..],
            &["p.Created_2"],
            &["p.Created"]
        ]
    );
}

/// The fields of each version of a subject, with their history. The first version has this ID.
fn with_history(first_id: i32, versions: Vec<Vec<DataField>>) -> Vec<Vec<DataField>> {
    let types = Vec::from_iter((first_id..).zip(versions.into_iter().map(DataType::Struct)));
    let fields = |version: usize| {
        let (id, mut data_type) = types[version].clone();
        let earlier = types[..version].iter().rev().map(|it| (it.0, &it.1));
        add_history((id, &mut data_type), &Vec::from_iter(earlier));
        let DataType::Struct(fields) = data_type else {
            unreachable!()
        };
        fields
    };
    (0..types.len()).map(fields).collect()
}

/// Binds the schemas in this order, and then returns the columns of each.
fn columns_after(order: &[usize], schemas: &[Vec<DataField>]) -> Vec<String> {
    let mut columns = TableColumns::default();
    for it in order {
        bound(&mut columns, &schemas[*it]);
    }
    schemas
        .iter()
        .map(|it| bound(&mut columns, it).join(", "))
        .collect()
}

#[test]
fn a_rename_leaves_the_column_of_another_event_type_alone() {
    let user = with_history(
        1,
        vec![vec![named("name")], vec![named("name"), named("title")]],
    );
    let product = with_history(3, vec![vec![named("name")], vec![renamed("title", "name")]]);
    let schemas = [user, product].concat();
    for order in [
        [0, 2, 3, 1],
        [0, 3, 1, 2],
        [2, 0, 3, 1],
        [2, 3, 0, 1],
        [3, 1, 0, 2],
    ] {
        let found = columns_after(&order, &schemas);
        assert_eq!(
            [&found[0], &found[1], &found[3]],
            ["name int", "name int, title int", "title int"],
            "{order:?}"
        );
    }
}

#[test]
fn one_version_can_rename_a_field_and_give_its_name_to_a_new_one() {
    let both = vec![renamed("full", "name"), named("name")];
    let schemas = with_history(1, vec![vec![named("name")], both.clone(), both]);
    for order in [[0, 1, 2], [2, 1, 0], [0, 2, 1]] {
        assert_eq!(
            columns_after(&order, &schemas),
            ["full int", "full int, name int", "full int, name int"],
            "{order:?}"
        );
    }
}

#[test]
fn a_new_field_with_the_former_name_of_another_one_gets_a_column_of_its_own() {
    let versions = [
        vec![named("name")],
        vec![renamed("full", "name")],
        vec![named("full"), named("name")],
        vec![named("name")],
    ];
    let schemas = with_history(0, versions.into());
    for order in [
        [0, 1, 2, 3],
        [3, 2, 1, 0],
        [2, 0, 3, 1],
        [0, 1, 3, 2],
        [0, 2, 1, 3],
    ] {
        let found = columns_after(&order, &schemas);
        assert_eq!(
            found,
            ["full int", "full int", "full int, name int", "name int"],
            "{order:?}"
        );
    }
}

#[test]
fn the_view_of_change_events_has_the_newest_columns_of_the_row() {
    let event = |fields: Vec<DataField>| {
        let row = |name| DataField::new(name, DataType::Struct(fields.clone()));
        DataType::Struct(vec![
            row("before"),
            row("after"),
            DataField::new("op", DataType::String),
        ])
    };
    let (mut columns, mut position) = (TableColumns::default(), TablePosition::default());
    columns
        .bind_row(Some(&event(vec![
            named("i\"d"),
            named("dropped"),
            named("zip"),
        ])))
        .unwrap();
    let binding = columns
        .bind_row(Some(&event(vec![
            named("i\"d"),
            DataField::new("zip", DataType::String),
        ])))
        .unwrap();
    position.newest_columns = columns_of_change(&columns, &binding).map(|ids| NewestColumns {
        timestamp_ms: 0,
        ids,
    });
    let mut view = StateView::of(&columns, &position, vec![1, 26]).unwrap();
    assert_eq!(view.dropped_columns(), ["dropped"]);
    assert!(!view.rename("zip", "i\"d") && view.rename("dropped", "i\"d"));
    let sql = view.sql(SqlDialect::DuckDb, "v", "t");
    for part in [
        r#"coalesce("after"."i""d", try_cast("after"."dropped" as int)) as "i""d","#,
        r#"coalesce("after"."zip_2", try_cast("after"."zip" as string)) as "zip","#,
        r#"then 'the earlier value in zip cannot be converted' end) as "_error""#,
        "in ('0000000001', '000000001A')",
    ] {
        assert!(sql.contains(part), "{sql}");
    }
    assert!(
        sql.ends_with(r#"cast("op" as string) is distinct from 'd';"#),
        "{sql}"
    );
}

#[test]
fn no_column_has_a_name_that_iceberg_reserves() {
    let own = crate::rows::own_fields(TypeRules::Extended);
    let mut columns = TableColumns::default();
    columns.bind(&own).unwrap();
    assert!(
        own.iter()
            .zip(&columns.columns)
            .all(|it| it.0.name == it.1.name)
    );
    let deleted = DataField::new("_deleted", DataType::Int);
    let nested = DataField::new("_File", DataType::Struct(vec![deleted.clone()]));
    let bound = bound(&mut columns, &[deleted, nested]);
    assert_eq!(bound[0], "_deleted_2 int");
    assert!(bound[1].starts_with("_File_2 ") && !bound[1].contains("_deleted_2"));
}
