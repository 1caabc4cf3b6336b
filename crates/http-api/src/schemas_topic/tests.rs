use super::*;

fn schema(subject: &str, version: i32, id: i32, text: &str, deleted: bool) -> String {
    format!(
        "{{\"keytype\":\"SCHEMA\",\"subject\":\"{subject}\",\"version\":{version},\"magic\":1}}\t\
         {{\"subject\":\"{subject}\",\"version\":{version},\"id\":{id},\"schema\":\"{text}\",\"deleted\":{deleted}}}\n"
    )
}

fn replayed(lines: &[&str]) -> Result<String, String> {
    SchemasTopic::read(&lines.concat()).map(|topic| topic.lines().collect())
}

#[test]
fn later_records_replace_delete_and_remove_earlier_ones() {
    let lines = [
        "{\"keytype\":\"NOOP\",\"magic\":0}\tnull\r\n\r\n",
        &schema("a", 1, 1, "x", false),
        &schema("a", 2, 2, "y", false),
        "{\"keytype\":\"DELETE_SUBJECT\",\"subject\":\"a\",\"magic\":0}\t{\"subject\":\"a\",\"version\":2}\n",
        &schema("a", 3, 1, "x", false),
        "{\"keytype\":\"SCHEMA\",\"subject\":\"a\",\"version\":1,\"magic\":1}\tnull\n",
        &schema("b", 1, 3, "z", true),
        "{\"keytype\":\"CLEAR_SUBJECT\",\"subject\":\"b\",\"magic\":0}\t{\"subject\":\"b\"}\n",
        "{\"keytype\":\"CONFIG\",\"subject\":\"a\",\"magic\":0}\t{\"compatibilityLevel\":\"NONE\"}\n",
        "{\"keytype\":\"CONFIG\",\"subject\":\"a\",\"magic\":0}\tnull\n",
    ];
    let left = schema("a", 2, 2, "y", true) + &schema("a", 3, 1, "x", false);
    assert_eq!(replayed(&lines), Ok(left));
}

#[test]
fn what_has_no_meaning_here_is_named() {
    let topic = SchemasTopic::read(
        "{\"keytype\":\"ASSOC\"} {}\n{\"keytype\":\"CONFIG\"} {\"validateFields\":true,\"validateRules\":true}",
    );
    let ignored = Vec::from_iter(topic.unwrap().ignored().clone());
    assert_eq!(
        ignored,
        [
            "records of the type ASSOC",
            "the setting validateRules=true"
        ]
    );
}

#[test]
fn bad_lines_are_named_with_their_cause() {
    let good = schema("a", 1, 1, "x", false);
    let (key, value) = good.split_once('\t').unwrap();
    for (line, why) in [
        (value, "line 2: expected a _schemas record key"),
        (key, "line 2: the record value is missing"),
        (
            &good[..good.len() - 9],
            "line 2: the record value is not a JSON object",
        ),
        (
            &schema("b", 1, 1, "y", false),
            "version 1 of a and version 1 of b have different schemas with the same ID 1",
        ),
    ] {
        let error = replayed(&[&good, line]).unwrap_err();
        assert!(error.starts_with(why), "{error}");
    }
}
