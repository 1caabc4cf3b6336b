//! Sizes, keys and compression of records, in bounded memory. Pure.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

use hdrhistogram::Histogram;
use ottla_protocol::records::{Batch, BatchBuilder, Compression, Record};
use serde::Serialize;

/// Keys that are counted at a time. Up to this many distinct keys, all counts are exact.
const KEYS_COUNTED_MAX: usize = 10_000;
/// Of a key, this much is kept to be shown.
const KEY_SHOWN_BYTES_MAX: usize = 100;
const TOP_KEYS: usize = 5;
/// Uncompressed bytes that are compressed on trial.
const TRIAL_BYTES_MAX: u64 = 16 * 1024 * 1024;

#[derive(Debug, Default, Serialize)]
pub(super) struct TopicAnalysis {
    pub(super) records: u64,
    pub(super) batches: u64,
    pub(super) without_key: u64,
    pub(super) tombstones: u64,
    pub(super) key_bytes: SizePercentiles,
    pub(super) value_bytes: SizePercentiles,
    pub(super) header_bytes: SizePercentiles,
    /// Above 10,000, an estimate that is right to about 1 %.
    pub(super) distinct_keys: u64,
    /// With more distinct keys than that, the counts may be too low.
    pub(super) top_keys: Vec<FrequentKey>,
    /// Batches by codec.
    pub(super) codecs: BTreeMap<&'static str, u64>,
    /// Of whole batches, as all that follow.
    pub(super) stored_bytes: u64,
    pub(super) uncompressed_bytes: u64,
    /// The size that the first batches would have with zstd, as a share of their stored size.
    pub(super) zstd_share: Option<f64>,
}

#[derive(Debug, Default, Eq, PartialEq, Serialize)]
pub(super) struct SizePercentiles {
    pub(super) p50: u64,
    pub(super) p99: u64,
    pub(super) max: u64,
}

#[derive(Clone, Debug, Eq, PartialEq, Serialize)]
pub(super) struct FrequentKey {
    /// Its first 100 bytes, as text.
    pub(super) key: String,
    pub(super) records: u64,
    pub(super) partition: i32,
}

pub(super) struct RecordStatistics {
    totals: TopicAnalysis,
    /// Of keys, values and headers.
    sizes: [(Histogram<u64>, u64); 3],
    /// The smallest hashes of keys: how densely they lie tells how many there are.
    smallest_hashes: BTreeSet<u64>,
    /// The counters of Misra and Gries, by hash.
    frequent: HashMap<u64, FrequentKey>,
    tried_bytes: u64,
    tried_stored_bytes: u64,
    tried_zstd_bytes: u64,
}

impl RecordStatistics {
    pub(super) fn new() -> Self {
        let histogram = || (Histogram::new(3).expect("three digits are allowed"), 0);
        RecordStatistics {
            totals: TopicAnalysis::default(),
            sizes: [histogram(), histogram(), histogram()],
            smallest_hashes: BTreeSet::new(),
            frequent: HashMap::new(),
            tried_bytes: 0,
            tried_stored_bytes: 0,
            tried_zstd_bytes: 0,
        }
    }

    /// Takes a batch with all its records.
    pub(super) fn add<E>(
        &mut self,
        partition: i32,
        batch: &Batch,
        records: impl Iterator<Item = Result<Record, E>>,
    ) -> Result<(), E> {
        let mut rebuilt = BatchBuilder::new(Compression::Zstd);
        for record in records {
            let record = record?;
            self.add_record(partition, &record);
            let headers: Vec<_> = record
                .headers
                .iter()
                .map(|it| {
                    (
                        str::from_utf8(&it.key).unwrap_or_default(),
                        it.value.as_deref(),
                    )
                })
                .collect();
            rebuilt.push(
                record.timestamp,
                record.key.as_deref(),
                record.value.as_deref(),
                &headers,
            );
        }
        let codec = batch
            .header
            .attributes
            .compression()
            .map_or("unknown", Compression::name);
        let (stored, plain) = (
            batch.size_bytes() as u64,
            rebuilt.uncompressed_size_bytes() as u64,
        );
        *self.totals.codecs.entry(codec).or_default() += 1;
        self.totals.batches += 1;
        self.totals.stored_bytes += stored;
        self.totals.uncompressed_bytes += plain;
        if self.tried_bytes < TRIAL_BYTES_MAX
            && let Ok(compressed) = rebuilt.build()
        {
            self.tried_bytes += plain;
            self.tried_stored_bytes += stored;
            self.tried_zstd_bytes += compressed.size_bytes() as u64;
        }
        Ok(())
    }

