//! Files of offsets as `kafka-consumer-groups --reset-offsets --export` writes them, and as spreadsheets save them:
//! `topic,partition,offset` a line, or with the group before the topic. A line with the names of the columns allows any
//! order and further columns. Spaces can separate the fields too, as for rpk.

use std::collections::BTreeMap;
use std::path::Path;

use csv::{ReaderBuilder, StringRecord};
use ottla_client::TopicPartition;
use ottla_config::text::decode;
use ottla_protocol::Offset;

/// Field separators. A line is split by the first of these that it contains.
const SEPARATORS: [u8; 3] = [b',', b';', b'\t'];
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
    let named = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
    let bytes = std::fs::read(path).map_err(|error| named(&error))?;
    let file = decode(&bytes).map_err(|error| named(&error))?;
    parse(&file.text, group).map_err(|error| format!("{}:{error}", path.display()))
}

/// An error begins with the number of its line.
fn parse(text: &str, group: &str) -> Result<BTreeMap<TopicPartition, Offset>, String> {
    let mut offsets = BTreeMap::new();
    let (mut others, mut columns) = (0, None);
    // Old spreadsheets end lines with CR alone.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    for (number, line) in (1..).zip(text.lines()) {
        // Spreadsheets announce the separator in such a line, and keep empty columns.
        let line = if line.starts_with("sep=") { "" } else { line };
        let cells = cells(line);
        let mut fields: Vec<&str> = cells.iter().map(strip_quotes).collect();
        if let [only] = fields[..] {
            fields = only.split_whitespace().collect();
        }
        if let Some(named) = named_columns(&fields) {
            columns = Some(named);
            continue;
        }
        if let Some(columns) = columns
            .as_ref()
            .filter(|_| fields.iter().any(|it| !it.is_empty()))
        {
            fields = columns
                .iter()
                .map(|it| fields.get(*it).copied().unwrap_or_default())
                .collect();
        }
        while fields.len() > 3 && fields.last().is_some_and(|field| field.is_empty()) {
            fields.pop();
        }
        let (of, topic, partition, offset) = match fields[..] {
            _ if fields.iter().all(|field| field.is_empty()) => continue,
            [topic, partition, offset] if !topic.is_empty() => (group, topic, partition, offset),
            [of, topic, partition, offset] if !topic.is_empty() => (of, topic, partition, offset),
            _ => {
                return Err(format!(
                    "{number}: \"{line}\" is not in the format topic,partition,offset"
                ));
            }
        };
        let count = |text: &str, what| {
            // Data frames write 12 as 12.0, whereas 1.000 may mean a thousand.
            let count = text
                .strip_suffix(".0")
                .unwrap_or(text)
                .parse::<i64>()
                .ok()
                .filter(|count| *count >= 0);
            count.ok_or_else(|| format!("{number}: \"{text}\" is not {what}"))
        };
        let partition = i32::try_from(count(partition, "a valid partition number")?)
            .map_err(|_| format!("{number}: \"{partition}\" is not a valid partition number"))?;
        let offset = Offset(count(offset, "an offset")?);
        if of != group {
            others += 1;
            continue;
        }
        let partition = TopicPartition::new(topic, partition);
        if offsets.insert(partition.clone(), offset).is_some() {
            return Err(format!("{number}: {partition} is listed more than once"));
        }
    }
    match (offsets.is_empty(), others) {
        (false, _) => Ok(offsets),
        (true, 0) => Err(" the file contains no offsets".to_owned()),
        (true, _) => Err(format!(
            " the file contains offsets only for other groups, not for {group}"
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

/// Splits a line, in which spreadsheets quote what has a separator in it: "1,500".
fn cells(line: &str) -> StringRecord {
    let separator = SEPARATORS.into_iter().find(|it| line.contains(*it as char));
    let mut reader = ReaderBuilder::new()
        .delimiter(separator.unwrap_or(b','))
        .has_headers(false)
        .from_reader(line.as_bytes());
    let mut cells = StringRecord::new();
    reader.read_record(&mut cells).ok(); // a line of text in memory can always be read
    cells
}

/// Strips the whitespace that people add, and quotes behind it.
fn strip_quotes(field: &str) -> &str {
    field.trim().trim_matches('"').trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: Result<&[(&str, i32, i64)], &str>) {
        let read = parse(text, "billing");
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
            "offset,note,Topic,partition\n12,x,orders,0\n\n7.0,,orders,1.0\n",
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
            Err("1: \"orders,0\" is not in the format topic,partition,offset"),
        );
        check(
            "a,0,1\na,x,1",
            Err("2: \"x\" is not a valid partition number"),
        );
        check("a,0,1.000", Err("1: \"1.000\" is not an offset"));
        check("a,0,\"1,500\"", Err("1: \"1,500\" is not an offset"));
        check(
            ",0,1",
            Err("1: \",0,1\" is not in the format topic,partition,offset"),
        );
        check("a,0,-1", Err("1: \"-1\" is not an offset"));
        check("a,0,1\na,0,2", Err("2: a-0 is listed more than once"));
        check("", Err(" the file contains no offsets"));
        // A name that contains another separator is not split into group and topic.
        check("or\tders,0,1", Ok(&[("or\tders", 0, 1)]));
        check(
            "other,a,0,1",
            Err(" the file contains offsets only for other groups, not for billing"),
        );
    }
}
