//! A module for the tests of functions, written for Redpanda's transform SDK. `build.sh` makes `transform.wasm` from it.
//!
//! It replaces the text of the variable `SECRET` in each value. Some values make it misbehave instead.

use redpanda_transform_sdk::{BorrowedRecord, RecordWriter, WriteError, WriteEvent, WriteOptions, on_record_written};

fn main() {
    let secret = std::env::var("SECRET").expect("SECRET is not set");
    on_record_written(|event, writer| transform(&secret, event, writer));
}

fn transform(secret: &str, event: WriteEvent, writer: &mut RecordWriter) -> Result<(), WriteError> {
    let text = String::from_utf8_lossy(event.record.value().unwrap_or_default()).replace(secret, "***");
    let result = BorrowedRecord::new_with_headers(event.record.key(), Some(text.as_bytes()), event.record.headers().to_vec());
    if let Some(topic) = text.strip_prefix("to ") {
        return writer.write_with_options(result, WriteOptions::to_topic(topic));
    }
    writer.write(result)?;
    match text.as_str() {
        "panic" => panic!("the value is panic"),
        "loop" => loop {
            std::hint::spin_loop();
        },
        "allocate" => loop {
            std::mem::forget(format!("{:1$}", text, 60_000));
        },
        "recurse" => println!("{}", recurse(text.len() as u64)),
        "look around" => println!("{} variables, file: {}", std::env::vars().count(), std::fs::read("/etc/passwd").is_ok()),
        _ => {}
    }
    Ok(())
}

fn recurse(number: u64) -> u64 {
    if number == 0 { 0 } else { recurse(number + 1).rotate_left(3) ^ number }
}
