//! The imports through which a module reads and writes records.
//!
//! Each batch that the module sees has one record, so that a record is finished when the module asks for the next batch.

use std::time::Duration;

use bytes::Bytes;
use ottla_job_rules::function::fields::FieldReader;
use ottla_job_rules::function::frames::{
    FunctionResult, ITEM_BYTES, RESULTS_BYTES_MAX, ResultPart, check_results, put_payload,
};
use wasmi::{Caller, Error, Linker};

use super::guest::{Guest, split};

pub(super) const MODULE: &str = "redpanda_transform";
pub(super) const FUNCTIONS: [&str; 5] = [
    "check_abi_version_2",
    "read_batch_header",
    "read_next_record",
    "write_record",
    "write_record_with_options",
];
/// The option that names the topic of a result.
const TOPIC_OPTION: u8 = 1;

pub(super) fn define(linker: &mut Linker<Guest>) -> Result<(), Error> {
    let [check, header, read, write, write_with_options] = FUNCTIONS;
    linker.func_wrap(MODULE, check, || {})?;
    linker.func_wrap(
        MODULE,
        header,
        |caller: Caller<'_, Guest>,
         a: u32,
         b: u32,
         c: u32,
         d: u32,
         e: u32,
         f: u32,
         g: u32,
         h: u32,
         i: u32,
         j: u32| { read_batch_header(caller, [a, b, c, d, e, f, g, h, i, j]) },
    )?;
    linker.func_wrap(MODULE, read, read_next_record)?;
    linker.func_wrap(
        MODULE,
        write,
        |caller: Caller<'_, Guest>, record: u32, length: u32| {
            write_record(caller, record, length, 0, 0)
        },
    )?;
    linker.func_wrap(MODULE, write_with_options, write_record)?;
    Ok(())
}

/// Waits for a record, and returns the size of the buffer that it needs.
fn read_batch_header(mut caller: Caller<'_, Guest>, addresses: [u32; 10]) -> Result<u32, Error> {
    let (mut memory, guest) = split(&mut caller)?;
    if !guest.instance.payload.is_empty() {
        return Err(Error::new("it has not read the record of its batch"));
    }
    if !std::mem::take(&mut guest.repeats_record) {
        match guest.channel.advance() {
            Ok(true) => {}
            ended => {
                guest.end = Some(ended.map(drop));
                return Err(Error::i32_exit(0));
            }
        }
    }
    let (record, instance) = (
        guest.channel.record().expect("the channel has advanced"),
        &mut guest.instance,
    );
    (instance.records_read, instance.slept) = (instance.records_read + 1, Duration::ZERO);
    instance.printed.clear();
    put_payload(&mut instance.payload, record);
    // These are the fields of a record batch, each with its size: base offset, record count, leader epoch, attributes,
    // last offset delta, base and maximum timestamp, producer ID, producer epoch and base sequence.
    let time = (record.timestamp, 8);
    let fields = [
        (record.offset.0, 8),
        (1, 4),
        (-1, 4),
        (0, 2),
        (0, 4),
        time,
        time,
        (-1, 8),
        (-1, 2),
        (-1, 4),
    ];
    for (address, (value, size)) in addresses.into_iter().zip(fields) {
        memory.write(address, &value.to_le_bytes()[..size])?;
    }
    Ok(instance.payload.len() as u32)
}

fn read_next_record(
    mut caller: Caller<'_, Guest>,
    attributes: u32,
    timestamp: u32,
    offset: u32,
    buffer: u32,
    length: u32,
) -> Result<u32, Error> {
    let (mut memory, guest) = split(&mut caller)?;
    let payload = &mut guest.instance.payload;
    let record = guest
        .channel
        .record()
        .filter(|_| (1..=length as usize).contains(&payload.len()));
    let record = record.ok_or_else(|| {
        Error::new("it has read beyond its batch, or into a buffer that is too small")
    })?;
    memory.write(attributes, &[0])?;
    memory.write(timestamp, &record.timestamp.to_le_bytes())?;
    memory.write(offset, &record.offset.0.to_le_bytes())?;
    memory.write(buffer, payload)?;
    Ok(payload.drain(..).len() as u32)
}

fn write_record(
    mut caller: Caller<'_, Guest>,
    record: u32,
    length: u32,
    options: u32,
    options_length: u32,
) -> Result<u32, Error> {
    let (mut memory, guest) = split(&mut caller)?;
    check_results(1, length.max(options_length) as usize).map_err(Error::new)?;
    let mut reader = |address, length: u32| {
        let bytes = Bytes::copy_from_slice(memory.at(address, length as usize)?);
        Ok::<_, Error>(FieldReader::new(bytes, RESULTS_BYTES_MAX / ITEM_BYTES))
    };
    let timestamp = guest.channel.record().map_or(-1, |it| it.timestamp);
    let result = parse_result(
        reader(record, length)?,
        reader(options, options_length)?,
        timestamp,
    );
    guest
        .channel
        .emit(result.ok_or_else(|| Error::new("it has written a malformed record"))?)
        .map_err(Error::new)?;
    Ok(length)
}

fn parse_result(
    mut record: FieldReader,
    mut options: FieldReader,
    timestamp: i64,
) -> Option<FunctionResult> {
    let topic = match options.byte() {
        None => None,
        Some(TOPIC_OPTION) => Some(options.text()?),
        Some(_) => return None,
    };
    let mut part = || Some(record.nullable()?.map_or(ResultPart::Null, ResultPart::Raw));
    let result = FunctionResult {
        topic,
        timestamp,
        key: part()?,
        value: part()?,
        headers: Some(record.headers()?),
    };
    (record.is_at_end() && options.is_at_end()).then_some(result)
}
