//! A record in an Avro union is under the name of its type, as in `{"shop.Debit": {"card": …}}`. A path without that name
//! reaches the fields of every branch, so `del(.value.pay.card)` applies to all of them. A path with a name reaches only
//! the branch of that name.

use std::cell::RefCell;

use bytes::Bytes;
use ottla_job_rules::function::frames::PartTypes;

use super::error::{Outcome, unsupported};
use super::value::{Members, Value};

/// The types of the present record, and the text of the program.
#[derive(Default)]
pub(super) struct KnownTypes {
    /// Of the key, the value and the state.
    pub(super) parts: [PartTypes; 3],
    pub(super) code: Bytes,
}

thread_local! {
    static KNOWN: RefCell<KnownTypes> = RefCell::default();
}

/// Where an object has the member that a path asks for.
pub(super) enum Place<'a> {
    Here,
    /// The object only names a type, and this is the name with the value under it.
    Inside(&'a Bytes, &'a Value),
    /// The path names another type than the object does.
    OtherType,
}

pub(super) fn set_known_types(known: KnownTypes) {
    KNOWN.set(known);
}

/// # Errors
/// The program names a type where the JSON does not. It would otherwise miss the fields that it is to remove.
pub(super) fn place_of<'a>(members: &'a Members, wanted: &Bytes) -> Outcome<Place<'a>> {
    KNOWN.with_borrow(|KnownTypes { parts, code }| {
        let has = |list: &Bytes, name: &Bytes| {
            !name.is_empty() && list.split(|it| *it == b' ').any(|it| it == name)
        };
        let is_branch = |name| parts.iter().any(|it| has(&it.branches, name));
        if let Some((name, inner @ Value::Object(_))) = members.first().filter(|_| members.len() == 1)
            && name != wanted
            && is_branch(name)
        {
            // The name of a field has no dot, so it is that of a type, perhaps from another version of the schema.
            let is_type = name != "map" && (wanted.contains(&b'.') || is_branch(wanted));
            let is_field = matches!(inner, Value::Object(it) if it.contains_key(wanted));
            return Ok(if is_type && !is_field {
                Place::OtherType
            } else {
                Place::Inside(name, inner)
            });
        }
        if parts.iter().any(|it| !it.implied.is_empty())
            && !members.contains_key(wanted)
            && parts.iter().any(|it| has(&it.implied, wanted))
            && code.windows(wanted.len()).any(|it| it == wanted)
        {
            return unsupported(format_args!(
                "the program names the type {} in a path, but the record's schema does not have it in a union with other \
                 types there: leave out the name, or test .source.value_message",
                String::from_utf8_lossy(wanted)
            ));
        }
        Ok(Place::Here)
    })
}

#[cfg(test)]
mod tests {
    use super::super::json::to_text;
    use super::super::program::Program;
    use super::super::reader::JsonReader;
    use super::*;

    fn result(code: &str) -> String {
        let input = Bytes::from(
            r#"[{"card":1,"sum":2},{"Debit":{"card":3,"sum":4}},{"Other":{"card":5}}]"#,
        );
        let input = JsonReader::default().read(&input, None).unwrap();
        let (program, mut text) = (
            Program::compile(code, &[].into(), false).unwrap(),
            Bytes::new(),
        );
        let keep = |it: Value| {
            text = to_text(&it);
            Ok(())
        };
        program.run(input, keep).unwrap();
        String::from_utf8(text.into()).unwrap()
    }

    #[test]
    fn a_path_reaches_a_field_with_or_without_the_name_of_the_type() {
        let mut known = KnownTypes::default();
        known.parts[1].branches = "Debit Credit ".into();
        set_known_types(known);
        for (code, expected) in [
            ("map(.card)", "[1,3,null]"),
            ("map(.Debit.card)", "[null,3,null]"),
            (r#"map(has("card"))"#, "[true,true,false]"),
            (
                "del(.[].card)",
                r#"[{"sum":2},{"Debit":{"sum":4}},{"Other":{"card":5}}]"#,
            ),
            (".[1] | .Credit.card = 0", r#"{"Debit":{"card":3,"sum":4}}"#),
            (
                r#".[1] | .["a.B"].card |= . + "x""#,
                r#"{"Debit":{"card":3,"sum":4}}"#,
            ),
            (
                ".[1] | del(.Credit.card, .Debit.sum)",
                r#"{"Debit":{"card":3}}"#,
            ),
            (".[1] | del(.card, .sum)", r#"{"Debit":{}}"#),
            (
                ".[1] | .sum += 1 | .new = 0",
                r#"{"Debit":{"card":3,"sum":5,"new":0}}"#,
            ),
        ] {
            assert_eq!(result(code), expected, "{code}");
        }
    }
}
