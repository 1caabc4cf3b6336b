//! A record in an Avro union can be under the name of its type, as in `{"shop.Debit": {"card": …}}`. A path reaches its
//! fields with or without that name, so that `del(.value.pay.card)` applies to every branch.

use std::cell::RefCell;

use bytes::Bytes;

use super::value::{Members, Value};

thread_local! {
    /// The names that the schemas of the present record can use in this way.
    static TYPE_NAMES: RefCell<Vec<Bytes>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn set_type_names(names: Vec<Bytes>) {
    TYPE_NAMES.set(names);
}

/// If the object only names a type, and `wanted` is another name, returns the name of the type and the value under it.
pub(super) fn inside<'a>(members: &'a Members, wanted: &Bytes) -> Option<(&'a Bytes, &'a Value)> {
    let (name, inner) = members.first().filter(|_| members.len() == 1)?;
    let is_wrapper = name != wanted
        && matches!(inner, Value::Object(_))
        && TYPE_NAMES.with_borrow(|names| names.contains(name));
    is_wrapper.then_some((name, inner))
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
        set_type_names(vec!["Debit".into()]);
        for (code, expected) in [
            ("map(.card)", "[1,3,null]"),
            ("map(.Debit.card)", "[null,3,null]"),
            (r#"map(has("card"))"#, "[true,true,false]"),
            (
                "del(.[].card)",
                r#"[{"sum":2},{"Debit":{"sum":4}},{"Other":{"card":5}}]"#,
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
