//! Benchmarks of a share partition.

use std::hint::black_box;
use std::sync::Arc;

use criterion::Criterion;
use ottla_protocol::Offset;
use ottla_share::partition::{
    AcknowledgeType, Acknowledgements, AcquireMode, Acquisition, LockHolder, LogBatch,
    SharePartition, ShareSettings,
};
use ottla_statemachine::Timestamp;

const LOCKS: usize = 2_000;
const SETTINGS: ShareSettings = ShareSettings {
    lock_ms: 30_000,
    allows_renewal: true,
    delivery_limit: 5,
    locks_max: LOCKS as i64,
    waiting_max: 10_000,
    backoff_ms: 0,
    backoff_max_ms: 0,
    is_ordered_by_key: false,
    breaker_percent: 0,
    breaker_open_ms: 0,
    has_dead_letters: false,
};
const NOW: Timestamp = Timestamp(0);

fn acquire(partition: &mut SharePartition, holder: &Arc<LockHolder>) -> Offset {
    let mut acquisition = Acquisition::new(Arc::clone(holder), AcquireMode::RecordLimit);
    acquisition.begin_pass(1);
    let offset = partition
        .next_read(&mut acquisition, Offset::MAX)
        .expect("a lock is free");
    let batch = LogBatch {
        offsets: offset..offset.next(),
        is_skipped: false,
        keys: Vec::new(),
    };
    assert_eq!(partition.offer(&mut acquisition, &batch, NOW), Some(true));
    offset
}

/// Each lock is another consumer's, so that no two share an entry. They are acknowledged out of order.
pub(crate) fn measure(criterion: &mut Criterion) {
    let mut partition = SharePartition::load(Offset::ZERO, &[], SETTINGS, NOW);
    let holders = (0..LOCKS).map(|number| LockHolder::new(&format!("{number:022}"), "bench"));
    let mut held: Vec<_> = holders
        .map(|it| (acquire(&mut partition, &it), it))
        .collect();
    let mut turn = 0;
    let mut group = criterion.benchmark_group("share");
    group.bench_function("accept, save and acquire beside 2,000 locks", |bencher| {
        bencher.iter(|| {
            turn = (turn + 997) % LOCKS;
            let (offset, holder) = &mut held[turn];
            let batch = (offset.0, offset.0, &[AcknowledgeType::Accept as i8][..]);
            let accepted = Acknowledgements::parse([batch], false).expect("it is well-formed");
            partition
                .acknowledge(holder, &accepted, NOW)
                .expect("the lock is held");
            let (version, _) = black_box(partition.take_changes());
            partition.confirm_saved(version, NOW);
            *offset = acquire(&mut partition, holder);
        });
    });
    group.finish();
}
