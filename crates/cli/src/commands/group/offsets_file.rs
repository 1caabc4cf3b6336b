//! Files of offsets as `kafka-consumer-groups --reset-offsets --export` writes them, and as spreadsheets save them:
//! `topic,partition,offset` a line, or with the group before the topic. A line with the names of the columns allows any
//! order and further columns. Spaces can separate the fields too, as for rpk.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use ottla_client::TopicPartition;
use ottla_protocol::Offset;

use crate::commands::produce::csv_rows::{CsvError, CsvReader};
use crate::escape::escaped;

/// For each field, the names that its column may have, in lower case.
const COLUMN_NAMES: [&[&str]; 4] = [
    &["group"],
    &["topic"],
    &["partition"],
    &[
        "offset",
        "new-offset",
        "new_offset",
        "current-offset",
        "committed_offset",
    ],
];

/// Reads the offset of each partition that the file lists for this group.
pub(super) fn read(path: &Path, group: &str) -> Result<BTreeMap<TopicPartition, Offset>, String> {
    let file = File::open(path).map_err(|error| error.to_string());
    file.and_then(|it| parse(it, group))
        .map_err(|error| escaped(&format!("{}: {error}", path.display())))
}

fn parse(source: impl Read, group: &str) -> Result<BTreeMap<TopicPartition, Offset>, String> {
    let mut rows = CsvReader::open(source, None).map_err(|error| match error {
        CsvError::Delimiter => {
            "line 1 has more than one of comma, semicolon and tab: use only one".to_owned()
        }
        other => other.to_string(),
    })?;
    let (mut offsets, mut others, mut columns) = (BTreeMap::new(), 0, None);
    while let Some(cells) = rows.next_row().map_err(|error| error.to_string())? {
        let invalid = |text: &str, what| format!("line {}: \"{text}\" is not {what}", rows.line);
        let mut fields: Vec<&str> = match &cells[..] {
            [only] => only.split_whitespace().collect(),
            // People add spaces, even before a quote.
            _ => cells.iter().map(|it| it.trim().trim_matches('"')).collect(),
        };
        if let Some(named) = named_columns(&fields) {
            columns = Some(named);
            continue;
        } else if let Some(columns) = &columns {
            let field = |column: &usize| fields.get(*column).copied().unwrap_or_default();
            fields = columns.iter().map(field).collect();
        }
        // Spreadsheets keep empty columns.
        while columns.is_none() && fields.len() > 3 && fields.pop_if(|it| it.is_empty()).is_some() {
        }
        let (of, topic, partition, offset) = match fields[..] {
            [topic, partition, offset] if !topic.is_empty() => (group, topic, partition, offset),
            [of, topic, partition, offset] if !topic.is_empty() => (of, topic, partition, offset),
            _ => {
                return Err(invalid(
                    &cells.join(","),
                    "in the format topic,partition,offset",
                ));
            }
        };
        let index = partition.parse().ok().filter(|it| *it >= 0);
        let index = index.ok_or_else(|| invalid(partition, "a valid partition number"))?;
        let number = offset.parse().ok().filter(|it| *it >= 0);
        let offset = Offset(number.ok_or_else(|| invalid(offset, "an offset"))?);
        let partition = TopicPartition::new(topic, index);
        if of != group {
            others += 1;
        } else if offsets.insert(partition.clone(), offset).is_some() {
            return Err(format!(
                "line {}: {partition} is listed more than once",
                rows.line
            ));
        }
    }
    match (offsets.is_empty(), others) {
        (false, _) => Ok(offsets),
        (true, 0) => Err("the file contains no offsets".to_owned()),
        (true, _) => Err(format!(
            "the file contains offsets only for other groups, not for {group}"
        )),
    }
}

/// The positions of the columns for the group (if there is one), the topic, the partition and the offset, if these
/// fields are their names.
fn named_columns(fields: &[&str]) -> Option<Vec<usize>> {
    let position = |name: &&str| fields.iter().position(|it| it.eq_ignore_ascii_case(name));
    let [group, topic, partition, offset] =
        COLUMN_NAMES.map(|names| names.iter().find_map(position));
    // In three columns, the topic's may have any name.
    let topic = topic.or((partition == Some(1) && fields.len() == 3).then_some(0));
    Some(
        group
            .into_iter()
            .chain([topic?, partition?, offset?])
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: Result<&[(&str, i32, i64)], &str>) {
        let read = parse(text.as_bytes(), "billing");
        let expected = expected.map(|rows| {
            let row = |(topic, partition, offset): &(&str, i32, i64)| {
                (TopicPartition::new(*topic, *partition), Offset(*offset))
            };
            rows.iter().map(row).collect()
        });
        assert_eq!(read, expected.map_err(str::to_owned), "{text:?}");
    }

    #[test]
    fn offsets_are_read_in_each_form() {
        let both = Ok(&[("orders", 0, 12), ("orders", 1, 7)][..]);
        for text in [
            "orders,0,12\norders,1,7\n",
            "orders,0,12\r\norders,1,7",
            "orders,0,12\rorders,1,7\r",
            "\"orders\";0;12\n;;\n\"orders\";1;7\n",
            "Topic\tPartition\tOffset\norders\t0\t 12 \norders\t1\t7\n\n",
            "offset,note,Topic,partition\n12,x,orders,0\n\n7,,orders,1\n",
            "orders 0 12\norders  1  7\n",
            "sep=,\norders,0,12,\norders,1,7,\n",
            "billing,orders,0,12\nother,orders,0,3\nbilling,orders,1,7\n",
        ] {
            check(text, both);
        }
    }

    #[test]
    fn errors_name_their_line() {
        check(
            "orders,0\n",
            Err("line 1: \"orders,0\" is not in the format topic,partition,offset"),
        );
        check(
            "a,0,1\na,x,1",
            Err("line 2: \"x\" is not a valid partition number"),
        );
        check("a,0,1.000", Err("line 1: \"1.000\" is not an offset"));
        check("a,0,\"1,500\"", Err("line 1: \"1,500\" is not an offset"));
        check(
            ",0,1",
            Err("line 1: \",0,1\" is not in the format topic,partition,offset"),
        );
        check("a,0,-1", Err("line 1: \"-1\" is not an offset"));
        check("a,0,1\na,0,2", Err("line 2: a-0 is listed more than once"));
        check("", Err("the file contains no offsets"));
        check(
            "or\tders,0,1",
            Err("line 1 has more than one of comma, semicolon and tab: use only one"),
        );
        check(
            "group,topic,partition,offset\nbilling,7,0,",
            Err("line 2: \"\" is not an offset"),
        );
        check(
            "other,a,0,1",
            Err("the file contains offsets only for other groups, not for billing"),
        );
    }
}
