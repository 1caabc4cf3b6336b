//! The records that the Java consumer has read, as its program `ReadBack` prints them.

use ottla_tests::{BrokerProcess, Tool};

use crate::bulk::{BulkOptions, TOPIC, WITHIN, print_cost};

/// The records of a partition.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct PartitionTotals {
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    pub(crate) gaps: u64,
    pub(crate) crc32c: u32,
}

/// Reads everything with the Java consumer, and fails unless all records are there, without gaps.
pub(crate) fn read_back(
    broker: &BrokerProcess,
    options: &BulkOptions,
) -> Result<Vec<PartitionTotals>, String> {
    let reader = Tool::java("ReadBack")
        .args([&broker.bootstrap(), TOPIC])
        .within(WITHIN);
    let finished = print_cost("consumed by Java", broker, options.gib, || reader.succeed())?;
    print!("{}", finished.stdout);
    let partitions: Vec<PartitionTotals> = finished.lines().into_iter().map(parse).collect();
    let records: u64 = partitions.iter().map(|partition| partition.records).sum();
    let gaps: u64 = partitions.iter().map(|partition| partition.gaps).sum();
    if (records, gaps) != (options.record_count(), 0) {
        return Err(format!(
            "{} records were produced; {records} were read, with {gaps} gaps",
            options.record_count()
        ));
    }
    println!("{records} records were read, without gaps");
    Ok(partitions)
}

fn parse(line: &str) -> PartitionTotals {
    let mut partition = PartitionTotals::default();
    for field in line.split(' ') {
        let (name, value) = field.split_once('=').unwrap_or((field, ""));
        let number = || {
            value
                .parse()
                .unwrap_or_else(|_| panic!("{field:?} in {line:?}"))
        };
        match name {
            "records" => partition.records = number(),
            "bytes" => partition.bytes = number(),
            "gaps" => partition.gaps = number(),
            "crc32c" => {
                let checksum = u32::from_str_radix(value, 16);
                partition.crc32c = checksum.unwrap_or_else(|_| panic!("{field:?} in {line:?}"));
            }
            _ => {}
        }
    }
    partition
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_a_line_of_the_java_program() {
        let line = "partition=0 first=0 next=10 records=10 bytes=20 gaps=1 crc32c=00ff00ff";
        let expected = PartitionTotals {
            records: 10,
            bytes: 20,
            gaps: 1,
            crc32c: 0x00ff_00ff,
        };
        assert_eq!(parse(line), expected);
    }
}
