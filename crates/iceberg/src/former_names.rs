//! Finds the names that fields have had in earlier versions of a schema, and makes them aliases. A later field can have such a
//! name again, so each field also gets its origin.
//!
//! In Protobuf, a renamed field keeps its number. But Kafka Connect numbers fields by their positions, so a number can also pass
//! from a dropped field to another one. A field therefore counts as renamed only from one version to the next, if its new name
//! was unknown, and no other field has changed its number. Its old name must be gone, unless the new name marks
//! the field as retired, as `price_old` does. Otherwise, a field that Connect inserts before the last one would look the same.

use std::sync::Arc;

use ottla_schema::{DataField, DataType, Mismatch, Schema, TypeRules, ValueType};

/// A field is followed back through this many versions.
pub const VERSIONS_MAX: usize = 50;
/// A Protobuf payload begins with the index of its message.
const FIRST_MESSAGE: &[u8] = &[0];

/// A schema with its history.
#[derive(Clone)]
pub struct VersionedSchema {
    pub schema: Arc<Schema>,
    /// Its ID, unless its history is unknown.
    pub id: Option<i32>,
    /// The versions before it with their IDs, beginning with the newest. There are at most [`VERSIONS_MAX`].
    pub earlier: Vec<(i32, Arc<Schema>)>,
}

impl VersionedSchema {
    /// As [`Schema::value_type`], but the fields have their former names and their origins.
    ///
    /// # Errors
    /// The schema has no such type.
    pub fn value_type(
        &self,
        message: Option<&str>,
        rules: TypeRules,
    ) -> Result<ValueType, Mismatch> {
        let mut found = self.schema.value_type(message, rules)?;
        let earlier = self
            .earlier
            .iter()
            .map_while(|(id, it)| Some((*id, it.value_type(message, rules).ok()?.data_type)));
        if let Some(id) = self
            .id
            .filter(|_| found.data_type.leaf_count() <= ottla_schema::COLUMNS_MAX)
        {
            let earlier = Vec::from_iter(earlier);
            add_history(
                (id, &mut found.data_type),
                &Vec::from_iter(earlier.iter().map(|it| (it.0, &it.1))),
            );
        }
        if let Some(message) = message.or_else(|| self.schema.message_name(FIRST_MESSAGE)) {
            add_message(&mut found.data_type, message);
        }
        Ok(found)
    }
}

/// The messages of a Protobuf schema have the same ID, so their names tell the origins of their fields apart.
fn add_message(data_type: &mut DataType, message: &str) {
    match data_type {
        DataType::Struct(fields) => {
            for field in fields {
                field.origin = field.origin.take().map(|it| format!("{it}:{message}"));
                add_message(&mut field.data_type, message);
            }
        }
        DataType::List(inner) | DataType::Map(_, inner) => add_message(inner, message),
        _ => {}
    }
}

/// The origin of a field is the schema that has introduced it, and its name there.
pub(crate) fn add_history((id, data_type): (i32, &mut DataType), earlier: &[(i32, &DataType)]) {
    match data_type {
        DataType::Struct(fields) => {
            let earlier = Vec::from_iter(earlier.iter().map_while(|(id, it)| match it {
                DataType::Struct(fields) => Some((*id, &fields[..])),
                _ => None,
            }));
            let current = fields.clone();
            for (field, own) in fields.iter_mut().zip(&current) {
                let (mut later, mut types) = ((own, &current[..]), Vec::new());
                for &(id, version) in &earlier {
                    let Some(before) = predecessor(later, version) else {
                        break;
                    };
                    for name in before.aliases.iter().chain([&before.name]) {
                        if *name != field.name && !field.aliases.contains(name) {
                            field.aliases.push(name.clone());
                        }
                    }
                    types.push((id, &before.data_type));
                    later = (before, version);
                }
                if field.origin.is_none() && types.len() < VERSIONS_MAX {
                    field.origin = Some(format!(
                        "{}:{}",
                        types.last().map_or(id, |it| it.0),
                        later.0.name
                    ));
                }
                add_history((id, &mut field.data_type), &types);
            }
        }
        DataType::List(inner) | DataType::Map(_, inner) => {
            let earlier = earlier.iter().map_while(|(id, it)| match it {
                DataType::List(inner) | DataType::Map(_, inner) => Some((*id, &**inner)),
                _ => None,
            });
            add_history((id, inner), &Vec::from_iter(earlier));
        }
        _ => {}
    }
}