    fn add_record(&mut self, partition: i32, record: &Record) {
        self.totals.records += 1;
        self.totals.tombstones += u64::from(record.value.is_none());
        let headers = record
            .headers
            .iter()
            .map(|it| it.key.len() + it.value.as_ref().map_or(0, |it| it.len()));
        let sizes = [
            record.key.as_ref().map(|it| it.len()),
            record.value.as_ref().map(|it| it.len()),
            Some(headers.sum()),
        ];
        for ((histogram, max), size) in self.sizes.iter_mut().zip(sizes) {
            if let Some(size) = size {
                histogram.record(size as u64).expect("the histogram grows");
                *max = (size as u64).max(*max);
            }
        }
        match &record.key {
            Some(key) => self.add_key(partition, key),
            None => self.totals.without_key += 1,
        }
    }

    fn add_key(&mut self, partition: i32, key: &[u8]) {
        let mut hasher = DefaultHasher::new();
        key.hash(&mut hasher);
        let hash = hasher.finish();
        self.smallest_hashes.insert(hash);
        if self.smallest_hashes.len() > KEYS_COUNTED_MAX + 1 {
            self.smallest_hashes.pop_last();
        }
        if let Some(known) = self.frequent.get_mut(&hash) {
            known.records += 1;
        } else if self.frequent.len() < KEYS_COUNTED_MAX {
            let key =
                String::from_utf8_lossy(&key[..key.len().min(KEY_SHOWN_BYTES_MAX)]).into_owned();
            self.frequent.insert(
                hash,
                FrequentKey {
                    key,
                    records: 1,
                    partition,
                },
            );
        } else {
            self.frequent.retain(|_, known| {
                known.records -= 1;
                known.records > 0
            });
        }
    }

    pub(super) fn finish(self) -> TopicAnalysis {
        let [key_bytes, value_bytes, header_bytes] =
            self.sizes.map(|(histogram, max)| SizePercentiles {
                p50: histogram.value_at_quantile(0.5).min(max),
                p99: histogram.value_at_quantile(0.99).min(max),
                max,
            });
        let distinct_keys = match self.smallest_hashes.last() {
            Some(&largest) if self.smallest_hashes.len() > KEYS_COUNTED_MAX => {
                (KEYS_COUNTED_MAX as f64 * u64::MAX as f64 / largest as f64) as u64
            }
            _ => self.smallest_hashes.len() as u64,
        };
        let mut top_keys: Vec<FrequentKey> = self
            .frequent
            .into_values()
            .filter(|it| it.records > 1)
            .collect();
        top_keys.sort_by(|one, other| (other.records, &one.key).cmp(&(one.records, &other.key)));
        top_keys.truncate(TOP_KEYS);
        let zstd_share = (self.tried_stored_bytes > 0)
            .then(|| self.tried_zstd_bytes as f64 / self.tried_stored_bytes as f64);
        TopicAnalysis {
            key_bytes,
            value_bytes,
            header_bytes,
            distinct_keys,
            top_keys,
            zstd_share,
            ..self.totals
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn analyzed(
        records: impl IntoIterator<Item = (Option<String>, Option<String>)>,
    ) -> TopicAnalysis {
        let mut builder = BatchBuilder::new(Compression::None);
        for (key, value) in records {
            builder.push(
                1,
                key.as_ref().map(String::as_bytes),
                value.as_ref().map(String::as_bytes),
                &[],
            );
        }
        let batch = builder.build().unwrap();
        let mut statistics = RecordStatistics::new();
        statistics
            .add(7, &batch, batch.records(usize::MAX).unwrap())
            .unwrap();
        statistics.finish()
    }

    #[test]
    fn few_keys_and_all_sizes_are_counted_exactly() {
        let record = |number: usize| (Some(format!("k{}", number % 3)), Some("x".repeat(number)));
        let found = analyzed((1..=100).map(record).chain([(None, None)]));
        assert_eq!(
            (
                found.records,
                found.without_key,
                found.tombstones,
                found.distinct_keys
            ),
            (101, 1, 1, 3)
        );
        assert_eq!(
            found.value_bytes,
            SizePercentiles {
                p50: 50,
                p99: 99,
                max: 100
            }
        );
        assert_eq!(
            found.top_keys[0],
            FrequentKey {
                key: "k1".to_owned(),
                records: 34,
                partition: 7
            }
        );
        assert_eq!(found.stored_bytes, found.uncompressed_bytes);
        assert!(found.zstd_share.unwrap() < 0.5);
    }

    #[test]
    fn a_hot_key_is_found_among_more_keys_than_are_kept() {
        let key = |number: u32| {
            if number.is_multiple_of(10) {
                "hot".to_owned()
            } else {
                number.to_string()
            }
        };
        let found = analyzed((0..100_000).map(|number| (Some(key(number)), None)));
        assert_eq!(found.top_keys[0].key, "hot");
        assert!(
            (9_990..=10_000).contains(&found.top_keys[0].records),
            "{found:?}"
        );
        assert!((87_000..93_000).contains(&found.distinct_keys), "{found:?}");
    }
}
