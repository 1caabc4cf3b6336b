//! Microbenchmarks of the hot paths, on one thread, with criterion: for comparing a change with the
//! code before it.
//! `versus` measures their combined cost, side by side with Apache Kafka.

mod log;
mod records;
mod requests;
mod share;

use criterion::{criterion_group, criterion_main};

criterion_group!(
    hot_paths,
    records::measure,
    requests::measure,
    log::measure,
    share::measure
);
criterion_main!(hot_paths);