fn is_retired(name: &str, former_name: &str) -> bool {
    let rest = name
        .strip_prefix(former_name)
        .or_else(|| name.strip_suffix(former_name));
    rest.is_some_and(|it| {
        ["old", "legacy", "deprecated", "previous", "v1"].contains(&it.trim_matches('_'))
    })
}

/// What a field, which is among `fields`, was in the version before.
fn predecessor<'a>(
    (field, fields): (&DataField, &[DataField]),
    before: &'a [DataField],
) -> Option<&'a DataField> {
    let named = |name: &str| before.iter().find(|it| it.name == name);
    let is_gone = |old: &&DataField| fields.iter().all(|it| it.name != old.name);
    let by_number = |new: &DataField| {
        let numbered = |number| {
            before
                .iter()
                .find(|it| it.number.is_some() && it.number == number)
        };
        let old = numbered(new.number).filter(|_| named(&new.name).is_none())?;
        let keeps_number = |it: &DataField| {
            named(&it.name).is_none_or(|namesake| namesake.number == it.number)
                || it.name == old.name
                    && numbered(it.number).is_none()
                    && is_retired(&new.name, &old.name)
        };
        fields.iter().all(keeps_number).then_some(old)
    };
    // As in Avro, an alias takes the old field even if another field has its name now.
    let by_alias = |new: &DataField| {
        let old = || new.aliases.iter().filter_map(|it| named(it));
        let found = old().find(is_gone).or_else(|| old().next());
        found.filter(|_| named(&new.name).is_none())
    };
    let is_renamed = |old: &DataField| {
        let has_number = |it: &&DataField| it.number == old.number;
        let mut taken = fields.iter().filter_map(by_alias);
        taken.any(|it| it.name == old.name)
            || old.number != field.number
                && fields.iter().find(has_number).and_then(by_number).is_some()
    };
    match named(&field.name) {
        Some(old) => (!is_renamed(old)).then_some(old),
        None => by_alias(field).or_else(|| by_number(field)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each version is a list such as `a=1 b=2`, and the newest comes first. Returns the aliases of its last field.
    fn aliases(versions: &[&str]) -> Vec<String> {
        let field = |text: &str| {
            let (name, number) = text.split_once('=').unwrap();
            DataField {
                number: number.parse().ok(),
                aliases: Vec::from_iter(number.strip_prefix('~').map(str::to_owned)),
                ..DataField::new(name, DataType::String)
            }
        };
        let nested = |text: &&str| {
            DataType::List(DataType::Struct(text.split(' ').map(field).collect()).into())
        };
        let (mut newest, earlier) = (
            nested(&versions[0]),
            Vec::from_iter(versions[1..].iter().map(nested)),
        );
        add_history((0, &mut newest), &Vec::from_iter((1..).zip(&earlier)));
        let DataType::List(item) = newest else {
            unreachable!()
        };
        let DataType::Struct(mut fields) = *item else {
            unreachable!()
        };
        fields.pop().unwrap().aliases
    }

    #[test]
    fn a_field_is_followed_through_several_renames() {
        assert_eq!(
            aliases(&["id=1 c=2", "id=1 b=2", "id=1 b=2 x=3", "a=2"]),
            ["b", "a"]
        );
        assert_eq!(aliases(&["c=~b", "b=~a", "a="]), ["b", "a"]);
        assert_eq!(aliases(&["price=2 price_old=1", "price=1"]), ["price"]);
    }

    #[test]
    fn a_number_that_has_passed_to_another_field_is_no_rename() {
        for versions in [
            &["name=1 phone=2", "name=1 email=2 phone=3"][..],
            &["name=1 phone=2", "name=1", "name=1 email=2"],
            &["phone=1 city=2", "name=1 email=2 phone=3"],
            &["email=1 phone=2", "name=1 email=2"],
            &["phone=", "email="],
        ] {
            assert!(aliases(versions).is_empty(), "{versions:?}");
        }
    }
}
