//! A module for the tests of functions that parses and prints JSON. `build.sh` makes `total.wasm` from it.
//!
//! It adds the sum of the quantities in `items` to each value, as `total`.

use std::error::Error;

use redpanda_transform_sdk::{BorrowedRecord, RecordWriter, WriteEvent, on_record_written};

fn main() {
    on_record_written(transform);
}

fn transform(event: WriteEvent, writer: &mut RecordWriter) -> Result<(), Box<dyn Error>> {
    let mut order = json::parse(std::str::from_utf8(event.record.value().unwrap_or_default())?)?;
    let total: u64 = order["items"].members().filter_map(|item| item["quantity"].as_u64()).sum();
    order["total"] = total.into();
    writer.write(BorrowedRecord::new(event.record.key(), Some(order.dump().as_bytes())))?;
    Ok(())
}
